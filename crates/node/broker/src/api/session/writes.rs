//! The partitions that requests of a connection have given batches to.

use crate::api::context::Partition;
use ottla_replica::fetch::PartitionId;
use parking_lot::Mutex;
use std::sync::Arc;

/// The batches of a connection on their way into logs. Both locks are leaves.
#[derive(Default)]
pub(crate) struct PendingWrites {
    /// Partitions whose queues have got batches since they were last driven.
    queued: Mutex<Vec<Arc<Partition>>>,
    /// The partitions whose disks the requests in flight still need, each with the slot of its request.
    unstored: Mutex<Vec<(usize, PartitionId)>>,
}

impl PendingWrites {
    /// Notes that `partition` has a batch to be written.
    pub(crate) fn add(&self, partition: &Arc<Partition>) {
        let mut pending = self.queued.lock();
        if !pending.iter().any(|other| Arc::ptr_eq(other, partition)) {
            pending.push(partition.clone());
        }
    }

    /// Returns whether no partition has a batch to be written.
    pub(crate) fn is_empty(&self) -> bool {
        self.queued.lock().is_empty()
    }

    /// Writes the partitions' queued batches.
    pub(crate) fn write_queued(&self) {
        loop {
            let next = self.queued.lock().pop();
            let Some(partition) = next else { return };
            partition.write_queued();
        }
    }

    /// Notes that the request in `slot` needs the disk of `partition`, until [`PendingWrites::end_storing`].
    pub(crate) fn begin_storing(&self, slot: usize, partition: &Partition) {
        self.unstored.lock().push((slot, partition.id()));
    }

    /// Notes that the request in `slot` needs no disk any more.
    pub(crate) fn end_storing(&self, slot: usize) {
        self.unstored.lock().retain(|(other, _)| *other != slot);
    }

    /// Returns the partitions whose disks the requests in flight still need.
    pub(crate) fn unstored(&self) -> Vec<PartitionId> {
        self.unstored.lock().iter().map(|(_, id)| *id).collect()
    }
}
