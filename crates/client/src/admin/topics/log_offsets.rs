//! Offsets that partitions have at a time.

use crate::admin::boxed;
use crate::admin::leaders::{self, CheckedLeaders, Question};
use crate::admin::{Admin, ByPartition, Describe, item};
use crate::cluster::{CheckGoal, RequestError, Route};
use crate::connection::Since;
use crate::partition::{TopicPartition, by_topic};
use ottla_host::CollectTree;
use ottla_messages::list_offsets::{
    self, ListOffsetsPartition, ListOffsetsRequest, ListOffsetsResponse, ListOffsetsTopic,
};
use ottla_wire::ids::LeaderEpoch;
use ottla_wire::version::Capability;
use std::collections::BTreeSet;
use std::time::Duration;

/// ListOffsets' number for a client.
const CLIENT: i32 = -1;
/// ListOffsets' answer if no record is at or after the time.
const NONE: i64 = -1;
/// ListOffsets' number for read_committed.
const READ_COMMITTED: i8 = 1;

/// A place in the log of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum At {
    /// The first record.
    Earliest,
    /// Behind the last record.
    Latest,
    /// This offset.
    Offset(i64),
    /// The first record at or after this time, in ms since 1970.
    Time(i64),
    /// The first record that is not older than this.
    Ago(Duration),
    /// The record with the highest timestamp.
    Newest,
    /// The first record on the broker's own disk (KIP-405).
    EarliestLocal,
    /// The last record in remote storage (KIP-1005).
    LatestTiered,
    /// The first record that waits for its upload to remote storage (KIP-1023).
    EarliestPendingUpload,
}

impl At {
    /// Returns ListOffsets' number, None if the offset is known without a question. `now_ms` is the client's time.
    fn timestamp(self, now_ms: i64) -> Option<i64> {
        Some(match self {
            At::Offset(_) => return None,
            At::Latest => -1,
            At::Earliest => -2,
            At::Newest => -3,
            At::EarliestLocal => -4,
            At::LatestTiered => -5,
            At::EarliestPendingUpload => -6,
            At::Time(time) => time.max(0),
            At::Ago(ago) => now_ms.saturating_sub(i64::try_from(ago.as_millis()).unwrap_or(i64::MAX)).max(0),
        })
    }

    /// Returns what a broker must know of. An older one takes the number for a time, and returns the first offset.
    fn capability(self) -> Option<Capability> {
        match self {
            At::Earliest | At::Latest | At::Offset(_) | At::Time(_) | At::Ago(_) => None,
            At::Newest => Some(list_offsets::MAX_TIMESTAMP),
            At::EarliestLocal => Some(list_offsets::EARLIEST_LOCAL),
            At::LatestTiered => Some(list_offsets::LATEST_TIERED),
            At::EarliestPendingUpload => Some(list_offsets::EARLIEST_PENDING_UPLOAD),
        }
    }
}

/// Offsets of partitions at a place.
#[derive(Clone, Debug)]
pub struct LogOffsets {
    partitions: BTreeSet<TopicPartition>,
    at: At,
    is_committed: bool,
    guide: Route,
    takes_known_leaders: bool,
    check: Option<CheckGoal>,
}

/// The offset at a place.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LogOffset {
    /// The offset.
    pub offset: i64,
    /// Time of the record, None if the place is no record.
    pub timestamp: Option<i64>,
    /// Epoch of the leader that wrote the record, None if the broker does not tell.
    pub leader_epoch: Option<LeaderEpoch>,
}

impl LogOffsets {
    /// The offsets that these partitions have at `at`.
    pub fn of(partitions: impl IntoIterator<Item = TopicPartition>, at: At) -> LogOffsets {
        let partitions = partitions.into_iter().collect_tree();
        LogOffsets { partitions, at, is_committed: false, guide: Route::Any, takes_known_leaders: false, check: None }
    }

    /// Has [`At::Latest`] stand before the first open transaction, as consumers with `read_committed` see it.
    #[must_use]
    pub fn committed(self) -> LogOffsets {
        LogOffsets { is_committed: true, ..self }
    }

    /// Asks this broker who the leaders are, instead of any. A broker that is cut off from its cluster still names itself,
    /// and its logs lack the newest records.
    #[must_use]
    pub fn leaders_from(self, guide: Route) -> LogOffsets {
        LogOffsets { guide, ..self }
    }

    /// Asks the leaders from which this client would fetch, without a request for metadata. A former leader refuses, and
    /// its successor is then asked.
    #[must_use]
    pub fn via_known_leaders(self) -> LogOffsets {
        LogOffsets { takes_known_leaders: true, ..self }
    }

    /// Asks the other replicas first whether a leader has a successor, and then asks that one. A silent replica fails nothing,
    /// and delays one call in ten seconds by half a second. [`TrueEnds`](crate::admin::TrueEnds) names such replicas.
    #[must_use]
    pub fn checked(self) -> LogOffsets {
        LogOffsets { check: Some(CheckGoal::Proof), ..self }
    }

    pub(super) async fn ask(
        self,
        admin: &Admin,
        check: Option<CheckGoal>,
    ) -> Result<(ByPartition<Option<LogOffset>>, CheckedLeaders), RequestError> {
        let timestamp = self.at.timestamp(admin.cluster().host().clock.wall().0).unwrap_or(NONE);
        let isolation_level = if self.is_committed { READ_COMMITTED } else { 0 };
        let LogOffsets { guide, takes_known_leaders, .. } = self;
        let question = Times { timestamp, isolation_level, since: self.at.capability(), guide, takes_known_leaders };
        leaders::ask_checked(admin, &question, &self.partitions, check).await
    }
}

impl Describe for LogOffsets {
    /// None if no record is at or after the time.
    type Description = ByPartition<Option<LogOffset>>;

    fn describe(self, admin: &Admin) -> impl Future<Output = Result<Self::Description, RequestError>> + Send {
        boxed(async move {
            let At::Offset(offset) = self.at else {
                let check = self.check;
                return Ok(self.ask(admin, check).await?.0);
            };
            let position = Some(LogOffset { offset, timestamp: None, leader_epoch: None });
            Ok(self.partitions.into_iter().map(|place| (place, Ok(position))).collect_tree())
        })
    }
}

struct Times {
    timestamp: i64,
    isolation_level: i8,
    since: Option<Capability>,
    guide: Route,
    takes_known_leaders: bool,
}

impl Question for Times {
    type Request = Since<ListOffsetsRequest<'static>>;
    type Found = Option<LogOffset>;

    fn guide(&self) -> &Route {
        &self.guide
    }

    fn takes_known_leaders(&self) -> bool {
        self.takes_known_leaders
    }

    fn request(&self, partitions: &[TopicPartition], timeout_ms: i32) -> Self::Request {
        let partition = |(partition_index, ())| ListOffsetsPartition {
            partition_index,
            timestamp: self.timestamp,
            ..ListOffsetsPartition::default()
        };
        let topics = by_topic(partitions.iter().map(|place| (place, ())));
        let topics = topics.into_iter().map(|(name, partitions)| ListOffsetsTopic {
            name: name.to_owned().into(),
            partitions: partitions.into_iter().map(partition).collect(),
        });
        let (replica_id, isolation_level) = (CLIENT, self.isolation_level);
        let request = ListOffsetsRequest { replica_id, isolation_level, topics: topics.collect(), timeout_ms };
        Since { since: self.since, field: "this kind of offset of ListOffsets", request }
    }

    fn results(response: &ListOffsetsResponse<'_>) -> Vec<(TopicPartition, Result<Option<LogOffset>, RequestError>)> {
        let mut results = Vec::new();
        for topic in &response.topics {
            for partition in &topic.partitions {
                let place = TopicPartition::new(topic.name.as_ref(), partition.partition_index);
                let position = LogOffset {
                    offset: partition.offset,
                    timestamp: Some(partition.timestamp).filter(|timestamp| *timestamp >= 0),
                    leader_epoch: Some(LeaderEpoch(partition.leader_epoch)).filter(|epoch| epoch.0 >= 0),
                };
                let answer = item(format_args!("partition {place}"), partition.error_code, None);
                results.push((place, answer.map(|()| Some(position).filter(|position| position.offset != NONE))));
            }
        }
        results
    }
}
