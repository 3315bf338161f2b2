//! Sends a consumer to a replica in its own rack (KIP-392).

use super::look::{Looked, Withheld};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::peers::epoch_ends::DEBUGGING_REPLICA;
use ottla_host::CollectTree;
use ottla_messages::fetch::{self, FetchRequest};
use ottla_metadata::image::Broker;
use ottla_metadata::internal::REMOTE_LOG_METADATA;
use ottla_metadata::own_names::is_observer;
use ottla_wire::ids::{BrokerId, Offset};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The rack from which a consumer should read.
pub(super) enum ConsumerRack<'a> {
    /// Its `client.rack`.
    Stated(&'a str),
    /// The rack of its subnet. The consumer has not asked for a follower.
    Mapped(Arc<str>),
}

impl<'a> ConsumerRack<'a> {
    /// Returns None if the consumer reads from leaders.
    pub(super) fn of(cx: &RequestContext, call: &'a Call<'_, FetchRequest<'_>>) -> Option<ConsumerRack<'a>> {
        let request = &call.request;
        if !request.rack_id.is_empty() {
            return is_enabled(cx).then_some(ConsumerRack::Stated(&request.rack_id));
        }
        if !obeys_subnets(cx, call) {
            return None;
        }
        let settings = cx.partitions.storage.settings();
        settings.rack_subnets.rack_of(call.peer.address.ip()).cloned().map(ConsumerRack::Mapped)
    }

    fn name(&self) -> &str {
        match self {
            ConsumerRack::Stated(rack) => rack,
            ConsumerRack::Mapped(rack) => rack,
        }
    }

    /// Returns whether other brokers send the consumer here because of its subnet.
    pub(super) fn is_mapped_here(&self, cx: &RequestContext) -> bool {
        matches!(self, ConsumerRack::Mapped(_)) && cx.config.rack.as_deref() == Some(self.name())
    }
}

/// Returns whether subnets may decide where the consumer reads.
pub(super) fn obeys_subnets(cx: &RequestContext, call: &Call<'_, FetchRequest<'_>>) -> bool {
    let request = &call.request;
    // A fetch that does not wait is often the only one of its sender, which would take a redirect for the end of the log.
    cx.config.rack.is_some()
        && request.rack_id.is_empty()
        && call.version.can(fetch::PREFERRED_READ_REPLICA)
        && request.max_wait_ms > 0
        && request.replica_id != DEBUGGING_REPLICA
        && !is_observer(call.client_id)
}

/// Returns whether this broker sends consumers to followers.
pub(super) fn is_enabled(cx: &RequestContext) -> bool {
    cx.config.reads_by_rack || (cx.config.rack.is_some() && !cx.partitions.storage.settings().rack_subnets.is_empty())
}

/// Withholds the partitions that have a replica in the consumer's rack, unless this broker is there itself.
pub(super) async fn redirect(
    cx: &RequestContext,
    call: &Call<'_, FetchRequest<'_>>,
    rack: &ConsumerRack<'_>,
    looked: &mut [Looked],
) {
    let is_mapped = matches!(rack, ConsumerRack::Mapped(_));
    if cx.config.rack.as_deref() == Some(rack.name()) || (is_mapped && cx.cluster.is_unheard()) {
        return;
    }
    let is_near = |broker: &&Arc<Broker>| {
        broker.rack.as_deref() == Some(rack.name())
            && !broker.fenced
            && broker.endpoint(&call.peer.listener).is_some()
            && !(is_mapped && cx.partitions.storage.is_silent(broker.id))
    };
    let near: BTreeSet<BrokerId> = cx.cluster.image().brokers().filter(is_near).map(|broker| broker.id).collect_tree();
    if near.is_empty() {
        return;
    }
    // A client that sends no leader epoch, such as kafkajs, would stay with a replica that is dead or has lost the partition.
    for one in looked.iter_mut().filter(|one| !is_mapped || one.item.wanted.spec.current_leader_epoch >= 0) {
        // Brokers read the metadata of tiered storage as consumers, and only from its leaders.
        let Some(place) = one.place.as_ref().ok().filter(|it| !is_mapped || &*it.hosted.name != REMOTE_LOG_METADATA)
        else {
            continue;
        };
        let offset = one.item.wanted.spec.offset;
        let nearest = place.partition.nearest(Offset(offset), |id| near.contains(&id)).await;
        let now = cx.host.clock.monotonic();
        let nearest = nearest.filter(|_| call.peer.redirects.lock().attempt(place.partition.id(), offset, now));
        one.withheld = nearest.map(Withheld::Nearer);
    }
}
