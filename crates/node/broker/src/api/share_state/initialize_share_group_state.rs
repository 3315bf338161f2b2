//! InitializeShareGroupState: a group coordinator creates the state of share partitions, or resets it (KIP-932).

use super::operations::{self, Applied};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::share_states::Operation;
use ottla_messages::initialize_share_group_state::{
    InitializeShareGroupStateRequest, InitializeShareGroupStateResponse, InitializeStateResult, PartitionData,
    PartitionResult,
};

/// Returns one result per partition.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, InitializeShareGroupStateRequest<'a>>,
) -> InitializeShareGroupStateResponse<'a> {
    let topics =
        call.request.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(operation).collect()));
    let results = operations::apply(cx, &call, &call.request.group_id, topics.collect()).await.into_iter();
    let results = results.map(|(topic_id, applied)| InitializeStateResult {
        topic_id,
        partitions: applied.into_iter().map(result).collect(),
    });
    InitializeShareGroupStateResponse { results: results.collect() }
}

fn operation(asked: &PartitionData) -> (i32, Operation) {
    (asked.partition, Operation::Initialize { state_epoch: asked.state_epoch, start: asked.start_offset })
}

fn result(Applied { partition, error_code, error_message, .. }: Applied) -> PartitionResult<'static> {
    PartitionResult { partition, error_code, error_message }
}
