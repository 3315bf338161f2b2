//! ControllerRegistration: a controller reports its endpoints and supported features (KIP-919).

use super::{endpoint, levels};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_host::CollectTree;
use ottla_messages::controller_registration::{ControllerRegistrationRequest, ControllerRegistrationResponse};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Command, ControllerRegistration, Refusal};
use ottla_wire::ids::BrokerId;

/// Responds once the registration is committed.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, ControllerRegistrationRequest<'a>>,
) -> ControllerRegistrationResponse<'a> {
    let outcome = if call.may(cx, Resource::Cluster) {
        let request = &call.request;
        let (listeners, features) = (request.listeners.iter(), request.features.iter());
        let registration = ControllerRegistration {
            id: BrokerId(request.controller_id),
            incarnation: request.incarnation_id,
            endpoints: listeners.map(|one| endpoint(&one.name, &one.host, one.port, one.security_protocol)).collect(),
            features: features
                .map(|one| levels(&one.name, one.min_supported_version, one.max_supported_version))
                .collect_tree(),
        };
        cx.cluster.control.commit(&Command::RegisterController(registration)).await.map(drop)
    } else {
        Err(Refusal::new(cx.access.cluster_denial(), "Cluster authorization failed."))
    };
    match outcome {
        Ok(()) => ControllerRegistrationResponse::default(),
        Err(refusal) => ControllerRegistrationResponse {
            error_code: refusal.code.code(),
            error_message: refusal.message.map(Into::into),
            ..ControllerRegistrationResponse::default()
        },
    }
}
