//! Waits for disk space or descriptors when even the spares of the directory are used up.
//!
//! The task handles nothing else meanwhile, as with a disk that hangs. So it sends no vote and no fetch that promises more
//! than is durable.

use super::task::{Failure, Task};
use crate::log::LogError;
use std::sync::atomic::Ordering;
use std::time::Duration;

const RETRY_PAUSE: Duration = Duration::from_secs(1);

impl Task {
    /// Returns when the step `what` may be repeated after `error`. Fails if that is no shortage, or if the node stops.
    pub(super) async fn pause_after(&mut self, what: &str, error: LogError) -> Result<(), Failure> {
        if error != LogError::DiskFull || self.channels.is_stopping.load(Ordering::Relaxed) {
            return Err(format!("{what} in {}: {error}", self.dir.display()).into());
        }
        tracing::warn!(dir = %self.dir.display(), %error, what, "this node waits and takes no part in the metadata quorum");
        self.host.sleep(RETRY_PAUSE).await;
        Ok(())
    }
}
