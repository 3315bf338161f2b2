//! The time for which a connection is not read because its client is over a quota, and the time that its requests have taken.

use ottla_host::Monotonic;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Nanoseconds, each zero for none.
#[derive(Default)]
pub(crate) struct Pause {
    until: AtomicU64,
    worked: AtomicU64,
}

impl Pause {
    /// Mutes the connection until `end`.
    pub(crate) fn until(&self, end: Monotonic) {
        self.until.fetch_max(end.0, Ordering::Relaxed);
    }

    /// Returns when the connection is read again, if it is paused.
    pub(crate) fn end(&self) -> Option<Monotonic> {
        Some(self.until.load(Ordering::Relaxed)).filter(|end| *end > 0).map(Monotonic)
    }

    /// Unmutes the connection, unless the pause was extended beyond `end`.
    pub(crate) fn clear(&self, end: Monotonic) {
        let _ = self.until.compare_exchange(end.0, 0, Ordering::Relaxed, Ordering::Relaxed);
    }

    /// Records thread time that the connection has used.
    pub(crate) fn has_worked(&self, time: Duration) {
        self.worked.fetch_add(u64::try_from(time.as_nanos()).unwrap_or(0), Ordering::Relaxed);
    }

    /// Returns the time used since the last call.
    pub(crate) fn take_worked(&self) -> Duration {
        Duration::from_nanos(self.worked.swap(0, Ordering::Relaxed))
    }
}
