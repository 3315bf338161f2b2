//! How much a worker processes before it commits and polls, so that slow closures cost neither its transaction nor its membership.

use super::Worker;
use crate::runtime::settings::Options;
use ottla_host::{Host, Monotonic};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Time after which a worker checks its deadlines, as soon as the current record is processed.
const SLICE: Duration = Duration::from_millis(10);

/// A worker has a backlog if its partitions have more records than this that it has not processed.
const BACKLOG_RECORDS: i64 = 10_000;

/// When the next commit is due.
pub(super) struct CommitTimes {
    pub(super) next: Monotonic,
    /// A backlog puts the commit off up to this time.
    latest: Monotonic,
}

impl CommitTimes {
    pub(super) fn after(now: Monotonic, options: &Options) -> CommitTimes {
        let longest = options.backlog_interval.min(options.stall_max / 4);
        CommitTimes { next: now + options.commit_interval, latest: now + longest }
    }

    /// Puts the commit off by one more `interval` if there is a backlog.
    fn is_due(&mut self, now: Monotonic, interval: Duration, has_backlog: impl FnOnce() -> bool) -> bool {
        if self.next <= now && now < self.latest && has_backlog() {
            self.next = (now + interval.max(SLICE)).min(self.latest);
        }
        self.next <= now
    }
}

impl Worker {
    pub(super) fn is_commit_due(&mut self, now: Monotonic) -> bool {
        let unread = |place| self.consumer.lag(place).unwrap_or(0) + self.engine.waiting(place) as i64;
        let has_backlog = || self.assigned.iter().map(unread).sum::<i64>() > BACKLOG_RECORDS;
        self.commit_times.is_due(now, self.shared.options.commit_interval, has_backlog)
    }
}

/// A timer that sets a flag, because reading the clock after each record would slow down fast topologies.
#[derive(Default)]
pub(super) struct Slice {
    is_running: Arc<AtomicBool>,
}

impl Slice {
    /// Begins a slice unless one is running.
    pub(super) fn begin(&self, host: &Host) {
        if self.is_running.swap(true, Ordering::Relaxed) {
            return;
        }
        let (is_running, tasks, end) = (self.is_running.clone(), host.tasks.clone(), host.clock.monotonic() + SLICE);
        let timer = async move {
            tasks.sleep_until(end).await;
            is_running.store(false, Ordering::Relaxed);
        };
        drop(host.tasks.spawn("time slice of a worker", Box::pin(timer)));
    }

    pub(super) fn is_over(&self) -> bool {
        !self.is_running.load(Ordering::Relaxed)
    }
}

/// The records between two commits.
///
/// Closures behind a cached table run when the cache is flushed, and a flush cannot stop half-way. If it takes too long, the next
/// commits cover fewer records.
pub(super) struct Portion {
    /// Time that a flush may take.
    budget: Duration,
    records: usize,
    records_max: usize,
    /// When the last run began, which may have flushed full caches.
    began: Monotonic,
}

impl Portion {
    pub(super) fn new(stall_max: Duration) -> Portion {
        Portion { budget: stall_max / 4, records: 0, records_max: usize::MAX, began: Monotonic::default() }
    }

    /// Returns how many records may be processed before the next commit.
    pub(super) fn room(&self) -> usize {
        self.records_max.saturating_sub(self.records)
    }

    pub(super) fn begin_run(&mut self, now: Monotonic) {
        self.began = now;
    }

    pub(super) fn add(&mut self, records: usize) {
        self.records += records;
    }

    /// Ends the portion after the caches were flushed, and sizes the next one.
    pub(super) fn end(&mut self, now: Monotonic) {
        let took = now.since(self.began);
        if took > self.budget && self.records > 0 {
            let parts = took.as_millis().div_ceil(self.budget.as_millis().max(1));
            self.records_max = (self.records / usize::try_from(parts).unwrap_or(usize::MAX).max(2)).max(1);
        } else if took < self.budget / 2 && self.room() == 0 {
            self.records_max = self.records_max.saturating_mul(2);
        }
        self.records = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::{CommitTimes, Duration, Monotonic, Portion};

    #[test]
    fn backlog_puts_a_commit_off_until_it_ends_or_the_longest_interval_is_over() {
        let at = |ms| Monotonic::default() + Duration::from_millis(ms);
        let due = |steps: &[(u64, bool)]| {
            let mut times = CommitTimes { next: at(100), latest: at(250) };
            steps.iter().position(|(ms, is_behind)| times.is_due(at(*ms), Duration::from_millis(100), || *is_behind))
        };
        assert_eq!(due(&[(99, false), (100, false)]), Some(1));
        assert_eq!(due(&[(100, true), (199, false), (200, false)]), Some(2));
        assert_eq!(due(&[(100, true), (200, true), (249, true), (250, true)]), Some(3));
    }

    #[test]
    fn portions_shrink_after_a_slow_flush_and_grow_after_a_fast_one() {
        let mut portion = Portion::new(Duration::from_secs(10));
        let steps = [(9, 1, usize::MAX), (1000, 50_000, 50), (50, 2000, 50), (3, 1, 50), (50, 1, 100), (1, 9000, 1)];
        for (records, ms, room) in steps {
            portion.add(records);
            portion.end(Monotonic::default() + Duration::from_millis(ms));
            assert_eq!(portion.room(), room, "{records} records in {ms} ms");
        }
    }
}
