//! ShareAcknowledge: acknowledges records without a fetch, renews their locks (KIP-1222), or closes a share session
//! (KIP-932).

use super::acknowledgements::{self, Outcomes, Submitted};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::records::leaders::{Leaders, Node};
use crate::api::session::Stage;
use ottla_messages::share_acknowledge::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeRequest, ShareAcknowledgeResponse,
    ShareAcknowledgeTopicResponse,
};
use ottla_share::session::FINAL_EPOCH;
use ottla_wire::ErrorCode;

/// Returns the response when the acknowledgements are stored.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ShareAcknowledgeRequest<'a>>,
) -> ShareAcknowledgeResponse<'a> {
    let refusal = |code: ErrorCode| ShareAcknowledgeResponse { error_code: code.code(), ..Default::default() };
    acknowledge(cx, &call).await.unwrap_or_else(refusal)
}

async fn acknowledge<'a>(
    cx: &RequestContext,
    call: &Call<'a, ShareAcknowledgeRequest<'a>>,
) -> Result<ShareAcknowledgeResponse<'a>, ErrorCode> {
    let request = &call.request;
    let id = acknowledgements::admit(cx, call, request.group_id.as_deref(), request.member_id.as_deref())?;
    acknowledgements::check_count(request.topics.iter().map(|topic| topic.partitions.len()))?;
    let member = cx.shares.begin_acknowledge(id, request.share_session_epoch)?;
    let settings = cx.shares.settings(id.group);
    let submitted = {
        let partitions = request.topics.iter().flat_map(|topic| {
            topic.partitions.iter().map(|partition| {
                let batches = partition.acknowledgement_batches.iter();
                let batches = batches.map(|batch| (batch.first_offset, batch.last_offset, &*batch.acknowledge_types));
                ((topic.topic_id, partition.partition_index), batches)
            })
        });
        Submitted::new(cx, call, (&member, &settings), request.is_renew_ack, partitions)
    };
    if request.share_session_epoch == FINAL_EPOCH {
        cx.shares.close(id);
    }
    call.set_stage(Stage::Settled);
    let response = respond(cx, call, submitted.outcomes(cx).await);
    Ok(ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: acknowledgements::lock_timeout_ms(&settings),
        ..response
    })
}

fn respond<'a>(
    cx: &RequestContext,
    call: &Call<'a, ShareAcknowledgeRequest<'a>>,
    outcomes: Outcomes,
) -> ShareAcknowledgeResponse<'a> {
    let mut response = ShareAcknowledgeResponse::default();
    let mut leaders = Leaders::new(cx, call.peer);
    for ((topic_id, partition_index), outcome) in outcomes {
        let mut data = PartitionData { partition_index, ..PartitionData::default() };
        if let Err(error) = outcome {
            if error.code == ErrorCode::NOT_LEADER_OR_FOLLOWER
                && let Some((leader_id, leader_epoch)) = leaders.of("", topic_id, partition_index)
            {
                data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
            }
            (data.error_code, data.error_message) = (error.code.code(), error.message);
        }
        match response.responses.last_mut() {
            Some(last) if last.topic_id == topic_id => last.partitions.push(data),
            Some(_) | None => {
                response.responses.push(ShareAcknowledgeTopicResponse { topic_id, partitions: vec![data] })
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
    response
}
