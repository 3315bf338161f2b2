//! Reads batches from any replica of another broker, which may be Apache Kafka.

use super::brokers::Brokers;
use super::epoch_ends::{DEBUGGING_REPLICA, VERSION};
use bytes::Bytes;
use ottla_client::Connection;
use ottla_host::Monotonic;
use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic};
use ottla_replica::ReadLimit;
use ottla_replica::fetch::PartitionId;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, Offset};

/// The timestamp with which a follower requests [`ottla_log::Log::purged_end`] in ListOffsets. The response repeats it. Apache
/// Kafka refuses it, or returns a record's timestamp.
pub(crate) const PURGED_END: i64 = -1_000_002;
/// The same for [`ottla_log::Log::cleaned`].
pub(crate) const CLEANED_END: i64 = -1_000_003;
/// The same for the bytes of the log, which the response has in place of an offset.
pub(crate) const LOG_BYTES: i64 = -1_000_004;
/// The rack with which a replica read also gets the batches above the high watermark. Apache Kafka knows no such rack, and ignores it.
pub(crate) const UP_TO_LOG_END: &str = "_ottla_log_end";

/// A part of a replica's log.
#[derive(Clone, Copy)]
pub(crate) struct ReplicaRead {
    pub(crate) partition: PartitionId,
    pub(crate) from: Offset,
    /// The first batch is returned whatever its size.
    pub(crate) bytes_max: i32,
}

impl ReplicaRead {
    /// Returns committed batches, which are not verified.
    pub(crate) async fn fetch(
        self,
        brokers: &Brokers,
        broker: BrokerId,
        deadline: Monotonic,
    ) -> Result<Bytes, ErrorCode> {
        let connection = brokers.connection_until(broker, deadline).await.ok_or(ErrorCode::NETWORK_EXCEPTION)?;
        self.fetch_over(&connection, ReadLimit::Watermark, deadline).await
    }

    /// Returns batches up to `limit`, which are not verified. A broker that lacks [`UP_TO_LOG_END`] stops at the high watermark.
    pub(crate) async fn fetch_over(
        self,
        connection: &Connection,
        limit: ReadLimit,
        deadline: Monotonic,
    ) -> Result<Bytes, ErrorCode> {
        let partition = FetchPartition {
            partition: self.partition.index.0,
            fetch_offset: self.from.0,
            partition_max_bytes: self.bytes_max,
            ..FetchPartition::default()
        };
        let topic = FetchTopic { topic_id: self.partition.topic, partitions: vec![partition], ..FetchTopic::default() };
        let request = FetchRequest {
            replica_id: DEBUGGING_REPLICA,
            min_bytes: 1,
            isolation_level: i8::from(limit == ReadLimit::Stable),
            rack_id: if limit == ReadLimit::End { UP_TO_LOG_END } else { "" }.into(),
            topics: vec![topic],
            ..FetchRequest::default()
        };
        let reply =
            connection.call(&request, Some(VERSION), deadline).await.map_err(|_| ErrorCode::NETWORK_EXCEPTION)?;
        let response = reply.body().map_err(|_| ErrorCode::UNKNOWN_SERVER_ERROR)?;
        // Apache Kafka applies the quotas of clients, and sends a response without partitions.
        if response.responses.is_empty() && response.throttle_time_ms > 0 {
            return Err(ErrorCode::THROTTLING_QUOTA_EXCEEDED);
        }
        let data = response
            .responses
            .iter()
            .flat_map(|topic| &topic.partitions)
            .next()
            .ok_or(ErrorCode::UNKNOWN_SERVER_ERROR)?;
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::NONE => {
                Ok(data.records.map(|records| reply.frame().slice_ref(records.bytes())).unwrap_or_default())
            }
            code => Err(code),
        }
    }
}
