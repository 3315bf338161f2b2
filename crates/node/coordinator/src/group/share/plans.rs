//! Plans that initialize and delete the state of a group's partitions, and their outcomes.
//!
//! One plan runs for a topic at a time, so a deletion cannot overtake a later initialization. If the broker reports no
//! outcome, the next plan may begin after `group.share.initialize.retry.interval.ms`.

use super::request::{Outcome, Plan, Work};
use super::state::{ShareGroup, Stateful, VolatileChange};
use crate::group::consumer::Partitions;
use crate::group::{ChangeList, DecisionContext, Fault};
use ottla_host::Monotonic;
use ottla_metadata::Topic;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

type Starts = BTreeMap<(Uuid, i32), i64>;

/// The start offset that the first leader resolves by `share.auto.offset.reset`.
const UNRESOLVED: i64 = -1;

/// Returns the deadline of a plan that begins now.
pub(super) fn deadline(context: DecisionContext<'_>) -> Monotonic {
    context.now.monotonic + context.settings.shares.initialize_retry
}

fn indexes(topic: &Topic) -> impl Iterator<Item = i32> {
    topic.partitions.keys().map(|index| index.0)
}

/// Returns the partitions of `topics` that have no state.
pub(super) fn missing(context: DecisionContext<'_>, group: &ShareGroup, topics: &BTreeSet<&Arc<str>>) -> Partitions {
    let of_topic = |topic: &Arc<Topic>| {
        let initialized = group.stateful.initialized.of(&topic.id);
        (topic.id, indexes(topic).filter(|index| initialized.binary_search(index).is_err()).collect())
    };
    topics.iter().filter_map(|name| context.image.topic(name)).map(of_topic).collect()
}

/// Plans the initialization of `missing` partitions, except those of topics for which a plan is running.
pub(super) fn initialize_missing(
    context: DecisionContext<'_>,
    group: &ShareGroup,
    (epoch, missing): (i32, &Partitions),
    out: &mut ChangeList<ShareGroup>,
) -> Option<Plan> {
    let mut starts = Starts::new();
    for (topic, list) in missing.iter().filter(|(topic, _)| !group.is_busy(topic, context.now.monotonic)) {
        // The group reads the topic already, so it must get the first records of an added partition too.
        let start = if group.stateful.initialized.of(topic).is_empty() { UNRESOLVED } else { 0 };
        starts.extend(list.iter().map(|partition| ((*topic, *partition), start)));
    }
    (!starts.is_empty()).then(|| initialize(context, group, (epoch, starts), out))
}

/// Plans new start offsets. If the group has state, a higher state epoch fences the leaders that have read it.
///
/// # Errors
/// NON_EMPTY_GROUP; COORDINATOR_LOAD_IN_PROGRESS while another plan runs.
pub fn alter(
    context: DecisionContext<'_>,
    group: &ShareGroup,
    starts: Starts,
    stored_epoch: i32,
    out: &mut ChangeList<ShareGroup>,
) -> Result<Plan, Fault> {
    check_idle(context, group, starts.keys().map(|(topic, _)| topic))?;
    let epoch = group.epoch.saturating_add(i32::from(group.has_state())).max(stored_epoch.saturating_add(1));
    out.epoch(epoch, group.metadata_hash);
    Ok(initialize(context, group, (epoch, starts), out))
}

fn initialize(
    context: DecisionContext<'_>,
    group: &ShareGroup,
    (state_epoch, starts): (i32, Starts),
    out: &mut ChangeList<ShareGroup>,
) -> Plan {
    let plan = Plan { work: Work::Initialize { state_epoch, starts }, deadline: deadline(context) };
    let mut stateful = group.stateful.clone();
    let partitions = plan.work.partitions();
    for (topic, list) in partitions.iter() {
        // After a deletion that has failed, any partition of the topic may still have state.
        if stateful.deleting.remove(topic) {
            stateful
                .initializing
                .add(*topic, context.image.topic_by_id(topic).into_iter().flat_map(|one| indexes(one)));
        }
        stateful.initializing.add(*topic, list.iter().copied());
    }
    write(context, group, &stateful, out);
    partitions.iter().for_each(|(topic, _)| out.note(VolatileChange::Running(*topic, Some(plan.deadline))));
    plan
}

/// Plans the deletion of the group's state for those of `topics` that have any.
///
/// # Errors
/// NON_EMPTY_GROUP; COORDINATOR_LOAD_IN_PROGRESS while another plan runs.
pub fn delete_offsets(
    context: DecisionContext<'_>,
    group: &ShareGroup,
    topics: &BTreeSet<Uuid>,
    out: &mut ChangeList<ShareGroup>,
) -> Result<Plan, Fault> {
    let topics = &group.stateful.topics() & topics;
    // A deletion may be repeated at once.
    check_idle(context, group, topics.difference(&group.stateful.deleting))?;
    let (mut stateful, mut partitions, deadline) = (group.stateful.clone(), Partitions::default(), deadline(context));
    for id in topics {
        stateful.forget(&id);
        let Some(topic) = context.image.topic_by_id(&id) else { continue };
        stateful.deleting.insert(id);
        partitions.add(id, indexes(topic));
        out.note(VolatileChange::Running(id, Some(deadline)));
    }
    write(context, group, &stateful, out);
    Ok(Plan { work: Work::Delete(partitions), deadline })
}

/// Plans the deletion of all state of the group, which precedes the deletion of the group.
///
/// # Errors
/// As [`delete_offsets`].
pub fn delete_state(
    context: DecisionContext<'_>,
    group: &ShareGroup,
    out: &mut ChangeList<ShareGroup>,
) -> Result<Plan, Fault> {
    delete_offsets(context, group, &group.stateful.topics(), out)
}

/// Records what a plan has achieved.
///
/// # Errors
/// COORDINATOR_LOAD_IN_PROGRESS if a later plan has begun for one of its topics, or the coordinator was loaded since.
/// The other topics are recorded. Clients repeat their request then.
pub fn finish(
    context: DecisionContext<'_>,
    group: &ShareGroup,
    outcome: &Outcome,
    out: &mut ChangeList<ShareGroup>,
) -> Result<(), Fault> {
    let mut stateful = group.stateful.clone();
    let partitions = outcome.plan.work.partitions();
    let is_current = |topic: &Uuid| group.running.get(topic) == Some(&outcome.plan.deadline);
    for (topic, list) in partitions.iter().filter(|(topic, _)| is_current(topic)) {
        out.note(VolatileChange::Running(*topic, None));
        let failed = outcome.failed.of(topic);
        match outcome.plan.work {
            Work::Initialize { .. } => {
                stateful.complete(*topic, list.iter().copied().filter(|one| failed.binary_search(one).is_err()));
            }
            Work::Delete(_) if failed.is_empty() => stateful.forget(topic),
            Work::Delete(_) => {}
        }
    }
    write(context, group, &stateful, out);
    let is_whole = partitions.iter().all(|(topic, _)| is_current(topic));
    if is_whole { Ok(()) } else { Err(Fault::ShareStateBusy(context.group.clone())) }
}

/// Removes deleted topics from the group's record. The share coordinators delete their state by themselves.
pub fn forget_deleted_topics(context: DecisionContext<'_>, group: &ShareGroup, out: &mut ChangeList<ShareGroup>) {
    if group.stateful.topics().iter().any(|topic| context.image.topic_by_id(topic).is_none()) {
        out.stateful(&group.stateful, context.image);
    }
}

fn write(context: DecisionContext<'_>, group: &ShareGroup, stateful: &Stateful, out: &mut ChangeList<ShareGroup>) {
    if *stateful != group.stateful {
        out.stateful(stateful, context.image);
    }
}

/// Checks that the group has no members, and that no plan runs for `topics`.
fn check_idle<'a>(
    context: DecisionContext<'_>,
    group: &ShareGroup,
    mut topics: impl Iterator<Item = &'a Uuid>,
) -> Result<(), Fault> {
    if !group.members.is_empty() {
        return Err(Fault::NonEmptyGroup(context.group.clone()));
    }
    if topics.any(|topic| group.is_busy(topic, context.now.monotonic)) {
        return Err(Fault::ShareStateBusy(context.group.clone()));
    }
    Ok(())
}
