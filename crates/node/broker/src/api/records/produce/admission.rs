//! The checks that every produced batch passes before it goes into its partition's queue.

use crate::api::audit::seal;
use crate::api::call::Call;
use crate::api::context::{Partition, RequestContext, RequiredAcks};
use crate::api::records;
use crate::api::records::outcome::{self, Rejected};
use crate::api::serving::schemas::{Claim, Claims};
use crate::partitions::{TopicReplicas, count};
use crate::timings::clients::Volume;
use bytes::Bytes;
use ottla_messages::produce::{PartitionProduceData, ProduceRequest, TopicProduceData};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use ottla_wire::batch::{BatchError, BatchHeader, DoorRules, SharedBatch, ValidBatch};
use ottla_wire::codec::{Codec, Compression};
use std::sync::Arc;

/// From these sizes on, recompressing or decompressing the batches of a request is worth a move to another thread.
const HEAVY_RECOMPRESSED_REQUEST: usize = 8 << 10;
const HEAVY_COMPRESSED_REQUEST: usize = 128 << 10;

/// A batch that may go into its partition's queue.
pub(super) struct Admitted<'t> {
    pub(super) partition: &'t Arc<Partition>,
    pub(super) batch: SharedBatch,
    pub(super) acks: RequiredAcks,
    pub(super) volume: Volume,
    /// The schemas that it names, if its topic checks them.
    pub(super) claims: Vec<Claim>,
}

/// Returns the topic if the caller may write to it. An unauthorized caller cannot learn whether it exists.
pub(super) fn find_topic(
    cx: &RequestContext,
    call: &Call<'_, ProduceRequest<'_>>,
    topic: &TopicProduceData<'_>,
) -> Result<Arc<TopicReplicas>, ErrorCode> {
    let found = records::topic(cx, &topic.name, topic.topic_id, |name| seal::may_produce(cx, call, name))?;
    if found.is_internal && call.client_id != "__admin_client" && !seal::has_events(call, &found.name) {
        return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
    }
    if !(-1..=1).contains(&call.request.acks) {
        return Err(ErrorCode::INVALID_REQUIRED_ACKS);
    }
    count(&found.meters.produce_requests, 1);
    Ok(found)
}

/// Counts a batch as taken or rejected.
pub(super) fn count_batch(topic: &TopicReplicas, data: &PartitionProduceData<'_>, admitted: Option<&Admitted<'_>>) {
    if let Some(admitted) = admitted {
        count(&topic.meters.records_in, admitted.volume.records_written);
        count(&topic.meters.bytes_in, admitted.volume.bytes_written);
    } else {
        count(&topic.meters.produce_failures, 1);
        count(&topic.meters.bytes_rejected, data.records.map_or(0, |records| records.len()) as u64);
    }
}

/// Returns whether [`check`] is heavy work. The size of the request decides, because many small batches add up.
pub(super) fn is_heavy(
    call: &Call<'_, ProduceRequest<'_>>,
    topic: &TopicReplicas,
    data: &PartitionProduceData<'_>,
) -> bool {
    let header = || BatchHeader::read(data.records?.bytes()).ok();
    call.frame.len() >= HEAVY_RECOMPRESSED_REQUEST
        && header().and_then(|header| header.codec()).is_some_and(|codec| {
            topic.rules.recompression(codec).is_some()
                || (codec != Codec::None && call.frame.len() >= HEAVY_COMPRESSED_REQUEST)
        })
}

/// Validates the batch for one partition.
pub(super) fn check<'t>(
    cx: &RequestContext,
    call: &Call<'_, ProduceRequest<'_>>,
    topic: &'t TopicReplicas,
    data: &PartitionProduceData<'_>,
) -> Result<Admitted<'t>, Rejected> {
    let partition = topic.find(data.index).map_err(Rejected::Code)?;
    partition.leads().map_err(|why| Rejected::Code(outcome::unavailable(why)))?;
    let records = data.records.map(|records| records.bytes()).unwrap_or_default();
    let rules = topic.rules.for_version(call.version);
    let now_ms = cx.host.clock.wall().0;
    let mut claims = topic.rules.schema_validation.map(|validation| Claims::new(topic.id, validation));
    let checked = match &mut claims {
        None => ValidBatch::check(records, &rules, now_ms),
        Some(claims) => ValidBatch::inspect(records, &rules, now_ms, |record| claims.add(&record)),
    };
    let batch = checked.map_err(Rejected::Batch)?;
    if batch.is_transactional() {
        check_transactional_id(cx, call).map_err(Rejected::Code)?;
    }
    let acks = match call.request.acks {
        -1 => RequiredAcks::InSync(topic.min_insync),
        0 => RequiredAcks::Nothing,
        _ => RequiredAcks::Leader,
    };
    let shared = match topic.rules.recompression(batch.codec()) {
        None => SharedBatch::new(call.frame, &batch),
        Some(compression) => recompressed(&batch, compression, &rules).map_err(Rejected::Batch)?,
    };
    let records_written = u64::from(batch.record_count().unsigned_abs());
    let volume = Volume { records_written, bytes_written: batch.size() as u64, ..Volume::default() };
    Ok(Admitted {
        partition,
        batch: shared,
        acks,
        volume,
        claims: claims.map(|claims| claims.found).unwrap_or_default(),
    })
}

/// Checks that a transactional write has a transactional id that the caller is authorized for.
fn check_transactional_id(cx: &RequestContext, call: &Call<'_, ProduceRequest<'_>>) -> Result<(), ErrorCode> {
    let id = call.request.transactional_id.as_deref();
    let may = |id: &str| cx.access.allows(call.peer, Operation::Write, Resource::TransactionalId(id));
    if id.is_some_and(may) { Ok(()) } else { Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED) }
}

/// Recompresses the batch with the topic's codec.
fn recompressed(batch: &ValidBatch<'_>, to: Compression, rules: &DoorRules) -> Result<SharedBatch, BatchError> {
    let bytes = Bytes::from(batch.recompressed(to, rules.inflated_bytes_max)?);
    if bytes.len() > rules.message_bytes_max {
        return Err(BatchError::TooLarge { size: bytes.len(), limit: rules.message_bytes_max });
    }
    Ok(SharedBatch::new(&bytes, &ValidBatch::trusted(&bytes)?))
}
