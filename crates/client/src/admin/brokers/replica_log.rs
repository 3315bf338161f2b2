//! What one replica holds, whether or not its partition has a leader.

use crate::admin::{Admin, Describe, item, missing, read};
use crate::cluster::{RequestError, Route};
use crate::partition::TopicPartition;
use ottla_messages::fetch::{self, FetchPartition, FetchRequest, FetchTopic};
use ottla_messages::list_offsets::{
    ListOffsetsPartition, ListOffsetsPartitionResponse, ListOffsetsRequest, ListOffsetsTopic,
};
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use ottla_wire::{ApiVersion, ErrorCode};
use std::fmt;

/// The replica id of ListOffsets for which every replica responds, with its whole log.
const DEBUGGING: i32 = -2;
/// ListOffsets' timestamps of the log's start and end.
const EARLIEST: i64 = -2;
const LATEST: i64 = -1;
/// Most leader epochs that are read. Each takes a request.
const EPOCHS_MAX: usize = 64;

/// The log of a partition on one broker.
#[derive(Clone, Debug)]
pub struct ReplicaLog {
    place: TopicPartition,
    broker: BrokerId,
}

/// What a replica holds, committed or not.
#[derive(Clone, Debug)]
pub struct ReplicaLogDescription {
    /// Its first offset.
    pub start: i64,
    /// The offset behind its last record.
    pub end: i64,
    /// Its leader epochs, the newest first and at most 64. Only the newest can be without records, if this replica has led in
    /// it. They are an error without the right to read the topic, and before Kafka 2.7.
    /// With durable acknowledgements, those of a follower cover only its journalled records, and can end below `end`.
    pub epochs: Result<Vec<EpochSpan>, RequestError>,
}

/// The records of a log that one leader has written. Two replicas have the same record where epoch and offset agree.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct EpochSpan {
    /// The leader's epoch.
    pub epoch: LeaderEpoch,
    /// The first offset that the log still has.
    pub start: i64,
    /// The offset behind the last record.
    pub end: i64,
}

/// The newest epoch of a log that is not above a given one, and where it ends.
#[derive(Clone, Copy)]
struct EpochEnd {
    epoch: i32,
    end: i64,
}

impl ReplicaLog {
    /// The log of this partition on this broker.
    #[must_use]
    pub fn of(place: TopicPartition, broker: BrokerId) -> ReplicaLog {
        ReplicaLog { place, broker }
    }

    async fn offset(&self, admin: &Admin, timestamp: i64) -> Result<ListOffsetsPartitionResponse, RequestError> {
        let partition = ListOffsetsPartition { partition_index: self.place.partition, timestamp, ..Default::default() };
        let topics = vec![ListOffsetsTopic { name: self.place.topic.as_str().into(), partitions: vec![partition] }];
        let request = ListOffsetsRequest { replica_id: DEBUGGING, topics, ..Default::default() };
        let reply = admin.ask(&Route::Broker(self.broker), &request).await?;
        let found = read(&reply)?.topics.into_iter().flat_map(|topic| topic.partitions).next();
        let found = found.ok_or_else(|| missing(self))?;
        item(self, found.error_code, None)?;
        if found.offset < 0 { Err(missing(self)) } else { Ok(found) }
    }

    /// Returns None if all epochs of the log are below `epoch`.
    ///
    /// Only leaders serve OffsetForLeaderEpoch, and ListOffsets has the epoch of the partition, not that of the log. But every
    /// replica responds to a fetch behind its end with the end of the reader's last epoch (KIP-595), and with no record.
    async fn epoch_end(&self, admin: &Admin, epoch: i32) -> Result<Option<EpochEnd>, RequestError> {
        let partition = FetchPartition {
            partition: self.place.partition,
            fetch_offset: i64::MAX,
            last_fetched_epoch: epoch,
            ..Default::default()
        };
        let topic = self.place.topic.as_str().into();
        let topics = vec![FetchTopic { topic, partitions: vec![partition], ..Default::default() }];
        let by_name = Some(ApiVersion(fetch::TOPIC_IDS.since - 1));
        let request = FetchRequest { topics, ..Default::default() };
        let reply = admin.ask_in(by_name, &Route::Broker(self.broker), &request).await?;
        let response = read(&reply)?;
        item(self, response.error_code, None)?;
        let found = response.responses.iter().flat_map(|topic| &topic.partitions).next();
        let found = found.ok_or_else(|| missing(self))?;
        if ErrorCode::from_code(found.error_code) == ErrorCode::OFFSET_OUT_OF_RANGE {
            return Ok(None);
        }
        item(self, found.error_code, None)?;
        let end = EpochEnd { epoch: found.diverging_epoch.epoch, end: found.diverging_epoch.end_offset };
        if (0..=epoch).contains(&end.epoch) && end.end >= 0 { Ok(Some(end)) } else { Err(missing(self)) }
    }

    /// Finds the newest epoch of the log by bisection. It is not above `current`, the epoch of the partition, if that is known.
    async fn newest_epoch(&self, admin: &Admin, current: i32) -> Result<Option<EpochEnd>, RequestError> {
        let mut newest = None;
        let mut candidates = 0..=if current < 0 { i32::MAX } else { current };
        while !candidates.is_empty() {
            let middle = candidates.start() + (candidates.end() - candidates.start()) / 2;
            match self.epoch_end(admin, middle).await? {
                Some(found) if middle == *candidates.end() => return Ok(Some(found)),
                Some(found) => {
                    newest = Some(found);
                    candidates = middle + 1..=*candidates.end();
                }
                None => candidates = *candidates.start()..=middle - 1,
            }
        }
        Ok(newest)
    }

    /// Walks from the newest epoch down to `log_start`.
    async fn epochs(&self, admin: &Admin, log_start: i64, current: i32) -> Result<Vec<EpochSpan>, RequestError> {
        let mut spans = Vec::new();
        let Some(mut newer) = self.newest_epoch(admin, current).await? else { return Ok(spans) };
        for _ in 0..EPOCHS_MAX {
            let older = if newer.epoch == 0 { None } else { self.epoch_end(admin, newer.epoch - 1).await? };
            let older = older.filter(|older| older.end > log_start);
            let start = older.map_or(log_start, |older| older.end);
            if start < newer.end || spans.is_empty() {
                spans.push(EpochSpan { epoch: LeaderEpoch(newer.epoch), start, end: newer.end });
            }
            let Some(older) = older else { break };
            newer = older;
        }
        Ok(spans)
    }
}

impl Describe for ReplicaLog {
    type Description = ReplicaLogDescription;

    async fn describe(self, admin: &Admin) -> Result<ReplicaLogDescription, RequestError> {
        let start = self.offset(admin, EARLIEST).await?.offset;
        let latest = self.offset(admin, LATEST).await?;
        let epochs =
            if latest.offset == 0 { Ok(Vec::new()) } else { self.epochs(admin, start, latest.leader_epoch).await };
        Ok(ReplicaLogDescription { start, end: latest.offset.max(start), epochs })
    }
}

impl fmt::Display for ReplicaLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "replica of {} on broker {}", self.place, self.broker)
    }
}
