//! What a decision answers, and why something is refused.

use std::sync::Arc;

use ottla_messages::records::metadata::DelegationTokenRecord;
use ottla_wire::Uuid;
use ottla_wire::error::ErrorCode;
use ottla_wire::ids::{BrokerId, LeaderEpoch, ProducerId};

use crate::acl::Acl;
use crate::image::ConfigResource;
use crate::settings::describe::Configs;

/// Why something is refused: Kafka's code, and a text when there is more to say than the code does.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{code:?}: {}", message.as_deref().unwrap_or("no details"))]
pub struct Refusal {
    /// Kafka's code.
    pub code: ErrorCode,
    /// Text for the user.
    pub message: Option<String>,
}

impl Refusal {
    /// A refusal with a text.
    #[must_use]
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Refusal {
        Refusal { code, message: Some(message.into()) }
    }
}

impl From<ErrorCode> for Refusal {
    fn from(code: ErrorCode) -> Refusal {
        Refusal { code, message: None }
    }
}

/// A topic that a command creates.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CreatedTopic {
    /// Its id.
    pub id: Uuid,
    /// Number of partitions.
    pub partitions: i32,
    /// Number of replicas.
    pub replication_factor: i16,
    /// Its overrides.
    pub configs: Configs,
}

/// A topic that a command deletes, or does not.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DeletedTopic {
    /// Its name, where known.
    pub name: Option<String>,
    /// Its id, where known; zero else.
    pub id: Uuid,
    /// Whether it is deleted.
    pub outcome: Result<(), Refusal>,
}

/// A topic with the outcome for each of its partitions.
pub type TopicOutcomes = (String, Vec<(i32, Result<(), Refusal>)>);

/// What a broker may do, as the answer to its heartbeat.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Permission {
    /// It has followed the metadata to its own registration.
    pub is_caught_up: bool,
    /// It serves nobody.
    pub is_fenced: bool,
    /// It may end its process.
    pub should_shut_down: bool,
}

/// A partition after the proposal of its leader.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct AcceptedIsr {
    /// Its leader, which made the proposal.
    pub leader: BrokerId,
    /// Epoch of the leader.
    pub leader_epoch: LeaderEpoch,
    /// Its in-sync replicas.
    pub isr: Vec<BrokerId>,
    /// 1 while the leader recovers from an unclean election.
    pub recovery: i8,
    /// Number of changes so far, this one included.
    pub partition_epoch: i32,
}

/// What to answer once the records are committed.
#[derive(Clone, PartialEq, Debug)]
pub enum Answer {
    /// Nothing more than "done".
    Done,
    /// The broker is registered.
    Registered {
        /// Its epoch.
        epoch: i64,
    },
    /// What the broker that reported may do.
    Heartbeat(Permission),
    /// Outcome per topic name, in the order of the command.
    CreatedTopics(Vec<(String, Result<CreatedTopic, Refusal>)>),
    /// Outcome per topic.
    DeletedTopics(Vec<DeletedTopic>),
    /// Outcome per topic name.
    MorePartitions(Vec<(String, Result<(), Refusal>)>),
    /// Outcome per partition, in the order of the command.
    Partitions(Vec<TopicOutcomes>),
    /// Outcome per proposal of a leader, in the order of the command.
    AlteredPartitions(Vec<Result<AcceptedIsr, ErrorCode>>),
    /// Outcome per replica, in the order of the command.
    AssignedDirectories(Vec<Result<(), ErrorCode>>),
    /// Outcome per resource.
    Configs(Vec<(ConfigResource, Result<(), Refusal>)>),
    /// Outcome per ACL, in the order of the command.
    CreatedAcls(Vec<Result<(), Refusal>>),
    /// ACLs that each filter has removed, in the order of the command.
    DeletedAcls(Vec<Result<Vec<Arc<Acl>>, Refusal>>),
    /// Outcome per user.
    Users(Vec<(String, Result<(), Refusal>)>),
    /// Outcome per entity, in the order of the command.
    Quotas(Vec<Result<(), Refusal>>),
    /// The delegation token that was made.
    Token(Box<DelegationTokenRecord<'static>>),
    /// When a delegation token expires, milliseconds since the epoch.
    TokenEnd(i64),
    /// First id of a block of [`PRODUCER_ID_BLOCK`].
    ProducerIds(ProducerId),
}
