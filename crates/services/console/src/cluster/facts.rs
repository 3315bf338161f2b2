//! What one round of the survey has learned about a cluster. Facts never change.

use super::Total;
use ottla_balance::tiering::{Rules, Standing};
use ottla_balance::timings::Window;
use ottla_host::WallClock;
use ottla_mirror::overview::MirrorView;
use ottla_wire::Uuid;
use ottla_wire::ids::BrokerId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The state of a group whose coordinator does not respond.
pub(crate) const UNKNOWN: &str = "unknown";

/// A cluster at one time.
#[derive(Clone, Default, Debug)]
pub(crate) struct Facts {
    pub(crate) at: WallClock,
    pub(crate) cluster_id: String,
    /// Sorted by id. Brokers that only a list of replicas names are included.
    pub(crate) brokers: Vec<BrokerFacts>,
    /// None with ZooKeeper, or without the right to describe the cluster.
    pub(crate) quorum: Option<QuorumFacts>,
    /// Why no leader of the quorum has responded.
    pub(crate) quorum_fault: Option<String>,
    pub(crate) eligible_leaders: EligibleLeaders,
    /// What these facts lack as a whole.
    pub(crate) gaps: BTreeSet<Gap>,
    /// Sorted by name.
    pub(crate) topics: Vec<Arc<TopicFacts>>,
    /// Sorted by name.
    pub(crate) groups: Vec<Arc<GroupFacts>>,
    /// Empty without the right to see connectors.
    pub(crate) connect: ConnectFacts,
    /// Empty without the right to see all names and the settings of the cluster.
    pub(crate) mirrors: Vec<MirrorView>,
    /// The servers that need no login although the cluster has ACLs. Empty without the right to describe the cluster.
    pub(crate) without_login: Vec<&'static crate::services::Kind>,
    /// Whether the schema registry has not responded in two rounds.
    pub(crate) is_registry_silent: bool,
    /// What rounds have noticed, the newest first.
    pub(crate) changes: Vec<Change>,
    /// Whether an earlier round has been there to compare with. Until then, all rates are unknown.
    pub(crate) has_rates: bool,
    /// Why the latest round has failed. The facts are then those of an earlier one.
    pub(crate) fault: Option<String>,
}

/// A part of a cluster that a login may not see, or whose request has failed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Gap {
    /// There are, or may be, other topics or groups.
    Names,
    /// A coordinator has not listed its groups.
    Groups,
    Disks,
    Quorum,
    Timings,
    Features,
    Connectors,
    Mirrors,
}

/// The state of the feature `eligible.leader.replicas.version` (KIP-966).
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) enum EligibleLeaders {
    /// The brokers do not have the feature, or have not responded.
    #[default]
    Unknown,
    /// It is at level 0, and `metadata.version` is too low for level 1.
    Barred,
    Off,
    On,
}

/// What needs a person in the cluster's Connect.
#[derive(Clone, Default, Debug)]
pub(crate) struct ConnectFacts {
    pub(crate) failed: Vec<FailedConnector>,
    /// The connectors of a built-in worker that has given its port to another process.
    pub(crate) stopped: Vec<String>,
    /// Why no worker has listed the connectors.
    pub(crate) fault: Option<String>,
    /// Whether the workers were too slow for this round.
    pub(crate) is_late: bool,
}

/// A connector that has failed itself, or has a failed task.
#[derive(Clone, Debug)]
pub(crate) struct FailedConnector {
    pub(crate) name: String,
    pub(crate) tasks: usize,
    pub(crate) failed_tasks: usize,
}

/// A broker.
#[derive(Clone, Default, Debug)]
pub(crate) struct BrokerFacts {
    pub(crate) id: i32,
    /// Host and port, or empty if the cluster does not report them.
    pub(crate) address: String,
    pub(crate) rack: Option<String>,
    /// Whether it is fenced or missing.
    pub(crate) is_down: bool,
    /// Time that it took for a small request of the console, None if it did not respond.
    pub(crate) response_ms: Option<f64>,
    /// The same in the round before.
    pub(crate) earlier_response_ms: Option<f64>,
    /// When it has last responded again after a round without a response.
    pub(crate) back_at: Option<WallClock>,
    pub(crate) disks: Vec<DiskFacts>,
    /// Its recent requests. None for Apache Kafka, or without the right DescribeConfigs on the cluster.
    pub(crate) timings: Option<Window>,
    /// When the certificate of each TLS listener expires. They come with the timings.
    pub(crate) certificates: Vec<(String, WallClock)>,
}

/// A log directory.
#[derive(Clone, Default, Debug)]
pub(crate) struct DiskFacts {
    pub(crate) path: String,
    pub(crate) has_failed: bool,
    /// Bytes of the replicas in it.
    pub(crate) used_bytes: i64,
    /// Size and free space of its file system, from Kafka 3.3 on.
    pub(crate) total_bytes: Option<i64>,
    pub(crate) free_bytes: Option<i64>,
    /// Bytes per second by which the free space has shrunk over the last minutes.
    pub(crate) fill_rate: Option<f64>,
    pub(crate) pace: Pace,
}

/// The controllers.
#[derive(Clone, Default, Debug)]
pub(crate) struct QuorumFacts {
    pub(crate) leader: i32,
    /// Each voter, and whether it keeps up with the leader.
    pub(crate) voters: Vec<(i32, bool)>,
}

/// A topic.
#[derive(Clone, Default, Debug)]
pub(crate) struct TopicFacts {
    pub(crate) name: Arc<str>,
    pub(crate) id: Uuid,
    /// Whether brokers call it so, or its name begins with two underscores.
    pub(crate) is_internal: bool,
    /// The index is the number of the partition.
    pub(crate) partitions: Vec<PartitionFacts>,
    /// None if the settings cannot be read.
    pub(crate) settings: Option<TopicSettings>,
    /// Whether a round has seen a transaction in it, whose markers take offsets.
    pub(crate) is_transactional: bool,
    /// Since when each round has seen its copies to tiered storage lag.
    pub(crate) copies_lag_since: Option<WallClock>,
}

/// The settings of a topic that pages and findings need.
#[derive(Clone, Copy, Default, PartialEq, Debug)]
pub(crate) struct TopicSettings {
    /// `retention.ms` and `retention.bytes`, if they delete records.
    pub(crate) retention_ms: Option<i64>,
    pub(crate) retention_bytes: Option<i64>,
    pub(crate) is_compacted: bool,
    /// Whether `cleanup.policy` has `delete`. Brokers refuse DeleteRecords otherwise.
    pub(crate) deletes: bool,
    /// Some with `remote.storage.enable`. Brokers report the size of only the local segments.
    pub(crate) tiering: Option<Rules>,
    /// `ottla.lake.enable`.
    pub(crate) has_table: bool,
    pub(crate) min_isr: usize,
}

/// A partition.
#[derive(Clone, Default, Debug)]
pub(crate) struct PartitionFacts {
    pub(crate) leader: Option<BrokerId>,
    pub(crate) replicas: Vec<BrokerId>,
    pub(crate) isr: Vec<BrokerId>,
    /// None if no leader has responded.
    pub(crate) log: Option<LogFacts>,
    /// The first offset on the leader's disk, if the topic is tiered.
    pub(crate) local_start: Option<i64>,
    /// Size of its largest replica on a disk.
    pub(crate) bytes: Option<i64>,
    /// Its size and end in the first round since its size last shrank.
    pub(crate) growth_start: Option<Extent>,
    /// Size of the leader's replica.
    pub(crate) leader_bytes: Option<i64>,
    /// How its copies stand, if the topic is tiered.
    pub(crate) copies: Standing,
    /// Records written per second. None until two rounds in a row have seen its end.
    pub(crate) rate: Option<f32>,
    pub(crate) pace: Pace,
}

/// Two earlier readings of a counter, each a time in ms and a value. A rate is the growth since the older one.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Pace {
    pub(super) older: (i64, i64),
    pub(super) newer: (i64, i64),
}

/// The offsets of a partition: `start ≤ stable ≤ end`.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct LogFacts {
    pub(crate) start: i64,
    /// The first offset of the oldest open transaction, or the end.
    pub(crate) stable: i64,
    pub(crate) end: i64,
    /// Age of the record at `stable`, if a transaction is open.
    pub(crate) held_ms: Option<i64>,
}

/// The protocol of a group.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) enum GroupKind {
    #[default]
    Classic,
    Consumer,
    Share,
    Streams,
}

/// A group of any kind.
#[derive(Clone, Default, Debug)]
pub(crate) struct GroupFacts {
    pub(crate) name: Arc<str>,
    pub(crate) kind: GroupKind,
    /// What the members of a classic group are: `consumer`, `connect`, or nothing.
    pub(crate) protocol: String,
    /// `stable`, `empty`, `rebalancing` and others, in lower case. [`UNKNOWN`] if its coordinator does not list it.
    pub(crate) state: String,
    /// None if the group could not be described.
    pub(crate) members: Option<usize>,
    /// Members of a stable group that have no partition.
    pub(crate) idle_members: usize,
    /// Whether the latest round could not read its offsets. The positions are then older, or missing.
    pub(crate) is_unknown: bool,
    /// Sorted by topic and partition.
    pub(crate) positions: Vec<Position>,
    /// For each topic that it reads, the partitions that have records but no committed offset.
    pub(crate) uncommitted: Vec<(Arc<str>, usize)>,
}

/// Where a group reads in a partition.
#[derive(Clone, Default, Debug)]
pub(crate) struct Position {
    pub(crate) topic: Arc<str>,
    pub(crate) partition: i32,
    /// Whether the group is stable and no member reads this topic. Its offset is then a leftover of an earlier subscription.
    pub(crate) is_left: bool,
    /// The committed offset, or the start offset of a share group.
    pub(crate) next: i64,
    /// Kept offsets that the group has not read, or zero if they hold only markers. None if the end or `next` is not current.
    pub(crate) lag: Option<i64>,
    /// Age of the oldest of these records. None until it is known.
    pub(crate) behind_ms: Option<i64>,
    /// Records read per second. None until two rounds have seen the position.
    pub(crate) rate: Option<f32>,
    pub(crate) pace: Pace,
}

/// How far a group has read in some partitions.
#[derive(Clone, Copy)]
pub(crate) struct Progress<'a> {
    pub(crate) positions: &'a [Position],
    /// Whether further partitions have records but no committed offset.
    is_partial: bool,
}

/// What a change or a finding is about. A user sees it only together with this.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Subject {
    Broker(i32),
    Topic(Arc<str>),
    Group(Arc<str>),
}

/// A difference between two rounds.
#[derive(Clone, Debug)]
pub(crate) struct Change {
    pub(crate) at: WallClock,
    /// None for the quorum.
    pub(crate) subject: Option<Subject>,
    /// The sentence after the name of the subject.
    pub(crate) what: String,
}

impl Facts {
    /// Notes a gap if `is_missing`.
    pub(crate) fn lacks(&mut self, gap: Gap, is_missing: bool) {
        self.gaps.extend(is_missing.then_some(gap));
    }

    pub(crate) fn topic(&self, name: &str) -> Option<&Arc<TopicFacts>> {
        self.topics.binary_search_by(|topic| (*topic.name).cmp(name)).ok().map(|index| &self.topics[index])
    }

    pub(crate) fn group(&self, name: &str) -> Option<&Arc<GroupFacts>> {
        self.groups.binary_search_by(|group| (*group.name).cmp(name)).ok().map(|index| &self.groups[index])
    }

    /// Returns whether a broker has responded in this round.
    pub(crate) fn responds(&self, id: BrokerId) -> bool {
        self.broker(id.0).is_some_and(|broker| broker.response_ms.is_some())
    }

    pub(crate) fn broker(&self, id: i32) -> Option<&BrokerFacts> {
        self.brokers.iter().find(|broker| broker.id == id)
    }

    /// Returns the time of the slowest 1 % of produce requests on the broker where it is longest.
    pub(crate) fn produce_ms(&self) -> Option<f64> {
        self.brokers.iter().filter_map(BrokerFacts::produce_ms).reduce(f64::max)
    }

    pub(crate) fn partition(&self, topic: &str, partition: i32) -> Option<&PartitionFacts> {
        self.topic(topic)?.partitions.get(usize::try_from(partition).ok()?)
    }
}

impl BrokerFacts {
    /// Returns whether it is silent but not fenced. The metadata then has its leaders and in-sync replicas from before.
    pub(crate) fn is_outdated(&self) -> bool {
        self.response_ms.is_none() && !self.is_down
    }

    /// Returns the time of its slowest 1 % of produce requests, None if it had none.
    pub(crate) fn produce_ms(&self) -> Option<f64> {
        Some(self.timings.as_ref()?.produce?.slowest_ms())
    }
}

impl TopicFacts {
    /// Returns the number of kept records.
    pub(crate) fn records(&self) -> Total<i64> {
        Total::sum(self.partitions.iter().map(PartitionFacts::offsets)).sparse_if(self.is_sparse())
    }

    /// Returns whether compaction or transaction markers may have left offsets without a record.
    pub(crate) fn is_sparse(&self) -> bool {
        self.is_transactional || self.settings.is_some_and(|settings| settings.is_compacted)
    }

    /// Returns the size of one replica of each partition.
    pub(crate) fn bytes(&self) -> Total<i64> {
        let has_remote = self.partitions.iter().any(|it| it.local_offsets() != it.offsets());
        Total::sum(self.partitions.iter().map(|partition| partition.bytes)).partial_if(has_remote)
    }

    /// Returns whether it has `remote.storage.enable`.
    pub(crate) fn is_tiered(&self) -> bool {
        self.settings.is_some_and(|settings| settings.tiering.is_some())
    }

    /// Returns the records written per second.
    pub(crate) fn rate(&self) -> Total<f64> {
        Total::sum(self.partitions.iter().map(|partition| partition.rate.map(f64::from)))
    }

    /// Returns the replicas that must be in sync for a write with `acks=all`.
    pub(crate) fn min_isr(&self, partition: &PartitionFacts) -> usize {
        self.settings.map_or(1, |settings| settings.min_isr).min(partition.replicas.len())
    }

    /// Returns the smallest replication factor of its partitions.
    pub(crate) fn replicas(&self) -> usize {
        self.partitions.iter().map(|partition| partition.replicas.len()).min().unwrap_or(0)
    }
}

/// The size of a log and its end offset, or the growth of both.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct Extent {
    pub(crate) bytes: i64,
    pub(crate) offsets: i64,
}

impl PartitionFacts {
    /// Returns its size and its end.
    pub(crate) fn extent(&self) -> Option<Extent> {
        Some(Extent { bytes: self.bytes?, offsets: self.log?.end })
    }

    /// Returns what was written since `growth_start`, or None if nothing was.
    pub(crate) fn growth(&self) -> Option<Extent> {
        let now = self.extent()?;
        let start = self.growth_start?;
        let grown = Extent { bytes: now.bytes - start.bytes, offsets: now.offsets - start.offsets };
        (grown.bytes > 0 && grown.offsets > 0).then_some(grown)
    }

    /// Returns the number of kept offsets.
    pub(crate) fn offsets(&self) -> Option<i64> {
        self.log.map(|log| log.end - log.start)
    }

    /// Returns the number of offsets that `bytes` covers.
    pub(crate) fn local_offsets(&self) -> Option<i64> {
        self.log.map(|log| log.end - self.local_start.unwrap_or(log.start).clamp(log.start, log.end))
    }
}

impl GroupFacts {
    /// Returns its progress in all topics.
    pub(crate) fn progress(&self) -> Progress<'_> {
        Progress { positions: &self.positions, is_partial: !self.uncommitted.is_empty() }
    }

    /// Returns its progress in one topic.
    pub(crate) fn progress_in(&self, topic: &str) -> Progress<'_> {
        let positions = self.by_topic().find(|positions| *positions[0].topic == *topic).unwrap_or_default();
        Progress { positions, is_partial: self.uncommitted.iter().any(|(name, _)| **name == *topic) }
    }

    /// Returns whether its coordinator has listed it in this round.
    pub(crate) fn has_coordinator(&self) -> bool {
        self.state != UNKNOWN
    }

    pub(crate) fn position(&self, topic: &str, partition: i32) -> Option<&Position> {
        let found = self.positions.binary_search_by(|it| (&*it.topic, it.partition).cmp(&(topic, partition)));
        found.ok().map(|index| &self.positions[index])
    }

    /// Returns its positions, topic by topic.
    pub(crate) fn by_topic(&self) -> impl Iterator<Item = &[Position]> {
        self.positions.chunk_by(|left, right| left.topic == right.topic)
    }

    /// Returns what a list calls its kind: the protocol stands for a classic group of others than consumers.
    pub(crate) fn kind_name(&self) -> &str {
        match self.kind {
            GroupKind::Classic if !matches!(self.protocol.as_str(), "" | "consumer") => &self.protocol,
            GroupKind::Classic => "classic",
            GroupKind::Consumer => "consumer",
            GroupKind::Share => "share",
            GroupKind::Streams => "streams",
        }
    }
}

impl GroupKind {
    /// Reads the type in a response to ListGroups, which is empty before Kafka 3.8.
    pub(crate) fn of(name: &str) -> GroupKind {
        let kinds = [("consumer", GroupKind::Consumer), ("share", GroupKind::Share), ("streams", GroupKind::Streams)];
        kinds
            .into_iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name))
            .map_or(GroupKind::Classic, |(_, kind)| kind)
    }
}

impl Progress<'_> {
    /// Returns the unread offsets.
    pub(crate) fn lag(self) -> Total<i64> {
        Total::sum(self.positions.iter().map(|position| position.lag)).partial_if(self.lacks_partitions())
    }

    /// Returns the age of the oldest unread record.
    pub(crate) fn behind_ms(self) -> Total<i64> {
        Total::max(self.positions.iter().map(|position| position.behind_ms)).partial_if(self.lacks_partitions())
    }

    /// Returns the offsets per second by which the commits advance.
    pub(crate) fn rate(self) -> Total<f64> {
        let rates = self.positions.iter().map(|position| position.rate.map(f64::from));
        Total::sum(rates).partial_if(self.positions.is_empty())
    }

    /// Returns the progress in only the partitions that have an offset.
    pub(crate) fn committed(self) -> Self {
        Progress { is_partial: false, ..self }
    }

    fn lacks_partitions(self) -> bool {
        self.is_partial || self.positions.is_empty()
    }
}
