//! What the active controller is asked to decide.

use ottla_wire::Uuid;
use ottla_wire::ids::{BrokerId, LeaderEpoch, PartitionIndex};

use super::{
    ConfigChange, ControllerRegistration, CredentialChange, ElectionKind, FeatureUpdate, Heartbeat, NewAcl, NewToken,
    PartitionChoice, QuotaChange, Registration, TokenChange, TopicReassignment,
};
use crate::acl::{Filter, FilterFault};
use crate::new_topic::NewTopic;

/// A request to change the cluster.
#[derive(Clone, PartialEq, Debug)]
pub enum Command {
    /// A broker's process joins; answered with its epoch.
    RegisterBroker(Registration),
    /// A controller's process says where it is and what it works with (KIP-919).
    RegisterController(ControllerRegistration),
    /// A broker reports and says what it wants; answered with what it may do.
    Heartbeat(Heartbeat),
    /// A broker was silent too long, as [`Sessions::expire`](super::Sessions::expire) found.
    FenceBroker {
        /// The broker.
        id: BrokerId,
        /// Its epoch.
        epoch: i64,
    },
    /// A broker that is gone for good is forgotten.
    UnregisterBroker(BrokerId),
    /// Removes the registration of a controller that has left the quorum.
    UnregisterController {
        /// The controller.
        id: BrokerId,
        /// Whether it still has a vote. The quorum keeps its voters outside the image.
        is_voter: bool,
    },
    /// New topics, all checked before any is made, in one atomic batch.
    CreateTopics {
        /// The topics.
        topics: Vec<NewTopic>,
        /// Only check.
        validate_only: bool,
    },
    /// Topics to delete, by name or id.
    DeleteTopics(Vec<TopicChoice>),
    /// More partitions for topics.
    CreatePartitions {
        /// The topics.
        topics: Vec<MorePartitions>,
        /// Only check.
        validate_only: bool,
    },
    /// Settings to set, delete, append to or subtract from (KIP-339).
    AlterConfigs {
        /// The changes.
        changes: Vec<ConfigChange>,
        /// Only check.
        validate_only: bool,
    },
    /// Leaders of these partitions are elected anew; of all partitions if none are named.
    ElectLeaders {
        /// Which leader is asked for.
        kind: ElectionKind,
        /// The partitions.
        partitions: Option<PartitionChoice>,
    },
    /// Partitions move to other brokers, or stay after all.
    ReassignPartitions {
        /// The partitions.
        topics: Vec<TopicReassignment>,
        /// Whether a partition may get more or fewer replicas than it has.
        factor_may_change: bool,
    },
    /// Finalized features get other levels, all or none.
    UpdateFeatures {
        /// The new levels.
        updates: Vec<FeatureUpdate>,
        /// Only check.
        validate_only: bool,
    },
    /// New access control lists.
    CreateAcls(Vec<NewAcl>),
    /// Access control lists to remove, by filter.
    DeleteAcls(Vec<Result<Filter, FilterFault>>),
    /// SCRAM credentials are set and deleted.
    AlterCredentials(Vec<CredentialChange>),
    /// A delegation token is made; answered with its record.
    CreateToken(NewToken),
    /// A delegation token is renewed or ended; answered with its new end.
    ChangeToken(TokenChange),
    /// Client quotas to set and remove (KIP-546).
    AlterQuotas {
        /// The changes.
        changes: Vec<QuotaChange>,
        /// Only check.
        validate_only: bool,
    },
    /// A block of producer ids for a broker.
    AllocateProducerIds {
        /// The broker.
        id: BrokerId,
        /// Its epoch.
        epoch: i64,
    },
    /// A leader proposes new in-sync replicas for what it leads (KIP-497).
    AlterPartitions {
        /// The leader.
        id: BrokerId,
        /// Its epoch.
        epoch: i64,
        /// What it proposes.
        proposals: Vec<Proposal>,
    },
    /// Replicas that a broker has placed in a log directory (KIP-858).
    AssignDirectories {
        /// The broker.
        id: BrokerId,
        /// Its epoch.
        epoch: i64,
        /// Topic, partition and the directory of the broker's replica.
        replicas: Vec<(Uuid, PartitionIndex, Uuid)>,
    },
}

/// A topic to delete: exactly one of name and id must be given.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TopicChoice {
    /// Its name.
    pub name: Option<String>,
    /// Its id; zero for none.
    pub id: Uuid,
}

/// A topic that gets more partitions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MorePartitions {
    /// Its name.
    pub name: String,
    /// Number of partitions afterwards.
    pub count: i32,
    /// Brokers of each new partition, when the user chooses them.
    pub assignments: Option<Vec<Vec<i32>>>,
}

/// In-sync replicas that a leader proposes for one partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Proposal {
    /// Id of the topic.
    pub topic: Uuid,
    /// The partition.
    pub index: PartitionIndex,
    /// Epoch in which the leader leads.
    pub leader_epoch: LeaderEpoch,
    /// Partition epoch that the proposal is based on.
    pub partition_epoch: i32,
    /// The in-sync replicas, each with the epoch of the broker that the leader has seen; -1 for any (KIP-903).
    pub isr: Vec<(BrokerId, i64)>,
    /// 1 while the leader still recovers from an unclean election.
    pub recovery: i8,
}
