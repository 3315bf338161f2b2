//! BeginQuorumEpoch: the new leader of the quorum makes itself known (KIP-595).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::peers::begin_quorum_epoch;
use ottla_messages::begin_quorum_epoch::{BeginQuorumEpochRequest, BeginQuorumEpochResponse};

/// Passes the request to the local quorum and returns its response.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, BeginQuorumEpochRequest<'a>>,
) -> BeginQuorumEpochResponse<'a> {
    let request = begin_quorum_epoch::asked(&call.request);
    match super::ask(cx, &call, call.request.cluster_id.as_deref(), request).await {
        Ok(reply) => begin_quorum_epoch::answer(&reply.answer, &call.peer.listener, call.version),
        Err(code) => BeginQuorumEpochResponse { error_code: code.code(), ..BeginQuorumEpochResponse::default() },
    }
}
