//! Reports the progress of restores to the program.

use ottla_client::TopicPartition;
use std::sync::Arc;

pub(in crate::runtime) type RestoreListener = Arc<dyn Fn(&Restore) + Send + Sync>;

/// The progress of one store partition that is restored from its changelog topic.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Restore {
    /// The event that is reported.
    pub stage: RestoreStage,
    /// Name of the store.
    pub store: String,
    /// The partition that is read.
    pub changelog: TopicPartition,
    /// Offset of the next record that the store lacks.
    pub position: i64,
    /// Offset at which the restore ends.
    pub end: i64,
    /// Records that were restored since `Started`.
    pub records: u64,
}

/// The events of a restore: `Started`, any number of `Batch`, and then `Ended` or `Suspended`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum RestoreStage {
    /// The store lacks records, and reading begins.
    Started,
    /// Some records were restored.
    Batch,
    /// The store has all records up to the end offset.
    Ended,
    /// The restore has stopped early, because the task has moved, the instance stops, or a request has failed.
    Suspended,
}

/// A restore that the listener knows of. If it is dropped before its end, it reports `Suspended`.
pub(super) struct Reported {
    pub(super) listener: RestoreListener,
    pub(super) restore: Restore,
}

impl Reported {
    pub(super) fn report(&mut self, stage: RestoreStage) {
        self.restore.stage = stage;
        (self.listener)(&self.restore);
    }
}

impl Drop for Reported {
    fn drop(&mut self) {
        // A second panic of the listener would abort the process.
        if self.restore.stage != RestoreStage::Ended && !std::thread::panicking() {
            self.report(RestoreStage::Suspended);
        }
    }
}
