//! A bucket of tokens that fills up at the rate of a quota: a burst may empty it, and nothing more is allowed before it has filled
//! up to zero again (KIP-599).

use std::time::Duration;

use ottla_host::Monotonic;

use super::WAIT_MAX;
use crate::settings::config::Windows;

/// What a client has taken out of its bucket. A new one is full.
#[derive(Clone, Copy, Debug, Default)]
pub struct Bucket {
    /// Tokens that are missing, at `updated`. More than fit into the bucket are a debt.
    taken: f64,
    updated: Monotonic,
    per_second: f64,
}

impl Bucket {
    /// Takes tokens unless there is a debt.
    ///
    /// # Errors
    /// How long it takes until the debt is paid.
    pub fn take(&mut self, windows: Windows, now: Monotonic, (amount, per_second): (f64, f64)) -> Result<(), Duration> {
        self.fill(now, per_second);
        let debt = self.debt(windows);
        if debt.is_zero() {
            self.taken += amount;
            return Ok(());
        }
        Err(debt)
    }

    /// Takes tokens in any case, and returns how long it takes until the debt is paid.
    pub fn overdraw(&mut self, windows: Windows, now: Monotonic, (amount, per_second): (f64, f64)) -> Duration {
        self.fill(now, per_second);
        self.taken += amount;
        self.debt(windows)
    }

    /// Whether the bucket is full again.
    pub fn is_full(&mut self, now: Monotonic) -> bool {
        self.fill(now, self.per_second);
        self.taken <= 0.0
    }

    fn fill(&mut self, now: Monotonic, per_second: f64) {
        let filled = now.since(self.updated).as_secs_f64() * self.per_second;
        *self = Bucket { taken: (self.taken - filled).max(0.0), updated: now, per_second };
    }

    fn debt(&self, windows: Windows) -> Duration {
        let size = (windows.length * windows.count).as_secs_f64() * self.per_second;
        if self.taken <= size {
            return Duration::ZERO;
        }
        Duration::try_from_secs_f64((self.taken - size) / self.per_second).unwrap_or(WAIT_MAX).min(WAIT_MAX)
    }
}
