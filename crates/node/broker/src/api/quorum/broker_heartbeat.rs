//! BrokerHeartbeat: a broker reports its state and learns whether it is unfenced or may shut down (KIP-631, KIP-858,
//! KIP-1066).

use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::broker_heartbeat::{BrokerHeartbeatRequest, BrokerHeartbeatResponse};
use ottla_metadata::acl::Resource;
use ottla_metadata::controller::{Answer, Command, Heartbeat};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use std::time::Duration;

/// A broker with a session of at least twice this time does not give up a heartbeat so soon.
const PROMPT_MAX: Duration = Duration::from_secs(1);

/// Responds once the heartbeat's changes are committed.
pub(crate) async fn handle(cx: &RequestContext, call: Call<'_, BrokerHeartbeatRequest>) -> BrokerHeartbeatResponse {
    let refused = |code: ErrorCode| BrokerHeartbeatResponse { error_code: code.code(), ..Default::default() };
    if !call.may(cx, Resource::Cluster) {
        return refused(cx.access.cluster_denial());
    }
    let request = call.request;
    let heartbeat = Heartbeat {
        id: BrokerId(request.broker_id),
        epoch: request.broker_epoch,
        metadata_offset: request.current_metadata_offset,
        wants_fence: request.want_fence,
        wants_shutdown: request.want_shut_down,
        offline: request.offline_log_dirs,
        cordoned: request.cordoned_log_dirs,
    };
    // A living broker closes its connection if the response is late, as it is while the disk of the metadata log stalls.
    call.peer.set_reporter(None);
    let begun = cx.host.clock.monotonic();
    let answer = cx.cluster.control.commit(&Command::Heartbeat(heartbeat)).await;
    let is_prompt = cx.host.clock.monotonic().since(begun) < PROMPT_MAX;
    call.peer.set_reporter(is_prompt.then_some(BrokerId(request.broker_id)));
    match answer {
        Ok(Answer::Heartbeat(permission)) => BrokerHeartbeatResponse {
            is_caught_up: permission.is_caught_up,
            is_fenced: permission.is_fenced,
            should_shut_down: permission.should_shut_down,
            ..BrokerHeartbeatResponse::default()
        },
        Ok(_) => refused(ErrorCode::UNKNOWN_SERVER_ERROR),
        Err(refusal) => refused(refusal.code),
    }
}
