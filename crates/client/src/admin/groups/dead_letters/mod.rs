//! The dead letters of a share group (KIP-1191), whose records can be sent back.

mod aliases;
mod letter;
mod originals;
mod outcome;
mod redrive;
mod target;

pub use aliases::{NotSent, WhyNotSent};
pub use outcome::{LeftOut, Obstacle, RedriveError, RedriveProgress, SentBack};

use crate::admin::Admin;
use redrive::{Mode, Redrive, Watcher};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// How long a partition may take to yield its next record, unless the caller says otherwise.
const TIMEOUT: Duration = Duration::from_secs(30);

/// The dead letters of one share group that were not sent back yet.
#[derive(Clone, Debug)]
pub struct DeadLetters {
    group: String,
    to: Option<String>,
    timeout: Duration,
    watcher: Option<Watcher>,
}

impl DeadLetters {
    /// The dead letters of this share group.
    pub fn of(group: impl Into<String>) -> DeadLetters {
        DeadLetters { group: group.into(), to: None, timeout: TIMEOUT, watcher: None }
    }

    /// Sends the records to this topic instead of the partitions that they come from.
    #[must_use]
    pub fn to(self, topic: impl Into<String>) -> DeadLetters {
        DeadLetters { to: Some(topic.into()), ..self }
    }

    /// Sets how long a partition may take to yield its next record.
    #[must_use]
    pub fn timeout(self, timeout: Duration) -> DeadLetters {
        DeadLetters { timeout, ..self }
    }

    /// Shows `watcher` the progress whenever no transaction is open. If it breaks, the run returns what it has sent so far,
    /// and the next run continues there.
    #[must_use]
    pub fn watch(self, watcher: impl Fn(RedriveProgress) -> ControlFlow<()> + Send + Sync + 'static) -> DeadLetters {
        DeadLetters { watcher: Some(Watcher(Arc::new(watcher))), ..self }
    }

    /// Returns what [`redrive`](DeadLetters::redrive) would do, and writes nothing.
    ///
    /// # Errors
    /// The group has no dead letter topic, a record has no topic to go to, or brokers refuse.
    pub async fn rehearse(
        &self,
        admin: &Admin,
        not_sent: &mut (dyn FnMut(LeftOut) + Send),
    ) -> Result<Vec<SentBack>, RedriveError> {
        self.run(admin, Mode::Preview, not_sent).await
    }

    /// Sends the record of each letter back once, and shows `not_sent` the letters that it leaves out. If the future is dropped
    /// or the process is killed, the next call continues.
    ///
    /// # Errors
    /// As for [`rehearse`](DeadLetters::rehearse), or a transaction fails.
    pub async fn redrive(
        &self,
        admin: &Admin,
        not_sent: &mut (dyn FnMut(LeftOut) + Send),
    ) -> Result<Vec<SentBack>, RedriveError> {
        self.run(admin, Mode::Send, not_sent).await
    }

    async fn run(
        &self,
        admin: &Admin,
        mode: Mode,
        not_sent: &mut (dyn FnMut(LeftOut) + Send),
    ) -> Result<Vec<SentBack>, RedriveError> {
        let watcher = self.watcher.as_ref();
        let wanted =
            redrive::Wanted { group: &self.group, to: self.to.as_deref(), timeout: self.timeout, mode, watcher };
        Box::pin(Redrive::run(admin, wanted, not_sent)).await
    }
}
