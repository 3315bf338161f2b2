//! RemoveRaftVoter: removes a controller from the voters of the metadata quorum (KIP-853).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::voters;
use ottla_messages::remove_raft_voter::{RemoveRaftVoterRequest, RemoveRaftVoterResponse};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::Refusal;

/// Responds once the change is committed.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, RemoveRaftVoterRequest<'a>>,
) -> RemoveRaftVoterResponse<'a> {
    let outcome = if call.may(cx, Resource::Cluster) {
        voters::remove(&cx.cluster.control, &call.request).await
    } else {
        Err(Refusal::new(cx.access.cluster_denial(), "Cluster authorization failed."))
    };
    match outcome {
        Ok(()) => RemoveRaftVoterResponse::default(),
        Err(refusal) => RemoveRaftVoterResponse {
            error_code: refusal.code.code(),
            error_message: refusal.message.map(Into::into),
            ..RemoveRaftVoterResponse::default()
        },
    }
}
