//! Queries where leader epochs end in the logs of another broker, which may be Apache Kafka.
//!
//! A question is a Fetch from beyond the end of the log. Every replica responds with the end of the request's last fetched
//! epoch (KIP-595), or with OFFSET_OUT_OF_RANGE if it has only older epochs. No records are sent.
//! With durable acks, a replica that does not lead counts only its journalled records.

use ottla_messages::fetch::{FetchPartition, FetchRequest, FetchTopic, PartitionData};
use ottla_metadata::survey::{LogEnd, Question};
use ottla_wire::ids::{LeaderEpoch, Offset};
use ottla_wire::{ApiVersion, ErrorCode};

/// The replica id with which Apache Kafka lets any replica respond.
pub(crate) const DEBUGGING_REPLICA: i32 = -2;
/// The newest version with topic ids in which the replica id is a plain field.
pub(crate) const VERSION: ApiVersion = ApiVersion(13);

/// Returns the request for questions that are ordered by topic.
pub(crate) fn request(questions: &[Question]) -> FetchRequest<'static> {
    let partition = |question: &Question| FetchPartition {
        partition: question.index.0,
        current_leader_epoch: question.current_epoch.0,
        fetch_offset: i64::MAX,
        last_fetched_epoch: question.epoch.0,
        ..FetchPartition::default()
    };
    let topic = |same: &[Question]| FetchTopic {
        topic_id: same[0].topic_id,
        partitions: same.iter().map(partition).collect(),
        ..FetchTopic::default()
    };
    let topics = questions.chunk_by(|one, next| one.topic_id == next.topic_id).map(topic).collect();
    FetchRequest { replica_id: DEBUGGING_REPLICA, topics, ..FetchRequest::default() }
}

/// Returns the end of the epoch, or of the one before it; None if the log has only older epochs.
pub(crate) fn found(data: &PartitionData<'_>) -> Result<Option<LogEnd>, ErrorCode> {
    let diverging = &data.diverging_epoch;
    match ErrorCode::from_code(data.error_code) {
        ErrorCode::OFFSET_OUT_OF_RANGE => Ok(None),
        ErrorCode::NONE if diverging.epoch < 0 || diverging.end_offset < 0 => Err(ErrorCode::UNKNOWN_SERVER_ERROR),
        ErrorCode::NONE => Ok(Some(LogEnd { epoch: LeaderEpoch(diverging.epoch), end: Offset(diverging.end_offset) })),
        code => Err(code),
    }
}
