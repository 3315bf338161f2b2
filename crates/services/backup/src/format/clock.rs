//! The times of states. Only their numbers order them, so a wrong clock does not outlive its correction.
//!
//! Times rise within a run of states. A step begins another run: the clock was set back, or a long time has no state. Such a
//! pause looks like a clock that has jumped ahead, so it does not count towards the retention unless such pauses are usual.

use super::state::State;
use serde::{Deserialize, Serialize};
use std::ops::Range;

/// The clocks of two writers may differ by so much without a step.
const SKEW_MAX_MS: i64 = 60_000;
/// A pause is a step if it is longer than this, and than a part of the retention.
const PAUSE_MIN_MS: i64 = 3_600_000;
const PAUSES_PER_RETENTION: i64 = 8;

/// A break in the times of two states in a row.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct ClockStep {
    /// The first state after the step.
    pub(crate) number: u64,
    pub(crate) from_ms: i64,
    pub(crate) to_ms: i64,
    /// The part of the step that counts towards the retention.
    counted_ms: i64,
}

impl State {
    /// Returns a time for the next state. Two states in a row never have the same.
    pub(crate) fn next_time_ms(&self, now_ms: i64) -> i64 {
        if self.time_ms.saturating_sub(now_ms) > SKEW_MAX_MS { now_ms } else { now_ms.max(self.time_ms + 1) }
    }

    /// Sets the time for the next state, and returns whether the clock was set back.
    pub(crate) fn set_time(&mut self, to_ms: i64) -> bool {
        let from_ms = std::mem::replace(&mut self.time_ms, to_ms);
        let pause_ms = to_ms.saturating_sub(from_ms);
        let is_long = self.kept_ms().is_some_and(|kept| pause_ms > PAUSE_MIN_MS.max(kept / PAUSES_PER_RETENTION));
        if self.number > 0 && (pause_ms < 0 || is_long) {
            let usual_ms = self.clock_steps.last().map_or(0, |last| last.to_ms.saturating_sub(last.from_ms));
            let counted_ms = pause_ms.min(usual_ms).max(0);
            self.clock_steps.push(ClockStep { number: self.number + 1, from_ms, to_ms, counted_ms });
        }
        pause_ms < 0
    }

    /// Returns the latest time that a kept state has had.
    pub(crate) fn latest_ms(&self) -> i64 {
        self.clock_steps.iter().map(|step| step.from_ms).fold(self.time_ms, i64::max)
    }

    /// Returns the newest run of kept states that begins at or before a time.
    pub(crate) fn run_at(&self, time_ms: i64) -> Option<Range<u64>> {
        self.find_run(time_ms, |_, time_ms| time_ms).map(|(run, _)| run)
    }

    /// Returns the run with the state that was the newest one a retention ago, and that time by the clock of this run.
    pub(crate) fn expiry(&self, retention_ms: i64) -> Option<(Range<u64>, i64)> {
        self.find_run(self.time_ms.saturating_sub(retention_ms), |step, cutoff_ms| {
            let left_ms = step.to_ms.saturating_sub(cutoff_ms);
            step.from_ms.saturating_sub(left_ms.saturating_sub(step.counted_ms).max(0))
        })
    }

    /// `before` returns the time that is searched for in the run before a step.
    fn find_run(&self, mut time_ms: i64, before: impl Fn(&ClockStep, i64) -> i64) -> Option<(Range<u64>, i64)> {
        let mut end = self.number + 1;
        for step in self.clock_steps.iter().rev().take_while(|step| step.number > self.oldest) {
            if step.to_ms <= time_ms && step.number < end {
                return Some((step.number..end, time_ms));
            }
            time_ms = before(step, time_ms);
            end = step.number;
        }
        // The point of the oldest state may have been complete long before that state was written.
        (self.oldest_ms <= time_ms).then_some((self.oldest..end, time_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::State;

    const HOUR: i64 = 3_600_000;
    const WEEK: i64 = 168 * HOUR;

    /// Returns a backup with the default retention, whose states were written at these hours.
    fn written_at(hours: impl IntoIterator<Item = i64>) -> State {
        let mut state = State { oldest: 1, ..State::default() };
        for hour in hours {
            state.set_time(state.next_time_ms(hour * HOUR));
            state.number += 1;
        }
        state
    }

    #[test]
    fn corrected_clock_holds_at_once_and_each_time_finds_its_run() {
        let state = written_at([0, 1, 9, 2, 3]);
        assert_eq!(state.time_ms, 3 * HOUR);
        assert_eq!([-1, 1, 2, 9].map(|hour| state.run_at(hour * HOUR)), [None, Some(1..4), Some(4..6), Some(4..6)]);
    }

    #[test]
    fn clock_that_jumps_ahead_expires_nothing() {
        for later in [&[720][..], &[720, 721], &[720, 101, 721]] {
            assert_eq!(written_at((0..100).chain(later.iter().copied())).expiry(WEEK), None);
        }
        let steady = written_at(0..200).expiry(WEEK);
        assert_eq!(steady, Some((1..201, 31 * HOUR)));
        assert_eq!(written_at((0..200).chain([900])).expiry(WEEK), steady);
    }

    #[test]
    fn regular_pauses_count_towards_the_retention() {
        assert_eq!(written_at((0..20).map(|day| 24 * day)).expiry(WEEK), Some((13..14, 12 * 24 * HOUR)));
    }
}
