//! The partitions that requests of a connection have given batches to.

use crate::api::context::Partition;
use parking_lot::Mutex;
use std::sync::Arc;

/// Partitions whose queues have got batches since they were last driven. A leaf lock of one task.
#[derive(Default)]
pub(crate) struct PendingWrites(Mutex<Vec<Arc<Partition>>>);

impl PendingWrites {
    /// Notes that `partition` has a batch to be written.
    pub(crate) fn add(&self, partition: &Arc<Partition>) {
        let mut pending = self.0.lock();
        if !pending.iter().any(|other| Arc::ptr_eq(other, partition)) {
            pending.push(partition.clone());
        }
    }

    /// Returns whether no partition has a batch to be written.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Writes the partitions' queued batches.
    pub(crate) fn write_queued(&self) {
        loop {
            let next = self.0.lock().pop();
            let Some(partition) = next else { return };
            partition.write_queued();
        }
    }
}
