//! The mirror partitions that this broker leads, as their tasks and the metrics share them.

use ottla_host::tasks::TaskHandle;
use ottla_metadata::mirror::State;
use ottla_mirror::partition::{Follower, Log};
use ottla_mirror::status::Aborted;
use ottla_replica::Partition;
use ottla_replica::fetch::PartitionId;
use ottla_wire::ids::LeaderEpoch;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use tokio::sync::Notify;

/// A mirror partition in one of its leader epochs here.
pub(crate) struct Copied {
    pub(crate) partition: Arc<Partition>,
    pub(crate) mirror: Arc<str>,
    pub(crate) state: State,
    pub(crate) epoch: LeaderEpoch,
    /// Lock order: a leaf, like the other locks here.
    pub(crate) follower: Mutex<Follower>,
    /// The transactions that a stop has aborted.
    pub(crate) aborted: Mutex<Vec<Aborted>>,
    /// It is stopping, and all its markers are committed.
    pub(crate) is_sealed: AtomicBool,
}

impl Copied {
    pub(crate) fn id(&self) -> PartitionId {
        self.partition.id()
    }

    /// Returns the present offsets of the log.
    pub(crate) fn log(&self) -> Log {
        let view = self.partition.view();
        let watermark = self.partition.watermark();
        Log {
            start: view.start(),
            stable: view.stable(watermark),
            watermark,
            end: view.end(),
            last_epoch: view.latest_epoch(),
        }
    }
}

/// All of them.
#[derive(Default)]
pub(crate) struct Copies {
    pub(crate) by_id: Mutex<BTreeMap<PartitionId, Arc<Copied>>>,
    /// Bytes fetched, by mirror.
    pub(crate) fetched: Mutex<BTreeMap<Arc<str>, u64>>,
    /// Is notified when a report may differ from the last one.
    pub(crate) changed: Notify,
    /// Is notified when a partition is sealed.
    pub(crate) sealed: Notify,
}

impl Copies {
    /// Returns the partitions, those of a topic together.
    pub(crate) fn all(&self) -> Vec<Arc<Copied>> {
        self.by_id.lock().values().cloned().collect()
    }

    /// Returns whether a recovery may still truncate the log in its present leader epoch. The entry for a new epoch
    /// appears a moment after that epoch has begun.
    pub(crate) fn may_recover(&self, partition: &Partition) -> bool {
        let copy = self.by_id.lock().get(&partition.id()).cloned();
        copy.filter(|copy| copy.state.fetches())
            .is_some_and(|copy| copy.epoch < partition.leader_epoch() || copy.follower.lock().is_recovering())
    }

    /// Returns the bytes that each mirror has fetched.
    pub(crate) fn bytes(&self) -> BTreeMap<Arc<str>, u64> {
        self.fetched.lock().clone()
    }
}

/// A task that ends with its owner.
pub(crate) struct Owned(pub(crate) Arc<dyn TaskHandle>);

impl Drop for Owned {
    fn drop(&mut self) {
        self.0.abort();
    }
}
