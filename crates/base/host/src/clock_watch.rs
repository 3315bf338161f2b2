//! Decides whether a node's wall clock may be used to delete anything.
//!
//! Each clock is reduced to its offset against the node's uptime, so an offset changes only if that clock jumps or drifts.
//! The node compares its wall clock with a reference:
//!
//! - The reference begins as the node's own clock, which reveals a later jump.
//! - The first time from another node's controller replaces it, which reveals a clock that was wrong at the start.
//! - Afterwards it follows the controller in small steps only. So a controller's jump or a late batch stops no other node.

use crate::{Host, Monotonic, WallClock};
use parking_lot::Mutex;

/// The largest difference between two clocks that agree, as in Kerberos.
const TOLERANCE_MS: u64 = 300_000;
/// A reference that nothing confirms loses one part in this many of its age. NTP may correct that much drift in steps.
const DRIFT_PARTS: u64 = 1_000;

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
    /// The offset of the node's own clock at its start.
    start_ms: i64,
    offset_ms: i64,
    confirmed_at: Monotonic,
    is_from_controller: bool,
}

fn offset_ms(time: WallClock, uptime: Monotonic) -> i64 {
    time.0.saturating_sub((uptime.0 / 1_000_000).cast_signed())
}

impl ClockReference {
    fn new(wall: WallClock, uptime: Monotonic) -> ClockReference {
        let start_ms = offset_ms(wall, uptime);
        ClockReference { start_ms, offset_ms: start_ms, confirmed_at: uptime, is_from_controller: false }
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

    /// Returns the doubt about `now`, which the caller has just read from the wall clock.
    #[must_use]
    pub fn clock_doubt(&self, now: WallClock) -> Option<ClockDoubt> {
        let reference = *self.clock_watch.0.lock();
        reference?.doubt(now, self.clock.uptime())
    }

    /// Returns the time that decides what has expired: the wall clock, or [`WallClock::EARLIEST`] while that is in doubt.
    #[must_use]
    pub fn expiry_time(&self) -> WallClock {
        let now = self.clock.wall();
        if self.clock_doubt(now).is_some() { WallClock::EARLIEST } else { now }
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
