//! Routes for the offsets of a connector (KIP-875).

use super::call::{Call, ok};
use crate::catalogue::PluginType;
use crate::herd::{OffsetChange, Outcome, Refusal};
use ottla_net::http::Response;
use serde::Deserialize;
use serde_json::{Map, Value as Json, json};

/// Unknown fields are refused, because a misspelt `offset` would delete the offset.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Offset {
    partition: Option<Map<String, Json>>,
    offset: Option<Map<String, Json>>,
}

#[derive(Deserialize)]
struct Offsets {
    offsets: Option<Vec<Offset>>,
}

pub(super) async fn list(call: &Call) -> Outcome<Response> {
    let offsets = call.herd.offsets(call.name()).await?.into_iter();
    let offsets: Json =
        offsets.map(|(partition, offset)| json!({ "partition": partition, "offset": offset })).collect();
    ok(&json!({ "offsets": offsets }))
}

pub(super) async fn alter(call: &Call) -> Outcome<Response> {
    let offsets = call.body::<Offsets>()?.offsets.unwrap_or_default();
    if offsets.is_empty() {
        return Err(Refusal::Invalid(
            "Partitions / offsets need to be provided for an alter offsets request".to_owned(),
        ));
    }
    let offsets = offsets.into_iter().map(|Offset { partition, offset }| (partition.into(), offset.map(Json::Object)));
    change(call, OffsetChange::Alter(offsets.collect()), "altered").await
}

pub(super) async fn reset(call: &Call) -> Outcome<Response> {
    change(call, OffsetChange::Reset, "reset").await
}

/// Offsets that a sink keeps in its target win over those of its group. Kafka's own sinks keep none.
async fn change(call: &Call, change: OffsetChange, verb: &str) -> Outcome<Response> {
    if let Some(message) = call.herd.change_offsets(call.name(), change).await? {
        return ok(&json!({ "message": message }));
    }
    let plugin = call.herd.plugin(&call.herd.connector(call.name())?);
    if plugin.is_some_and(|plugin| plugin.kind == PluginType::Source || plugin.class.starts_with("org.apache.kafka.")) {
        return ok(&json!({ "message": format!("The offsets for this connector have been {verb} successfully") }));
    }
    let message = format!(
        "The Connect framework-managed offsets for this connector have been {verb} successfully. However, if this connector \
         manages offsets externally, they will need to be manually {verb} in the system that the connector uses."
    );
    ok(&json!({ "message": message }))
}
