//! PushTelemetry: a client's metrics, for the collector.

use super::{BYTES_MAX, reporter};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::push_telemetry::{PushTelemetryRequest, PushTelemetryResponse};
use ottla_wire::ErrorCode;

pub(crate) async fn handle<'a>(cx: &RequestContext, call: Call<'a, PushTelemetryRequest<'a>>) -> PushTelemetryResponse {
    let client = reporter(cx, &call, call.request.client_instance_id);
    let bytes_max = usize::try_from(cx.config.number(BYTES_MAX)).unwrap_or(0);
    let now = cx.host.clock.monotonic();
    let pushed = cx.partitions.clients.telemetry.push(&cx.cluster.image(), &client, &call.request, bytes_max, now);
    PushTelemetryResponse { error_code: pushed.err().unwrap_or(ErrorCode::NONE).code(), ..Default::default() }
}
