//! The target assignment of a share group, which is computed again when the group epoch is ahead of it.

use super::assign::{self, Subscriber};
use super::state::{Member, ShareGroup};
use crate::group::consumer::Partitions;
use crate::group::{ChangeList, DecisionContext};
use ottla_host::CollectTree;
use ottla_wire::Uuid;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

/// Returns whether a subscribed partition has state and is in no member's target.
pub(super) fn lacks_partitions(context: DecisionContext<'_>, group: &ShareGroup) -> bool {
    let assigned: BTreeSet<(Uuid, i32)> = group.target.values().flat_map(|target| target.pairs()).collect_tree();
    let mut ids = group.subscribers.keys().filter_map(|name| context.image.topic(name)).map(|topic| topic.id);
    ids.any(|id| group.stateful.initialized.of(&id).iter().any(|partition| !assigned.contains(&(id, *partition))))
}

/// Returns the target that `member` follows, with its epoch. Computes the target of `epoch` first, if that is due.
pub(super) fn follow(
    context: DecisionContext<'_>,
    group: &ShareGroup,
    (member, epoch): (&Member, i32),
    out: &mut ChangeList<ShareGroup>,
) -> (i32, Arc<Partitions>) {
    let last = |member: &Member| group.target.get(&member.id).cloned().unwrap_or_default();
    if group.target_epoch >= epoch || !is_due(context, group) {
        return (group.target_epoch, last(member));
    }
    let mut members: Vec<&Member> = group.others(&member.id).chain([member]).collect();
    members.sort_by(|left, right| left.id.cmp(&right.id));
    let subscriber = |member: &&Member| Subscriber {
        topics: member.topics.iter().filter_map(|name| context.image.topic(name)).map(|topic| topic.id).collect_tree(),
        previous: last(member),
    };
    let targets = assign::assign(&members.iter().map(subscriber).collect::<Vec<_>>(), &group.stateful.initialized);
    let mut own = Partitions::default();
    for (one, target) in members.iter().zip(targets) {
        if group.target.get(&one.id).is_none_or(|before| **before != target) {
            out.target(&one.id, &target);
        }
        if one.id == member.id {
            own = target;
        }
    }
    out.target_epoch(epoch, context.now.wall.0);
    (epoch, Arc::new(own))
}

/// Returns whether the assignment interval has passed. The interval lets many joins share one computation. A timestamp
/// in the future means that the clock was set back, so the age is unknown.
fn is_due(context: DecisionContext<'_>, group: &ShareGroup) -> bool {
    let has_own = context.group_setting::<u64>("share.assignment.interval.ms").is_some();
    let dynamic = context.broker_setting("group.share.assignment.interval.ms").filter(|_| !has_own);
    let settings = context.settings.shares.of_group(context.image.group_configs(context.group));
    let interval = dynamic.map_or(settings.assignment_interval, Duration::from_millis);
    let age = u64::try_from(context.now.wall.0.saturating_sub(group.target_at)).map(Duration::from_millis);
    group.target_at == 0 || age.ok().is_none_or(|age| age >= interval)
}
