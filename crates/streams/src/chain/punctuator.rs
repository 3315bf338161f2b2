//! Closures that run when time has passed.

use super::{Cx, Fault};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

type Run = Box<dyn Fn(&Cx, i64) -> Result<(), Fault>>;

/// One schedule of a processor, like Kafka's `Cancellable`. Clones are equal. The schedule goes on if this handle is dropped.
#[derive(Clone, Debug)]
pub struct Timer {
    is_cancelled: Arc<AtomicBool>,
}

impl Timer {
    pub(crate) fn new() -> Timer {
        Timer { is_cancelled: Arc::default() }
    }

    /// Ends the schedule. The processor is not called for it again.
    pub fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(Ordering::Relaxed)
    }
}

impl PartialEq for Timer {
    fn eq(&self, other: &Timer) -> bool {
        Arc::ptr_eq(&self.is_cancelled, &other.is_cancelled)
    }
}

impl Eq for Timer {}

/// When a punctuator runs.
#[derive(Debug)]
pub(crate) struct Rhythm {
    pub(crate) every_ms: i64,
    /// Whether the time is that of the wall clock instead of stream time.
    pub(crate) by_clock: bool,
    pub(crate) timer: Timer,
}

/// A closure of an operator, and its rhythm.
pub(crate) struct Punctuator {
    operator: Arc<str>,
    pub(crate) rhythm: Rhythm,
    run: Run,
}

impl Punctuator {
    pub(crate) fn new(
        operator: Arc<str>,
        rhythm: Rhythm,
        run: impl Fn(&Cx, i64) -> Result<(), Fault> + 'static,
    ) -> Punctuator {
        Punctuator { operator, rhythm, run: Box::new(run) }
    }

    /// Returns the time at which it is due first. Stream time counts from 0, so that the first record is also the first time.
    pub(crate) fn first(&self, clock: i64) -> i64 {
        if self.rhythm.by_clock { clock.saturating_add(self.rhythm.every_ms) } else { 0 }
    }

    /// Returns the time at which it is due after it has run, however often its time has passed.
    pub(crate) fn following(&self, due: i64, now: i64) -> i64 {
        following(due, self.rhythm.every_ms, now)
    }

    pub(crate) fn run(&self, cx: &Cx, now: i64) -> Result<(), Fault> {
        cx.without_record(&self.operator, now, || (self.run)(cx, now))
    }
}

/// Returns the first time of a rhythm that is still to come.
fn following(due: i64, every_ms: i64, now: i64) -> i64 {
    let missed = (now - due).max(0) / every_ms;
    due.saturating_add(missed.saturating_add(1).saturating_mul(every_ms))
}

#[cfg(test)]
mod tests {
    use super::following;

    #[test]
    fn missed_times_run_once_and_the_rhythm_stays() {
        assert_eq!(following(10, 10, 10), 20);
        assert_eq!(following(10, 10, 45), 50);
        assert_eq!(following(13, 10, 53), 63);
        assert_eq!(following(0, 1, i64::MAX), i64::MAX);
    }
}
