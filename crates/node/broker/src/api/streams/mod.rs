//! Streams groups (KIP-1071).

pub(crate) mod streams_group_describe;
pub(crate) mod streams_group_heartbeat;
pub(crate) mod streams_group_topology_description_update;
mod topology;

use crate::api::context::RequestContext;

/// Returns whether the cluster has finalized KIP-1071, and this broker's settings leave it on.
fn is_served(cx: &RequestContext) -> bool {
    cx.config.groups.streams_protocol && cx.cluster.image().feature("streams.version") > 0
}
