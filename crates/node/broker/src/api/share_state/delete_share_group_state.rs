//! DeleteShareGroupState: a group coordinator deletes the state of share partitions (KIP-932).

use super::operations::{self, Applied};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::share_states::Operation;
use ottla_messages::delete_share_group_state::{
    DeleteShareGroupStateRequest, DeleteShareGroupStateResponse, DeleteStateResult, PartitionData, PartitionResult,
};

/// Returns one result per partition.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, DeleteShareGroupStateRequest<'a>>,
) -> DeleteShareGroupStateResponse<'a> {
    let topics =
        call.request.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(operation).collect()));
    let results = operations::apply(cx, &call, &call.request.group_id, topics.collect()).await.into_iter();
    let results = results.map(|(topic_id, applied)| DeleteStateResult {
        topic_id,
        partitions: applied.into_iter().map(result).collect(),
    });
    DeleteShareGroupStateResponse { results: results.collect() }
}

fn operation(asked: &PartitionData) -> (i32, Operation) {
    (asked.partition, Operation::Delete)
}

fn result(Applied { partition, error_code, error_message, .. }: Applied) -> PartitionResult<'static> {
    PartitionResult { partition, error_code, error_message }
}
