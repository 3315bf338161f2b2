//! Groups, and how far they have read.

use super::{Pace, Total};
use ottla_host::WallClock;
use ottla_metadata::reading::GroupHistory;
use std::sync::Arc;

/// The state of a group whose coordinator does not respond.
pub const UNKNOWN: &str = "unknown";

/// The protocol of a group.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum GroupKind {
    /// Members join and sync through their coordinator.
    #[default]
    Classic,
    /// KIP-848.
    Consumer,
    /// KIP-932.
    Share,
    /// KIP-1071.
    Streams,
}

/// A group of any kind.
#[derive(Clone, Default, Debug)]
pub struct GroupFacts {
    /// Its name.
    pub name: Arc<str>,
    /// The title of the stored query that reads with this group.
    pub query_title: Option<Arc<str>>,
    /// Its protocol.
    pub kind: GroupKind,
    /// What the members of a classic group are: `consumer`, `connect`, or nothing.
    pub protocol: String,
    /// `stable`, `empty`, `rebalancing` and others, in lower case. [`UNKNOWN`] if its coordinator does not list it.
    pub state: String,
    /// None if the group could not be described.
    pub members: Option<usize>,
    /// Members of a stable group that have no partition.
    pub idle_members: usize,
    /// Whether the latest round could not read its offsets. The positions are then older, or missing.
    pub is_unknown: bool,
    /// Sorted by topic and partition.
    pub positions: Vec<Position>,
    /// For each topic that it reads, the partitions that have records but no committed offset.
    pub uncommitted: Vec<(Arc<str>, usize)>,
    /// Why the topic that a share group names for dead letters gets none.
    pub letters_fault: Option<String>,
    /// What its coordinator has seen of it. None for Apache Kafka, or without the right DescribeConfigs on the cluster.
    pub history: Option<Arc<GroupHistory>>,
    /// The delay in its own setting. Without a history, it is read only while the group is behind or lacks commits.
    pub delay_max_ms: Option<i64>,
    /// The delay of the first pattern that matches its name.
    pub pattern_delay_ms: Option<i64>,
}

/// Where a group reads in a partition.
#[derive(Clone, Default, Debug)]
pub struct Position {
    /// The name of the topic.
    pub topic: Arc<str>,
    /// The number of the partition.
    pub partition: i32,
    /// Whether the group is stable and no member reads this topic. Its offset is then a leftover of an earlier subscription.
    pub is_left: bool,
    /// The committed offset, or the start offset of a share group.
    pub next: i64,
    /// Whether `next` has passed deleted offsets of which a share group has not certainly finished all.
    pub is_estimated: bool,
    /// Kept offsets that the group has not read, or zero if they hold only markers. None if the end or `next` is not current.
    pub lag: Option<i64>,
    /// Age of the oldest of these records. None until it is known.
    pub behind_ms: Option<i64>,
    /// The offset of that record, if it was fetched. Markers and aborted records may lie before it.
    pub record_offset: Option<i64>,
    /// The time for which the consumer of a retry topic holds these records back on purpose.
    pub back_off_ms: i64,
    /// Records read per second. None until two rounds have seen the position.
    pub rate: Option<f32>,
    /// The readings behind its rate.
    pub pace: Pace,
    /// When a round has last seen it advance while its group had no members. Such a reader assigns its partitions itself.
    pub committed_at: Option<WallClock>,
}

/// How far a group has read in some partitions.
#[derive(Clone, Copy)]
pub struct Progress<'a> {
    /// One for each partition with an offset.
    pub positions: &'a [Position],
    /// Whether further partitions have records but no committed offset.
    is_partial: bool,
}

impl GroupFacts {
    /// Returns the name by which people know it.
    pub fn title(&self) -> &str {
        self.query_title.as_deref().unwrap_or(&self.name)
    }

    /// Returns its progress in all topics.
    pub fn progress(&self) -> Progress<'_> {
        Progress { positions: &self.positions, is_partial: !self.uncommitted.is_empty() }
    }

    /// Returns its progress in one topic.
    pub fn progress_in(&self, topic: &str) -> Progress<'_> {
        let positions = self.by_topic().find(|positions| *positions[0].topic == *topic).unwrap_or_default();
        Progress { positions, is_partial: self.uncommitted.iter().any(|(name, _)| **name == *topic) }
    }

    /// Returns whether its consumers have joined, but have not committed in all partitions with records.
    pub(crate) fn lacks_commits(&self) -> bool {
        self.protocol == "consumer" && !self.is_unknown && (self.positions.is_empty() || !self.uncommitted.is_empty())
    }

    /// Returns whether its coordinator has listed it in this round.
    pub fn has_coordinator(&self) -> bool {
        self.state != UNKNOWN
    }

    /// Returns where it reads in a partition.
    pub fn position(&self, topic: &str, partition: i32) -> Option<&Position> {
        let found = self.positions.binary_search_by(|it| (&*it.topic, it.partition).cmp(&(topic, partition)));
        found.ok().map(|index| &self.positions[index])
    }

    /// Returns its positions, topic by topic.
    pub fn by_topic(&self) -> impl Iterator<Item = &[Position]> {
        self.positions.chunk_by(|left, right| left.topic == right.topic)
    }

    /// Returns what a list calls its kind: the protocol stands for a classic group of others than consumers.
    pub fn kind_name(&self) -> &str {
        match self.kind {
            _ if self.query_title.is_some() => "query",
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
    pub fn of(name: &str) -> GroupKind {
        let kinds = [("consumer", GroupKind::Consumer), ("share", GroupKind::Share), ("streams", GroupKind::Streams)];
        kinds
            .into_iter()
            .find(|(known, _)| known.eq_ignore_ascii_case(name))
            .map_or(GroupKind::Classic, |(_, kind)| kind)
    }
}

impl Progress<'_> {
    /// Returns the unread offsets.
    pub fn lag(self) -> Total<i64> {
        Total::sum(self.positions.iter().map(|position| position.lag)).partial_if(self.lacks_partitions())
    }

    /// Returns the age of the oldest unread record.
    pub fn behind_ms(self) -> Total<i64> {
        Total::max(self.positions.iter().map(|position| position.behind_ms)).partial_if(self.lacks_partitions())
    }

    /// Returns the offsets per second by which the commits advance.
    pub fn rate(self) -> Total<f64> {
        let rates = self.positions.iter().map(|position| position.rate.map(f64::from));
        Total::sum(rates).partial_if(self.positions.is_empty())
    }

    /// Returns the progress in only the partitions that have an offset.
    pub fn committed(self) -> Self {
        Progress { is_partial: false, ..self }
    }

    fn lacks_partitions(self) -> bool {
        self.is_partial || self.positions.is_empty()
    }
}
