//! ReadShareGroupStateSummary: start offsets and counts, from which a group coordinator computes the lag (KIP-1226).

use super::operations::{self, Applied};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::context::share_states::{Answer, Operation};
use ottla_messages::read_share_group_state_summary::{
    PartitionData, PartitionResult, ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse,
    ReadStateSummaryResult,
};

/// Returns one result per partition.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ReadShareGroupStateSummaryRequest<'a>>,
) -> ReadShareGroupStateSummaryResponse<'a> {
    let topics =
        call.request.topics.iter().map(|topic| (topic.topic_id, topic.partitions.iter().map(operation).collect()));
    let results = operations::apply(cx, &call, &call.request.group_id, topics.collect()).await.into_iter();
    let results = results.map(|(topic_id, applied)| ReadStateSummaryResult {
        topic_id,
        partitions: applied.into_iter().map(result).collect(),
    });
    ReadShareGroupStateSummaryResponse { results: results.collect() }
}

fn operation(asked: &PartitionData) -> (i32, Operation) {
    (asked.partition, Operation::Summarize)
}

fn result(Applied { partition, error_code, error_message, answer }: Applied) -> PartitionResult<'static> {
    let result = PartitionResult { partition, error_code, error_message, ..PartitionResult::default() };
    let Some(Answer::Summary(summary)) = answer else { return result };
    PartitionResult {
        state_epoch: summary.state_epoch,
        leader_epoch: summary.leader_epoch,
        start_offset: summary.start,
        delivery_complete_count: summary.complete_count,
        ..result
    }
}
