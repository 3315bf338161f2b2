//! ReadShareGroupState: a partition leader loads share partitions, and fences older leaders (KIP-932).

use super::operations::{self, Applied};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::share_states::{Answer, Operation};
use ottla_messages::read_share_group_state::{
    PartitionData, PartitionResult, ReadShareGroupStateRequest, ReadShareGroupStateResponse, ReadStateResult,
    StateBatch,
};

/// Returns one result per partition.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ReadShareGroupStateRequest<'a>>,
) -> ReadShareGroupStateResponse<'a> {
    let topics =
        call.request.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(operation).collect()));
    let results = operations::apply(cx, &call, &call.request.group_id, topics.collect()).await.into_iter();
    let results = results
        .map(|(topic_id, applied)| ReadStateResult { topic_id, partitions: applied.into_iter().map(result).collect() });
    ReadShareGroupStateResponse { results: results.collect() }
}

fn operation(asked: &PartitionData) -> (i32, Operation) {
    (asked.partition, Operation::Read { leader_epoch: asked.leader_epoch })
}

fn result(Applied { partition, error_code, error_message, answer }: Applied) -> PartitionResult<'static> {
    let result = PartitionResult { partition, error_code, error_message, ..PartitionResult::default() };
    let Some(Answer::State(state)) = answer else { return result };
    let batches = state.batches.iter().map(|batch| StateBatch {
        first_offset: batch.first,
        last_offset: batch.last,
        delivery_state: batch.state,
        delivery_count: batch.deliveries,
    });
    PartitionResult {
        state_epoch: state.state_epoch,
        start_offset: state.start,
        state_batches: batches.collect(),
        ..result
    }
}
