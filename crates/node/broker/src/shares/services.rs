//! What the share partitions of a broker have in common.

use super::meters::ShareMeters;
use crate::cluster::{ActiveController, Cluster};
use crate::coordinators::{Coordinators, StateClient};
use crate::peers::brokers::Brokers;
use crate::storage::Storage;
use crate::tier::fetch::RemoteReader;
use ottla_client::Connection;
use ottla_host::{Host, Monotonic};
use ottla_metadata::BrokerConfig;
use ottla_metadata::settings::config::shares::ShareSettings;
use ottla_share::Context;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// The level of `share.version` that enables dead letters (KIP-1191).
const DEAD_LETTERS_LEVEL: i16 = 2;
/// Batches of dead letters in flight on a broker. With the size of a batch, this bounds the letters in memory.
const LETTER_BATCHES_MAX: usize = 8;
/// Time between two warnings of one kind about one group.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum warnings in that time.
const WARNINGS_MAX: usize = 1000;

/// The parts of the broker that share partitions use.
pub(super) struct Services {
    pub(super) host: Host,
    pub(super) config: Arc<BrokerConfig>,
    pub(super) cluster: Arc<Cluster>,
    pub(super) coordinators: Arc<Coordinators>,
    pub(super) storage: Arc<Storage>,
    /// None without tiered storage.
    pub(super) remote: Option<Arc<RemoteReader>>,
    pub(super) states: Arc<StateClient>,
    /// The channel that creates dead letter topics.
    pub(super) letters_controller: ActiveController,
    /// Permits to build and send a batch of dead letters.
    pub(super) letters_in_flight: Semaphore,
    pub(super) meters: ShareMeters,
    brokers: Brokers,
    /// When a warning was last logged. Lock order: a leaf.
    warned: Mutex<BTreeMap<(Warning, Arc<str>), Monotonic>>,
}

/// The kinds of warnings whose rate is limited.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Warning {
    StateUnavailable,
    UnreadableLog,
    ForbiddenLetters,
    FailedLetters,
    DelayBeyondRetention,
    MixedCluster,
}

impl Services {
    pub(super) fn new(
        cluster: &Arc<Cluster>,
        storage: &Arc<Storage>,
        coordinators: &Arc<Coordinators>,
        remote: Option<Arc<RemoteReader>>,
    ) -> Services {
        Services {
            host: cluster.host.clone(),
            config: cluster.config.clone(),
            cluster: cluster.clone(),
            coordinators: coordinators.clone(),
            storage: storage.clone(),
            remote,
            states: coordinators.share_states.clone(),
            letters_controller: cluster.controller.another("dead letters"),
            letters_in_flight: Semaphore::new(LETTER_BATCHES_MAX),
            brokers: Brokers::new(&cluster.host, &cluster.config, cluster.control.outgoing(), "share-partitions"),
            meters: ShareMeters::default(),
            warned: Mutex::default(),
        }
    }

    /// Returns the effective settings of a group.
    pub(super) fn settings(&self, group: &str) -> ShareSettings {
        let image = self.cluster.image();
        let mut settings = self.config.shares.of_group(image.group_configs(group));
        settings.dead_letter_topic.take_if(|_| image.feature("share.version") < DEAD_LETTERS_LEVEL);
        settings
    }

    /// Returns a connection to another broker, or why there is none.
    pub(super) async fn connection(&self, broker: BrokerId) -> Result<Arc<Connection>, String> {
        self.brokers.follow(&self.cluster.image_cell.load_full());
        self.brokers.connection(broker).await
    }

    /// Returns the context of a call that is made now.
    pub(super) fn context<'a>(&self, settings: &'a ShareSettings) -> Context<'a> {
        Context { now: self.host.clock.monotonic(), wall: self.host.clock.wall(), settings }
    }

    /// Returns whether a warning may be logged now, and notes that it is.
    pub(super) fn may_warn(&self, warning: Warning, group: &Arc<str>) -> bool {
        let now = self.host.clock.monotonic();
        let mut warned = self.warned.lock();
        warned.retain(|_, last| now.since(*last) < WARNING_INTERVAL);
        let key = (warning, group.clone());
        let is_due = warned.len() < WARNINGS_MAX && !warned.contains_key(&key);
        if is_due {
            warned.insert(key, now);
        }
        is_due
    }
}
