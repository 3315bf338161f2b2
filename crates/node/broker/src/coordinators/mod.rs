//! The coordinators of this broker: state machines backed by the records of an internal topic.

mod admission;
pub(crate) mod end_offsets;
mod groups;
mod histories;
pub(crate) mod ids;
mod markers;
mod replica;
mod routing;
mod shards;
pub(crate) mod share_states;
mod transactions;

pub(crate) use groups::warn_of_bounds;
pub(crate) use routing::partition_of;
pub(crate) use share_states::{NOTICE, StateClient};

use crate::partitions::markers::{TransactionEnd, Unmarked};
use crate::peers::brokers::Brokers;
use crate::peers::outgoing::Outgoing;
use crate::storage::Storage;
use arc_swap::ArcSwap;
use histories::GroupHistories;
use ids::IdBudget;
use markers::MarkerWriter;
use ottla_coordinator::group::Groups;
use ottla_coordinator::transaction::Transactions;
use ottla_host::Host;
use ottla_metadata::internal::SHARES;
use ottla_metadata::{BrokerConfig, Image};
use parking_lot::Mutex;
use shards::Shards;
use std::sync::Arc;
use std::time::Duration;

/// The coordinators of this broker, by what they coordinate.
pub(crate) struct Coordinators {
    pub(crate) groups: Arc<Shards<Groups>>,
    pub(crate) ids: Arc<IdBudget>,
    /// Lock order: a leaf.
    histories: Mutex<GroupHistories>,
    pub(crate) transactions: Shards<Transactions>,
    /// The client of the share coordinators, on this broker and on others.
    pub(crate) share_states: Arc<StateClient>,
    /// The time between two checkpoints of a share coordinator. A checkpoint also snapshots idle share partitions.
    prune_interval: Duration,
    host: Host,
    config: Arc<BrokerConfig>,
    storage: Arc<Storage>,
    /// The image that clients see. Commands are routed by it.
    image: Arc<ArcSwap<Image>>,
    markers: Arc<MarkerWriter>,
    /// Connections for requests that must not wait behind markers.
    brokers: Brokers,
    /// Connections for the offsets and records that tell a lag. A quota may mute them, which must not hold up transactions.
    pub(crate) lookups: Brokers,
}

impl Coordinators {
    pub(crate) fn new(
        host: &Host,
        config: &Arc<BrokerConfig>,
        outgoing: &Outgoing,
        storage: &Arc<Storage>,
        image: &Arc<ArcSwap<Image>>,
    ) -> Coordinators {
        let registry = storage.registry();
        let groups = Arc::new(Shards::new(host.clone(), config, registry.clone()));
        let markers = MarkerWriter::new(host, config, outgoing, registry.clone(), groups.clone());
        let shards = Shards::new(host.clone(), config, registry.clone());
        let share_states =
            StateClient::new(host, config.node_id, shards, Brokers::new(host, config, outgoing, "shares"));
        let timing = &config.shares.coordinator;
        Coordinators {
            groups,
            ids: Arc::new(IdBudget::new(host, config)),
            histories: Mutex::default(),
            share_states: Arc::new(share_states),
            prune_interval: timing.prune_interval.max(timing.cold_snapshot_interval),
            config: config.clone(),
            storage: storage.clone(),
            image: image.clone(),
            transactions: Shards::new(host.clone(), config, registry.clone()),
            host: host.clone(),
            markers: Arc::new(markers),
            brokers: Brokers::new(host, config, outgoing, "transactions"),
            lookups: Brokers::new(host, config, outgoing, "metrics"),
        }
    }

    /// Applies a newer image, whose partitions are already open. Coordinators start and stop with this broker's
    /// leadership.
    pub(crate) fn apply(&self, image: &Arc<Image>) {
        self.markers.brokers.follow(image);
        self.brokers.follow(image);
        self.lookups.follow(image);
        self.groups.apply(image);
        for (_, shard) in self.transactions.apply(image) {
            self.host.tasks.spawn("marker driver", Box::pin(markers::drive(self.markers.clone(), shard)));
        }
        self.share_states.follow(image);
        for (index, shard) in self.share_states.shards.apply(image) {
            let hosted = self.storage.registry().by_name(SHARES.name);
            if let Some(partition) = hosted.as_ref().and_then(|hosted| hosted.partition(index)) {
                let task = share_states::prune(self.host.clone(), (shard, partition.clone()), self.prune_interval);
                self.host.tasks.spawn("share state pruning", Box::pin(task));
            }
        }
    }

    /// Ends a producer's transaction in partitions that this broker leads, given as topic and index; the outcomes are
    /// in their order.
    pub(crate) async fn write_markers(
        &self,
        end: &TransactionEnd,
        partitions: &[(Arc<str>, i32)],
    ) -> Vec<Result<(), Unmarked>> {
        self.markers.write_here(end, partitions).await
    }

    /// Waits a bounded time for every coordinator to commit its pending writes.
    pub(crate) async fn finish(&self) {
        tokio::join!(self.transactions.finish(), self.groups.finish(), self.share_states.finish());
    }
}
