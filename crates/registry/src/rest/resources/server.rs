//! `/` and `/v1/metadata`: facts about the server.

use crate::rest::call::{Call, Decided, Outcome};
use serde_json::json;

/// The release of Confluent's registry whose interface this is.
const INTERFACE_VERSION: &str = "8.0.0";

pub(in crate::rest) fn root(_: &Call<'_>) -> Decided {
    Ok(Outcome::json(&json!({})))
}

pub(in crate::rest) fn id(call: &Call<'_>) -> Decided {
    let clusters = json!({ "kafka-cluster": call.site.cluster_id, "schema-registry-cluster": call.site.group });
    Ok(Outcome::json(&json!({ "scope": { "path": [], "clusters": clusters }, "id": "" })))
}

pub(in crate::rest) fn version(_: &Call<'_>) -> Decided {
    Ok(Outcome::json(
        &json!({ "version": INTERFACE_VERSION, "commitId": concat!("ottla-", env!("CARGO_PKG_VERSION")) }),
    ))
}
