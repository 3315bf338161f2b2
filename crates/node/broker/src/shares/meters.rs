//! Counters of share groups on this broker.

use ottla_host::WallClock;
use ottla_host::metric::{Counter, Histogram};
use ottla_host::skips::{RecentSkips, SkipShare};
use ottla_metadata::condition::{GROUP_LINES_MAX, ShareSkips};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum groups with counters. A scrape removes those of deleted groups, but there may be no scrapes.
const GROUPS_MAX: usize = 10_000;

/// What the broker counts of share groups.
#[derive(Default)]
pub(crate) struct ShareMeters {
    /// Acknowledged records, indexed by the number of the acknowledge type.
    pub(crate) acknowledged: [Counter; 5],
    /// Sessions that have ended with their connection.
    pub(crate) evictions: Counter,
    /// Milliseconds from the first fetch of a share partition until its state is loaded.
    pub(crate) load_time: Histogram,
    /// By group. Lock order: a leaf.
    pub(crate) letters: Mutex<BTreeMap<Arc<str>, LetterCounts>>,
    /// By group, with the last reason. Lock order: a leaf.
    pub(super) skips: Mutex<BTreeMap<Arc<str>, (RecentSkips, String)>>,
}

impl ShareMeters {
    /// Counts the records that a group has finished. `reason` is why the last one of them was given up.
    pub(super) fn count_finished(&self, group: &Arc<str>, now: WallClock, share: SkipShare, reason: Option<String>) {
        let mut all = self.skips.lock();
        if all.len() >= GROUPS_MAX && !all.contains_key(group) {
            all.pop_first();
        }
        let (recent, last_reason) = all.entry(group.clone()).or_default();
        recent.add(now.0, share);
        if let Some(reason) = reason {
            *last_reason = reason;
        }
    }

    /// Returns the groups that give up a large share of their records.
    pub(crate) fn skipping_groups(&self, now: WallClock) -> Vec<ShareSkips> {
        let reported = |(group, (recent, reason)): (&Arc<str>, &(RecentSkips, String))| {
            Some(ShareSkips { group: group.to_string(), share: recent.reported(now.0)?, reason: reason.clone() })
        };
        self.skips.lock().iter().filter_map(reported).take(GROUP_LINES_MAX).collect()
    }

    /// Counts an attempt to write a batch of a group's letters. `written` is their number, or None if it has failed.
    pub(super) fn count_letters(&self, group: &Arc<str>, written: Option<u64>) {
        let mut all = self.letters.lock();
        if all.len() >= GROUPS_MAX && !all.contains_key(group) {
            all.pop_first();
        }
        let counts = all.entry(group.clone()).or_default();
        counts.requests += 1;
        counts.failures += u64::from(written.is_none());
        counts.records += written.unwrap_or(0);
    }
}

/// The dead letters of one group.
#[derive(Clone, Copy, Default)]
pub(crate) struct LetterCounts {
    /// Letters that were written.
    pub(crate) records: u64,
    /// Attempts to write a batch of letters.
    pub(crate) requests: u64,
    /// Attempts that have failed.
    pub(crate) failures: u64,
}
