//! The times for which the results of a task lack the row that its table had then.
//!
//! A cache hands on only the last change of a row, and a task that does not order its rows gives a change the stamp of a later row.
//! The final rows are right in both cases, but a stream that joins them by time is not.

use std::collections::BTreeMap;
use std::ops::Range;

/// The names of the numbers in the metadata of an offset. No store has a space in its name.
const ENTRIES: [&str; 4] = ["gap from", "gap to", "gap grows", "gap grown at"];

/// What a task with stamps commits about the changes of its tables.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct ChangeHistory {
    /// It spans all stamps at which a change had happened that the results show only later, or never.
    pub gap: Range<i64>,
    /// Whether the task caches its changes or does not order its rows, so that the gap can grow.
    pub is_merging: bool,
    /// The time of the wall clock by which all changes of the gap had happened.
    pub grown_at: i64,
}

impl ChangeHistory {
    /// Returns the history of a task that may have merged any change with these stamps, until `now`.
    #[must_use]
    pub fn merging(gap: Range<i64>, now: i64) -> ChangeHistory {
        ChangeHistory { gap, is_merging: true, grown_at: now }
    }

    /// Lets the gap also span that of another history.
    pub fn include(&mut self, other: &ChangeHistory) {
        if !other.gap.is_empty() {
            self.widen(other.gap.clone());
            self.grown_at = self.grown_at.max(other.grown_at);
        }
    }

    /// Returns the history to commit at a time of the wall clock.
    pub(crate) fn at(&self, now: i64) -> ChangeHistory {
        if self.is_merging { ChangeHistory::merging(self.gap.clone(), now) } else { self.clone() }
    }

    pub(crate) fn widen(&mut self, stamps: Range<i64>) {
        if self.gap.is_empty() {
            self.gap = stamps;
        } else if !stamps.is_empty() {
            self.gap = self.gap.start.min(stamps.start)..self.gap.end.max(stamps.end);
        }
    }

    pub(crate) fn entries(&self) -> impl Iterator<Item = (String, i64)> + use<> {
        ENTRIES.map(str::to_owned).into_iter().zip([
            self.gap.start,
            self.gap.end,
            self.is_merging.into(),
            self.grown_at,
        ])
    }

    /// Returns None for the offsets of a task without state, of Kafka Streams, and of an earlier release.
    pub(crate) fn take_from(entries: &mut BTreeMap<String, i64>) -> Option<ChangeHistory> {
        let [start, end, is_merging, grown_at] = ENTRIES.map(|name| entries.remove(name));
        Some(ChangeHistory { gap: start?..end?, is_merging: is_merging? != 0, grown_at: grown_at.or(end)? })
    }
}
