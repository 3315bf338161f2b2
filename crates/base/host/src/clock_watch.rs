//! Decides by which time a node deletes: the earlier of its wall clock and a reference.
//!
//! Each clock is reduced to its offset against the node's uptime, so an offset changes only if that clock jumps or drifts.
//! The node compares its wall clock with a reference:
//!
//! - The reference begins as the node's own clock, which reveals a later jump.
//! - The first time from another node's controller replaces it, which reveals a clock that was wrong at the start.
//! - Afterwards it follows the controller in small steps only. So a controller's jump or a late batch stops no other node.
//! - The node's own clock replaces it after hours in which that clock was steady and no controller confirmed the reference.
//!
//! What has expired by the earlier time has expired by both. So one wrong clock delays a deletion by its error, and hastens none.

use crate::{Host, Monotonic, WallClock};
use parking_lot::Mutex;
use std::time::Duration;

/// The largest difference between two clocks that agree, as in Kerberos.
const TOLERANCE_MS: u64 = 300_000;
/// A reference that nothing confirms loses one part in this many of its age. NTP may correct that much drift in steps.
const DRIFT_PARTS: u64 = 1_000;
/// A doubted clock is accepted after this time without a further jump. An operator can correct a wrong one meanwhile.
const STEADY: Duration = Duration::from_secs(6 * 3_600);

/// The reference for the wall clock of one node. It trusts every time until [`Host::with_watched_clock`] starts it.
#[derive(Debug, Default)]
pub struct ClockWatch(Mutex<Option<ClockReference>>);

/// A wall clock that is not trusted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ClockDoubt {
    /// The time by the reference.
    pub expected: WallClock,
    /// Whether the clock has jumped since the node started. Otherwise it differs from the controller's.
    pub has_jumped: bool,
}

#[derive(Clone, Copy, Debug)]
struct ClockReference {
    /// The offset of the node's own clock at its start, or when it was last accepted.
    start_ms: i64,
    offset_ms: i64,
    confirmed_at: Monotonic,
    is_from_controller: bool,
    /// None while the node's clock agrees with the reference.
    doubted: Option<DoubtedClock>,
}

/// The offset that a doubted clock has kept since some time.
#[derive(Clone, Copy, Debug)]
struct DoubtedClock {
    offset_ms: i64,
    since: Monotonic,
}

fn offset_ms(time: WallClock, uptime: Monotonic) -> i64 {
    time.0.saturating_sub((uptime.0 / 1_000_000).cast_signed())
}

impl ClockReference {
    fn new(wall: WallClock, uptime: Monotonic) -> ClockReference {
        let start_ms = offset_ms(wall, uptime);
        ClockReference { start_ms, offset_ms: start_ms, confirmed_at: uptime, is_from_controller: false, doubted: None }
    }

    fn is_near(&self, offset_ms: i64, uptime: Monotonic) -> bool {
        let age_ms = uptime.0.saturating_sub(self.confirmed_at.0) / 1_000_000;
        offset_ms.abs_diff(self.offset_ms) <= TOLERANCE_MS + age_ms / DRIFT_PARTS
    }

    fn is_as_at_start(&self, offset_ms: i64) -> bool {
        offset_ms.abs_diff(self.start_ms) <= TOLERANCE_MS
    }

    fn follow(&mut self, controller: WallClock, uptime: Monotonic) {
        let offset_ms = offset_ms(controller, uptime);
        if !self.is_from_controller || self.is_near(offset_ms, uptime) || self.is_as_at_start(offset_ms) {
            *self = ClockReference { offset_ms, confirmed_at: uptime, is_from_controller: true, ..*self };
        }
    }

    /// Returns whether it has accepted a doubted clock.
    fn review(&mut self, wall: WallClock, uptime: Monotonic) -> bool {
        let own_ms = offset_ms(wall, uptime);
        let steady = self.doubted.filter(|doubted| doubted.offset_ms.abs_diff(own_ms) <= TOLERANCE_MS);
        let doubted = steady.unwrap_or(DoubtedClock { offset_ms: own_ms, since: uptime });
        self.doubted = (!self.is_near(own_ms, uptime)).then_some(doubted);
        let is_accepted = self.doubted.is_some() && uptime.since(doubted.since.max(self.confirmed_at)) >= STEADY;
        if is_accepted {
            *self = ClockReference { is_from_controller: self.is_from_controller, ..ClockReference::new(wall, uptime) };
        }
        is_accepted
    }

    fn doubt(&self, wall: WallClock, uptime: Monotonic) -> Option<ClockDoubt> {
        let own_ms = offset_ms(wall, uptime);
        (!self.is_near(own_ms, uptime)).then(|| ClockDoubt {
            expected: WallClock(wall.0.saturating_sub(own_ms).saturating_add(self.offset_ms)),
            has_jumped: !self.is_as_at_start(own_ms),
        })
    }
}

impl Host {
    /// Returns the host of a node that starts now, and whose clock is watched from now on.
    #[must_use]
    pub fn with_watched_clock(self) -> Host {
        let reference = ClockReference::new(self.clock.wall(), self.clock.uptime());
        Host { clock_watch: ClockWatch(Mutex::new(Some(reference))).into(), ..self }
    }

    /// Notes the time at which the active controller, on another node, wrote a batch that has just arrived.
    pub fn note_controller_time(&self, written: WallClock) {
        if let Some(reference) = &mut *self.clock_watch.0.lock() {
            reference.follow(written, self.clock.uptime());
        }
    }

    /// Accepts a doubted clock that has been steady for hours, and returns whether it has done so. Call it every minute.
    #[must_use]
    pub fn review_clock(&self) -> bool {
        let (wall, uptime) = (self.clock.wall(), self.clock.uptime());
        self.clock_watch.0.lock().as_mut().is_some_and(|reference| reference.review(wall, uptime))
    }

    /// Returns the doubt about `now`, which the caller has just read from the wall clock.
    #[must_use]
    pub fn clock_doubt(&self, now: WallClock) -> Option<ClockDoubt> {
        let reference = *self.clock_watch.0.lock();
        reference?.doubt(now, self.clock.uptime())
    }

    /// Returns the time that decides what has expired.
    #[must_use]
    pub fn expiry_time(&self) -> WallClock {
        self.expiry_time_at(self.clock.wall())
    }

    /// Returns that time for a wall clock that shows `now`. While the clock is in doubt, its reference counts if that is earlier.
    #[must_use]
    pub fn expiry_time_at(&self, now: WallClock) -> WallClock {
        self.clock_doubt(now).map_or(now, |doubt| now.min(doubt.expected))
    }
}

#[cfg(test)]
mod tests {
    use super::{ClockDoubt, ClockReference, Monotonic, WallClock};

    const DAY: i64 = 86_400;

    fn up(seconds: i64) -> Monotonic {
        Monotonic(seconds.cast_unsigned() * 1_000_000_000)
    }

    fn wall(seconds: i64) -> WallClock {
        WallClock((20_000 * DAY + seconds) * 1_000)
    }

    #[test]
    fn jump_is_doubted_until_the_clock_returns() {
        let reference = ClockReference::new(wall(0), up(0));
        for jump in [30 * DAY, -DAY] {
            assert_eq!(
                reference.doubt(wall(9 + jump), up(9)),
                Some(ClockDoubt { expected: wall(9), has_jumped: true })
            );
        }
        assert_eq!(reference.doubt(wall(10), up(10)), None);
    }

    /// Returns the first of 24 hours in which a clock is accepted. `step` moves the controller, and returns the clock's error.
    fn accepted_in(mut step: impl FnMut(&mut ClockReference, i64) -> i64) -> Option<i64> {
        let mut reference = ClockReference::new(wall(0), up(0));
        (0..24).find(|hour| {
            let (second, error) = (hour * 3_600, step(&mut reference, hour * 3_600));
            reference.review(wall(second + error), up(second))
                && reference.doubt(wall(second + error), up(second)).is_none()
        })
    }

    #[test]
    fn jumped_clock_is_accepted_after_six_steady_hours() {
        assert_eq!(accepted_in(|_, _| 600), Some(6));
        assert_eq!(accepted_in(|_, second| if second < 4 * 3_600 { 600 } else { DAY }), Some(10));
        assert_eq!(accepted_in(|_, second| if second == 3 * 3_600 { 0 } else { 600 }), Some(10));
    }

    #[test]
    fn clock_is_never_accepted_while_the_controller_confirms_the_reference() {
        let step = |reference: &mut ClockReference, second| {
            reference.follow(wall(second), up(second));
            DAY
        };
        assert_eq!(accepted_in(step), None);
    }

    #[test]
    fn small_steps_and_their_sum_over_a_year_are_trusted() {
        let reference = ClockReference::new(wall(0), up(0));
        assert_eq!(reference.doubt(wall(290), up(1)), None);
        assert_eq!(reference.doubt(wall(365 * (DAY + 10)), up(365 * DAY)), None);
    }

    #[test]
    fn clock_that_was_wrong_at_the_start_is_trusted_once_it_is_set() {
        let mut reference = ClockReference::new(wall(DAY), up(0));
        reference.follow(wall(1), up(1));
        assert_eq!(reference.doubt(wall(DAY + 2), up(2)), Some(ClockDoubt { expected: wall(2), has_jumped: false }));
        assert_eq!(reference.doubt(wall(3), up(3)), None);
    }

    #[test]
    fn jump_of_the_controller_neither_stops_a_node_nor_confirms_its_jump() {
        let mut reference = ClockReference::new(wall(0), up(0));
        reference.follow(wall(1), up(1));
        reference.follow(wall(DAY + 2), up(2));
        assert_eq!(reference.doubt(wall(3), up(3)), None);
        assert!(reference.doubt(wall(DAY + 3), up(3)).is_some());
    }

    #[test]
    fn old_batches_at_a_start_are_outweighed_by_a_fresh_one() {
        let mut reference = ClockReference::new(wall(0), up(0));
        reference.follow(wall(-DAY), up(1));
        reference.follow(wall(1), up(1));
        assert_eq!(reference.doubt(wall(2), up(2)), None);
    }

    #[test]
    fn paused_virtual_machine_is_trusted_when_it_has_caught_up() {
        let mut reference = ClockReference::new(wall(0), up(0));
        (0..3_600).for_each(|second| reference.follow(wall(second), up(1)));
        assert_eq!(reference.doubt(wall(3_600), up(1)), None);
    }
}
