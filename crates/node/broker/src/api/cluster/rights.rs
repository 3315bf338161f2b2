//! A caller's authorized operations as a bit field (KIP-430).

use crate::api::context::RequestContext;
use crate::api::session::Sender;
use ottla_metadata::acl::{Operation, Resource};

/// Value returned if the client did not request the authorized operations.
pub(crate) const NOT_ASKED: i32 = i32::MIN;

/// Returns the authorized operations of `peer` on a group.
pub(crate) fn on_group(cx: &RequestContext, peer: &Sender<'_>, id: &str) -> i32 {
    allowed(cx, peer, Resource::Group(id))
}

/// Returns the authorized operations of `peer` on a topic.
pub(crate) fn on_topic(cx: &RequestContext, peer: &Sender<'_>, name: &str) -> i32 {
    allowed(cx, peer, Resource::Topic(name))
}

/// Returns the authorized operations of `peer` on the cluster.
pub(crate) fn on_cluster(cx: &RequestContext, peer: &Sender<'_>) -> i32 {
    if !cx.access.shows(peer, Operation::Describe, Resource::Cluster) {
        return 0;
    }
    allowed(cx, peer, Resource::Cluster)
}

fn allowed(cx: &RequestContext, peer: &Sender<'_>, resource: Resource<'_>) -> i32 {
    let mut bits = 0;
    for operation in resource.parts().0.operations() {
        if cx.access.shows(peer, *operation, resource) {
            bits |= 1 << operation.code();
        }
    }
    bits
}
