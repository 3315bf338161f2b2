//! Notices a grouping that leaves out all its rows, however few of them come or pass its `WHERE`.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Fewer rows without a group in a row are ordinary. A task that has never seen a group needs fewer.
const RUN_MIN: u64 = 10;
const FIRST_RUN_MIN: u64 = 3;

#[derive(Default)]
pub(crate) struct NullGroups {
    /// The rows without a group since the last row with one.
    run: AtomicU64,
    /// Whether any row has had a group.
    has_grouped: AtomicBool,
}

impl NullGroups {
    pub(super) fn note_row(&self, has_group: bool) {
        if has_group {
            self.run.store(0, Ordering::Relaxed);
            self.has_grouped.store(true, Ordering::Relaxed);
        } else {
            self.run.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Returns whether none of the latest rows has had a group.
    pub(crate) fn has_only_null_groups(&self) -> bool {
        let least = if self.has_grouped.load(Ordering::Relaxed) { RUN_MIN } else { FIRST_RUN_MIN };
        self.run.load(Ordering::Relaxed) >= least
    }
}

#[cfg(test)]
mod tests {
    use super::NullGroups;

    #[test]
    fn run_of_rows_without_a_group_counts_until_a_row_has_one() {
        let is_reported = |rows: &str| {
            let groups = NullGroups::default();
            rows.chars().for_each(|row| groups.note_row(row == 'g'));
            groups.has_only_null_groups()
        };
        assert_eq!(
            ["--", "---", "g---", "g----------", "----------g"].map(is_reported),
            [false, true, false, true, false]
        );
    }
}
