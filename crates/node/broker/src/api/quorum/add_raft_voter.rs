//! AddRaftVoter: adds a controller to the voters of the metadata quorum (KIP-853).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::cluster::voters;
use ottla_messages::add_raft_voter::{AddRaftVoterRequest, AddRaftVoterResponse};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::Refusal;

/// Responds once the change is committed, or once it is written if the request specifies that.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, AddRaftVoterRequest<'a>>,
) -> AddRaftVoterResponse<'a> {
    let outcome = if call.may(cx, Resource::Cluster) {
        voters::add((cx.partitions.storage.host(), &cx.cluster.control), &cx.config, &call.request).await
    } else {
        Err(Refusal::new(cx.access.cluster_denial(), "Cluster authorization failed."))
    };
    match outcome {
        Ok(()) => AddRaftVoterResponse::default(),
        Err(refusal) => AddRaftVoterResponse {
            error_code: refusal.code.code(),
            error_message: refusal.message.map(Into::into),
            ..AddRaftVoterResponse::default()
        },
    }
}
