//! The APIs by which clients send their own metrics (KIP-714). As in Kafka, they need no right.

pub(super) mod get_telemetry_subscriptions;
pub(super) mod push_telemetry;

use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::timings::clients::telemetry::Reporter;
use ottla_wire::Uuid;

const BYTES_MAX: &str = "telemetry.max.bytes";

fn reporter<R>(cx: &RequestContext, call: &Call<'_, R>, id: Uuid) -> Reporter {
    let software = call.peer.presence.software();
    let labels = [
        ("client_instance_id", id.to_string()),
        ("client_id", call.client_id.to_owned()),
        ("client_software_name", software.name),
        ("client_software_version", software.version),
        ("client_source_address", call.peer.address.ip().to_canonical().to_string()),
        ("client_source_port", call.peer.address.port().to_string()),
        ("principal", call.peer.identity.principal.to_string()),
        ("node_id", cx.config.node_id.to_string()),
    ];
    Reporter { id, labels: labels.into() }
}
