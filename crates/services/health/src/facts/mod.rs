//! What one round of the survey has learned about a cluster. Facts never change.

mod groups;
mod owners;
mod queries;
mod services;
mod topics;
mod total;
mod waits;

pub use groups::{GroupFacts, GroupKind, Position, Progress, UNKNOWN};
pub use ottla_metadata::condition::BrokerCondition;
pub use owners::{StateTopics, TopicOwner, applications};
pub use queries::{CATALOG_TOPIC, QueryFacts, is_query_name, wait_note};
pub use services::{ConnectFacts, ConnectorFacts, FlowFacts, Server};
pub use topics::{Extent, LogFacts, PartitionFacts, TopicFacts, TopicSettings};
pub use total::{Amount, Total};
pub(crate) use waits::RecordWait;

use ottla_balance::tables::TableState;
use ottla_balance::timings::Window;
use ottla_client::{OpenError, RequestError};
use ottla_host::WallClock;
use ottla_mirror::overview::MirrorView;
use ottla_wire::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The largest batch that producers send by default.
const BATCH_BYTES: i64 = 1 << 20;

/// A cluster at one time.
#[derive(Clone, Default, Debug)]
pub struct Facts {
    /// The time of the round.
    pub at: WallClock,
    /// The id that the brokers report.
    pub cluster_id: String,
    /// Sorted by id. Brokers that only a list of replicas names are included.
    pub brokers: Vec<BrokerFacts>,
    /// None with ZooKeeper, or without the right to describe the cluster.
    pub quorum: Option<QuorumFacts>,
    /// Why no leader of the quorum has responded.
    pub quorum_fault: Option<String>,
    /// Whether replicas outside of the ISR can be elected without loss.
    pub eligible_leaders: EligibleLeaders,
    /// What these facts lack as a whole.
    pub gaps: BTreeSet<Gap>,
    /// Sorted by name.
    pub topics: Vec<Arc<TopicFacts>>,
    /// Sorted by name.
    pub groups: Vec<Arc<GroupFacts>>,
    /// Empty without the right to see connectors.
    pub connect: ConnectFacts,
    /// The stored queries. None if the catalog of SQL may exist and was not read.
    pub queries: Option<Vec<QueryFacts>>,
    /// The topics that the caller knows to hold the state of a server.
    pub state_topics: StateTopics,
    /// Empty without the right to see all names and the settings of the cluster.
    pub mirrors: Vec<MirrorView>,
    /// The reports of the writers of backups, sorted by location.
    pub backups: Vec<ottla_backup::status::Report>,
    /// The Iceberg tables by topic.
    pub tables: BTreeMap<Arc<str>, TableState>,
    /// By broker, the topics in its log directories that the metadata does not list.
    pub unlisted: BTreeMap<i32, Unlisted>,
    /// The servers that need no login although the cluster has ACLs. Empty without the right to describe the cluster.
    pub without_login: Vec<Server>,
    /// Whether the schema registry has not responded in two rounds.
    pub is_registry_silent: bool,
    /// What rounds have noticed, the newest first.
    pub changes: Vec<Change>,
    /// Whether an earlier round has been there to compare with. Until then, all rates are unknown.
    pub has_rates: bool,
    /// Why the latest round has failed. The facts are then those of an earlier one.
    pub fault: Option<String>,
    /// Whether that fault is an expired certificate of a broker.
    pub is_fault_expiry: bool,
}

/// A part of a cluster that a login may not see, or whose request has failed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Gap {
    /// There are, or may be, other topics or groups.
    Names,
    /// A coordinator has not listed its groups.
    Groups,
    /// The histories of the groups of a coordinator.
    Histories,
    /// The log directories of a broker.
    Disks,
    /// The voters.
    Quorum,
    /// The request times and certificates of brokers.
    Timings,
    /// The feature levels.
    Features,
    /// The states of connectors.
    Connectors,
    /// The catalog of SQL.
    Queries,
    /// The settings of mirrors.
    Mirrors,
    /// The reports of backups.
    Backups,
    /// The states of Iceberg tables.
    Tables,
}

/// The state of the feature `eligible.leader.replicas.version` (KIP-966).
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum EligibleLeaders {
    /// The brokers do not have the feature, or have not responded.
    #[default]
    Unknown,
    /// It is at level 0, and `metadata.version` is too low for level 1.
    Barred,
    /// It is at level 0, and could be raised.
    Off,
    /// It is at level 1 or above.
    On,
}

/// A broker.
#[derive(Clone, Default, Debug)]
pub struct BrokerFacts {
    /// Its id.
    pub id: i32,
    /// Host and port, or empty if the cluster does not report them.
    pub address: String,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// Whether it is fenced or missing.
    pub is_down: bool,
    /// Time that it took for a small request, None if it did not respond.
    pub response_ms: Option<f64>,
    /// Why it did not respond, if a retry cannot help, as with an expired certificate.
    pub refusal: Option<String>,
    /// Its time to respond in the round before.
    pub earlier_response_ms: Option<f64>,
    /// When it has last responded again after a round without a response.
    pub back_at: Option<WallClock>,
    /// Empty if it has not described its log directories.
    pub disks: Vec<DiskFacts>,
    /// Its recent requests. None for Apache Kafka, or without the right DescribeConfigs on the cluster.
    pub timings: Option<Window>,
    /// When the certificate of each TLS listener expires. They come with the timings.
    pub certificates: Vec<(String, WallClock)>,
    /// It comes with the timings too.
    pub condition: BrokerCondition,
    /// How far its clock is ahead of the survey's. It comes with the timings too.
    pub clock_ahead_ms: Option<i64>,
    /// Whether that request has failed. The certificates and the condition are then those of an earlier round.
    pub is_condition_unread: bool,
}

/// Topics that a broker holds, and that the metadata does not list.
#[derive(Clone, Debug)]
pub struct Unlisted {
    /// One of them.
    pub example: String,
    /// Their number.
    pub count: usize,
    /// Whether the login may not describe the example. Otherwise it is being created or deleted.
    pub is_refused: bool,
}

/// A log directory.
#[derive(Clone, Default, Debug)]
pub struct DiskFacts {
    /// Its entry in `log.dirs`.
    pub path: String,
    /// Whether it is offline.
    pub has_failed: bool,
    /// Bytes of the replicas in it.
    pub used_bytes: i64,
    /// Size and free space of its file system, from Kafka 3.3 on.
    pub total_bytes: Option<i64>,
    /// The space that records can still take.
    pub free_bytes: Option<i64>,
    /// Bytes per second by which the free space has shrunk over the last minutes.
    pub fill_rate: Option<f64>,
    /// The readings behind its rate.
    pub pace: Pace,
}

/// The controllers.
#[derive(Clone, Default, Debug)]
pub struct QuorumFacts {
    /// The node that leads.
    pub leader: i32,
    /// Each voter, and whether it keeps up with the leader.
    pub voters: Vec<(i32, bool)>,
    /// The nodes that follow without a vote.
    pub observers: Vec<i32>,
    /// Those of them that keep up. The leader lists the others for some minutes after their end.
    pub running_observers: Vec<i32>,
    /// How far the leader's clock is ahead of the survey's.
    pub clock_ahead_ms: Option<i64>,
}

/// Two earlier readings of a counter, each a time in ms and a value. A rate is the growth since the older one.
#[derive(Clone, Copy, Default, Debug)]
pub struct Pace {
    pub(crate) older: (i64, i64),
    pub(crate) newer: (i64, i64),
}

/// What a change or a finding is about. A user sees it only together with this.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Subject {
    /// A broker by its id.
    Broker(i32),
    /// A topic by its name.
    Topic(Arc<str>),
    /// A group by its name.
    Group(Arc<str>),
}

/// A difference between two rounds.
#[derive(Clone, Debug)]
pub struct Change {
    /// The time of the round.
    pub at: WallClock,
    /// None for the quorum.
    pub subject: Option<Subject>,
    /// The sentence after the name of the subject.
    pub what: String,
}

impl Facts {
    /// Returns these facts after a round that has failed.
    #[must_use]
    pub fn failed_by(self, error: &RequestError) -> Facts {
        let is_expiry =
            |open: &OpenError| matches!(open, OpenError::Encrypt { error, .. } if ottla_net::tls::is_expired(error));
        let is_fault_expiry = matches!(error, RequestError::Unreachable(open) if is_expiry(open));
        Facts { fault: Some(error.to_string()), is_fault_expiry, ..self }
    }

    /// Returns whether no controller can change the metadata. Leaders and in-sync replicas then stay as they were.
    pub fn lacks_controller(&self) -> bool {
        self.quorum_fault.is_some() || self.quorum.as_ref().is_some_and(|quorum| quorum.running() < quorum.majority())
    }

    /// Notes a gap if `is_missing`.
    pub fn lacks(&mut self, gap: Gap, is_missing: bool) {
        self.gaps.extend(is_missing.then_some(gap));
    }

    /// Returns the topic of this name.
    pub fn topic(&self, name: &str) -> Option<&Arc<TopicFacts>> {
        self.topics.binary_search_by(|topic| (*topic.name).cmp(name)).ok().map(|index| &self.topics[index])
    }

    /// Returns the group of this name.
    pub fn group(&self, name: &str) -> Option<&Arc<GroupFacts>> {
        self.groups.binary_search_by(|group| (*group.name).cmp(name)).ok().map(|index| &self.groups[index])
    }

    /// Returns whether a broker has responded in this round.
    pub fn responds(&self, id: BrokerId) -> bool {
        self.broker(id.0).is_some_and(|broker| broker.response_ms.is_some())
    }

    /// Returns the broker with this id.
    pub fn broker(&self, id: i32) -> Option<&BrokerFacts> {
        self.brokers.iter().find(|broker| broker.id == id)
    }

    /// Returns the time of the slowest 1 % of produce requests on the broker where it is longest.
    pub fn produce_ms(&self) -> Option<f64> {
        self.brokers.iter().filter_map(BrokerFacts::produce_ms).reduce(f64::max)
    }

    /// Returns a partition by its topic and number.
    pub fn partition(&self, topic: &str, partition: i32) -> Option<&PartitionFacts> {
        self.topic(topic)?.partitions.get(usize::try_from(partition).ok()?)
    }
}

impl DiskFacts {
    /// Returns whether it refuses records. Kafka reports the raw free space, of which a full disk keeps a remainder.
    pub fn is_full(&self) -> bool {
        self.free_bytes.is_some_and(|free| free < BATCH_BYTES)
    }
}

impl QuorumFacts {
    /// Returns the number of voters that a leader needs.
    pub fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// Returns the number of voters that keep up.
    pub fn running(&self) -> usize {
        self.voters.iter().filter(|(_, keeps_up)| *keeps_up).count()
    }
}

impl BrokerFacts {
    /// Returns whether it is silent but not fenced. The metadata then has its leaders and in-sync replicas from before.
    pub fn is_outdated(&self) -> bool {
        self.response_ms.is_none() && !self.is_down
    }

    /// Returns the time of its slowest 1 % of produce requests, None if it had none.
    pub fn produce_ms(&self) -> Option<f64> {
        Some(self.timings.as_ref()?.produce?.slowest_ms())
    }
}
