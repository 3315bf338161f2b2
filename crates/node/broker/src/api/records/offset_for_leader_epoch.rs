//! OffsetForLeaderEpoch: the end offset of a leader epoch in this log (KIP-101, KIP-320).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::records::{is_end_provisional, led};
use ottla_messages::offset_for_leader_epoch::{
    EpochEndOffset, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, OffsetForLeaderTopicResult,
};
use ottla_metadata::acl::{Operation, Resource};
use ottla_wire::ErrorCode;
use ottla_wire::ids::LeaderEpoch;

/// Returns one result per partition.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    mut call: Call<'a, OffsetForLeaderEpochRequest<'a>>,
) -> OffsetForLeaderEpochResponse<'a> {
    let topics = std::mem::take(&mut call.request.topics);
    // Both followers and consumers send this request (KIP-320).
    let is_broker = cx.access.shows(call.peer, Operation::ClusterAction, Resource::Cluster);
    let is_consumer = call.request.replica_id < 0;
    let answered = topics.into_iter().map(|topic| {
        let may = is_broker || call.may(cx, Resource::Topic(&topic.topic));
        let hosted = cx.partitions.topic(&topic.topic);
        let partitions = topic.partitions.iter().map(|asked| {
            let mut answer = EpochEndOffset { partition: asked.partition, ..EpochEndOffset::default() };
            let partition = match may {
                true => led(cx, hosted.as_deref(), &topic.topic, asked.partition, asked.current_leader_epoch),
                false => Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            };
            let epoch = LeaderEpoch(asked.leader_epoch);
            let end = partition.and_then(|partition| {
                // A consumer asks once in each leader epoch, and moves its position by the response.
                if is_consumer && is_end_provisional(cx, &partition) {
                    return Err(ErrorCode::OFFSET_NOT_AVAILABLE);
                }
                Ok(partition.epoch_end(epoch))
            });
            match end {
                Ok(Some(end)) => (answer.leader_epoch, answer.end_offset) = (end.epoch.0, end.end.0),
                Ok(None) => {}
                Err(code) => answer.error_code = code.code(),
            }
            answer
        });
        OffsetForLeaderTopicResult { partitions: partitions.collect(), topic: topic.topic.clone() }
    });
    OffsetForLeaderEpochResponse { topics: answered.collect(), ..OffsetForLeaderEpochResponse::default() }
}
