//! Produce: batches into partitions (KIP-98, KIP-467 record errors, KIP-516 topic ids, KIP-951 new leaders).
//!
//! A request has one batch per partition. All batches are submitted before any wait, so the connection writes all
//! requests it has read with one call per partition. A request with transactional batches blocks later requests of its
//! connection until those batches are in the log (KIP-890).

mod admission;
mod conditions;
mod detached;
mod restore;
mod schemas;
mod waits;

use crate::api::call::{Call, Outcome};
use crate::api::context::{AppendError, Origin, Partition, Refusal, RequestContext, Ticket, Unavailable, Written};
use crate::api::records::leaders::{Leaders, Node};
use crate::api::records::open_transaction::{self, Opening};
use crate::api::records::outcome::{self, Rejected};
use crate::api::serving::rounds::Urgency;
use crate::api::session::Stage;
use crate::timings::clients::Volume;
use admission::Admitted;
use conditions::TopicConditions;
use ottla_host::Monotonic;
use ottla_messages::produce::{
    self, BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceData, PartitionProduceResponse,
    ProduceRequest, ProduceResponse, TopicProduceData, TopicProduceResponse,
};
use ottla_metadata::quota::Limited;
use ottla_wire::ErrorCode;
use ottla_wire::batch::BatchHeader;
use std::fmt::Display;
use std::sync::Arc;
use waits::{await_commits, await_flushes};

/// A batch of the request that has passed the checks.
struct Batch {
    partition: Arc<Partition>,
    progress: Progress,
    /// Whether a leader recognizes the batch if it is sent again.
    is_idempotent: bool,
    volume: Volume,
    /// Indexes into the response.
    topic: usize,
    at: usize,
}

/// How far a batch has come.
enum Progress {
    /// The batch is in its partition's queue.
    Submitted(Ticket),
    /// The batch is in the log; the response may still have to wait.
    Written(Written),
    /// The batch would open a transaction that its coordinator must confirm first.
    Unverified,
    /// The batch was rejected; the response has the reason.
    Refused,
}

/// State of a produce request in progress.
struct Request<'a> {
    response: ProduceResponse<'a>,
    batches: Vec<Batch>,
    openings: Vec<Opening>,
    /// When the request first needed the schema registry.
    asking_since: Option<Monotonic>,
}

/// Appends the batches, waits according to `acks`, and responds. There is no response for `acks=0`.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ProduceRequest<'a>>,
) -> Result<ProduceResponse<'a>, Outcome> {
    if call.request.acks == ottla_metadata::mirror::RESTORE_ACKS {
        return Ok(Box::pin(restore::handle(cx, &call)).await);
    }
    let topics = call.request.topic_data.len();
    let response = ProduceResponse { responses: Vec::with_capacity(topics), ..ProduceResponse::default() };
    let mut request = Request { response, batches: Vec::new(), openings: Vec::new(), asking_since: None };
    for topic in &call.request.topic_data {
        submit_topic(cx, &call, topic, &mut request).await;
    }
    let Request { mut response, mut batches, openings, .. } = request;
    if openings.is_empty() {
        call.set_stage(Stage::Submitted);
    }
    await_appends(&mut response, &mut batches).await;
    if !openings.is_empty() {
        Box::pin(open_transactions(cx, &call, &mut response, &mut batches, &openings)).await;
    }
    call.set_stage(Stage::Settled);
    let urgency = if call.peer.pipeline.is_pipelined() { Urgency::Pipelined } else { Urgency::Blocked };
    cx.partitions.rounds.note_request(|| cx.host.clock.monotonic(), call.frame.len(), urgency);
    for batch in batches.iter().filter(|batch| matches!(batch.progress, Progress::Written(_))) {
        call.peer.presence.add(batch.partition.topic(), batch.volume);
    }
    if detached::is_worthwhile(cx, &call, &batches) {
        return Err(detached::detach(&call, response.into_owned(), batches));
    }
    acknowledge(cx, &call, &mut response, &batches, call.frame.len()).await?;
    Ok(response)
}

/// Waits according to `acks`, and completes the response to a request of `bytes`. The call may lack its topics and records.
async fn acknowledge(
    cx: &RequestContext,
    call: &Call<'_, ProduceRequest<'_>>,
    response: &mut ProduceResponse<'_>,
    batches: &[Batch],
    bytes: usize,
) -> Result<(), Outcome> {
    let acks = call.request.acks;
    await_flushes(response, batches).await;
    call.peer.writes.end_storing(call.slot);
    call.note(|timeline| {
        timeline.waits = Some(cx.host.clock.monotonic());
        timeline.topic = batches.first().map(|batch| batch.partition.topic().clone());
    });
    // In durable mode no acknowledgement comes before the journal holds the batch.
    if acks == -1 || (acks == 1 && cx.config.durable_acks) {
        await_commits(cx, call, response, batches).await;
    }
    for partition in response.responses.iter().flat_map(|topic| &topic.partition_responses) {
        if partition.error_code != 0 {
            call.count_error(cx, "Produce", ErrorCode::from_code(partition.error_code));
        }
    }
    add_leaders(cx, call, response);
    call.charge(cx, Limited::Produce, bytes);
    if acks == 0 { Err(silence(response)) } else { Ok(()) }
}

/// Closes the connection on an error, because a client with `acks=0` gets no response.
fn silence(response: &ProduceResponse<'_>) -> Outcome {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
    match partitions.map(|partition| partition.error_code).find(|code| *code != 0) {
        None => Outcome::Silence,
        Some(code) => Outcome::Close(format!("a produce request with acks=0 failed: {:?}", ErrorCode::from_code(code))),
    }
}

async fn submit_topic<'a>(
    cx: &RequestContext,
    call: &Call<'a, ProduceRequest<'a>>,
    topic: &TopicProduceData<'a>,
    request: &mut Request<'a>,
) {
    let found = admission::find_topic(cx, call, topic);
    let conditions = found.as_ref().ok().and_then(|hosted| TopicConditions::of(cx, hosted));
    if let Some(conditions) = &conditions {
        conditions.hold(cx, call, topic).await;
    }
    let place = request.response.responses.len();
    request.batches.reserve(topic.partition_data.len());
    let mut answers = Vec::with_capacity(topic.partition_data.len());
    for data in &topic.partition_data {
        let admitted = match &found {
            Ok(hosted) => {
                if admission::is_heavy(call, hosted, data) {
                    // The request is still at `Stage::Working`, so no later batch of the connection can overtake this one.
                    cx.host.before_heavy_work().await;
                }
                let checked = match &conditions {
                    None => admission::check(cx, call, hosted, data),
                    Some(conditions) => conditions.check(cx, call, data, &mut request.asking_since).await,
                };
                admission::count_batch(hosted, data, checked.as_ref().ok());
                checked
            }
            Err(code) => Err(Rejected::Code(*code)),
        };
        let rejected = match admitted {
            Ok(Admitted { partition, batch, acks, volume, .. }) => {
                if batch.get().is_transactional() {
                    let (partition, batch, at) = (partition.clone(), batch.clone(), request.batches.len());
                    request.openings.push(Opening { partition, batch, acks, at });
                }
                let is_idempotent = batch.get().has_producer_id();
                if is_idempotent
                    && batch.get().base_sequence() == 0
                    && (batch.get().producer_epoch().0 == 0 || !batch.get().is_transactional())
                {
                    cx.coordinators.ids.note_first_batch(call.creator(), batch.get().producer_id());
                }
                call.peer.writes.begin_storing(call.slot, partition);
                let ticket = partition.submit(batch, Origin::Client, acks).await;
                call.peer.writes.add(partition);
                let (partition, progress) = (partition.clone(), Progress::Submitted(ticket));
                request.batches.push(Batch {
                    partition,
                    progress,
                    is_idempotent,
                    volume,
                    topic: place,
                    at: answers.len(),
                });
                None
            }
            Err(rejected) => Some(rejected),
        };
        answers.push(first_answer(cx, data, rejected));
    }
    request.response.responses.push(TopicProduceResponse {
        name: topic.name.clone(),
        topic_id: topic.topic_id,
        partition_responses: answers,
    });
}

/// Returns the response for a partition as it stands before the append.
fn first_answer(
    cx: &RequestContext,
    data: &PartitionProduceData<'_>,
    rejected: Option<Rejected>,
) -> PartitionProduceResponse<'static> {
    let mut answer = PartitionProduceResponse { index: data.index, ..PartitionProduceResponse::default() };
    answer.base_offset = -1;
    if let Some(rejected) = rejected {
        reject(&mut answer, rejected);
        if let Some(batch) = data.records.and_then(|records| BatchHeader::read(records.bytes()).ok()) {
            cx.partitions.storage.note_refused(batch.producer_id());
        }
    }
    answer
}

fn reject(answer: &mut PartitionProduceResponse<'_>, rejected: Rejected) {
    match rejected {
        Rejected::Code(code) => answer.error_code = code.code(),
        Rejected::Text(code, text) => {
            answer.error_code = code.code();
            answer.error_message = Some(text);
        }
        Rejected::Refused(error) => {
            answer.error_code = outcome::append(error).code();
            answer.error_message = Some(error.to_string().into());
        }
        Rejected::Records { indexes, reason } => {
            answer.error_code = ErrorCode::INVALID_RECORD.code();
            answer.record_errors = indexes.iter().map(|index| record_error(*index, &reason)).collect();
            answer.error_message =
                indexes.first().map(|first| format!("Record {first} of the batch is invalid: {reason}.").into());
        }
        Rejected::Batch(error) => {
            answer.error_code = error.code().code();
            answer.record_errors =
                error.faults().iter().map(|fault| record_error(fault.index, &fault.reason)).collect();
            answer.error_message = Some(error.to_string().into());
        }
    }
}

fn record_error(index: i32, reason: &dyn Display) -> BatchIndexAndErrorMessage<'static> {
    BatchIndexAndErrorMessage { batch_index: index, batch_index_error_message: Some(reason.to_string().into()) }
}

async fn await_appends(response: &mut ProduceResponse<'_>, batches: &mut [Batch]) {
    for Batch { partition, progress, topic, at, .. } in batches {
        let Progress::Submitted(ticket) = progress else { continue };
        let appended = ticket.await;
        let answer = &mut response.responses[*topic].partition_responses[*at];
        // The writer completes every ticket, so a dropped ticket means that the partition is gone.
        *progress = match appended.unwrap_or(Err(Unavailable::NotLeader.into())) {
            Ok(written) => {
                answer.base_offset = written.base_offset.0;
                answer.log_append_time_ms = written.append_time;
                answer.log_start_offset = partition.view().start().0;
                Progress::Written(written)
            }
            Err(error) => {
                reject(answer, Rejected::Refused(error));
                if error == AppendError::Refused(Refusal::Unverified) {
                    Progress::Unverified
                } else {
                    Progress::Refused
                }
            }
        };
    }
}

/// Submits batches again that the log has refused as unverified, once their coordinator has confirmed them.
async fn open_transactions(
    cx: &RequestContext,
    call: &Call<'_, ProduceRequest<'_>>,
    response: &mut ProduceResponse<'_>,
    batches: &mut [Batch],
    openings: &[Opening],
) {
    let is_unverified = |opening: &&Opening| matches!(batches[opening.at].progress, Progress::Unverified);
    let openings: Vec<&Opening> = openings.iter().filter(is_unverified).collect();
    if openings.is_empty() {
        return;
    }
    let confirmed = open_transaction::confirm(cx, call, &openings).await;
    for (opening, confirmed) in openings.into_iter().zip(confirmed) {
        let Batch { partition, progress, topic, at, .. } = &mut batches[opening.at];
        let answer = &mut response.responses[*topic].partition_responses[*at];
        answer.error_code = ErrorCode::NONE.code();
        answer.error_message = None;
        match confirmed {
            Ok(origin) => {
                let ticket = partition.submit(opening.batch.clone(), origin, opening.acks).await;
                partition.write_queued();
                *progress = Progress::Submitted(ticket);
            }
            Err(rejected) => {
                cx.partitions.storage.note_refused(opening.batch.get().producer_id());
                reject(answer, rejected);
                *progress = Progress::Refused;
            }
        }
    }
    await_appends(response, batches).await;
}

/// Adds the current leaders to the response, so that clients need no metadata request (KIP-951).
fn add_leaders(cx: &RequestContext, call: &Call<'_, ProduceRequest<'_>>, response: &mut ProduceResponse<'_>) {
    if !call.version.can(produce::NEW_LEADER_HINT) {
        return;
    }
    let mut leaders = Leaders::new(cx, call.peer);
    for topic in &mut response.responses {
        for answer in &mut topic.partition_responses {
            if answer.error_code == ErrorCode::NOT_LEADER_OR_FOLLOWER.code()
                && let Some((leader_id, leader_epoch)) = leaders.of(&topic.name, topic.topic_id, answer.index)
            {
                answer.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
            }
        }
    }
    let endpoint = |node: Node| NodeEndpoint {
        node_id: node.id,
        host: node.host.into(),
        port: node.port,
        rack: node.rack.map(Into::into),
    };
    response.node_endpoints = leaders.nodes().map(endpoint).collect();
}
