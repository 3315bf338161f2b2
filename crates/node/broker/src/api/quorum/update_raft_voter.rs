//! UpdateRaftVoter: a voter of the metadata quorum reports its endpoints (KIP-853).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::peers::update_raft_voter;
use ottla_messages::update_raft_voter::{UpdateRaftVoterRequest, UpdateRaftVoterResponse};

/// Passes the request to the local quorum and returns its response.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, UpdateRaftVoterRequest<'a>>,
) -> UpdateRaftVoterResponse<'a> {
    let request = update_raft_voter::asked(&call.request);
    match super::ask(cx, &call, call.request.cluster_id.as_deref(), request).await {
        Ok(reply) => update_raft_voter::answer(&reply.answer, &call.peer.listener),
        Err(code) => UpdateRaftVoterResponse { error_code: code.code(), ..UpdateRaftVoterResponse::default() },
    }
}
