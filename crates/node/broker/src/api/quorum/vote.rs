//! Vote: a replica of the quorum wants to lead it (KIP-595, KIP-996).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::peers::vote;
use ottla_messages::vote::{VoteRequest, VoteResponse};

/// Passes the request to the local quorum and returns its response.
pub(crate) async fn handle<'a>(cx: &RequestContext, call: Call<'a, VoteRequest<'a>>) -> VoteResponse<'a> {
    let request = vote::asked(&call.request);
    match super::ask(cx, &call, call.request.cluster_id.as_deref(), request).await {
        Ok(reply) => vote::answer(&reply.answer, &call.peer.listener, call.version),
        Err(code) => VoteResponse { error_code: code.code(), ..VoteResponse::default() },
    }
}
