//! Reads one replica as a consumer with read_committed does.

use ottla_client::admin::ReplicaLog;
use ottla_client::{Admin, Route, TopicPartition, Wait};
use ottla_messages::fetch::{self, FetchPartition, FetchRequest, FetchTopic, PartitionData};
use ottla_wire::batch::{BatchError, INFLATED_BYTES_MAX, Record, StoredBatches, ValidBatch};
use ottla_wire::codec::CodecError;
use ottla_wire::ids::BrokerId;
use ottla_wire::{ApiVersion, ErrorCode};
use std::collections::{BTreeSet, VecDeque};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

const FETCH_BYTES: i32 = 1 << 20;
/// A replica may lag behind another one for this many fetches, each with this wait.
const WAITS_MAX: u32 = 20;
const WAIT_MS: i32 = 500;
/// A rack that no broker has, so that no leader names a nearer replica.
const RACK: &str = "replica-verification";

/// Why the replicas of a partition are not known to be equal.
#[derive(Debug, thiserror::Error)]
pub(super) enum ReplicaProblem {
    #[error("{0}")]
    Differs(String),
    #[error("broker {0} has a damaged batch at offset {1}: {2}")]
    Damaged(BrokerId, i64, BatchError),
    #[error("broker {0} stops at offset {1}, in a transaction that has ended on another replica")]
    Blocked(BrokerId, i64),
    #[error("broker {0} is not compared, because it is out of sync")]
    OutOfSync(BrokerId),
    #[error("broker {0} is not compared, because it is down or its disk has failed")]
    Offline(BrokerId),
    #[error("broker {0} cannot be read at offset {1}: {2}")]
    Unreadable(BrokerId, i64, String),
    #[error("compaction has changed the replicas during each comparison; try again")]
    Changing,
}

impl ReplicaProblem {
    pub(super) fn is_inconclusive(&self) -> bool {
        matches!(
            self,
            ReplicaProblem::OutOfSync(_)
                | ReplicaProblem::Offline(_)
                | ReplicaProblem::Unreadable(..)
                | ReplicaProblem::Changing
        )
    }
}

/// The hashes of a committed record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct RecordDigest {
    pub(super) offset: i64,
    pub(super) key: Option<u64>,
    /// Of the value, the headers and the timestamp.
    pub(super) content: u64,
    pub(super) is_tombstone: bool,
    pub(super) timestamp: i64,
}

impl RecordDigest {
    fn of(record: &Record<'_>) -> RecordDigest {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        let headers: Vec<_> = record.headers.iter().map(|header| (header.key, header.value)).collect();
        RecordDigest {
            offset: record.offset.0,
            key: record.key.map(|key| hasher.hash_one(key)),
            content: hasher.hash_one((record.value, headers, record.timestamp)),
            is_tombstone: record.value.is_none(),
            timestamp: record.timestamp,
        }
    }
}

/// A position in one replica.
pub(super) struct ReplicaReader<'a> {
    admin: &'a Admin,
    partition: &'a TopicPartition,
    pub(super) broker: BrokerId,
    /// The offset after the fetched batches.
    pub(super) next: i64,
    fetched: VecDeque<RecordDigest>,
    /// As of the last fetch.
    stable: i64,
    watermark: i64,
}

impl<'a> ReplicaReader<'a> {
    /// Returns a reader at the replica's log start.
    pub(super) fn open(
        admin: &'a Admin,
        partition: &'a TopicPartition,
        broker: BrokerId,
    ) -> Result<Self, ReplicaProblem> {
        let log = admin.describe(ReplicaLog::of(partition.clone(), broker)).wait();
        let next = log.map_err(|error| ReplicaProblem::Unreadable(broker, 0, error.to_string()))?.start;
        Ok(ReplicaReader { admin, partition, broker, next, fetched: VecDeque::new(), stable: 0, watermark: 0 })
    }

    /// Returns the replica's present last stable offset.
    pub(super) fn stable_end(&mut self) -> Result<i64, ReplicaProblem> {
        self.fetch(0).map(|()| self.stable)
    }

    /// Returns the next record, unless it is at or after `end`.
    pub(super) fn next_before(&mut self, end: i64) -> Result<Option<RecordDigest>, ReplicaProblem> {
        let mut waits = 0;
        while self.fetched.is_empty() && self.next < end {
            let before = self.next;
            self.fetch(WAIT_MS)?;
            waits = if self.next == before { waits + 1 } else { 0 };
            if waits == WAITS_MAX {
                let is_blocked = self.stable < end && end <= self.watermark;
                return Err(if is_blocked {
                    ReplicaProblem::Blocked(self.broker, self.stable)
                } else {
                    self.unreadable("it sends no whole batch")
                });
            }
        }
        Ok(self.fetched.pop_front_if(|record| record.offset < end))
    }

    fn unreadable(&self, reason: impl std::fmt::Display) -> ReplicaProblem {
        ReplicaProblem::Unreadable(self.broker, self.next, reason.to_string())
    }

    fn fetch(&mut self, max_wait_ms: i32) -> Result<(), ReplicaProblem> {
        let partition = FetchPartition {
            partition: self.partition.partition,
            fetch_offset: self.next,
            partition_max_bytes: FETCH_BYTES,
            ..Default::default()
        };
        let topic = self.partition.topic.as_str().into();
        let topics = vec![FetchTopic { topic, partitions: vec![partition], ..Default::default() }];
        let request = FetchRequest {
            max_wait_ms,
            min_bytes: 1,
            isolation_level: 1,
            rack_id: RACK.into(),
            topics,
            ..Default::default()
        };
        let by_name = Some(ApiVersion(fetch::TOPIC_IDS.since - 1));
        for _ in 0..WAITS_MAX {
            let reply = self.admin.ask_in(by_name, &Route::Broker(self.broker), &request).wait();
            let reply = reply.map_err(|error| self.unreadable(error))?;
            let response = reply.body().map_err(|error| self.unreadable(error))?;
            // A broker sends no partition to a client that is over its quota.
            let Some(data) = response.responses.first().and_then(|topic| topic.partitions.first()) else { continue };
            if data.error_code != 0 {
                return Err(self.unreadable(ErrorCode::from_code(data.error_code)));
            }
            return self.take(data).map_err(|error| {
                let is_intact = matches!(error, BatchError::Codec(CodecError::TooLarge { .. }));
                if is_intact { self.unreadable(error) } else { ReplicaProblem::Damaged(self.broker, self.next, error) }
            });
        }
        Err(self.unreadable(ErrorCode::THROTTLING_QUOTA_EXCEEDED))
    }

    fn take(&mut self, data: &PartitionData<'_>) -> Result<(), BatchError> {
        self.stable = data.last_stable_offset;
        self.watermark = data.high_watermark;
        let mut ahead: BTreeSet<_> =
            data.aborted_transactions.iter().flatten().map(|it| (it.first_offset, it.producer_id)).collect();
        let mut aborting = BTreeSet::new();
        let mut scratch = Vec::new();
        for batch in StoredBatches::new(data.records.map_or(&[], |records| records.bytes())) {
            let bytes = batch.and_then(|(header, bytes)| header.to_current(bytes))?;
            let batch = ValidBatch::trusted(&bytes)?;
            aborting
                .extend(ahead.extract_if(..=(batch.last_offset().0, i64::MAX), |_| true).map(|(_, producer)| producer));
            if batch.is_control() {
                aborting.remove(&batch.producer_id().0);
            } else if !batch.is_transactional() || !aborting.contains(&batch.producer_id().0) {
                for record in batch.records(&mut scratch, INFLATED_BYTES_MAX)? {
                    self.fetched.extend(Some(RecordDigest::of(&record?)).filter(|record| record.offset >= self.next));
                }
            }
            self.next = self.next.max(batch.next_offset().0);
        }
        Ok(())
    }
}
