//! ConsumerGroupHeartbeat: updates the member, recomputes an outdated target assignment, and reconciles the member.

use super::patterns::Pattern;
use super::reconcile::{OwnedPartitions, Step};
use super::target::{Followed, subscribed_ids};
use super::{leave, target};
use crate::group::consumer::request::{Answer, Beat, Heartbeat, Unresolved, VolatileChange};
use crate::group::consumer::settings;
use crate::group::consumer::state::{
    ConsumerGroup, JOIN_EPOCH, LEAVE_EPOCH, Member, MemberState, STATIC_LEAVE_EPOCH, metadata_hash,
};
use crate::group::{Change, ChangeList, DecisionContext, Fault, Found};
use ottla_host::CollectTree;
use std::sync::Arc;

type Decided = Result<(Vec<Change>, Answer), Fault>;

pub(super) fn decide(context: DecisionContext<'_>, found: Found<'_, ConsumerGroup>, beat: &Heartbeat) -> Decided {
    beat.check_assignor(&context.settings.consumer.assignors)?;
    let mut out = ChangeList::<ConsumerGroup>::new(context.group);
    if matches!(beat.epoch, LEAVE_EPOCH | STATIC_LEAVE_EPOCH) {
        let answer = leave::decide(context, found, beat, &mut out)?;
        return Ok((out.changes, answer));
    }
    let fresh;
    let group = match found {
        Found::Group(group) => group,
        Found::Nothing if beat.epoch != JOIN_EPOCH => return Err(Fault::NoConsumerGroup(Arc::clone(&beat.group))),
        Found::Nothing => {
            fresh = ConsumerGroup::default();
            &fresh
        }
        Found::OtherKind => return Err(Fault::NotConsumerGroup(Arc::clone(&beat.group))),
    };
    let answer = join_or_go_on(context, group, beat, &mut out)?;
    Ok((out.changes, Answer::Heartbeat(Box::new(answer))))
}

fn join_or_go_on(
    context: DecisionContext<'_>,
    group: &ConsumerGroup,
    beat: &Heartbeat,
    out: &mut ChangeList<ConsumerGroup>,
) -> Result<Beat, Fault> {
    check_room(context, group, &beat.member, beat.instance.as_deref())?;
    let id = if beat.member.is_empty() { &beat.fresh_id } else { &beat.member };
    let before = match &beat.instance {
        None => known_or_new(group, id, beat)?,
        Some(instance) => known_or_new_static(group, id, instance, beat, out)?,
    };
    let after = news(&before, beat);
    let turn = Turn { context, group, before: &before, after };
    let (after, unresolved) = turn.go(beat.owned.as_deref(), out)?;
    out.session(group, &after.id, context, settings::session(context));
    let tells = beat.epoch == JOIN_EPOCH || beat.is_full() || before.assigned != after.assigned;
    Ok(Beat {
        member: Arc::clone(&after.id),
        epoch: after.epoch,
        interval_ms: settings::heartbeat_ms(context),
        assignment: tells.then(|| after.assigned.plain()),
        unresolved: (!unresolved.is_empty())
            .then(|| Unresolved { patterns: unresolved, image: Arc::clone(context.image) }),
    })
}

/// Refuses a new member if the group is full.
pub(super) fn check_room(
    context: DecisionContext<'_>,
    group: &ConsumerGroup,
    member: &str,
    instance: Option<&str>,
) -> Result<(), Fault> {
    let most = context.settings.consumer.size_max;
    let is_known = instance.is_some_and(|instance| group.statics.contains_key(instance))
        || (!member.is_empty() && group.members.contains_key(member));
    if is_known || group.members.len() < most { Ok(()) } else { Err(Fault::ConsumerGroupFull(most)) }
}

fn known_or_new(group: &ConsumerGroup, id: &Arc<str>, beat: &Heartbeat) -> Result<Arc<Member>, Fault> {
    match group.members.get(id) {
        Some(member) => {
            check_epoch(member, beat)?;
            Ok(Arc::clone(member))
        }
        None if beat.epoch == JOIN_EPOCH => Ok(Arc::new(Member::new(Arc::clone(id)))),
        None => Err(Fault::NotAMember { member: Arc::clone(id), group: Arc::clone(&beat.group) }),
    }
}

fn known_or_new_static(
    group: &ConsumerGroup,
    id: &Arc<str>,
    instance: &Arc<str>,
    beat: &Heartbeat,
    out: &mut ChangeList<ConsumerGroup>,
) -> Result<Arc<Member>, Fault> {
    let existing = group.static_member(instance);
    if beat.epoch != JOIN_EPOCH {
        let member = existing.ok_or_else(|| Fault::UnknownInstance(Arc::clone(instance)))?;
        check_not_fenced(member, id, instance)?;
        check_epoch(member, beat)?;
        return Ok(Arc::clone(member));
    }
    let Some(existing) = existing else {
        return Ok(group.members.get(id).map_or_else(|| Arc::new(Member::new(Arc::clone(id))), Arc::clone));
    };
    if !existing.is_classic() && existing.epoch != STATIC_LEAVE_EPOCH {
        return Err(Fault::UnreleasedInstance {
            instance: Arc::clone(instance),
            member: Arc::clone(id),
            owner: Arc::clone(&existing.id),
        });
    }
    Ok(replace(group, existing, id, out))
}

/// Transfers the state of a returning static member to its new member id.
pub(super) fn replace(
    group: &ConsumerGroup,
    existing: &Member,
    id: &Arc<str>,
    out: &mut ChangeList<ConsumerGroup>,
) -> Arc<Member> {
    let member = Member { id: Arc::clone(id), epoch: 0, previous_epoch: 0, ..existing.clone() };
    out.no_member(&existing.id);
    if existing.id != *id {
        out.end_timers(&existing.id);
    }
    out.member(&member);
    out.target(id, group.target.get(&existing.id).map_or(&Default::default(), |target| target));
    out.current(&member);
    Arc::new(member)
}

/// Another member may have taken over the instance id.
pub(super) fn check_not_fenced(member: &Member, id: &Arc<str>, instance: &Arc<str>) -> Result<(), Fault> {
    if member.id == *id {
        return Ok(());
    }
    Err(Fault::FencedByMember { instance: Arc::clone(instance), member: Arc::clone(id), owner: Arc::clone(&member.id) })
}

/// Checks the member epoch. The previous epoch is accepted if the response with the new epoch was lost.
fn check_epoch(member: &Member, beat: &Heartbeat) -> Result<(), Fault> {
    if beat.epoch == JOIN_EPOCH || beat.epoch == member.epoch {
        return Ok(());
    }
    let has_no_more = beat.owned.as_deref().is_some_and(|owned| {
        owned.iter().all(|(topic, partitions)| {
            let of = member.assigned.of(topic);
            !of.is_empty() && partitions.iter().all(|partition| member.assigned.contains(topic, *partition))
        })
    });
    if beat.epoch == member.previous_epoch && beat.epoch < member.epoch && has_no_more {
        return Ok(());
    }
    Err(Fault::FencedEpoch { group: member.epoch, request: beat.epoch })
}

/// Returns the member updated from the request, or the same member if nothing has changed.
fn news(before: &Arc<Member>, beat: &Heartbeat) -> Arc<Member> {
    fn is_same<T: PartialEq>(new: Option<&T>, old: Option<&T>) -> bool {
        new.is_none() || new == old
    }
    let names_are_same = beat
        .names
        .as_ref()
        .is_none_or(|names| names.len() == before.names.len() && names.iter().all(|name| before.names.contains(name)));
    if names_are_same
        && is_same(beat.instance.as_ref(), before.instance.as_ref())
        && is_same(beat.rack.as_ref(), before.rack.as_ref())
        && is_same(beat.rebalance_ms.as_ref(), Some(&before.rebalance_ms))
        && is_same(beat.pattern.as_ref(), Some(&before.pattern))
        && is_same(beat.assignor.as_ref(), before.assignor.as_ref())
        && beat.client == before.client
        && before.classic.is_none()
    {
        return Arc::clone(before);
    }
    let mut after = Member::clone(before);
    after.instance = beat.instance.clone().or(after.instance);
    after.rack = beat.rack.clone().or(after.rack);
    after.rebalance_ms = beat.rebalance_ms.unwrap_or(after.rebalance_ms);
    after.assignor = beat.assignor.clone().or(after.assignor);
    if let Some(names) = &beat.names {
        after.names = Arc::new(names.iter().cloned().collect_tree());
    }
    after.pattern = beat.pattern.clone().unwrap_or(after.pattern);
    after.client = beat.client.clone();
    after.classic = None;
    Arc::new(after)
}

/// The processing of one member's request.
pub(super) struct Turn<'a> {
    pub(super) context: DecisionContext<'a>,
    pub(super) group: &'a ConsumerGroup,
    /// The member's previous state, or the state of the static member that it replaces.
    pub(super) before: &'a Arc<Member>,
    /// The member with its news.
    pub(super) after: Arc<Member>,
}

impl Turn<'_> {
    /// Returns the updated member and the patterns to resolve.
    fn go(
        self,
        said: OwnedPartitions<'_>,
        out: &mut ChangeList<ConsumerGroup>,
    ) -> Result<(Arc<Member>, Vec<Arc<str>>), Fault> {
        let has_other_names = self.write_news(out);
        let (pattern, unresolved) = self.follow_pattern(out)?;
        let bumps = has_other_names || pattern == Pattern::ChangedAndResolved || self.has_other_assignor();
        let has_resubscribed = has_other_names || pattern != Pattern::Same;
        let followed = self.follow(bumps, out);
        let after = self.reconcile(&followed, has_resubscribed, said, out)?;
        Ok((after, unresolved))
    }

    /// Writes the member's record if it has changed. Returns whether its subscribed topic names have changed.
    pub(super) fn write_news(&self, out: &mut ChangeList<ConsumerGroup>) -> bool {
        if self.after == *self.before {
            return false;
        }
        out.member(&self.after);
        self.after.names != self.before.names
    }

    fn has_other_assignor(&self) -> bool {
        if self.after.assignor == self.before.assignor {
            return false;
        }
        let default = self.context.settings.consumer.assignors.first().map_or("", String::as_str);
        let before = self.group.preferred_assignor(None, None);
        let after = self.group.preferred_assignor(Some(self.before), Some(&self.after));
        before.as_deref().unwrap_or(default) != after.as_deref().unwrap_or(default)
    }

    /// Bumps the group epoch if the member or the topics have changed, and computes the target assignment if it is due.
    pub(super) fn follow(&self, bumps: bool, out: &mut ChangeList<ConsumerGroup>) -> Followed {
        let epoch = self.epoch_after(bumps, out);
        target::follow(self, epoch, out)
    }

    /// Returns the group epoch after the member's update and possible changes of the topics.
    pub(super) fn epoch_after(&self, bumps: bool, out: &mut ChangeList<ConsumerGroup>) -> i32 {
        let is_expired = self.group.looked_at.is_none_or(|looked_at| self.group.epoch < looked_at);
        if bumps || is_expired { self.look_at_topics(bumps, out) } else { self.group.epoch }
    }

    /// Checks the subscribed topics for changes, and returns the resulting group epoch.
    fn look_at_topics(&self, bumps: bool, out: &mut ChangeList<ConsumerGroup>) -> i32 {
        let topics = self.topics();
        let hash = metadata_hash(topics.keys(), self.context.image);
        let mut epoch = self.group.epoch;
        if bumps || hash != self.group.metadata_hash {
            epoch += 1;
            out.epoch(epoch, hash);
        }
        out.note(VolatileChange::LookedAt(epoch));
        if self.group.has_topics_record {
            out.no_topics();
        }
        epoch
    }

    /// The member's next step towards its target.
    pub(super) fn reconcile(
        &self,
        followed: &Followed,
        has_resubscribed: bool,
        said: OwnedPartitions<'_>,
        out: &mut ChangeList<ConsumerGroup>,
    ) -> Result<Arc<Member>, Fault> {
        if !has_resubscribed && self.after.is_reconciled_to(followed.epoch) {
            return Ok(Arc::clone(&self.after));
        }
        let step = Step {
            target_epoch: followed.epoch,
            target: &followed.target,
            has_resubscribed,
            subscribed: &subscribed_ids(self.group, &self.after, self.context.image),
            is_held: &|topic, partition| self.group.holder_epoch(topic, partition).is_some(),
            said,
        };
        let Some(next) = step.of(&self.after)?.filter(|next| *next != *self.after) else {
            return Ok(Arc::clone(&self.after));
        };
        out.current(&next);
        if !next.is_classic() {
            match next.state {
                MemberState::Unrevoked => out.revoke_by(self.context, &next),
                MemberState::Stable | MemberState::Unreleased | MemberState::Unknown => out.end_revoke(&next.id),
            }
        }
        Ok(Arc::new(next))
    }
}
