//! Segments that compaction has replaced after entries for them were journalled.
//!
//! The files of a compacted segment have the names of the original files. If a replay wrote old data into them, or
//! removed them because an older file of that name was removed, records would be lost. The log therefore writes a
//! [`Kind::Synced`] entry before it swaps the files. All earlier entries for these segments are synced by then.
//!
//! Retention writes the same entry. The producer snapshot at its base is synced with the segments before it,
//! and no remaining segment could rebuild that snapshot.

use super::entry::{Entry, Kind};
use std::collections::BTreeMap;

/// Per partition, the `Synced` entries with their places in the journal.
#[derive(Debug, Default)]
pub(super) struct Replaced {
    by_name: BTreeMap<String, Vec<(u64, i64)>>,
    entries: u64,
}

impl Replaced {
    /// Processes the next entry of the journal.
    pub(super) fn note(&mut self, entry: &Entry<'_>) {
        self.entries += 1;
        if entry.kind == Kind::Synced {
            self.by_name.entry(entry.name.to_owned()).or_default().push((self.entries, entry.base));
        }
    }

    /// Returns the lowest base offset for which entry `number` of the journal must be replayed; `i64::MIN` if there is
    /// no limit.
    pub(super) fn floor(&self, name: &str, number: u64) -> i64 {
        let later = self.by_name.get(name).into_iter().flatten().filter(|(at, _)| *at > number);
        later.map(|(_, base)| *base).max().unwrap_or(i64::MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::{Entry, Kind, Replaced};

    #[test]
    fn a_synced_entry_counts_for_those_before_it() {
        let mut replaced = Replaced::default();
        for (kind, base) in [(Kind::Append, 0), (Kind::Synced, 200), (Kind::Cut, 50), (Kind::Synced, 100)] {
            replaced.note(&Entry { kind, name: "t-0", base, position: 0 });
        }
        assert_eq!([1, 3, 5].map(|number| replaced.floor("t-0", number)), [200, 100, i64::MIN]);
        assert_eq!(replaced.floor("t-1", 1), i64::MIN);
    }
}
