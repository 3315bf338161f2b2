//! UnregisterBroker: removes the registration of a decommissioned broker.

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::unregister_broker::{UnregisterBrokerRequest, UnregisterBrokerResponse};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Command, Refusal};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

/// Responds once this broker has applied the removal.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, UnregisterBrokerRequest>,
) -> UnregisterBrokerResponse<'a> {
    let outcome = if call.may(cx, Resource::Cluster) {
        let id = BrokerId(call.request.broker_id);
        let unregistered = cx.cluster.control.submit(&Command::UnregisterBroker(id)).await;
        if unregistered.is_ok() && id == cx.config.node_id {
            tracing::warn!(
                broker = id.0,
                "this broker was unregistered on request: it serves nobody until it is restarted"
            );
        }
        unregistered.map(drop)
    } else {
        Err(Refusal::new(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed."))
    };
    match outcome {
        Ok(()) => UnregisterBrokerResponse::default(),
        Err(refusal) => UnregisterBrokerResponse {
            error_code: refusal.code.code(),
            error_message: refusal.message.map(Into::into),
            ..UnregisterBrokerResponse::default()
        },
    }
}
