//! Counts what a fetch returns, for metrics and the list of clients.

use super::follower;
use super::look::{Follower, Looked, Tiered};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::partitions::count;
use crate::peers::epoch_ends::DEBUGGING_REPLICA;
use crate::timings::clients::Volume;
use ottla_messages::fetch::FetchRequest;
use ottla_wire::ErrorCode;

/// Notes a follower's `broker.rack` or a consumer's `client.rack`, if this broker counts the bytes between racks.
pub(super) fn note_rack(cx: &RequestContext, call: &Call<'_, FetchRequest<'_>>, follower: Option<Follower>) {
    if cx.config.rack.is_none() {
        return;
    }
    if let Some(follower) = follower {
        if let Some(rack) = cx.cluster.image().broker(follower.id).and_then(|broker| broker.rack.as_deref()) {
            call.peer.presence.set_rack(rack);
        }
    } else if !call.request.rack_id.is_empty() && call.request.replica_id != DEBUGGING_REPLICA {
        call.peer.presence.set_rack(&call.request.rack_id);
    }
}

/// Counts the result of one partition.
pub(super) fn count_fetched(cx: &RequestContext, call: &Call<'_, FetchRequest<'_>>, one: &Looked) {
    // For a node's question about a leader epoch, OFFSET_OUT_OF_RANGE is a result and no failure.
    if call.request.replica_id == DEBUGGING_REPLICA && one.look.code == ErrorCode::OFFSET_OUT_OF_RANGE {
        return;
    }
    if one.look.code != ErrorCode::NONE {
        call.count_error(cx, "Fetch", one.look.code);
    }
    let Ok(place) = &one.place else { return };
    let meters = &place.hosted.meters;
    count(&meters.fetch_requests, 1);
    if follower(&call.request).is_some() {
        cx.partitions.meters.replicated_bytes.add(one.look.size() as u64);
        if cx.config.rack.is_some() && one.look.size() > 0 {
            call.peer.presence.add_replicated(&place.hosted.name, one.look.size() as u64);
        }
    } else if one.look.size() > 0 {
        count(&meters.bytes_out, one.look.size() as u64);
        call.peer.presence.add(&place.hosted.name, Volume { bytes_read: one.look.size() as u64, ..Volume::default() });
        call.note(|timeline| timeline.topic = timeline.topic.take().or_else(|| Some(place.hosted.name.clone())));
    }
    if let (Tiered::Read(bytes), Some(remote)) = (&one.look.tiered, cx.partitions.remote.as_ref()) {
        remote.note_sent(&place.partition, bytes.len());
    }
    count(&meters.fetch_failures, u64::from(one.look.code != ErrorCode::NONE));
}
