//! Measures the space of a log directory, and keeps its ballast and its spare descriptors. Controllers need it too.
//! The same look notices copies of removed records that the operator has taken away.

use crate::storage::threads::on_directory_thread;
use ottla_host::tasks::TaskHandle;
use ottla_log::{LogDir, removed};
use std::sync::Arc;
use std::time::Duration;

const LOOK_INTERVAL: Duration = Duration::from_secs(2);

/// Starts the task of one directory. It runs until it is aborted, or until the directory fails.
pub(crate) fn keep_reserves(dir: &Arc<LogDir>) -> Arc<dyn TaskHandle> {
    dir.host().tasks.spawn("reserves of a log directory", Box::pin(look_repeatedly(dir.clone())))
}

async fn look_repeatedly(dir: Arc<LogDir>) {
    let mut has_warned = false;
    while !dir.is_offline() {
        let own = dir.clone();
        let kept =
            on_directory_thread(dir.host(), &dir, move || removed::review_losses(&own).and(own.keep_reserves())).await;
        if let Err(error) = &kept
            && !has_warned
        {
            tracing::warn!(dir = %dir.path().display(), %error, "the reserves of a log directory are incomplete; this is retried");
        }
        has_warned = kept.is_err();
        dir.host().sleep(LOOK_INTERVAL).await;
    }
}
