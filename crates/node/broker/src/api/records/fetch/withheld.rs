//! Readers that get no records of a partition here, although there may be some.

use super::look::{Follower, Looked, Withheld};
use super::nearest::{self, ConsumerRack};
use super::{follower, return_trip};
use crate::api::call::Call;
use crate::api::context::RequestContext;
use crate::api::draining;
use crate::peers::epoch_ends::DEBUGGING_REPLICA;
use ottla_messages::fetch::FetchRequest;
use ottla_wire::ErrorCode;
use std::time::Duration;

/// The delay of a response that refuses a draining partition.
const DRAINING_PAUSE: Duration = Duration::from_millis(100);

/// Marks the partitions whose records are withheld from the caller.
pub(super) async fn find(
    cx: &RequestContext,
    call: &Call<'_, FetchRequest<'_>>,
    rack: Option<&ConsumerRack<'_>>,
    looked: &mut [Looked],
) {
    if let Some(follower) = follower(&call.request) {
        return hold_back(cx, follower, looked);
    }
    if let Some(pause) = refuse_draining(call, looked) {
        cx.host.sleep(pause).await;
    }
    if let Some(rack) = rack.filter(|rack| !rack.is_mapped_here(cx)) {
        Box::pin(nearest::redirect(cx, call, rack, looked)).await;
    }
    if return_trip::applies(cx, call) {
        return_trip::send_back(cx, call, rack, looked);
    }
}

/// Refuses the partitions that drain. Returns a pause if there are any, because some clients fetch again at once.
fn refuse_draining(call: &Call<'_, FetchRequest<'_>>, looked: &mut [Looked]) -> Option<Duration> {
    let mut pause = None;
    for one in looked.iter_mut().filter(|_| call.request.replica_id != DEBUGGING_REPLICA) {
        if one.place.as_ref().is_ok_and(|place| draining::hides(&place.hosted, call.client_id)) {
            one.place = Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
            pause = Some(DRAINING_PAUSE);
        }
    }
    pause
}

fn hold_back(cx: &RequestContext, follower: Follower, looked: &mut [Looked]) {
    let throttles = cx.partitions.storage.throttles();
    for one in looked {
        let Ok(place) = &one.place else { continue };
        let index = place.partition.index();
        if throttles.holds_back(&place.hosted, index.0, &*cx.host.clock) {
            let image = cx.cluster.image();
            let fact = image.partition(&place.hosted.name, index);
            let is_in_sync = fact.is_some_and(|fact| fact.isr.contains(follower.id));
            one.withheld = (!is_in_sync).then_some(Withheld::Throttled);
        }
    }
}
