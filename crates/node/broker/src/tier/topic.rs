//! Writes to `__remote_log_metadata` and asks for its ends, on this broker or at the partition's leader.
//!
//! Leaders are found in the image, so a single node needs no connection to itself. Other leaders may run Kafka, and get
//! the requests of an ordinary client.

use super::Reach;
use bytes::Bytes;
use ottla_client::{CallError, Connection};
use ottla_host::Monotonic;
use ottla_log::Origin;
use ottla_messages::list_offsets::{ListOffsetsPartition, ListOffsetsRequest, ListOffsetsTopic};
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_metadata::image::NO_LEADER;
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_replica::{Partition, RequiredAcks};
use ottla_wire::batch::{BatchBuilder, BatchError, NewRecord, SharedBatch, ValidBatch};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};
use ottla_wire::{DecodeError, EncodeError, ErrorCode, Records, Uuid};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Maximum time of one request.
const ATTEMPT_MAX: Duration = Duration::from_secs(15);
/// Time for which a partition may fail before that is logged. A change of its leader takes less.
const PATIENCE: Duration = Duration::from_secs(30);
/// Time between two warnings about the topic.
const WARNING_INTERVAL: Duration = Duration::from_secs(600);
/// The timestamps that stand for the ends of a log.
const LATEST: i64 = -1;
const EARLIEST: i64 = -2;

/// Why a partition of the metadata topic was not read or written. Every attempt may be repeated.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TopicError {
    #[error("it has no leader")]
    Leaderless,
    #[error("its leader cannot be reached: {0}")]
    Unreachable(String),
    #[error("its leader returns {}", .0.name())]
    Refused(ErrorCode),
    #[error("its replica on this broker fails: {0}")]
    Local(String),
    #[error("this broker has not read it to its end in time")]
    Behind,
    #[error("the record at offset {offset} cannot be read, so a newer release may have written it: {error}")]
    Unknown { offset: Offset, error: DecodeError },
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error(transparent)]
    Encode(#[from] EncodeError),
    #[error(transparent)]
    Batch(#[from] BatchError),
}

impl TopicError {
    /// Fails unless a response has the code of success.
    pub(crate) fn check(code: i16) -> Result<(), TopicError> {
        match ErrorCode::from_code(code) {
            ErrorCode::NONE => Ok(()),
            code => Err(TopicError::Refused(code)),
        }
    }

    /// Returns the error of the replica on this broker.
    pub(crate) fn local(error: impl std::fmt::Display) -> TopicError {
        TopicError::Local(error.to_string())
    }

    fn is_denial(&self) -> bool {
        matches!(self, TopicError::Refused(ErrorCode::TOPIC_AUTHORIZATION_FAILED))
    }

    fn remedy(&self) -> &'static str {
        match self {
            TopicError::Refused(ErrorCode::TOPIC_AUTHORIZATION_FAILED) => {
                "Add the principal of the brokers to super.users, or allow it to read and write the topic"
            }
            TopicError::Unknown { .. } => "Upgrade this broker",
            TopicError::Leaderless
            | TopicError::Unreachable(_)
            | TopicError::Refused(_)
            | TopicError::Local(_)
            | TopicError::Behind
            | TopicError::Call(_)
            | TopicError::Decode(_)
            | TopicError::Encode(_)
            | TopicError::Batch(_) => "Look at the brokers of its replicas",
        }
    }
}

/// The way to the metadata topic.
pub(crate) struct MetadataTopic {
    reach: Reach,
    /// Lock order: a leaf.
    failures: Mutex<Failures>,
}

/// A use of a partition that can fail apart from the other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Access {
    Read,
    Write,
}

#[derive(Default)]
struct Failures {
    since: BTreeMap<(Access, PartitionIndex), Monotonic>,
    warned: Option<Monotonic>,
    /// A missing ACL has its own warning, because no wait mends it.
    warned_of_denial: Option<Monotonic>,
}

/// A partition of the topic as the image has it.
struct Target {
    topic_id: Uuid,
    index: PartitionIndex,
    leader: BrokerId,
    epoch: LeaderEpoch,
}

impl MetadataTopic {
    pub(super) fn new(reach: Reach) -> MetadataTopic {
        MetadataTopic { reach, failures: Mutex::default() }
    }

    fn target(&self, index: PartitionIndex) -> Result<Target, TopicError> {
        let image = self.reach.image.load();
        let topic = image.topic(REMOTE_LOG_METADATA).ok_or(TopicError::Leaderless)?;
        let led = topic.partitions.get(&index).filter(|fact| fact.leader != NO_LEADER).ok_or(TopicError::Leaderless)?;
        Ok(Target { topic_id: topic.id, index, leader: led.leader, epoch: led.leader_epoch })
    }

    /// Returns the partition if this broker leads it.
    pub(crate) fn led_here(&self, topic_id: Uuid, index: PartitionIndex) -> Option<Arc<Partition>> {
        let partition = self.reach.registry.by_id(topic_id)?.partition(index.0)?.clone();
        partition.leads().is_ok().then_some(partition)
    }

    async fn connection(&self, broker: BrokerId) -> Result<Arc<Connection>, TopicError> {
        self.reach.brokers.follow(&self.reach.image.load_full());
        self.reach.brokers.connection(broker).await.map_err(TopicError::Unreachable)
    }

    /// Returns an offset after all committed records of a partition. A topic that does not exist has no records.
    pub(super) async fn end(&self, index: PartitionIndex) -> Result<Offset, TopicError> {
        if self.reach.image.load().topic(REMOTE_LOG_METADATA).is_none() {
            return Ok(Offset(0));
        }
        let target = self.target(index)?;
        match self.led_here(target.topic_id, index) {
            Some(partition) if partition.knows_committed() => Ok(partition.watermark()),
            Some(_) => Err(TopicError::Refused(ErrorCode::OFFSET_NOT_AVAILABLE)),
            None => self.list_offset(&target, LATEST).await,
        }
    }

    /// Returns the first offset of a partition that another broker leads.
    pub(crate) async fn start(&self, index: PartitionIndex) -> Result<Offset, TopicError> {
        self.list_offset(&self.target(index)?, EARLIEST).await
    }

    async fn list_offset(&self, target: &Target, timestamp: i64) -> Result<Offset, TopicError> {
        let asked =
            ListOffsetsPartition { partition_index: target.index.0, current_leader_epoch: target.epoch.0, timestamp };
        let topic = ListOffsetsTopic { name: REMOTE_LOG_METADATA.into(), partitions: vec![asked] };
        let request = ListOffsetsRequest { replica_id: -1, topics: vec![topic], ..ListOffsetsRequest::default() };
        let connection = self.connection(target.leader).await?;
        let reply = connection.call(&request, None, self.reach.host.clock.monotonic() + ATTEMPT_MAX).await?;
        let response = reply.body()?;
        let found = response.topics.iter().flat_map(|topic| &topic.partitions).next().ok_or(TopicError::Leaderless)?;
        TopicError::check(found.error_code).map(|()| Offset(found.offset))
    }

    /// Appends a record with `acks=all`, and returns the offset after it.
    pub(super) async fn write(&self, index: PartitionIndex, value: &[u8]) -> Result<Offset, TopicError> {
        let mut batch = BatchBuilder::new(Offset(0));
        batch.append(&NewRecord {
            timestamp: self.reach.host.clock.wall().0,
            value: Some(value),
            ..NewRecord::default()
        })?;
        let batch = Bytes::from(batch.finish());
        let written = async {
            let target = self.target(index)?;
            match self.led_here(target.topic_id, index) {
                Some(partition) => self.write_here(&partition, &batch).await,
                None => self.write_elsewhere(&target, &batch).await,
            }
        };
        let written = self.reach.host.within(ATTEMPT_MAX, written).await;
        let written = written.unwrap_or(Err(TopicError::Refused(ErrorCode::REQUEST_TIMED_OUT)));
        self.note(Access::Write, index, written.as_ref().err());
        written
    }

    async fn write_here(&self, partition: &Arc<Partition>, batch: &Bytes) -> Result<Offset, TopicError> {
        let min_insync = self.reach.registry.by_id(partition.topic_id()).ok_or(TopicError::Leaderless)?.min_insync;
        let shared = SharedBatch::new(batch, &ValidBatch::trusted(batch)?);
        let ticket = partition.submit(shared, Origin::Client, RequiredAcks::InSync(min_insync)).await;
        partition.write_queued();
        let written = ticket.await.map_err(|_| TopicError::Leaderless)?.map_err(TopicError::local)?;
        partition.flush_as_configured(written.next_offset).await.map_err(TopicError::local)?;
        partition.committed(&written).await.map_err(TopicError::local)?;
        Ok(written.next_offset)
    }

    async fn write_elsewhere(&self, target: &Target, batch: &[u8]) -> Result<Offset, TopicError> {
        let partition_data = vec![PartitionProduceData { index: target.index.0, records: Some(Records::Bytes(batch)) }];
        let topic = TopicProduceData { name: REMOTE_LOG_METADATA.into(), topic_id: target.topic_id, partition_data };
        let timeout_ms = i32::try_from(ATTEMPT_MAX.as_millis()).unwrap_or(i32::MAX);
        let request = ProduceRequest { transactional_id: None, acks: -1, timeout_ms, topic_data: vec![topic] };
        let connection = self.connection(target.leader).await?;
        let reply = connection.call(&request, None, self.reach.host.clock.monotonic() + ATTEMPT_MAX).await?;
        let response = reply.body()?;
        let mut results = response.responses.iter().flat_map(|topic| &topic.partition_responses);
        let result = results.next().ok_or(TopicError::Leaderless)?;
        TopicError::check(result.error_code).map(|()| Offset(result.base_offset.saturating_add(1)))
    }

    /// Notes whether a partition could be read, and logs a failure that lasts.
    pub(crate) fn note_read(&self, index: PartitionIndex, error: Option<&TopicError>) {
        self.note(Access::Read, index, error);
    }

    fn note(&self, access: Access, index: PartitionIndex, error: Option<&TopicError>) {
        let mut failures = self.failures.lock();
        let Some(error) = error else {
            failures.since.remove(&(access, index));
            return;
        };
        let now = self.reach.host.clock.monotonic();
        let since = *failures.since.entry((access, index)).or_insert(now);
        let lasts = error.is_denial() || now.since(since) >= PATIENCE;
        let warned = if error.is_denial() { &mut failures.warned_of_denial } else { &mut failures.warned };
        if lasts && warned.is_none_or(|last| now.since(last) >= WARNING_INTERVAL) {
            *warned = Some(now);
            let verb = if access == Access::Read { "read" } else { "written" };
            let remedy = error.remedy();
            tracing::warn!(
                "tiered storage waits, because {REMOTE_LOG_METADATA}-{index} cannot be {verb}: {error}. {remedy}"
            );
        }
    }
}
