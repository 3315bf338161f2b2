//! What the share partitions of a broker have in common.

use super::letters::Post;
use super::meters::ShareMeters;
use crate::brokers::Brokers;
use crate::cluster::{ActiveController, Control};
use crate::coordinators::StateClient;
use crate::storage::Storage;
use arc_swap::ArcSwap;
use ottla_client::Connection;
use ottla_host::{Host, Monotonic};
use ottla_metadata::settings::config::shares::ShareSettings;
use ottla_metadata::{BrokerConfig, Image};
use ottla_share::Context;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// The level of `share.version` that enables dead letters (KIP-1191).
const DEAD_LETTERS_LEVEL: i16 = 2;
/// Time between two warnings of one kind about one group.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum warnings in that time.
const WARNINGS_MAX: usize = 1000;

/// The parts of the broker that share partitions use.
pub(crate) struct Services {
    pub(super) host: Host,
    pub(super) config: Arc<BrokerConfig>,
    pub(super) image: Arc<ArcSwap<Image>>,
    pub(super) control: Arc<Control>,
    pub(super) storage: Arc<Storage>,
    pub(super) states: Arc<StateClient>,
    pub(super) post: Post,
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
    /// `controller` is the channel that creates dead letter topics.
    pub(crate) fn new(
        (host, config): (&Host, &Arc<BrokerConfig>),
        image: &Arc<ArcSwap<Image>>,
        storage: &Arc<Storage>,
        states: &Arc<StateClient>,
        (control, controller): (&Arc<Control>, ActiveController),
    ) -> Services {
        Services {
            host: host.clone(),
            config: config.clone(),
            image: image.clone(),
            control: control.clone(),
            storage: storage.clone(),
            states: states.clone(),
            post: Post::new(controller),
            brokers: Brokers::new(host, config, control.outgoing(), "share-partitions"),
            meters: ShareMeters::default(),
            warned: Mutex::default(),
        }
    }

    /// Returns the effective settings of a group.
    pub(super) fn settings(&self, group: &str) -> ShareSettings {
        let image = self.image.load();
        let mut settings = self.config.shares.of_group(image.group_configs(group));
        settings.dead_letter_topic.take_if(|_| image.feature("share.version") < DEAD_LETTERS_LEVEL);
        settings
    }

    /// Returns a connection to another broker, or why there is none.
    pub(super) async fn connection(&self, broker: BrokerId) -> Result<Arc<Connection>, String> {
        self.brokers.follow(&self.image.load_full());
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
