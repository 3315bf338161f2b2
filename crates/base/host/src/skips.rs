//! The recent share of the records that a job has skipped.

use std::collections::VecDeque;

const WINDOW_MS: i64 = 60_000;
const BUCKET_MS: i64 = 5000;
/// A job that has skipped most of its last records may be broken, although no record has come since.
const UNREFUTED_MS: i64 = 86_400_000;
/// A job is reported if it skips one of this many records.
const REPORTED_FROM: u64 = 100;

/// Numbers of records in some time.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct SkipShare {
    /// With the skipped ones.
    pub read: u64,
    /// Left out, or written as dead letters.
    pub skipped: u64,
}

/// The records of the last minute.
#[derive(Default)]
pub struct RecentSkips {
    /// Each with its start in ms, the oldest first.
    buckets: VecDeque<(i64, SkipShare)>,
    has_skipped_last: bool,
}

impl RecentSkips {
    /// Counts the records since the last call.
    pub fn add(&mut self, now_ms: i64, more: SkipShare) {
        if more == SkipShare::default() {
            return;
        }
        self.has_skipped_last = 2 * more.skipped > more.read;
        self.buckets.retain(|(start, _)| (0..WINDOW_MS).contains(&(now_ms - start)));
        match self.buckets.back_mut().filter(|(start, _)| now_ms - start < BUCKET_MS) {
            Some((_, last)) => *last = last.plus(more),
            None => self.buckets.push_back((now_ms, more)),
        }
    }

    /// Returns the share if it is large enough to need a person.
    #[must_use]
    pub fn reported(&self, now_ms: i64) -> Option<SkipShare> {
        let age_max_ms = if self.has_skipped_last { UNREFUTED_MS } else { WINDOW_MS };
        let recent = self.buckets.iter().filter(|(start, _)| now_ms - start < age_max_ms);
        let SkipShare { read, skipped } = recent.fold(SkipShare::default(), |sum, (_, share)| sum.plus(*share));
        // A target may reject a record long after it was read, and a source does not return what it skips.
        (skipped > 0 && skipped * REPORTED_FROM >= read).then_some(SkipShare { read: read.max(skipped), skipped })
    }
}

impl SkipShare {
    fn plus(self, other: SkipShare) -> SkipShare {
        SkipShare { read: self.read + other.read, skipped: self.skipped + other.skipped }
    }
}

#[cfg(test)]
mod tests {
    use super::{RecentSkips, SkipShare};

    /// Each batch is its second, its skipped records and all its records.
    fn reported(batches: &[(i64, u64, u64)], second: i64) -> Option<(u64, u64)> {
        let mut recent = RecentSkips::default();
        for &(second, skipped, read) in batches {
            recent.add(second * 1000, SkipShare { read, skipped });
        }
        recent.reported(second * 1000).map(|share| (share.skipped, share.read))
    }

    #[test]
    fn job_that_has_skipped_all_is_reported_until_records_pass_again() {
        assert_eq!(reported(&[(0, 600, 600), (100, 0, 0)], 3600), Some((600, 600)));
        assert_eq!([30, 61].map(|second| reported(&[(0, 600, 600), (2, 0, 1)], second)), [Some((600, 601)), None]);
        assert_eq!(reported(&[(0, 600, 600)], 86_400), None);
    }

    #[test]
    fn rare_bad_record_is_not_reported_and_an_old_success_hides_nothing() {
        assert_eq!(reported(&[(0, 0, 500), (9, 1, 1)], 10), None);
        assert_eq!(reported(&[(0, 0, 500_000), (70, 5, 5)], 70), Some((5, 5)));
    }
}
