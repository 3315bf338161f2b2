//! Measures whether the records of a connector or task move: their rate, the skipped ones, and long waits.

use super::attempt::{Attempt, Work};
use super::reports::TaskFlow;
use crate::store::status::{FlowProblems, SkippedRecords};
use ottla_host::secrets::Secrets;
use ottla_host::skips::{RecentSkips, SkipShare};
use std::collections::VecDeque;
use std::time::Duration;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(2);
/// The rate is the mean of this many samples.
const RATE_SAMPLES: usize = 15;
/// A shorter wait is that of a rebalance or of a retry.
const BLOCKED_MS: i64 = 30_000;
/// Each change of the problems is a record in the status topic. One that only changes their figures or words waits for as long
/// as they have lasted, up to this time.
const REFRESH_MAX_MS: i64 = 3_600_000;
/// Problems are shown for at least this long, which bounds the records of one that comes and goes.
const SHOWN_MIN_MS: i64 = 10_000;
/// Fewer late or keyless records say nothing about a query.
const DROPPED_MIN: u64 = 10;
const DROPPED: &str = "They came after their window had closed, or their key is NULL.";
const REASON_BYTES_MAX: usize = 1000;
const NOT_BEGUN: &str =
    "The task has not begun to read. Check that its topics and servers exist, and see the worker's log.";

/// What a task has done since the sample before.
#[derive(Default)]
struct FlowSample {
    /// Since the start of the attempt.
    at_ms: i64,
    records: SkipShare,
    /// The records that a query has left out by its own rules.
    dropped: u64,
    skip_reason: Option<String>,
    blocker: Option<String>,
    omission: Option<String>,
}

#[derive(Default)]
struct FlowMeter {
    flow: TaskFlow,
    /// The length in ms and the records of the latest samples.
    samples: VecDeque<(i64, u64)>,
    sampled_ms: i64,
    skips: RecentSkips,
    drops: RecentSkips,
    /// The dropped records since the last sample in which half of the records have passed. A slow topic needs it.
    drop_run: u64,
    unblocked_ms: i64,
    /// When a problem has last begun or ended, and when the problems were last replaced.
    changed_ms: i64,
    refreshed_ms: i64,
}

/// Reports the flow of an attempt. It never returns.
pub(super) async fn follow<T>(attempt: &Attempt<'_>, work: &Work) -> T {
    let context = &attempt.job.context;
    let counts = attempt.counts();
    let hide = |text: &str| {
        let mut text = Secrets::of(attempt.job.config(), &[]).hide_in_text(&context.hide(text));
        text.truncate(text.floor_char_boundary(REASON_BYTES_MAX));
        text
    };
    let totals = || SkipShare { read: counts.read.get() - counts.repeated.get(), skipped: counts.skipped.get() };
    let began = attempt.now();
    let mut before = totals();
    let mut dropped_before = counts.dropped.get();
    let mut meter = FlowMeter::default();
    loop {
        attempt.status.reports.flow(&meter.flow);
        attempt.job.host().sleep(SAMPLE_INTERVAL).await;
        let notes = context.waits.take_skips();
        let now = totals();
        let is_opening = matches!(work, Work::Task { .. }) && attempt.running_since.get().is_none();
        meter.add(FlowSample {
            at_ms: (attempt.now() - began).as_millis() as i64,
            records: SkipShare {
                read: now.read - before.read,
                skipped: now.skipped - before.skipped + notes.uncounted,
            },
            dropped: counts.dropped.get() - std::mem::replace(&mut dropped_before, counts.dropped.get()),
            skip_reason: notes.last_reason.as_deref().map(hide),
            blocker: context.waits.blocker().as_deref().or(is_opening.then_some(NOT_BEGUN)).map(hide),
            omission: context.waits.omission().as_deref().map(hide),
        });
        before = now;
    }
}

impl FlowMeter {
    fn add(&mut self, FlowSample { at_ms, records, dropped, skip_reason, blocker, omission }: FlowSample) {
        self.samples.push_front((at_ms - std::mem::replace(&mut self.sampled_ms, at_ms), records.read));
        self.samples.truncate(RATE_SAMPLES);
        let ms: i64 = self.samples.iter().map(|(ms, _)| ms).sum();
        let read: u64 = self.samples.iter().map(|(_, read)| read).sum();
        self.flow.records_per_second = Some(read as f64 * 1000.0 / ms.max(1) as f64);
        self.flow.read += records.read;
        self.flow.skipped += records.skipped;
        self.flow.last_error = skip_reason.or(self.flow.last_error.take());
        self.skips.add(at_ms, records);
        self.drops.add(at_ms, SkipShare { skipped: dropped, ..records });
        self.drop_run = if records.read >= (2 * dropped).max(1) { 0 } else { self.drop_run + dropped };
        if blocker.is_none() {
            self.unblocked_ms = at_ms;
        }
        let reason = self.flow.last_error.clone();
        let skips =
            self.skips.reported(at_ms).map(|SkipShare { read, skipped }| SkippedRecords { skipped, read, reason });
        let skips = skips.or_else(|| self.dropped_input(at_ms));
        let blocker = blocker.filter(|_| at_ms - self.unblocked_ms >= BLOCKED_MS);
        self.show(at_ms, FlowProblems { skips, blocker, omission });
    }

    /// Some rows without a key are ordinary in a join or a grouping, so only the loss of most records is a problem.
    fn dropped_input(&self, at_ms: i64) -> Option<SkippedRecords> {
        let SkipShare { read, skipped } = self.drops.reported(at_ms)?;
        let is_large = skipped.max(self.drop_run) >= DROPPED_MIN && skipped * 2 > read;
        is_large.then(|| SkippedRecords { skipped, read, reason: Some(DROPPED.to_owned()) })
    }

    fn show(&mut self, at_ms: i64, problems: FlowProblems) {
        let kinds = |it: &FlowProblems| [it.skips.is_some(), it.blocker.is_some(), it.omission.is_some()];
        if kinds(&problems) == kinds(&self.flow.problems) {
            if at_ms - self.refreshed_ms < REFRESH_MAX_MS.min(self.refreshed_ms - self.changed_ms) {
                return;
            }
        } else if self.flow.problems != FlowProblems::default() && at_ms - self.changed_ms < SHOWN_MIN_MS {
            return;
        } else {
            self.changed_ms = at_ms;
        }
        self.refreshed_ms = at_ms;
        self.flow.problems = problems;
    }
}

#[cfg(test)]
mod tests {
    use super::{FlowMeter, FlowSample, SkipShare};

    /// Returns the seconds of an hour at which the status topic gets a record.
    fn writes(skipped: fn(i64) -> u64, is_blocked: fn(i64) -> bool) -> Vec<i64> {
        let mut meter = FlowMeter::default();
        let has_changed = |second: &i64| {
            let before = meter.flow.problems.clone();
            meter.add(FlowSample {
                at_ms: second * 1000,
                records: SkipShare { read: 10, skipped: skipped(*second) },
                skip_reason: Some(format!("offset {second} is bad")),
                blocker: is_blocked(*second).then(|| "a lock".to_owned()),
                ..FlowSample::default()
            });
            assert_eq!(meter.flow.records_per_second, Some(5.0));
            meter.flow.problems != before
        };
        (2..3600).step_by(2).filter(has_changed).collect()
    }

    #[test]
    fn healthy_task_writes_no_status_and_a_skipping_one_ever_fewer() {
        assert_eq!(writes(|_| 0, |_| false), [0; 0]);
        assert_eq!(writes(|_| 10, |_| false), [2, 4, 6, 10, 18, 34, 66, 130, 258, 514, 1026, 2050]);
    }

    #[test]
    fn query_is_reported_only_if_it_drops_a_large_part_of_many_records() {
        let is_reported = |(samples, dropped, read)| {
            let mut meter = FlowMeter::default();
            for minute in 1..=samples {
                let records = SkipShare { read, skipped: 0 };
                meter.add(FlowSample { at_ms: minute * 60_000, records, dropped, ..FlowSample::default() });
            }
            meter.flow.problems.skips.is_some()
        };
        assert_eq!([(1, 300, 302), (1, 140, 300), (1, 1, 1), (10, 1, 1)].map(is_reported), [true, false, false, true]);
    }

    #[test]
    fn only_a_long_wait_is_a_problem_and_its_end_shows_at_once() {
        assert_eq!(writes(|_| 0, |second| second < 20 || (101..2000).contains(&second)), [130, 2000]);
    }
}
