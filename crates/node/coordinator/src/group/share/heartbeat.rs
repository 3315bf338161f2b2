//! ShareGroupHeartbeat: members join, get their assignment, and leave or expire.

use super::request::{Beat, Heartbeat, JOIN_EPOCH, LEAVE_EPOCH, Plan, Timer};
use super::state::{Member, ShareGroup, VolatileChange};
use super::{plans, target};
use crate::group::consumer::{Partitions, metadata_hash};
use crate::group::{ChangeList, DecisionContext, Fault, Found};
use ottla_metadata::settings::config::shares::ShareSettings;
use std::sync::Arc;

/// Decides a heartbeat that has passed [`Heartbeat::check`].
///
/// # Errors
/// GROUP_ID_NOT_FOUND, GROUP_MAX_SIZE_REACHED, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH. Nothing is added to `out` then.
pub fn heartbeat(
    context: DecisionContext<'_>,
    found: Found<'_, ShareGroup>,
    beat: &Heartbeat,
    out: &mut ChangeList<ShareGroup>,
) -> Result<Beat, Fault> {
    let fresh = ShareGroup::default();
    let group = match (found, beat.epoch) {
        (Found::Group(group), _) => group,
        (Found::OtherKind, _) => return Err(Fault::NotShareGroup(context.group.clone())),
        (Found::Nothing, JOIN_EPOCH) => &fresh,
        (Found::Nothing, LEAVE_EPOCH) => return Err(Fault::GroupNotFound(context.group.clone())),
        (Found::Nothing, _) => return Err(Fault::NoShareGroup(context.group.clone())),
    };
    let before = admit(context, group, beat)?;
    if beat.epoch == LEAVE_EPOCH {
        expire(context, group, &Timer::Session(beat.member.clone()), out);
        return Ok(Beat { epoch: LEAVE_EPOCH, ..Beat::default() });
    }
    let (after, plan) = update(context, group, (&before, beat), out);
    let settings = settings(context);
    out.set_timer(Timer::Session(after.id), context.now.monotonic + settings.session);
    // A client sends its topics again after an error, when it may have missed an assignment.
    let is_sent = beat.epoch == JOIN_EPOCH || beat.topics.is_some() || after.assigned != before.assigned;
    Ok(Beat { epoch: after.epoch, interval: settings.heartbeat, assignment: is_sent.then_some(after.assigned), plan })
}

/// Returns the effective settings of the group.
pub(super) fn settings(context: DecisionContext<'_>) -> ShareSettings {
    context.settings.shares.of_group(context.image.group_configs(context.group))
}

/// Returns the member that has sent the heartbeat. A member that joins is new unless the group has its id.
fn admit(context: DecisionContext<'_>, group: &ShareGroup, beat: &Heartbeat) -> Result<Arc<Member>, Fault> {
    let size_max = context.settings.shares.size_max;
    let Some(member) = group.members.get(&beat.member) else {
        return match beat.epoch {
            JOIN_EPOCH.. if group.members.len() >= size_max => Err(Fault::ShareGroupFull(size_max)),
            JOIN_EPOCH => Ok(Arc::new(Member::new(beat.member.clone()))),
            _ => Err(Fault::NotAMember { member: beat.member.clone(), group: context.group.clone() }),
        };
    };
    let (request, stored, previous) = (beat.epoch, member.epoch, member.previous_epoch);
    if [JOIN_EPOCH, LEAVE_EPOCH, stored].contains(&request) || (request < stored && request == previous) {
        Ok(member.clone())
    } else if request > stored {
        Err(Fault::ShareEpochAhead { request, stored })
    } else {
        Err(Fault::ShareEpochBehind { request, stored, previous })
    }
}

/// Writes what the heartbeat changes. Returns the member afterwards, and a plan for partitions without state.
fn update(
    context: DecisionContext<'_>,
    group: &ShareGroup,
    (before, beat): (&Member, &Heartbeat),
    out: &mut ChangeList<ShareGroup>,
) -> (Member, Option<Plan>) {
    let member = Member {
        rack: beat.rack.clone().or_else(|| before.rack.clone()),
        topics: beat.topics.clone().map_or_else(|| before.topics.clone(), Arc::new),
        client: beat.client.clone(),
        ..before.clone()
    };
    if member != *before {
        out.member(&member);
    } else if group.is_steady(&member.id) {
        return (member, None);
    }
    let mut topics = group.topics_of_others(&member.id);
    topics.extend(member.topics.iter());
    let hash = metadata_hash(topics.iter().copied(), context.image);
    let is_outdated = member.topics != before.topics
        || hash != group.metadata_hash
        || (!group.is_settled && group.target_epoch >= group.epoch && target::lacks_partitions(context, group));
    let epoch = group.epoch.saturating_add(i32::from(is_outdated));
    if is_outdated {
        out.epoch(epoch, hash);
    }
    let (target_epoch, target) = target::follow(context, group, (&member, epoch), out);
    let after = reconcile(context, &member, target_epoch, &target);
    let missing = plans::missing(context, group, &topics);
    if missing.is_empty() && out.changes.is_empty() && target_epoch >= epoch {
        out.note(VolatileChange::Settled);
    }
    if after != member {
        out.current(&after);
    }
    (after, plans::initialize_missing(context, group, (epoch, &missing), out))
}

/// Moves the member to the target in one step: it needs to give up nothing first.
fn reconcile(context: DecisionContext<'_>, member: &Member, epoch: i32, target: &Partitions) -> Member {
    // The target may be older than the subscription.
    let subscribed = target.iter().filter(|(topic, _)| member.subscribes_to(topic, context.image));
    let assigned = Arc::new(subscribed.map(|(topic, list)| (*topic, list.to_vec())).collect());
    let previous_epoch = if epoch == member.epoch { member.previous_epoch } else { member.epoch };
    Member { epoch, previous_epoch, assigned, ..member.clone() }
}

/// Removes the member whose session has ended. The next heartbeat of another member computes a target without it.
pub fn expire(context: DecisionContext<'_>, group: &ShareGroup, timer: &Timer, out: &mut ChangeList<ShareGroup>) {
    let Timer::Session(member) = timer;
    out.end_timer(timer.clone());
    if !group.members.contains_key(member) {
        return;
    }
    out.no_member(member);
    let epoch = group.epoch.saturating_add(1);
    out.epoch(epoch, metadata_hash(group.topics_of_others(member).into_iter(), context.image));
    if group.members.len() == 1 {
        out.target_epoch(epoch, 0);
    }
}
