//! Closes windows by the clock if no record arrives.

use super::{Cx, Fault};
use std::cell::Cell;
use std::sync::Arc;

/// Since when no record has arrived.
pub(crate) struct Silence {
    is_broken: Cell<bool>,
    since: Cell<i64>,
}

impl Default for Silence {
    /// A task that has just begun has not been silent yet.
    fn default() -> Silence {
        Silence { is_broken: Cell::new(true), since: Cell::new(0) }
    }
}

impl Silence {
    /// A record has arrived.
    pub(crate) fn end(&self) {
        self.is_broken.set(true);
    }

    /// Returns for how many milliseconds no record has arrived. `quiet` is the time up to which it is known that none waits on the
    /// cluster, or None if some do. Both times are of a clock that never goes back.
    pub(crate) fn measure(&self, now: i64, quiet: Option<i64>) -> i64 {
        match quiet.filter(|_| !self.is_broken.get()) {
            Some(quiet) => (quiet - self.since.get()).max(0),
            None => {
                self.is_broken.set(false);
                self.since.set(now);
                0
            }
        }
    }
}

/// The length of the silence behind the last record of a finite input. A running application never has it.
pub(crate) const END_OF_INPUT: i64 = i64::MAX;

type Close = Box<dyn Fn(&Cx, i64) -> Result<(), Fault>>;

/// Closes the windows of an operator after a silence.
pub(crate) struct IdleClose {
    pub(crate) operator: Arc<str>,
    /// How long the silence has to be.
    pub(crate) after_ms: i64,
    /// Gets the milliseconds by which the silence is longer.
    pub(crate) close: Close,
}

#[cfg(test)]
mod tests {
    use super::Silence;

    #[test]
    fn silence_begins_behind_the_last_record_and_lasts_as_long_as_it_is_known() {
        let silence = Silence::default();
        assert_eq!(silence.measure(100, Some(100)), 0);
        assert_eq!(silence.measure(150, Some(140)), 40);
        assert_eq!(silence.measure(160, None), 0);
        assert_eq!(silence.measure(170, Some(170)), 10);
        silence.end();
        assert_eq!(silence.measure(180, Some(180)), 0);
        assert_eq!(silence.measure(190, Some(150)), 0);
    }
}
