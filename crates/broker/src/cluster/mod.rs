//! A node in its cluster: the metadata quorum and its two readers, the controller and the broker.

mod channel;
mod control;
mod controller;
mod duties;
mod forward;
mod introduction;
mod metadata;
mod meters;
mod news;
mod open;
pub(crate) mod peers;
mod previous;
mod producer_ids;
mod registration;
pub(crate) mod voters;

use news::Newsstand;
use ottla_host::Host;
use ottla_metadata::{Image, ImageFault, concerns};
use ottla_raft::{Feed, Quorum};
use ottla_wire::ids::{BrokerId, Offset};
use std::sync::Arc;
use tokio::sync::watch;

pub(crate) use channel::{ActiveController, Handlers};
pub(crate) use control::Control;
pub(crate) use forward::{Forwarded, Unforwarded};
pub(crate) use introduction::introduce;
pub(crate) use metadata::{Followers, HostOrder};
pub use open::HomeError;
pub(crate) use open::{Home, find, open};
pub(crate) use previous::Previous;
pub(crate) use producer_ids::ProducerIds;
pub(crate) use registration::{Introduction, Registration};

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
    host.tasks.spawn("controller duties", Box::pin(duties::see_to(host.clone(), control.clone())));
    host.tasks.spawn("unclean elections", Box::pin(control.clone().elect_unclean()));
    host.tasks.spawn("quorum leadership", Box::pin(control.clone().watch_leadership(opened.0.leadership())));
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
