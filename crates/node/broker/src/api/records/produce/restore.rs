//! The batches of a restore, which keep their offsets. They come in a produce request with `acks=-2`, which Kafka refuses.
//!
//! Only a topic of a restore's mirror takes them, and only from a user who may create mirrors. Each partition appends at the
//! offset that the request names or not at all, so a repeated request doubles nothing. Its response has its committed end.

use crate::api::call::Call;
use crate::api::context::{Partition, RequestContext};
use crate::api::records::{self, outcome};
use crate::timings::clients::Volume;
use bytes::Bytes;
use futures_util::future::join_all;
use ottla_log::log::FollowError;
use ottla_messages::produce::{
    PartitionProduceData, PartitionProduceResponse, ProduceRequest, ProduceResponse, TopicProduceData,
    TopicProduceResponse,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_metadata::controller::Refusal;
use ottla_metadata::mirror::{Mirror, RestoredBatches};
use ottla_metadata::quota::Limited;
use ottla_replica::{CopyError, FetchedRecords};
use ottla_wire::ErrorCode;
use ottla_wire::ids::Offset;
use std::sync::Arc;
use std::time::Duration;

/// The longest wait for followers, during which the request keeps its memory.
const WAIT_MAX_MS: i32 = 30_000;

pub(super) async fn handle<'a>(cx: &RequestContext, call: &Call<'a, ProduceRequest<'a>>) -> ProduceResponse<'a> {
    let restores: Vec<Mirror> = Mirror::all(&cx.cluster.image()).into_iter().filter(Mirror::is_restore).collect();
    let topics = &call.request.topic_data;
    let mut appends = Vec::new();
    for topic in topics {
        for data in &topic.partition_data {
            appends.push(append_one(cx, call, admit(cx, call, &restores, topic, data.index), data));
        }
    }
    let mut results = join_all(appends).await.into_iter();
    let responses = topics.iter().map(|topic| TopicProduceResponse {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partition_responses: results.by_ref().take(topic.partition_data.len()).collect(),
    });
    call.charge(cx, Limited::Produce, call.frame.len());
    ProduceResponse { responses: responses.collect(), ..ProduceResponse::default() }
}

fn admit(
    cx: &RequestContext,
    call: &Call<'_, ProduceRequest<'_>>,
    restores: &[Mirror],
    topic: &TopicProduceData<'_>,
    index: i32,
) -> Result<Arc<Partition>, ErrorCode> {
    let found = records::topic(cx, &topic.name, topic.topic_id, |name| call.may(cx, Resource::Topic(name)))?;
    let own = found.mirror.as_ref().filter(|own| own.state.is_copy()).ok_or(ErrorCode::INVALID_REQUIRED_ACKS)?;
    if restores.iter().all(|mirror| mirror.name != own.mirror) {
        return Err(ErrorCode::INVALID_REQUIRED_ACKS);
    }
    if !cx.access.allows(call.peer, Operation::AlterConfigs, Resource::Cluster) {
        return Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED);
    }
    found.find(index).cloned()
}

async fn append_one(
    cx: &RequestContext,
    call: &Call<'_, ProduceRequest<'_>>,
    partition: Result<Arc<Partition>, ErrorCode>,
    data: &PartitionProduceData<'_>,
) -> PartitionProduceResponse<'static> {
    let work = async {
        let partition = partition?;
        let bytes = data.records.map(|records| records.bytes()).unwrap_or_default();
        let (restored, batches) = RestoredBatches::split(bytes).ok_or(ErrorCode::INVALID_REQUEST)?;
        let time = Duration::from_millis(call.request.timeout_ms.clamp(0, WAIT_MAX_MS).unsigned_abs().into());
        let appended =
            cx.host.within(time, Box::pin(append(&partition, restored, call.frame.slice_ref(batches)))).await;
        if matches!(appended, Some(Ok(_))) {
            call.peer
                .presence
                .add(partition.topic(), Volume { bytes_written: batches.len() as u64, ..Volume::default() });
        }
        appended
            .ok_or_else(|| Refusal::new(ErrorCode::REQUEST_TIMED_OUT, "Too few replicas have its records yet."))?
            .map_err(|error| refusal(&error))
    };
    let mut response =
        PartitionProduceResponse { index: data.index, base_offset: -1, ..PartitionProduceResponse::default() };
    match work.await {
        Ok(end) => response.base_offset = end.0,
        Err(Refusal { code, message }) => {
            response.error_code = code.code();
            response.error_message = message.map(Into::into);
        }
    }
    response
}

/// Returns the end of the log, once that is committed.
async fn append(partition: &Arc<Partition>, restored: RestoredBatches, batches: Bytes) -> Result<Offset, CopyError> {
    let RestoredBatches { from, start } = restored;
    // An epoch has one leader. So if this broker leads afterwards, each step below either runs on the leader or is refused.
    let epoch = partition.leader_epoch();
    partition.leads()?;
    if partition.view().end() < start {
        partition.restart_at(epoch, start).await?;
    }
    if partition.view().end() == from && !batches.is_empty() {
        if partition.view().log_dir().lacks_room() {
            return Err(FollowError::Storage(ottla_log::Refusal::DiskFull).into());
        }
        partition
            .append_fetched(FetchedRecords { epoch, from, batches, watermark: Offset(0), log_start: start })
            .await?;
    }
    let end = partition.view().end();
    partition.committed_to(end, epoch).await?;
    partition.expire_to(epoch, start).await?;
    // The start may lie inside the first batch, whose earlier records a kill must not bring back.
    partition.checkpoint_start(partition.view().start()).await;
    Ok(end)
}

fn refusal(error: &CopyError) -> Refusal {
    let code = match error {
        CopyError::Unavailable(why) => outcome::unavailable(*why),
        CopyError::Changed => ErrorCode::NOT_LEADER_OR_FOLLOWER,
        CopyError::Append(FollowError::Batch(_) | FollowError::Offset { .. }) => ErrorCode::INVALID_RECORD,
        CopyError::Append(FollowError::Storage(_))
        | CopyError::Truncate(_)
        | CopyError::NoRoom { .. }
        | CopyError::Compacted(_)
        | CopyError::Busy
        | CopyError::NewCopy(_)
        | CopyError::Behind(_) => ErrorCode::KAFKA_STORAGE_ERROR,
    };
    Refusal::new(code, error.to_string())
}
