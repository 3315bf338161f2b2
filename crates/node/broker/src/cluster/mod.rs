//! A node in its cluster: the metadata quorum and its two readers, the controller and the broker.

mod channel;
mod confirm;
mod control;
mod controller;
mod create;
mod forward;
mod internal;
mod introduction;
mod membership;
mod metadata;
mod meters;
mod news;
mod open;
mod peer_leaders;
pub(crate) mod peers;
mod previous;
mod producer_ids;
mod registration;
pub(crate) mod voters;

use arc_swap::ArcSwap;
use internal::Creating;
use news::Newsstand;
use ottla_host::Host;
use ottla_metadata::{BrokerConfig, Image, ImageFault, concerns};
use ottla_raft::{Feed, Quorum};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerId};
use ottla_wire::{ErrorCode, Uuid};
use producer_ids::ProducerIds;
use std::sync::Arc;
use tokio::sync::watch;

pub(crate) use channel::{ActiveController, Handlers};
pub(crate) use confirm::{QuorumView, Unconfirmed};
pub(crate) use control::Control;
pub(crate) use create::{Asking, Created};
pub(crate) use forward::{Forwarded, Forwardee, Unforwarded};
pub(crate) use introduction::introduce;
pub(crate) use metadata::{Followers, HostOrder};
pub use open::HomeError;
pub(crate) use open::{Home, find, open};
pub(crate) use previous::Previous;
pub(crate) use registration::{Introduction, Registration};

/// The handle to the cluster: what this node knows of it, and how this node changes it.
pub(crate) struct Cluster {
    pub(crate) host: Host,
    pub(crate) config: Arc<BrokerConfig>,
    /// The cell in which new images are published.
    pub(crate) image_cell: Arc<ArcSwap<Image>>,
    /// The controller of this node.
    pub(crate) control: Arc<Control>,
    /// The controller channel for this node's own requests.
    pub(crate) controller: ActiveController,
    /// The controller channel for forwarded client requests.
    pub(crate) forwarding: ActiveController,
    /// The controller channel for confirmations, which must not wait behind changes.
    confirming: ActiveController,
    producer_ids: ProducerIds,
    creating: Creating,
}

impl Cluster {
    pub(crate) fn new(host: &Host, config: &Arc<BrokerConfig>) -> Cluster {
        let control = Arc::new(Control::new(host.clone(), config));
        let controller = ActiveController::new(host.clone(), config, control.clone(), "changes");
        Cluster {
            host: host.clone(),
            config: config.clone(),
            image_cell: Arc::default(),
            control,
            forwarding: controller.another("forwarding"),
            confirming: controller.another("confirmations"),
            controller,
            producer_ids: ProducerIds::default(),
            creating: Creating::default(),
        }
    }

    /// Returns the latest committed metadata image.
    pub(crate) fn image(&self) -> arc_swap::Guard<Arc<Image>> {
        self.image_cell.load()
    }

    /// Returns an unused producer id.
    ///
    /// # Errors
    /// No producer id is currently available.
    pub(crate) async fn producer_id(&self) -> Result<ProducerId, ErrorCode> {
        let broker = (self.config.node_id, self.control.membership.broker_epoch());
        let unallocated = self.image().producer_ids().next;
        self.producer_ids.next(&self.host, &self.controller, broker, unallocated).await
    }

    /// Returns a partition's leader and leader epoch from the image.
    pub(crate) fn leader_of(&self, name: &str, id: Uuid, index: i32) -> Option<(BrokerId, LeaderEpoch)> {
        let image = self.image();
        let topic = if id.is_zero() { image.topic(name) } else { image.topic_by_id(&id) }?;
        let partition = topic.partitions.get(&PartitionIndex(index))?;
        Some((partition.leader, partition.leader_epoch))
    }

    /// Returns which of the listed brokers a client takes for the controller, or -1. Every broker forwards (KIP-590). All
    /// name the first, so that a client reads its own changes, but none names itself while its heartbeats fail.
    pub(crate) fn forwarder(&self, listed: impl Iterator<Item = i32>) -> i32 {
        let is_unheard = self.is_unheard();
        listed.min_by_key(|id| is_unheard && *id == self.config.node_id.0).unwrap_or(-1)
    }

    /// Returns whether this broker's heartbeats fail, so that its metadata may be stale.
    pub(crate) fn is_unheard(&self) -> bool {
        let silence = self.control.membership.controller_silence(self.host.clock.monotonic());
        silence >= self.config.quorum.heartbeat_timeout()
    }

    /// Returns whether this node is the only voter and the only broker.
    pub(crate) fn is_alone(&self) -> bool {
        let voters = self.control.quorum().map_or(0, |quorum| quorum.status().voters.len());
        voters == 1 && self.image().brokers().count() == 1
    }
}

/// Why the metadata of this node cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum MetadataError {
    /// A committed record contradicts the ones before it.
    #[error("metadata record at or before offset {offset}: {fault}")]
    Fault {
        /// Last offset of the batch.
        offset: Offset,
        /// The inconsistency.
        fault: ImageFault,
    },
    /// The metadata requires something that this release does not support.
    #[error("{0}")]
    Unusable(String),
    /// The quorum ended.
    #[error("the metadata quorum ended: {0}")]
    Quorum(Arc<str>),
    /// The quorum does not start.
    #[error(transparent)]
    Start(#[from] ottla_raft::StartError),
    /// The metadata log cannot be opened.
    #[error("the metadata log cannot be opened: {0}")]
    Open(#[from] ottla_log::log::OpenError),
    /// No controller has registered this broker in time.
    #[error(
        "no controller has registered this broker within {0} ms (initial.broker.registration.timeout.ms); the warnings \
         before say why"
    )]
    Unregistered(u64),
    /// Other brokers cannot take over the partitions of a failed log directory.
    #[error(
        "a log directory has failed, and no controller could be told for {0} ms (log.dir.failure.timeout.ms): the broker \
         stops, so that others take over"
    )]
    CutOff(u64),
}

/// State of the quorum reader.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Progress {
    /// No leader of the quorum is known.
    Loading,
    /// A leader was elected. If it is this node, all earlier committed records are replayed and commands are accepted.
    Led,
    /// The reader has failed.
    Failed(Arc<str>),
}

/// Signals when the quorum has a leader, and when the metadata reader fails.
#[derive(Clone)]
pub(crate) struct Following {
    progress: watch::Receiver<Progress>,
}

/// Begins to follow the quorum, for the controller of `node` and for its broker.
pub(crate) fn follow(
    host: &Host,
    (control, node): (&Arc<Control>, BrokerId),
    followers: Followers,
    opened: (Quorum, Feed),
) -> (Following, HostOrder) {
    let newsstand = Arc::new(Newsstand::default());
    host.tasks.spawn_control("controller duties", Box::pin(control::duties::see_to(host.clone(), control.clone())));
    host.tasks.spawn_control("unclean elections", Box::pin(control.clone().elect_unclean()));
    host.tasks.spawn_control("quorum leadership", Box::pin(control.clone().watch_leadership(opened.0.leadership())));
    let following = controller::read(host, (control, node), newsstand.clone(), opened);
    (following, metadata::follow(host, control, followers, newsstand))
}

impl Following {
    /// Waits until the quorum has a leader.
    ///
    /// # Errors
    /// The metadata reader has failed.
    pub(crate) async fn until_led(&mut self) -> Result<(), MetadataError> {
        loop {
            match self.progress.borrow_and_update().clone() {
                Progress::Loading => {}
                Progress::Led => return Ok(()),
                Progress::Failed(reason) => return Err(MetadataError::Quorum(reason)),
            }
            self.changed().await?;
        }
    }

    /// Waits until the metadata reader fails. The process must then exit.
    pub(crate) async fn failed(mut self) -> MetadataError {
        loop {
            if let Progress::Failed(reason) = self.progress.borrow_and_update().clone() {
                return MetadataError::Quorum(reason);
            }
            if let Err(error) = self.changed().await {
                return error;
            }
        }
    }

    async fn changed(&mut self) -> Result<(), MetadataError> {
        let ended = |_| MetadataError::Quorum("it has stopped".into());
        self.progress.changed().await.map_err(ended)
    }
}

/// Fails if other nodes wrote metadata unknown to this release, because serving it could give wrong results.
fn refuse_unknown(image: &Image) -> Result<(), MetadataError> {
    let fatal = concerns::look(image).fatal;
    if fatal.is_empty() { Ok(()) } else { Err(MetadataError::Unusable(fatal.join("; "))) }
}
