//! How much a worker processes before it commits and polls, so that slow closures cost neither its transaction nor its membership.

use super::{TICK, Worker};
use crate::runtime::StreamsError;
use crate::runtime::settings::Options;
use crate::runtime::time::TimeProbe;
use ottla_host::{Host, Monotonic};
use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Time after which a worker checks its deadlines, as soon as the current record is processed.
const SLICE: Duration = Duration::from_millis(10);
/// A slice reads the clock so many times before it starts its timer. That costs less than waking another thread twice.
const CLOCK_READS_MAX: usize = 256;
/// The longest wait of a frugal worker whose inputs are quiet.
const REST: Duration = Duration::from_secs(2);

/// A worker has a backlog if its partitions have more records than this that it has not processed.
const BACKLOG_RECORDS: i64 = 10_000;

/// When the next commit is due.
pub(super) struct CommitTimes {
    next: Monotonic,
    /// From this time on, a frugal worker commits as soon as it has processed a fetch.
    earliest: Monotonic,
    /// A backlog puts the commit off up to this time.
    latest: Monotonic,
}

impl CommitTimes {
    pub(super) fn after(now: Monotonic, options: &Options) -> CommitTimes {
        let longest = options.backlog_interval.min(options.stall_max / 4);
        CommitTimes { next: now + options.commit_interval, earliest: now, latest: now + longest }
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
    /// Returns how long a worker without work waits for an event.
    pub(super) fn patience(&self) -> Duration {
        let is_quiet =
            self.is_answering && self.open_at.is_none() && self.time_probe.as_ref().is_some_and(TimeProbe::is_resting);
        if self.shared.is_frugal() && is_quiet {
            return REST;
        }
        TICK.min(self.commit_times.next.since(self.shared.host.clock.monotonic()))
    }

    /// Commits, and sets the times of the next commit.
    pub(super) async fn commit_in_time(&mut self, now: Monotonic) -> Result<(), StreamsError> {
        let nearly_due = now + self.shared.options.commit_interval.saturating_sub(TICK / 4);
        let earliest = if self.portion.records > 0 { nearly_due } else { self.commit_times.earliest };
        self.commit().await?;
        let usual = CommitTimes::after(self.shared.host.clock.monotonic(), &self.shared.options);
        self.commit_times = CommitTimes { earliest, ..usual };
        Ok(())
    }

    /// A frugal worker's fetches pause for one short interval. So its commit follows each fetch, and no row waits twice.
    pub(super) fn is_commit_due(&mut self, now: Monotonic, is_busy: bool) -> bool {
        let is_in_step = self.shared.is_frugal() && self.shared.options.commit_interval <= TICK;
        if is_in_step && !is_busy && self.portion.records > 0 && now >= self.commit_times.earliest {
            self.commit_times.next = now;
        }
        let unread = |place| self.consumer.lag(place).unwrap_or(0) + self.engine.waiting(place) as i64;
        let has_backlog = || self.assigned.iter().map(unread).sum::<i64>() > BACKLOG_RECORDS;
        self.commit_times.is_due(now, self.shared.options.commit_interval, has_backlog)
    }
}

/// A timer that sets a flag, because reading the clock after each record would slow down fast topologies.
#[derive(Default)]
pub(super) struct Slice {
    is_running: Arc<AtomicBool>,
    end: Monotonic,
    checks: Cell<usize>,
}

impl Slice {
    /// Begins a slice unless one is running.
    pub(super) fn begin(&mut self, host: &Host) {
        if !self.is_running.load(Ordering::Relaxed) {
            self.end = host.clock.monotonic() + SLICE;
            self.checks.set(0);
        }
    }

    fn start_timer(&self, host: &Host) {
        self.is_running.store(true, Ordering::Relaxed);
        let (is_running, tasks, end) = (self.is_running.clone(), host.tasks.clone(), self.end);
        let timer = async move {
            tasks.sleep_until(end).await;
            is_running.store(false, Ordering::Relaxed);
        };
        drop(host.tasks.spawn("time slice of a worker", Box::pin(timer)));
    }

    pub(super) fn is_over(&self, host: &Host) -> bool {
        match self.checks.replace(self.checks.get() + 1) {
            ..CLOCK_READS_MAX => return host.clock.monotonic() >= self.end,
            CLOCK_READS_MAX => self.start_timer(host),
            _ => {}
        }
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
            let mut times = CommitTimes { next: at(100), earliest: at(0), latest: at(250) };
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
