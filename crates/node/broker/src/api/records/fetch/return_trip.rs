//! Sends a consumer that subnets have brought to a follower back to the leader.
//!
//! The follower redirects and never refuses. After a refusal, franz-go finds unchanged metadata and fetches here again.
//! A follower that keeps up needs no controller. It need not see the consumer at the address that the leader has seen.

use super::look::{Look, Looked, Place, Withheld};
use super::nearest::{self, ConsumerRack};
use crate::api::call::Call;
use crate::api::context::{Partition, RequestContext};
use ottla_messages::fetch::FetchRequest;
use ottla_metadata::image::NO_LEADER;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, Offset};
use std::time::Duration;

/// A follower that has caught up within this time does not lag.
const LAG_MAX: Duration = Duration::from_secs(5);

/// Returns whether subnets may have brought the consumer to this broker's followers.
pub(super) fn applies(cx: &RequestContext, call: &Call<'_, FetchRequest<'_>>) -> bool {
    nearest::obeys_subnets(cx, call)
        && (!cx.partitions.storage.settings().rack_subnets.is_empty() || call.peer.redirects.lock().was_mapped_here)
}

/// Withholds the partitions that lag, or all that this broker follows if the consumer's subnet has left this rack.
pub(super) fn send_back(
    cx: &RequestContext,
    call: &Call<'_, FetchRequest<'_>>,
    rack: Option<&ConsumerRack<'_>>,
    looked: &mut [Looked],
) {
    let is_mapped_here = rack.is_some_and(|rack| rack.is_mapped_here(cx));
    let mut redirects = call.peer.redirects.lock();
    redirects.was_mapped_here |= is_mapped_here;
    let has_left = redirects.was_mapped_here && !is_mapped_here;
    for one in looked {
        let Some(partition) = followed(one) else { continue };
        redirects.reads_followers = true;
        // The consumer first gets what the follower has, because the leader may be down.
        if has_left || (Offset(one.item.wanted.spec.offset) >= partition.stable() && lags(cx, partition)) {
            one.withheld = leader(cx, one).map(Withheld::Nearer);
        }
    }
}

/// Replaces a follower's refusal of the offset. The leader may have that offset, and it alone may reset the consumer.
pub(super) fn leave_offset_to_leader(cx: &RequestContext, one: &mut Looked) {
    let is_refused = one.look.code == ErrorCode::OFFSET_OUT_OF_RANGE || one.is_ahead();
    let Some(partition) = followed(one).filter(|_| is_refused) else { return };
    one.look = match leader(cx, one) {
        Some(leader) => Look { preferred: Some(leader), ..Look::without_records(partition) },
        None => Look::failed(ErrorCode::NOT_LEADER_OR_FOLLOWER),
    };
}

fn followed(one: &Looked) -> Option<&Partition> {
    one.place.as_ref().ok().map(|place| &*place.partition).filter(|partition| partition.leads().is_err())
}

/// Returns whether the leader may have committed records that this follower does not get. That is impossible while the follower
/// is in the ISR. Its silent leader may then be dead, and a consumer would wait there for its own timeout.
fn lags(cx: &RequestContext, partition: &Partition) -> bool {
    let Some(overdue) = cx.host.clock.monotonic().since(partition.caught_up_at()).checked_sub(LAG_MAX) else {
        return false;
    };
    let image = cx.cluster.image();
    if image.partition(partition.topic(), partition.index()).is_some_and(|fact| fact.isr.contains(cx.config.node_id)) {
        // The metadata may be stale. A dead leader that was also the controller is replaced within this time.
        return cx.cluster.is_unheard() && overdue > Duration::from_millis(cx.config.quorum.session_timeout_ms);
    }
    true
}

/// Returns the target of a redirect. A client without leader epochs gets none, because it would stay with a former leader.
fn leader(cx: &RequestContext, one: &Looked) -> Option<BrokerId> {
    let Place { hosted, partition } = one.place.as_ref().ok()?;
    let leader = cx.cluster.image().partition(&hosted.name, partition.index())?.leader;
    (one.item.wanted.spec.current_leader_epoch >= 0 && ![NO_LEADER, cx.config.node_id].contains(&leader))
        .then_some(leader)
}
