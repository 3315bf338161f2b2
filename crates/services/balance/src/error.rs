//! Why a balance or a drain ends before it is done.

use crate::plan::Refusal;
use crate::words::counted;
use ottla_client::{RequestError, TopicPartition};
use ottla_wire::ids::BrokerId;

/// Why a command ends before it is done.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A request failed.
    #[error(transparent)]
    Request(#[from] RequestError),
    /// The other brokers cannot take the replicas.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The user has asked for the end.
    #[error("stopped before the end. Finished moves stay; run the command again to go on")]
    Stopped,
    /// The cluster is in a state in which the continuous balancer moves nothing.
    #[error("{0}")]
    Halted(String),
    /// No broker has this id.
    #[error("the cluster has no broker {0}; `ottla cluster list-endpoints --include-fenced-brokers` lists its brokers")]
    UnknownBroker(BrokerId),
    /// The topic or its partition does not exist.
    #[error("the cluster has no partition {0} that this user may describe; `ottla topics --describe` lists those")]
    UnknownPartition(TopicPartition),
    /// The topic does not exist.
    #[error("the cluster has no topic {0} that this user may describe; `ottla topics --list` lists those")]
    UnknownTopic(String),
    /// A setting of a broker can only be changed while the broker runs.
    #[error("broker {0} is not running, so its cordon cannot be lifted: start it first")]
    NotRunning(BrokerId),
    /// Without a cordon, the continuous balancer would undo a drain.
    #[error("{0}. The balancer would fill the broker again: raise metadata.version, or turn ottla.balancer.enable off")]
    NoCordon(RequestError),
    /// A drained broker has a replica of a topic that the metadata does not show.
    #[error(
        "broker {0} still has {1}, whose topic is new or hidden. Run the command again as a user who may describe all topics"
    )]
    Hidden(BrokerId, TopicPartition),
    /// A drained broker does not run, so only the metadata shows what it has.
    #[error(
        "it is unknown whether broker {0} still has replicas: it does not run, and this user may not describe every topic. \
         Run the command again as a user who may"
    )]
    Unseen(BrokerId),
    /// Some partitions could not get the replicas that were wanted. The others have them.
    #[error("{} could not change; the lines above show why", counted(*left, "partition"))]
    Stuck {
        /// Number of partitions.
        left: usize,
    },
    /// Partitions are still on a broker that is to be drained.
    #[error(
        "the drain is not complete: {left} of the partitions could not move. The lines above or `ottla explain {first}` show why"
    )]
    Incomplete {
        /// Number of partitions.
        left: usize,
        /// One of them.
        first: TopicPartition,
    },
}

impl Error {
    /// Fails if a plan has left partitions where they are.
    pub(crate) fn unless_all_move(stuck: &[Refusal]) -> Result<(), Error> {
        if stuck.is_empty() { Ok(()) } else { Err(Error::Stuck { left: stuck.len() }) }
    }

    /// Fails if fewer moves were made than planned.
    pub(crate) fn unless_all_made(planned: usize, made: usize) -> Result<(), Error> {
        if made >= planned {
            return Ok(());
        }
        let left = counted(planned - made, "move");
        Err(Error::Halted(format!("{left} could not be made; run the command again for a new plan")))
    }
}
