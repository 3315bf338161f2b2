//! Limits the bytes per second of all uploads together.

use ottla_host::{Host, Monotonic};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// The longest sleep, after which a changed limit takes effect.
const TICK: Duration = Duration::from_secs(1);

pub(super) struct Quota {
    bytes_per_second: AtomicU64,
    /// The time up to which the rate is spent. Uploads queue at this lock.
    spent_until: tokio::sync::Mutex<Monotonic>,
}

impl Quota {
    pub(super) fn new(host: &Host) -> Quota {
        Quota { bytes_per_second: AtomicU64::new(u64::MAX), spent_until: host.clock.monotonic().into() }
    }

    pub(super) fn set(&self, bytes_per_second: u64) {
        self.bytes_per_second.store(bytes_per_second.max(1), Ordering::Relaxed);
    }

    /// Waits until `bytes` may be sent. An idle time saves at most the bytes of one second.
    pub(super) async fn admit(&self, host: &Host, bytes: usize) {
        let mut spent_until = self.spent_until.lock().await;
        let mut left = bytes as u64;
        while left > 0 {
            let rate = self.bytes_per_second.load(Ordering::Relaxed);
            let portion = left.min(rate);
            left -= portion;
            let now = host.clock.monotonic();
            let earliest = Monotonic(now.0.saturating_sub(TICK.as_nanos() as u64));
            *spent_until = (*spent_until).max(earliest) + TICK.mul_f64(portion as f64 / rate as f64);
            if *spent_until > now {
                host.tasks.sleep_until(*spent_until).await;
            }
        }
    }
}
