//! WriteShareGroupState: a partition leader stores acknowledgements (KIP-932, KIP-1226).

use super::operations::{self, Applied};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::share_states::{Operation, StateBatch, StateWrite};
use ottla_messages::write_share_group_state::{
    PartitionData, PartitionResult, WriteShareGroupStateRequest, WriteShareGroupStateResponse, WriteStateResult,
};

/// Returns one result per partition.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, WriteShareGroupStateRequest<'a>>,
) -> WriteShareGroupStateResponse<'a> {
    let topics =
        call.request.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(operation).collect()));
    let results = operations::apply(cx, &call, &call.request.group_id, topics.collect()).await.into_iter();
    let results = results.map(|(topic_id, applied)| WriteStateResult {
        topic_id,
        partitions: applied.into_iter().map(result).collect(),
    });
    WriteShareGroupStateResponse { results: results.collect() }
}

fn operation(asked: &PartitionData) -> (i32, Operation) {
    let batches = asked.state_batches.iter().map(|batch| StateBatch {
        first: batch.first_offset,
        last: batch.last_offset,
        state: batch.delivery_state,
        deliveries: batch.delivery_count,
    });
    let write = StateWrite {
        state_epoch: asked.state_epoch,
        leader_epoch: asked.leader_epoch,
        start: asked.start_offset,
        complete_count: asked.delivery_complete_count,
        batches: batches.collect(),
    };
    (asked.partition, Operation::Write(write))
}

fn result(Applied { partition, error_code, error_message, .. }: Applied) -> PartitionResult<'static> {
    PartitionResult { partition, error_code, error_message }
}
