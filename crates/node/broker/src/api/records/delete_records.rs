//! DeleteRecords: raises the log start on every replica; disk space is freed by retention (KIP-107).
//!
//! A partition completes once no replica on a live broker has the records, so that they cannot return after a leader
//! change. Each of them has its new log start in the checkpoint by then, so that a crash does not restore them.

use crate::api::call::Call;
use crate::api::context::{Partition, RequestContext};
use crate::api::records::{led, outcome};
use crate::partitions::TopicReplicas;
use crate::storage::tasks::write_log_starts;
use ottla_host::Monotonic;
use ottla_messages::delete_records::{
    DeleteRecordsPartition, DeleteRecordsPartitionResult, DeleteRecordsRequest, DeleteRecordsResponse,
    DeleteRecordsTopicResult,
};
use ottla_metadata::acl::Resource;
use ottla_metadata::concerns::tiered_topic;
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_metadata::settings::topic::{DELETE_PROTECTION, is_protected};
use ottla_wire::ErrorCode;
use ottla_wire::ids::Offset;
use std::sync::Arc;
use std::time::Duration;

/// Offset that stands for the high watermark.
const WATERMARK: i64 = -1;

/// A partition whose leader has removed the records.
struct Raised {
    partition: Arc<Partition>,
    to: Offset,
    /// Indexes into the response.
    topic: usize,
    at: usize,
}

/// Returns one result per partition. The followers of all partitions delete their records concurrently.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    mut call: Call<'a, DeleteRecordsRequest<'a>>,
) -> DeleteRecordsResponse<'a> {
    let topics = std::mem::take(&mut call.request.topics);
    let deadline =
        cx.host.clock.monotonic() + Duration::from_millis(u64::try_from(call.request.timeout_ms).unwrap_or(0));
    let mut response = DeleteRecordsResponse::default();
    let mut raised = Vec::new();
    for topic in topics {
        let hosted = admit(cx, &call, &topic.name);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            let done = match &hosted {
                Ok(hosted) => raise(cx, hosted.as_deref(), &topic.name, asked).await,
                Err(code) => Err(*code),
            };
            let mut result = DeleteRecordsPartitionResult {
                partition_index: asked.partition_index,
                low_watermark: -1,
                error_code: ErrorCode::NONE.code(),
            };
            match done {
                Ok((partition, to)) => {
                    raised.push(Raised { partition, to, topic: response.topics.len(), at: partitions.len() });
                }
                Err(code) => result.error_code = code.code(),
            }
            partitions.push(result);
        }
        response.topics.push(DeleteRecordsTopicResult { name: topic.name, partitions });
    }
    let partitions: Vec<_> = raised.iter().map(|one| one.partition.clone()).collect();
    write_log_starts(&cx.partitions.storage, &partitions).await;
    for Raised { partition, to, topic, at } in raised {
        let result = &mut response.topics[topic].partitions[at];
        match until_deleted(cx, &partition, to, deadline).await {
            Ok(low) => result.low_watermark = low.0,
            Err(code) => result.error_code = code.code(),
        }
    }
    response
}

fn admit(
    cx: &RequestContext,
    call: &Call<'_, DeleteRecordsRequest<'_>>,
    name: &str,
) -> Result<Option<Arc<TopicReplicas>>, ErrorCode> {
    if !call.may(cx, Resource::Topic(name)) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    }
    let hosted = cx.partitions.topic(name);
    if hosted.as_ref().is_some_and(|hosted| hosted.is_internal) {
        return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
    }
    // The response has no place for a reason.
    if cx.cluster.image().topic_configs(name).is_some_and(|configs| is_protected(configs)) {
        tracing::warn!("no records are deleted from {name}, because it has {DELETE_PROTECTION}=true");
        return Err(ErrorCode::POLICY_VIOLATION);
    }
    // No remote segment could be found without its records. Kafka allows it, but its own code never sends the request.
    if name == REMOTE_LOG_METADATA
        && let Some(tiered) = tiered_topic(&cx.cluster.image())
    {
        tracing::warn!(
            "no records are deleted from {name}, because it locates the remote records of tiered topics such as {tiered}"
        );
        return Err(ErrorCode::POLICY_VIOLATION);
    }
    Ok(hosted)
}

/// Raises the log start of the leader. Returns the partition, and the offset that all replicas have to reach.
async fn raise(
    cx: &RequestContext,
    hosted: Option<&TopicReplicas>,
    name: &str,
    asked: &DeleteRecordsPartition,
) -> Result<(Arc<Partition>, Offset), ErrorCode> {
    let partition = led(cx, hosted, name, asked.partition_index, -1)?;
    if hosted.is_some_and(|hosted| !hosted.deletes) {
        return Err(ErrorCode::POLICY_VIOLATION);
    }
    let watermark = partition.watermark();
    let start = if asked.offset == WATERMARK { watermark } else { Offset(asked.offset) };
    if start < Offset(0) || start > watermark {
        return Err(ErrorCode::OFFSET_OUT_OF_RANGE);
    }
    partition.when_free(|log| log.raise_start(start)).await;
    partition.ring();
    Ok((partition, start))
}

/// Waits until the low watermark has reached `to`, and returns it.
async fn until_deleted(
    cx: &RequestContext,
    partition: &Arc<Partition>,
    to: Offset,
    deadline: Monotonic,
) -> Result<Offset, ErrorCode> {
    tokio::select! {
        biased;
        low = partition.deleted(to) => low.map_err(outcome::unavailable),
        () = cx.host.tasks.sleep_until(deadline) => Err(ErrorCode::REQUEST_TIMED_OUT),
    }
}
