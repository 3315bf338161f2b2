//! UnregisterController: removes the registration of a controller that has left the quorum.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::unregister_controller::{UnregisterControllerRequest, UnregisterControllerResponse};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Command, Refusal};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

/// Responds once the removal is committed.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, UnregisterControllerRequest>,
) -> UnregisterControllerResponse<'a> {
    let outcome = if call.may(cx, Resource::Cluster) {
        let id = BrokerId(call.request.controller_id);
        let is_voter = cx.cluster.control.quorum().is_some_and(|quorum| quorum.status().voters.get(id).is_some());
        cx.cluster.control.submit(&Command::UnregisterController { id, is_voter }).await
    } else {
        Err(Refusal::new(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed."))
    };
    match outcome {
        Ok(_) => UnregisterControllerResponse::default(),
        Err(refusal) => UnregisterControllerResponse {
            error_code: refusal.code.code(),
            error_message: refusal.message.map(Into::into),
            ..UnregisterControllerResponse::default()
        },
    }
}
