//! BrokerRegistration: a broker's process joins the cluster (KIP-631, KIP-858, KIP-966).

use super::{endpoint, levels};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_host::CollectTree;
use ottla_messages::broker_registration::{BrokerRegistrationRequest, BrokerRegistrationResponse};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command, Refusal, Registration};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;

/// Returns the epoch of the registration once it is committed.
pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, BrokerRegistrationRequest<'a>>,
) -> BrokerRegistrationResponse {
    match register(cx, &call).await {
        Ok(broker_epoch) => BrokerRegistrationResponse { broker_epoch, ..BrokerRegistrationResponse::default() },
        Err(refusal) => {
            // A broker that restarts before its old session expires keeps retrying, and logs that itself.
            if !matches!(refusal.code, ErrorCode::NOT_CONTROLLER | ErrorCode::DUPLICATE_BROKER_REGISTRATION) {
                tracing::warn!(broker = call.request.broker_id, peer = %call.peer.address, %refusal, "broker not registered");
            }
            BrokerRegistrationResponse { error_code: refusal.code.code(), ..BrokerRegistrationResponse::default() }
        }
    }
}

async fn register(cx: &RequestContext, call: &Call<'_, BrokerRegistrationRequest<'_>>) -> Result<i64, Refusal> {
    if !call.may(cx, Resource::Cluster) {
        return Err(cx.access.cluster_denial().into());
    }
    let request = &call.request;
    let features = request.features.iter();
    let registration = Registration {
        id: BrokerId(request.broker_id),
        cluster_id: request.cluster_id.to_string(),
        incarnation: request.incarnation_id,
        endpoints: request
            .listeners
            .iter()
            .map(|one| endpoint(&one.name, &one.host, one.port, one.security_protocol))
            .collect(),
        features: features
            .map(|one| levels(&one.name, one.min_supported_version, one.max_supported_version))
            .collect_tree(),
        rack: request.rack.as_deref().map(str::to_owned),
        directories: request.log_dirs.clone(),
        previous_epoch: request.previous_broker_epoch,
        is_migrating: request.is_migrating_zk_broker,
        is_own_process: cx.cluster.control.membership.is_own(request.incarnation_id),
    };
    match cx.cluster.control.commit(&Command::RegisterBroker(registration)).await? {
        Answer::Registered { epoch } => Ok(epoch),
        _ => Err(ErrorCode::UNKNOWN_SERVER_ERROR.into()),
    }
}
