//! Members leave permanently or temporarily, or are fenced.

use super::heartbeat::check_not_fenced;
use super::migrate::{self, Downgrade};
use crate::group::consumer::request::{Answer, Beat, Heartbeat};
use crate::group::consumer::state::{
    ConsumerGroup, Member, Owned, STATIC_LEAVE_EPOCH, change_subscribers, count_up, metadata_hash,
};
use crate::group::{ChangeList, DecisionContext, Fault, Found};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) fn decide(
    context: DecisionContext<'_>,
    found: Found<'_, ConsumerGroup>,
    beat: &Heartbeat,
    out: &mut ChangeList<ConsumerGroup>,
) -> Result<Answer, Fault> {
    let group = match found {
        Found::Group(group) => group,
        Found::Nothing => return Err(Fault::GroupNotFound(Arc::clone(&beat.group))),
        Found::OtherKind => return Err(Fault::NotConsumerGroup(Arc::clone(&beat.group))),
    };
    let member = match &beat.instance {
        None => group
            .members
            .get(&beat.member)
            .ok_or_else(|| Fault::NotAMember { member: Arc::clone(&beat.member), group: Arc::clone(&beat.group) })?,
        Some(instance) => {
            let member = group.static_member(instance).ok_or_else(|| Fault::UnknownInstance(Arc::clone(instance)))?;
            check_not_fenced(member, &beat.member, instance)?;
            member
        }
    };
    if beat.instance.is_some() && beat.epoch == STATIC_LEAVE_EPOCH {
        let away = Member {
            epoch: STATIC_LEAVE_EPOCH,
            assigned: member.assigned.since(0),
            revoking: Owned::default(),
            ..Member::clone(member)
        };
        out.current(&away);
    } else {
        fence(context, group, &[Arc::clone(member)], out);
    }
    let answer = Beat { member: Arc::clone(&beat.member), epoch: beat.epoch, ..Beat::default() };
    Ok(Answer::Heartbeat(Box::new(answer)))
}

/// Removes members. The next heartbeat of another member computes a target assignment without them.
pub(super) fn fence(
    context: DecisionContext<'_>,
    group: &ConsumerGroup,
    members: &[Arc<Member>],
    out: &mut ChangeList<ConsumerGroup>,
) {
    if members.is_empty() {
        return;
    }
    if migrate::goes_down_without(context, group, members) {
        let rebalance = Some("the last member of the consumer protocol has left");
        return Downgrade { leaving: members, replacement: None, rebalance }.go(context, group, out);
    }
    for member in members {
        out.no_member(&member.id);
    }
    let mut topics = group.topics.clone();
    let mut patterns = BTreeMap::new();
    for member in members {
        count_up(&mut patterns, member.pattern());
        for name in member.names.iter() {
            change_subscribers(&mut topics, name, |count| count.by_name = count.by_name.saturating_sub(1));
        }
    }
    for (pattern, count) in &patterns {
        if group.subscribers_of(pattern) != *count {
            continue;
        }
        out.no_pattern(pattern);
        for topic in group.resolved.get(pattern).into_iter().flat_map(|resolved| &resolved.topics) {
            change_subscribers(&mut topics, topic, |count| count.by_pattern = count.by_pattern.saturating_sub(1));
        }
    }
    let epoch = group.epoch + 1;
    out.epoch(epoch, metadata_hash(topics.keys(), context.image));
    if group.members.len() == members.len() {
        out.target_epoch(epoch, 0);
    }
    for member in members {
        out.end_timers(&member.id);
    }
}
