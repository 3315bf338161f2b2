//! Finds or creates the member that sends a heartbeat, and takes over what it says about itself.

use crate::group::streams::request::Heartbeat;
use crate::group::streams::state::{JOIN_EPOCH, Member, STATIC_LEAVE_EPOCH, StreamsGroup};
use crate::group::streams::tasks::Tasks;
use crate::group::{ChangeList, DecisionContext, Fault};
use std::sync::Arc;

/// The sender of a heartbeat.
pub(super) struct Admitted {
    /// The member before this heartbeat.
    pub member: Arc<Member>,
    /// The id under which the group's state has it. It differs while a static member returns with a new id.
    pub known_as: Arc<str>,
}

pub(super) fn admit(
    context: DecisionContext<'_>,
    group: &StreamsGroup,
    beat: &Heartbeat,
    out: &mut ChangeList<StreamsGroup>,
) -> Result<Admitted, Fault> {
    let known_as = Arc::clone(&beat.member);
    if beat.epoch != JOIN_EPOCH {
        let member = known(group, beat)?;
        check_epoch(member, beat)?;
        return Ok(Admitted { member: Arc::clone(member), known_as });
    }
    if let Some(instance) = &beat.instance
        && let Some(holder) = group.static_member(instance)
    {
        if holder.epoch != STATIC_LEAVE_EPOCH {
            let (instance, owner) = (Arc::clone(instance), Arc::clone(&holder.id));
            return Err(Fault::UnreleasedInstance { instance, member: known_as, owner });
        }
        return Ok(replace(group, holder, &beat.member, out));
    }
    let size_max = context.settings.streams.size_max;
    let member = match group.members.get(&beat.member) {
        Some(member) => Arc::clone(member),
        None if group.members.len() >= size_max => return Err(Fault::StreamsGroupFull(size_max)),
        None => Arc::new(Member::new(Arc::clone(&beat.member))),
    };
    Ok(Admitted { member, known_as })
}

/// Returns the sender of a heartbeat that does not join.
pub(super) fn known<'a>(group: &'a StreamsGroup, beat: &Heartbeat) -> Result<&'a Arc<Member>, Fault> {
    let Some(instance) = &beat.instance else { return group.member(&beat.group, &beat.member) };
    let holder = group.static_member(instance).ok_or_else(|| Fault::UnknownInstance(Arc::clone(instance)))?;
    if holder.id != beat.member {
        let (instance, member, owner) = (Arc::clone(instance), Arc::clone(&beat.member), Arc::clone(&holder.id));
        return Err(Fault::FencedByMember { instance, member, owner });
    }
    Ok(holder)
}

/// Checks the member epoch. The previous epoch is accepted if the response with the new epoch was lost.
fn check_epoch(member: &Member, beat: &Heartbeat) -> Result<(), Fault> {
    let has_no_more = || beat.owned.as_ref().is_some_and(|owned| owned.is_subset(&member.assigned));
    if beat.epoch == member.epoch || (beat.epoch < member.epoch && beat.epoch == member.previous_epoch && has_no_more())
    {
        return Ok(());
    }
    Err(Fault::FencedStreamsEpoch { group: member.epoch, request: beat.epoch })
}

/// Transfers the state of a returning static member to its new member id.
fn replace(group: &StreamsGroup, absent: &Member, id: &Arc<str>, out: &mut ChangeList<StreamsGroup>) -> Admitted {
    let member = Member { id: Arc::clone(id), epoch: 0, previous_epoch: 0, ..absent.clone() };
    out.no_member(&absent.id);
    out.end_timers(&absent.id);
    out.member(&member);
    out.target(id, group.target.get(&absent.id).unwrap_or(&Tasks::default()));
    out.current(&member);
    Admitted { member: Arc::new(member), known_as: Arc::clone(&absent.id) }
}

/// Returns the member updated from the request, or the same member if nothing has changed.
pub(super) fn updated(before: &Arc<Member>, beat: &Heartbeat) -> Arc<Member> {
    fn is_same<T: PartialEq>(new: Option<&T>, old: Option<&T>) -> bool {
        new.is_none() || new == old
    }
    let topology_epoch = beat.topology.as_ref().map_or(before.topology_epoch, |topology| topology.epoch);
    // A member that joins without an endpoint has none.
    let endpoint = beat.endpoint.as_ref().or(before.endpoint.as_ref().filter(|_| beat.epoch != JOIN_EPOCH));
    if is_same(beat.instance.as_ref(), before.instance.as_ref())
        && is_same(beat.rack.as_ref(), before.rack.as_ref())
        && is_same(beat.rebalance_ms.as_ref(), Some(&before.rebalance_ms))
        && is_same(beat.process.as_ref(), Some(&before.process))
        && is_same(beat.tags.as_ref(), Some(&before.tags))
        && (topology_epoch, endpoint, &beat.client) == (before.topology_epoch, before.endpoint.as_ref(), &before.client)
    {
        return Arc::clone(before);
    }
    let mut after =
        Member { topology_epoch, endpoint: endpoint.cloned(), client: beat.client.clone(), ..Member::clone(before) };
    after.instance = beat.instance.clone().or(after.instance);
    after.rack = beat.rack.clone().or(after.rack);
    after.rebalance_ms = beat.rebalance_ms.unwrap_or(after.rebalance_ms);
    after.process = beat.process.clone().unwrap_or(after.process);
    after.tags = beat.tags.clone().unwrap_or(after.tags);
    Arc::new(after)
}

/// Returns whether the change of a member needs a new assignment. A static member may come back from another address.
pub(super) fn needs_assignment(before: &Member, after: &Member) -> bool {
    after.instance.is_none()
        || (before.topology_epoch, &before.rack, &before.tags, &before.process)
            != (after.topology_epoch, &after.rack, &after.tags, &after.process)
}
