//! The result of a download, for all who wait for it.

use crate::storage::error::RemoteError;
use std::time::Duration;
use tokio::sync::watch;

/// A failure is returned for this long without a new request, so that retrying consumers do not flood the store.
pub(super) const FAILURE_LASTS: Duration = Duration::from_secs(1);

/// A download that runs in a task of its own, or has ended.
#[derive(Clone)]
pub(super) struct Flight<T>(watch::Receiver<Option<Result<T, RemoteError>>>);

/// The task's end of a [`Flight`].
pub(super) struct Landing<T>(watch::Sender<Option<Result<T, RemoteError>>>);

pub(super) fn flight<T>() -> (Landing<T>, Flight<T>) {
    let (sender, receiver) = watch::channel(None);
    (Landing(sender), Flight(receiver))
}

impl<T: Clone> Flight<T> {
    /// Returns the result if the download has ended.
    pub(super) fn now(&self) -> Option<Result<T, RemoteError>> {
        self.0.borrow().clone()
    }

    pub(super) async fn wait(mut self) -> Result<T, RemoteError> {
        // The first look keeps a ready result from yielding to the scheduler.
        if self.now().is_none() {
            let _ = self.0.changed().await;
        }
        self.now().unwrap_or_else(|| Err(RemoteError::Unavailable("the download was given up".to_owned())))
    }
}

impl<T> Landing<T> {
    pub(super) fn land(self, result: Result<T, RemoteError>) {
        self.0.send_replace(Some(result));
    }
}
