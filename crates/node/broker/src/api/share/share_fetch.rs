//! ShareFetch: acknowledges records and acquires new ones for a member of a share group (KIP-932, KIP-1206 record
//! limit, KIP-1222 renewal). Record data goes from its file to the socket without being parsed.

use super::acknowledgements::{self, Outcomes, Submitted};
use crate::api::call::Call;
use crate::api::context::{Partition, RequestContext};
use crate::api::records::leaders::{Leaders, Node};
use crate::api::records::outcome;
use crate::api::session::Stage;
use crate::partitions::count;
use crate::partitions::region::{Piece, Region};
use crate::shares::{Fetched, Member, Readable, Wait};
use crate::timings::clients::Volume;
use ottla_messages::share_fetch::{
    AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchRequest, ShareFetchResponse,
    ShareFetchableTopicResponse,
};
use ottla_metadata::quota::Limited;
use ottla_metadata::settings::config::shares::ShareSettings;
use ottla_share::session::{FINAL_EPOCH, PartitionId, SessionId, SessionRequest, Wanted};
use ottla_share::{AcquiredRange, FetchLimits, RecordLimit};
use ottla_wire::{ErrorCode, Records, Uuid};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

type FetchCall<'a> = Call<'a, ShareFetchRequest<'a>>;

/// The result of the fetch for each partition that the response names.
type Results = BTreeMap<PartitionId, Result<Fetched, ErrorCode>>;

/// Returns the response when records are acquired or the wait is over, and the acknowledgements are stored.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: FetchCall<'a>) -> ShareFetchResponse<'a> {
    let refusal = |code: ErrorCode| ShareFetchResponse { error_code: code.code(), ..Default::default() };
    serve(cx, &call).await.unwrap_or_else(refusal)
}

async fn serve<'a>(cx: &RequestContext, call: &FetchCall<'a>) -> Result<ShareFetchResponse<'a>, ErrorCode> {
    let request = &call.request;
    let id = acknowledgements::admit(cx, call, request.group_id.as_deref(), request.member_id.as_deref())?;
    let forgotten = request.forgotten_topics_data.iter().map(|topic| topic.partitions.len());
    acknowledgements::check_count(request.topics.iter().map(|topic| topic.partitions.len()).chain(forgotten))?;
    let limits = limits(cx, call)?;
    let (member, wanted) = match begin(cx, call, id) {
        Ok(begun) => begun,
        Err(code) => {
            // The client waits as if there were no records, so that it does not spin.
            if code == ErrorCode::SHARE_SESSION_LIMIT_REACHED {
                cx.host.sleep(max_wait(request)).await;
            }
            return Err(code);
        }
    };
    let settings = cx.shares.settings(id.group);
    let submitted = acknowledge(cx, call, (&member, &settings));
    if request.share_session_epoch == FINAL_EPOCH {
        cx.shares.close(id);
    }
    call.set_stage(Stage::Settled);
    let results = match request.is_renew_ack || is_throttled(cx, call) {
        true => Results::new(),
        false => fetch(cx, call, (&member, &settings), &wanted, limits).await,
    };
    for (partition, _) in results.iter().filter(|(_, result)| result.is_err()) {
        cx.shares.note_error(id, *partition);
    }
    let response = respond(cx, call, results, submitted.outcomes(cx).await);
    Ok(ShareFetchResponse { acquisition_lock_timeout_ms: acknowledgements::lock_timeout_ms(&settings), ..response })
}

fn max_wait(request: &ShareFetchRequest<'_>) -> Duration {
    Duration::from_millis(u64::try_from(request.max_wait_ms).unwrap_or(0))
}

fn acknowledges(request: &ShareFetchRequest<'_>) -> bool {
    request.topics.iter().flat_map(|topic| &topic.partitions).any(|one| !one.acknowledgement_batches.is_empty())
}

/// Returns the limits of the request. One that renews locks must not ask for records.
fn limits(cx: &RequestContext, call: &FetchCall<'_>) -> Result<FetchLimits, ErrorCode> {
    let request = &call.request;
    if request.is_renew_ack
        && [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms] != [0; 4]
    {
        return Err(ErrorCode::INVALID_REQUEST);
    }
    let mode = match request.share_acquire_mode {
        0 => RecordLimit::WholeBatches { range_records: u64::try_from(request.batch_size).unwrap_or(0) },
        1 => RecordLimit::Exact,
        _ => return Err(ErrorCode::INVALID_REQUEST),
    };
    let bytes = usize::try_from(request.max_bytes.min(cx.config.network.fetch_bytes_max)).unwrap_or(0);
    let bytes = bytes.min(cx.access.quotas.fetch_bytes_max(call.peer, call.client_id).max(1));
    Ok(FetchLimits { records: u64::try_from(request.max_records).unwrap_or(0), mode, bytes, at_least_one: true })
}

fn begin(
    cx: &RequestContext,
    call: &FetchCall<'_>,
    id: SessionId<'_>,
) -> Result<(Arc<Member>, Vec<Wanted>), ErrorCode> {
    let request = &call.request;
    let (mut added, mut forgotten) = (Vec::new(), Vec::new());
    for topic in &request.topics {
        added.extend(topic.partitions.iter().map(|partition| (topic.topic_id, partition.partition_index)));
    }
    for topic in &request.forgotten_topics_data {
        forgotten.extend(topic.partitions.iter().map(|index| (topic.topic_id, *index)));
    }
    cx.shares.begin_fetch(&SessionRequest {
        id,
        epoch: request.share_session_epoch,
        connection: call.peer.connection,
        added: &added,
        forgotten: &forgotten,
        acknowledges: acknowledges(request),
        existing: cx.cluster.image().partition_count(),
    })
}

fn acknowledge(cx: &RequestContext, call: &FetchCall<'_>, member: (&Member, &ShareSettings)) -> Submitted {
    if !acknowledges(&call.request) {
        return Submitted::default();
    }
    let partitions = call.request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| {
            let batches = partition.acknowledgement_batches.iter();
            let batches = batches.map(|batch| (batch.first_offset, batch.last_offset, &*batch.acknowledge_types));
            ((topic.topic_id, partition.partition_index), batches)
        })
    });
    Submitted::new(cx, call, member, call.request.is_renew_ack, partitions)
}

/// The quota is checked before anything is acquired, so that no record is locked for a client that does not get it.
fn is_throttled(cx: &RequestContext, call: &FetchCall<'_>) -> bool {
    let wait = if cx.access.quotas.exist() { cx.access.quotas.hold_fetch(call.peer, call.client_id, 0) } else { None };
    wait.inspect(|wait| call.throttle.add(*wait)).is_some()
}

async fn fetch(
    cx: &RequestContext,
    call: &FetchCall<'_>,
    member: (&Member, &ShareSettings),
    wanted: &[Wanted],
    limits: FetchLimits,
) -> Results {
    let (mut results, mut readable, mut partitions) = (Results::new(), Vec::new(), Vec::new());
    for one in wanted {
        match acknowledgements::check_partition(cx, call, one.partition).and_then(|()| led(cx, one.partition)) {
            Ok(partition) => {
                readable.push(one);
                partitions.push(Readable { partition, is_new: one.is_owed });
            }
            Err(code) => drop(results.insert(one.partition, Err(code))),
        }
    }
    if partitions.is_empty() || limits.records == 0 || limits.bytes == 0 {
        return results;
    }
    let bytes_min = usize::try_from(call.request.min_bytes).unwrap_or(0).min(limits.bytes);
    let wait = Wait { time_max: max_wait(&call.request), bytes_min };
    let fetched = cx.shares.fetch(member, &partitions, limits, wait).await;
    // For each topic: the bytes that are sent, and whether a partition has failed.
    let mut topics: BTreeMap<Uuid, (usize, bool)> = BTreeMap::new();
    for (one, result) in readable.into_iter().zip(fetched) {
        let (bytes, has_failed) = topics.entry(one.partition.0).or_default();
        *bytes += result.as_ref().map_or(0, |fetched| fetched.acquired.bytes);
        *has_failed |= result.is_err();
        if one.is_owed || !result.as_ref().is_ok_and(|fetched| fetched.acquired.records == 0) {
            results.insert(one.partition, result.map_err(|error| error.code));
        }
    }
    account(cx, call, &topics);
    results
}

/// Only leaders serve share fetches.
fn led(cx: &RequestContext, (topic, index): PartitionId) -> Result<Arc<Partition>, ErrorCode> {
    let hosted = cx.partitions.topic_by_id(topic).ok_or(ErrorCode::NOT_LEADER_OR_FOLLOWER)?;
    let partition = hosted.find(index)?;
    partition.leads().map_err(outcome::unavailable)?;
    Ok(partition.clone())
}

/// Charges the bytes to the client's quota, and counts them for metrics.
fn account(cx: &RequestContext, call: &FetchCall<'_>, topics: &BTreeMap<Uuid, (usize, bool)>) {
    call.charge(cx, Limited::Fetch, topics.values().map(|(bytes, _)| bytes).sum());
    for (topic, (bytes, has_failed)) in topics {
        if let Some(hosted) = cx.partitions.topic_by_id(*topic) {
            count(&hosted.meters.share_fetch_requests, 1);
            count(&hosted.meters.share_fetch_failures, u64::from(*has_failed));
            count(&hosted.meters.bytes_out, *bytes as u64);
            if *bytes > 0 {
                let bytes = *bytes as u64;
                call.peer
                    .presence
                    .add(&hosted.name, Volume { bytes_read: bytes, bytes_acquired: bytes, ..Volume::default() });
            }
        }
    }
}

fn respond<'a>(
    cx: &RequestContext,
    call: &FetchCall<'a>,
    mut results: Results,
    mut outcomes: Outcomes,
) -> ShareFetchResponse<'a> {
    for partition in outcomes.keys() {
        results.entry(*partition).or_insert_with(|| Ok(Fetched::default()));
    }
    let mut response = ShareFetchResponse::default();
    let mut leaders = Leaders::new(cx, call.peer);
    for ((topic_id, partition_index), result) in results {
        let mut data =
            PartitionData { partition_index, records: Some(Records::Bytes(&[])), ..PartitionData::default() };
        if let Err(code) = result.and_then(|fetched| add_records(call, &fetched, &mut data)) {
            data.error_code = code.code();
            if code == ErrorCode::NOT_LEADER_OR_FOLLOWER
                && let Some((leader_id, leader_epoch)) = leaders.of("", topic_id, partition_index)
            {
                data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
            }
        }
        if let Some(Err(error)) = outcomes.remove(&(topic_id, partition_index)) {
            (data.acknowledge_error_code, data.acknowledge_error_message) = (error.code.code(), error.message);
        }
        match response.responses.last_mut() {
            Some(last) if last.topic_id == topic_id => last.partitions.push(data),
            Some(_) | None => response.responses.push(ShareFetchableTopicResponse { topic_id, partitions: vec![data] }),
        }
    }
    let endpoint = |node: Node| NodeEndpoint {
        node_id: node.id,
        host: node.host.into(),
        port: node.port,
        rack: node.rack.map(Into::into),
    };
    response.node_endpoints = leaders.nodes().map(endpoint).collect();
    response
}

/// If the batches cannot be read, the response has no ranges either, and the records return when their locks expire.
fn add_records(call: &FetchCall<'_>, fetched: &Fetched, data: &mut PartitionData<'_>) -> Result<(), ErrorCode> {
    if fetched.pieces.is_empty() {
        return Ok(());
    }
    let region = Region::of_pieces(&fetched.pieces).ok_or(ErrorCode::KAFKA_STORAGE_ERROR)?;
    let mut regions = call.regions.lock();
    let id = u32::try_from(regions.len()).unwrap_or(u32::MAX);
    regions.push(region);
    let length = u32::try_from(fetched.pieces.iter().map(Piece::size).sum::<usize>()).unwrap_or(u32::MAX);
    data.records = Some(Records::Elsewhere { id, length });
    let told = |range: &AcquiredRange| AcquiredRecords {
        first_offset: range.offsets.start.0,
        last_offset: range.offsets.end.0 - 1,
        delivery_count: range.deliveries,
    };
    data.acquired_records = fetched.acquired.ranges.iter().map(told).collect();
    Ok(())
}
