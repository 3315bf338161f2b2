//! Passes changes of its partitions to a fetcher.

use ottla_replica::Partition;
use ottla_replica::fetch::PartitionId;
use ottla_wire::ids::LeaderEpoch;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::Notify;

/// A change to the set of partitions that a fetcher replicates.
pub(super) enum Order {
    Follow(Arc<Partition>, LeaderEpoch),
    Leave(PartitionId),
}

/// Pending changes for a fetcher. Each controller decision adds at most two.
#[derive(Default)]
pub(super) struct Inbox {
    /// Lock order: a leaf.
    orders: Mutex<Vec<Order>>,
    arrived: Notify,
}

impl Inbox {
    pub(super) fn put(&self, order: Order) {
        self.orders.lock().push(order);
        self.arrived.notify_one();
    }

    pub(super) fn take(&self) -> Vec<Order> {
        std::mem::take(&mut *self.orders.lock())
    }

    /// Waits until an order has been put since the last such wait.
    pub(super) async fn arrived(&self) {
        self.arrived.notified().await;
    }
}
