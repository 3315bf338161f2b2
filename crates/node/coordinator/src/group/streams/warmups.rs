//! Warm-ups: a task with state moves only when its next member has nearly restored that state.
//!
//! The log has only the final target assignment. A member's next step is derived from it, the current assignments and the
//! reported offsets, so there is no plan that a new coordinator could lose. Members may derive their steps from different
//! reports. That is safe, because reconciliation never hands out a task before its release, and it heals, because a
//! member whose step has changed raises the group epoch.

use super::assign::Participant;
use super::layout::Layout;
use super::settings::Settings;
use super::state::Member;
use super::tasks::{Role, TaskId, Tasks};
use ottla_host::{CollectTree, Monotonic};
use std::collections::BTreeMap;
use std::time::Duration;

/// The longest time between the reports of a member that warms a task up. Java would report only once a minute.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// A task that stays with its owner because its next member has not caught up.
struct Postponed<'a> {
    task: &'a TaskId,
    owner: &'a Member,
    next: &'a Member,
}

/// Returns the tasks that `member` should have now, on its way to `target`.
pub(super) fn step(
    (member, target): (&Member, &Tasks),
    participants: &[Participant<'_>],
    layout: &Layout,
    settings: &Settings,
    now: Monotonic,
) -> Tasks {
    let mut step = target.clone();
    if settings.warmups == 0 {
        return step;
    }
    // A task that has caught up occupies its place until it is active.
    let mut warming = participants.iter().map(warming_count).sum::<usize>();
    for Postponed { task, owner, next } in postponed(participants, layout, settings, now) {
        let role = match next.assigned.role(task) {
            Some(Role::Warmup) => Some(Role::Warmup),
            _ if warming < settings.warmups => {
                warming += 1;
                Some(Role::Warmup)
            }
            standby_or_nothing => standby_or_nothing,
        };
        // The owner's process cannot run a standby of the task yet.
        if member.process == owner.process || member.id == next.id {
            step.remove(task);
        }
        if member.id == owner.id {
            step.insert(Role::Active, task.clone());
        } else if let Some(role) = role.filter(|_| member.id == next.id) {
            step.insert(role, task.clone());
        }
    }
    step
}

/// Returns how often a member is to report its offsets.
pub(super) fn report_interval(member: &Member, settings: &Settings) -> Duration {
    let is_warming = !member.assigned.of(Role::Warmup).is_empty();
    if is_warming { settings.task_offset_interval.min(REPORT_INTERVAL) } else { settings.task_offset_interval }
}

/// Returns how many tasks of its target the participant is warming up.
fn warming_count(participant: &Participant<'_>) -> usize {
    let warmups = participant.member.assigned.of(Role::Warmup);
    participant.target.map_or(0, |target| warmups.intersection(target.of(Role::Active)).count())
}

fn postponed<'a>(
    participants: &[Participant<'a>],
    layout: &Layout,
    settings: &Settings,
    now: Monotonic,
) -> Vec<Postponed<'a>> {
    let owned = |one: &Participant<'a>| {
        let member = one.member;
        member.assigned.of(Role::Active).iter().map(move |task| (task, member))
    };
    let owners: BTreeMap<&TaskId, &Member> = participants.iter().flat_map(owned).collect_tree();
    let mut postponed = Vec::new();
    for next in participants {
        for task in next.target.into_iter().flat_map(|target| target.of(Role::Active)) {
            // Members of one process share their state directory.
            let Some(owner) = owners.get(task).filter(|owner| owner.process != next.member.process) else { continue };
            if layout.is_stateful(task) && !is_ready(next, task, settings) && !is_stuck(next, task, settings, now) {
                postponed.push(Postponed { task, owner, next: next.member });
            }
        }
    }
    postponed
}

/// Returns whether a task may move to `next` now. A member that never reports offsets gets its tasks at once.
fn is_ready(next: &Participant<'_>, task: &TaskId, settings: &Settings) -> bool {
    let Some(progress) = next.progress else { return false };
    let assigned = &next.member.assigned;
    if progress.offsets.is_none() {
        // A member with a warm-up task has reported to an earlier coordinator.
        return assigned.of(Role::Warmup).is_empty();
    }
    assigned.role(task).is_some() && progress.lag(task).is_some_and(|lag| lag <= settings.acceptable_lag)
}

/// Returns whether a warm-up without a known lag has not advanced for three reports. It may have nothing to restore, and Java
/// repeats no unchanged report, not even for a new coordinator. The task then moves, as every task does in Kafka.
fn is_stuck(next: &Participant<'_>, task: &TaskId, settings: &Settings, now: Monotonic) -> bool {
    let advanced =
        next.progress.filter(|progress| progress.lag(task).is_none()).and_then(|progress| progress.advanced.get(task));
    advanced.is_some_and(|time| now.since(*time) / 3 >= settings.heartbeat.max(REPORT_INTERVAL))
}
