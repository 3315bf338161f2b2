//! What the tasks of tiered storage have in common.

use crate::cluster::{ActiveController, Cluster, Unconfirmed};
use crate::storage::Storage;
use crate::tier::Tier;
use ottla_guard::{LedgerError, Standing};
use ottla_host::Backoff;
use ottla_host::{Host, Monotonic};
use ottla_messages::incremental_alter_configs::{
    AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest,
};
use ottla_metadata::settings::config::tiering::TieringConfig;
use ottla_metadata::{BrokerConfig, ConfigResource};
use ottla_replica::Partition;
use ottla_tier::TierPartition;
use ottla_tier::plan::TierRules;
use ottla_tier::restore::PartitionFolder;
use ottla_wire::ids::{Offset, PartitionIndex};
use ottla_wire::{ErrorCode, Uuid};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

/// Maximum time for the controller to commit a note.
const NOTE_MAX: Duration = Duration::from_secs(10);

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
    /// The log starts that this broker has saved in the store. Lock order: a leaf.
    pub(super) saved_starts: Mutex<BTreeMap<Key, Offset>>,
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
            saved_starts: Mutex::default(),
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
        self.tier.fenced.load(Ordering::Relaxed)
    }

    /// Returns whether this cluster is, or may be, a stale copy.
    pub(super) fn is_in_doubt(&self) -> bool {
        matches!(self.tier.standing(), Standing::Stale | Standing::Watching)
    }

    pub(super) fn folder(&self, partition: TierPartition) -> PartitionFolder<'_> {
        PartitionFolder { storage: &self.tier.objects, partition }
    }

    /// Returns the rules of a partition that this broker leads, unless it must leave the store alone.
    pub(super) fn rules_of_led(&self, partition: &Partition) -> Option<TierRules> {
        let rules = self
            .storage
            .registry()
            .by_id(partition.topic_id())
            .filter(|_| !self.is_fenced() && !self.is_in_doubt())?
            .tier_rules;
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
        self.catch_up_image().await.is_ok()
    }

    /// Like [`Work::confirm_image`], with the reason of a failure.
    pub(super) async fn catch_up_image(&self) -> Result<(), LedgerError> {
        self.cluster.catch_up().await.map_err(|why| {
            if let Unconfirmed::Denied = why {
                refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED)
            } else {
                unanswered(why)
            }
        })
    }

    /// Commits one of this broker's [`ottla_metadata::tier_notes`].
    pub(super) async fn note(&self, name: &str, text: &str) -> Result<(), LedgerError> {
        let resource = AlterConfigsResource {
            resource_type: ConfigResource::BROKER,
            resource_name: self.cluster.config.node_id.to_string().into(),
            configs: vec![AlterableConfig { name: name.into(), config_operation: 0, value: Some(text.into()) }],
        };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        let reply = self.controller.call(&request, self.host.clock.monotonic() + NOTE_MAX).await.map_err(unanswered)?;
        let response = reply.body().map_err(unanswered)?;
        let outcome = response.responses.first().ok_or_else(|| unanswered("its response is empty"))?;
        let code = ErrorCode::from_code(outcome.error_code);
        if code.is_error() { Err(refused(code)) } else { Ok(()) }
    }
}

fn refused(code: ErrorCode) -> LedgerError {
    match code {
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED | ErrorCode::POLICY_VIOLATION | ErrorCode::INVALID_CONFIG => {
            LedgerError::Denied(format!(
                "the controller returns {}; allow the principal of the brokers Describe and AlterConfigs on the cluster",
                code.name()
            ))
        }
        _ => unanswered(code.name()),
    }
}

fn unanswered(why: impl std::fmt::Display) -> LedgerError {
    LedgerError::Unavailable(format!("the active controller fails: {why}"))
}

/// Returns the key of a partition.
pub(super) fn key(partition: &Partition) -> Key {
    (partition.topic_id(), partition.index())
}
