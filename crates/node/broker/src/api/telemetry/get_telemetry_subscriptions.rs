//! GetTelemetrySubscriptions: the id of a client's instance, and the metrics that it should send.

use super::{BYTES_MAX, reporter};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use ottla_messages::get_telemetry_subscriptions::{
    GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse,
};
use ottla_wire::Uuid;
use ottla_wire::codec::Codec;

/// In Kafka's order of preference.
const CODECS: [Codec; 4] = [Codec::Zstd, Codec::Lz4, Codec::Gzip, Codec::Snappy];

pub(crate) async fn handle<'a>(
    cx: &RequestContext,
    call: Call<'a, GetTelemetrySubscriptionsRequest>,
) -> GetTelemetrySubscriptionsResponse<'a> {
    let mut id = call.request.client_instance_id;
    if id.is_zero() {
        cx.host.chance.fill("client instance id", &mut id.0);
        id = Uuid::from_chance(id.0);
    }
    let client = reporter(cx, &call, id);
    match cx.partitions.clients.telemetry.subscribe(&cx.cluster.image(), &client, cx.host.clock.monotonic()) {
        Ok(demand) => GetTelemetrySubscriptionsResponse {
            client_instance_id: id,
            subscription_id: demand.id,
            accepted_compression_types: CODECS.map(|codec| codec.id().cast_signed()).into(),
            push_interval_ms: demand.interval_ms,
            telemetry_max_bytes: i32::try_from(cx.config.number(BYTES_MAX)).unwrap_or(i32::MAX),
            delta_temporality: true,
            requested_metrics: demand.metrics.into_iter().map(Into::into).collect(),
            ..Default::default()
        },
        Err(code) => GetTelemetrySubscriptionsResponse { error_code: code.code(), ..Default::default() },
    }
}
