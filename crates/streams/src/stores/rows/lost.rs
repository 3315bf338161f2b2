//! Refuses the rows of windows whose earlier rows were deleted from the changelog.

use super::Store;
use crate::chain::{Cause, Failure, Fault};
use crate::stores::{StoreKind, window_start};

impl Store {
    pub(crate) fn lose_until(&self, time: i64) {
        self.lost_until.set(time);
    }

    /// Fails if a row would replace or miss a lost one. A window that the store has is whole, because each change has all of it.
    pub(super) fn check_window(&self, key: &[u8], timestamp: i64) -> Result<(), Fault> {
        let lost_until = self.lost_until.get();
        let is_lost = if let StoreKind::Windows(_) = self.spec.kind {
            window_start(key) <= lost_until && self.with(key, |_| ()).is_none()
        } else {
            self.spec.kind.kept().is_some_and(|kept| timestamp.saturating_sub(kept.retention_ms) <= lost_until)
        };
        if !is_lost {
            return Ok(());
        }
        Err(Fault::Open(Cause::Closure(Failure::new(format!(
            "the state of its window was deleted from {}, so only a new query or a reset application gives exact results",
            self.topic
        )))))
    }
}
