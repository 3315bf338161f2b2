//! What the tasks of tiered storage have in common.

use crate::cluster::{ActiveController, Cluster};
use crate::storage::Storage;
use crate::tier::Tier;
use ottla_host::Backoff;
use ottla_host::{Host, Monotonic};
use ottla_messages::describe_quorum::{DescribeQuorumRequest, RequestPartitionData, RequestTopicData};
use ottla_metadata::BrokerConfig;
use ottla_metadata::settings::config::tiering::TieringConfig;
use ottla_replica::Partition;
use ottla_tier::plan::TierRules;
use ottla_wire::Uuid;
use ottla_wire::ids::{Offset, PartitionIndex};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Maximum time to ask the controller for the end of the cluster's metadata, and again to apply it.
const CONFIRMATION_MAX: Duration = Duration::from_secs(10);

/// A partition by the id of its topic.
pub(super) type Key = (Uuid, PartitionIndex);

/// When a duty is due again for a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Next {
    Now,
    After(Duration),
    /// When this broker leads in another leader epoch.
    NewEpoch,
}

/// The parts of the broker that the tasks use.
pub(super) struct Work {
    pub(super) host: Host,
    pub(super) cluster: Arc<Cluster>,
    pub(super) storage: Arc<Storage>,
    pub(super) tier: Arc<Tier>,
    /// The id of the copy that is being made of a partition. Lock order: a leaf.
    pub(super) copying: Mutex<BTreeMap<Key, Uuid>>,
    /// The id of the metadata topic whose records the remote logs hold. Lock order: before those of the logs.
    pub(super) followed: Mutex<Option<Uuid>>,
    /// Set once another cluster was restored from the objects of this one.
    pub(super) fenced: AtomicBool,
    /// When deletions were last reported to wait for their directory. Lock order: a leaf.
    pub(super) warned_of_deletions: Mutex<Option<Monotonic>>,
    controller: ActiveController,
}

impl Work {
    pub(super) fn new(tier: &Arc<Tier>, cluster: &Arc<Cluster>, storage: &Arc<Storage>) -> Work {
        Work {
            tier: tier.clone(),
            host: cluster.host.clone(),
            cluster: cluster.clone(),
            storage: storage.clone(),
            copying: Mutex::default(),
            followed: Mutex::default(),
            fenced: AtomicBool::new(false),
            warned_of_deletions: Mutex::default(),
            controller: cluster.controller.another("tier"),
        }
    }

    /// Reads the current settings.
    pub(super) fn setting<T>(&self, read: impl FnOnce(&TieringConfig) -> T) -> T {
        let settings: Arc<BrokerConfig> = self.storage.settings();
        read(settings.tiering.as_ref().expect("the switch of tiered storage cannot change while the broker runs"))
    }

    /// Returns whether another cluster is known to own the objects.
    pub(super) fn is_fenced(&self) -> bool {
        self.fenced.load(Ordering::Relaxed)
    }

    /// Returns the rules of a partition that this broker leads, unless the broker is fenced.
    pub(super) fn rules_of_led(&self, partition: &Partition) -> Option<TierRules> {
        let rules = self.storage.registry().by_id(partition.topic_id()).filter(|_| !self.is_fenced())?.tier_rules;
        // A log takes changed settings a moment before its topic shows them.
        (partition.leads().is_ok() && rules.tiering.is_some() == partition.view().is_tiered()).then_some(rules)
    }

    /// Returns the wait after so many failures in a row, from 0 on.
    pub(super) fn backoff(&self, failures: u32) -> Duration {
        self.setting(|config| {
            let wait = Backoff::up_to(config.backoff, config.backoff_max).after(failures.saturating_add(1));
            let chance = self.host.chance.below("tier retry", 2001) as f64 / 1000.0 - 1.0;
            wait.mul_f64(1.0 + config.jitter * chance)
        })
    }

    /// Returns true once the image has all that the active controller had committed before this call.
    pub(super) async fn confirm_image(&self) -> bool {
        let partitions = vec![RequestPartitionData { partition_index: 0 }];
        let topic = RequestTopicData { topic_name: crate::cluster::peers::TOPIC.into(), partitions };
        let request = DescribeQuorumRequest { topics: vec![topic] };
        let reply = self.controller.call(&request, self.host.clock.monotonic() + CONFIRMATION_MAX).await;
        let end = reply.ok().and_then(|reply| {
            let response = reply.body().ok()?;
            let quorum = response.topics.first()?.partitions.first()?;
            (quorum.error_code == 0 && quorum.high_watermark > 0).then_some(Offset(quorum.high_watermark))
        });
        let Some(end) = end else { return false };
        let followed = self.cluster.control.membership.until_followed(end.plus(-1));
        self.host.within(CONFIRMATION_MAX, followed).await.is_some_and(|followed| followed.is_ok())
    }
}

/// Returns the key of a partition.
pub(super) fn key(partition: &Partition) -> Key {
    (partition.topic_id(), partition.index())
}
