//! The last page of a quiet log. If the kernel has evicted it, an append first reads it from the disk.

use super::Partition;
use ottla_host::Monotonic;
use ottla_host::cold::without_waiting;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// A page that is in use stays cached at least this long.
const CACHED_FOR: Duration = Duration::from_secs(2);

impl Partition {
    /// Returns whether an append would wait for a read.
    pub(super) fn has_cold_tail(&self, now: Monotonic) -> bool {
        if now.0 < self.tail_cached_until.load(Ordering::Relaxed) {
            return false;
        }
        let is_cached = || self.view.last_byte().is_none_or(|(file, at)| file.is_cached(at, 1));
        let is_cached = without_waiting(is_cached).unwrap_or(false);
        if is_cached {
            self.note_cached_tail(now);
        }
        !is_cached
    }

    pub(super) async fn load_tail(&self) {
        let view = self.view.clone();
        // The append meets any error again, and handles it.
        let load = move || drop(view.last_byte().map(|(file, at)| file.read_ahead(at, 1)));
        let dir = self.view.log_dir();
        dir.urgent_readers().run(dir.host(), load).await;
        self.note_cached_tail(self.clock.monotonic());
    }

    fn note_cached_tail(&self, now: Monotonic) {
        self.tail_cached_until.store((now + CACHED_FOR).0, Ordering::Relaxed);
    }
}
