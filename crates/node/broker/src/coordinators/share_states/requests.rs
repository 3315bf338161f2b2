//! Operations as the requests of the five state APIs, and their responses as results.

use ottla_client::Connection;
use ottla_coordinator::share::{Answer, Operation, ShareKey, StateBatch, StateError, StateWrite, StoredState, Summary};
use ottla_host::Monotonic;
use ottla_messages::{
    delete_share_group_state as delete, initialize_share_group_state as initialize, read_share_group_state as read,
    read_share_group_state_summary as summary, write_share_group_state as write,
};
use ottla_wire::{ErrorCode, Uuid};
use std::sync::Arc;

/// Operations of one kind for one group, sorted by key.
type Operations<'a> = [(&'a ShareKey, &'a Operation)];
/// The result for each share partition that a response names, or the reason why there is no response.
type Results = Result<Vec<(ShareKey, Result<Answer, StateError>)>, String>;

/// Sends one request and converts its response. The five APIs have the same shape, but a set of types each.
macro_rules! exchange {
    ($to:ident, $api:ident::{$request:ident, $topic:ident}, $partition:expr, $answer:expr) => {{
        let topics =
            by_topic($to.operations, $partition).map(|(topic_id, partitions)| $api::$topic { topic_id, partitions });
        let request = $api::$request { group_id: (**$to.group).into(), topics: topics.collect() };
        let reply = $to.connection.call(&request, None, $to.deadline).await.map_err(|error| error.to_string())?;
        let response = reply.body().map_err(|error| error.to_string())?;
        let results =
            response.results.iter().flat_map(|topic| topic.partitions.iter().map(|one| (topic.topic_id, one)));
        let results = results.map(|(topic, one)| {
            let key = ShareKey { group: $to.group.clone(), topic, partition: one.partition };
            (key, checked(one.error_code, one.error_message.as_deref()).map(|()| $answer(one)))
        });
        Ok(results.collect())
    }};
}

/// A request that is about to be sent.
#[derive(Clone, Copy)]
struct Outbound<'a> {
    connection: &'a Connection,
    group: &'a Arc<str>,
    operations: &'a Operations<'a>,
    deadline: Monotonic,
}

/// Sends operations in one request.
pub(super) async fn send(connection: &Connection, operations: &Operations<'_>, deadline: Monotonic) -> Results {
    let Some((key, kind)) = operations.first() else { return Ok(Vec::new()) };
    let to = Outbound { connection, group: &key.group, operations, deadline };
    match kind {
        Operation::Initialize { .. } => {
            exchange!(to, initialize::{InitializeShareGroupStateRequest, InitializeStateData}, initializing, done)
        }
        Operation::Read { .. } => exchange!(to, read::{ReadShareGroupStateRequest, ReadStateData}, reading, state),
        Operation::Write(_) => exchange!(to, write::{WriteShareGroupStateRequest, WriteStateData}, writing, done),
        Operation::Delete => exchange!(to, delete::{DeleteShareGroupStateRequest, DeleteStateData}, deleting, done),
        Operation::Summarize => {
            exchange!(to, summary::{ReadShareGroupStateSummaryRequest, ReadStateSummaryData}, summarizing, summarized)
        }
    }
}

fn by_topic<'a, P>(
    operations: &'a Operations<'a>,
    partition: fn(i32, &Operation) -> Option<P>,
) -> impl Iterator<Item = (Uuid, Vec<P>)> {
    operations.chunk_by(|left, right| left.0.topic == right.0.topic).map(move |same| {
        (same[0].0.topic, same.iter().filter_map(|(key, operation)| partition(key.partition, operation)).collect())
    })
}

fn checked(code: i16, message: Option<&str>) -> Result<(), StateError> {
    match ErrorCode::from_code(code) {
        ErrorCode::NONE => Ok(()),
        code => Err(message.map_or(code.into(), |message| StateError { code, message: message.to_owned().into() })),
    }
}

fn initializing(partition: i32, operation: &Operation) -> Option<initialize::PartitionData> {
    let Operation::Initialize { state_epoch, start } = *operation else { return None };
    Some(initialize::PartitionData { partition, state_epoch, start_offset: start })
}

fn reading(partition: i32, operation: &Operation) -> Option<read::PartitionData> {
    let Operation::Read { leader_epoch } = *operation else { return None };
    Some(read::PartitionData { partition, leader_epoch })
}

fn writing(partition: i32, operation: &Operation) -> Option<write::PartitionData> {
    let Operation::Write(StateWrite { state_epoch, leader_epoch, start, complete_count, batches }) = operation else {
        return None;
    };
    let batch = |batch: &StateBatch| write::StateBatch {
        first_offset: batch.first,
        last_offset: batch.last,
        delivery_state: batch.state,
        delivery_count: batch.deliveries,
    };
    Some(write::PartitionData {
        partition,
        state_epoch: *state_epoch,
        leader_epoch: *leader_epoch,
        start_offset: *start,
        delivery_complete_count: *complete_count,
        state_batches: batches.iter().map(batch).collect(),
    })
}

fn deleting(partition: i32, operation: &Operation) -> Option<delete::PartitionData> {
    (*operation == Operation::Delete).then_some(delete::PartitionData { partition })
}

fn summarizing(partition: i32, operation: &Operation) -> Option<summary::PartitionData> {
    (*operation == Operation::Summarize).then_some(summary::PartitionData { partition, leader_epoch: 0 })
}

fn done<R>(_: &R) -> Answer {
    Answer::Done
}

fn state(result: &read::PartitionResult<'_>) -> Answer {
    let batch = |batch: &read::StateBatch| StateBatch {
        first: batch.first_offset,
        last: batch.last_offset,
        state: batch.delivery_state,
        deliveries: batch.delivery_count,
    };
    let batches: Vec<_> = result.state_batches.iter().map(batch).collect();
    // The response comes from another program, so its order is not trusted.
    let batches = ottla_coordinator::share::combine(&batches, &[], result.start_offset);
    Answer::State(StoredState { state_epoch: result.state_epoch, start: result.start_offset, batches })
}

fn summarized(result: &summary::PartitionResult<'_>) -> Answer {
    Answer::Summary(Summary {
        state_epoch: result.state_epoch,
        leader_epoch: result.leader_epoch,
        start: result.start_offset,
        complete_count: result.delivery_complete_count,
    })
}
