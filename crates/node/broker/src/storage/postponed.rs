//! Logs that could not be opened or created for lack of space or descriptors. They are tried again until that works.
//! So are changes to the partitions on a hung disk.

use super::Storage;
use super::open::Pending;
use ottla_host::Monotonic;
use ottla_metadata::Delta;
use ottla_wire::Uuid;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::io;
use std::time::Duration;
use tokio::sync::Notify;

const RETRY_INTERVAL: Duration = Duration::from_secs(3);

/// The topics with such logs.
#[derive(Default)]
pub(super) struct Postponed {
    /// Lock order: a leaf.
    retry: Mutex<Retry>,
    more: Notify,
}

#[derive(Default)]
struct Retry {
    /// None while no topic waits.
    due: Option<Monotonic>,
    topics: BTreeSet<Uuid>,
    /// The topics of the previous attempt, which are logged already.
    logged: BTreeSet<Uuid>,
}

impl Storage {
    /// Notes that a log is to be tried again.
    pub(super) fn postpone(&self, pending: &Pending, error: &io::Error) {
        if self.retry_later(pending.hosted.id) {
            tracing::error!(topic = %pending.hosted.name, %error, "partitions are offline until there are space and descriptors");
        }
    }

    /// Notes that a topic is to be applied again. Returns false if it has been waiting already.
    pub(super) fn retry_later(&self, topic: Uuid) -> bool {
        let mut retry = self.postponed.retry.lock();
        retry.due.get_or_insert_with(|| self.host.clock.monotonic() + RETRY_INTERVAL);
        self.postponed.more.notify_one();
        retry.topics.insert(topic) && !retry.logged.contains(&topic)
    }

    /// Waits for the next attempt, and returns the change that opens the missing logs. Only one task may wait, and it may
    /// drop the future at any time.
    pub(crate) async fn next_postponed(&self) -> Delta {
        loop {
            let due = self.postponed.retry.lock().due;
            match due {
                Some(due) => break self.host.tasks.sleep_until(due).await,
                None => self.postponed.more.notified().await,
            }
        }
        if self.registry.is_stopping() {
            // The directories may be closed already.
            return std::future::pending().await;
        }
        let mut retry = self.postponed.retry.lock();
        retry.due = None;
        retry.logged = std::mem::take(&mut retry.topics);
        Delta { created: retry.logged.clone(), ..Delta::default() }
    }
}
