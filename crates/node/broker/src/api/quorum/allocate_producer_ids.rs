//! AllocateProducerIds: a block of producer ids for a broker (KIP-730).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::allocate_producer_ids::{AllocateProducerIdsRequest, AllocateProducerIdsResponse};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command, PRODUCER_ID_BLOCK};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

/// Returns an unused block once its allocation is committed.
pub(crate) async fn handle(
    cx: &RequestContext,
    call: Call<'_, AllocateProducerIdsRequest>,
) -> AllocateProducerIdsResponse {
    let refused = |code: ErrorCode| AllocateProducerIdsResponse { error_code: code.code(), ..Default::default() };
    if !call.may(cx, Resource::Cluster) {
        return refused(cx.access.cluster_denial());
    }
    let command =
        Command::AllocateProducerIds { id: BrokerId(call.request.broker_id), epoch: call.request.broker_epoch };
    match cx.cluster.control.commit(&command).await {
        Ok(Answer::ProducerIds(first)) => AllocateProducerIdsResponse {
            producer_id_start: first.0,
            producer_id_len: i32::try_from(PRODUCER_ID_BLOCK).unwrap_or(i32::MAX),
            ..AllocateProducerIdsResponse::default()
        },
        Ok(_) => refused(ErrorCode::UNKNOWN_SERVER_ERROR),
        Err(refusal) => refused(refusal.code),
    }
}
