//! What a share partition is told with every call: the time, and the settings of its group.

use ottla_host::{Backoff, Monotonic, WallClock};
use ottla_metadata::settings::config::shares::ShareSettings;

/// The circumstances of one call. Settings may differ from call to call.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// For locks and retries.
    pub now: Monotonic,
    /// For comparisons with the timestamps of records.
    pub wall: WallClock,
    /// The effective settings. They name a dead letter topic only if `share.version` allows one.
    pub settings: &'a ShareSettings,
}

impl Context<'_> {
    /// Returns when a record that is given back after `deliveries` attempts may be delivered again. The wait doubles
    /// with each attempt.
    pub(crate) fn retry_time(&self, deliveries: i16) -> Monotonic {
        let settings = self.settings;
        if settings.retry_backoff.is_zero() || deliveries < 1 {
            return Monotonic::default();
        }
        let backoff = Backoff::up_to(settings.retry_backoff, settings.retry_backoff_max);
        self.now + backoff.after(deliveries.unsigned_abs().into())
    }

    /// Returns whether the selection depends on the keys or timestamps of single records.
    pub(crate) fn examines_records(&self) -> bool {
        self.settings.orders_by_key || self.settings.delay.is_some()
    }
}
