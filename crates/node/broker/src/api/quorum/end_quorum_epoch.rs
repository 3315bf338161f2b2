//! EndQuorumEpoch: the leader of the quorum steps down (KIP-595).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::peers::end_quorum_epoch;
use ottla_messages::end_quorum_epoch::{EndQuorumEpochRequest, EndQuorumEpochResponse};

/// Passes the request to the local quorum and returns its response.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, EndQuorumEpochRequest<'a>>,
) -> EndQuorumEpochResponse<'a> {
    let request = end_quorum_epoch::asked(&call.request);
    match super::ask(cx, &call, call.request.cluster_id.as_deref(), request).await {
        Ok(reply) => end_quorum_epoch::answer(&reply.answer, &call.peer.listener, call.version),
        Err(code) => EndQuorumEpochResponse { error_code: code.code(), ..EndQuorumEpochResponse::default() },
    }
}
