//! Who runs which task and who follows it: the decision of the group's leader.
//!
//! ```text
//! even shares ─► tasks stay where their state is ─► standbys, warm-ups ─► tasks that move wait until they are given up
//! ```

use super::hosts::Instance;
use super::lags::Lags;
use super::share::{Member, Members, Shares, share};
use super::standbys;
use crate::runtime::topics::TaskId;
use ottla_host::CollectTree;
use std::collections::BTreeSet;

/// How many instances follow tasks.
#[derive(Clone, Copy, Debug)]
pub(super) struct Copies {
    /// For each task (`num.standby.replicas`).
    pub(super) standbys: usize,
    /// For all tasks together, in order to take them over (`max.warmup.replicas`).
    pub(super) warmups: usize,
}

/// The tasks of an application.
pub(super) struct Tasks {
    pub(super) all: Vec<TaskId>,
    /// Those whose changelogs can be followed.
    pub(super) followed: Vec<TaskId>,
}

/// What the leader has decided.
pub(super) struct Plan {
    /// What each member runs from now on. A task that moves is nobody's until its member has given it up: that one joins again
    /// then, and the task is shared out.
    pub(super) shares: Shares,
    /// Whether tasks are not where they belong, because their state is not there yet.
    pub(super) is_warming: bool,
}

/// A task that has to wait until its next member has its state.
struct Warmup {
    member: String,
    task: TaskId,
}

/// Decides, and tells `instances` what they run and follow. They are those of `members`, in the same order.
pub(super) fn plan(tasks: &Tasks, members: &Members, instances: &mut [Instance], lags: &Lags, copies: Copies) -> Plan {
    let mut shares = share(&tasks.all, members, lags);
    let warmups = stay_with_state(&mut shares, members, lags);
    for (instance, share) in instances.iter_mut().zip(shares.values()) {
        (instance.tasks, instance.standbys) = (share.clone(), BTreeSet::new());
    }
    let has_state = |process: &str, task| lags.has_some(process, task);
    standbys::choose(instances, &has_state, &tasks.followed, copies.standbys);
    let ids: Vec<&String> = members.keys().collect();
    let mut left = copies.warmups;
    for Warmup { member, task } in &warmups {
        let process = &members[member].process;
        let follows = |instance: &Instance| instance.process == *process && instance.standbys.contains(task);
        if left > 0 && !instances.iter().any(follows) {
            left -= 1;
            let at = ids.iter().position(|id| *id == member);
            if let Some(next) = at.and_then(|at| instances.get_mut(at)) {
                next.standbys.insert(*task);
            }
        }
    }
    for ((id, share), instance) in shares.iter_mut().zip(instances) {
        let is_run = |task: &TaskId| members.iter().any(|(other, member)| other != id && member.owned.contains(task));
        let moving: BTreeSet<TaskId> = share.iter().filter(|task| is_run(task)).copied().collect_tree();
        share.retain(|task| !moving.contains(task));
        instance.tasks.clone_from(share);
        // The next member follows the task until it gets it.
        instance.standbys.extend(moving.into_iter().filter(|task| tasks.followed.contains(task)));
    }
    Plan { shares, is_warming: !warmups.is_empty() }
}

/// Gives tasks whose state is far behind at their new member to the one that lacks the least of it: the one that runs the task, if
/// there is one. Returns what the new members have to build up, the nearest first, so that they finish what they have begun.
fn stay_with_state(shares: &mut Shares, members: &Members, lags: &Lags) -> Vec<Warmup> {
    // What is near enough counts as complete.
    let lack = |member: &Member, task| {
        if lags.is_near(&member.process, task) { 0 } else { lags.of(&member.process, task) }
    };
    let mut warmups = Vec::new();
    for (member, share) in shares.clone() {
        for task in share {
            let lacks = lack(&members[&member], task);
            let best = members.iter().filter(|(_, other)| lack(other, task) < lacks);
            let best = best.min_by_key(|(id, other)| {
                (lack(other, task), !other.owned.contains(&task), shares.get(*id).map_or(0, BTreeSet::len))
            });
            let Some((best, _)) = best else { continue };
            shares.entry(member.clone()).or_default().remove(&task);
            shares.entry(best.clone()).or_default().insert(task);
            warmups.push((lacks, Warmup { member: member.clone(), task }));
        }
    }
    warmups.sort_by_key(|(lacks, warmup)| (*lacks, warmup.task));
    warmups.into_iter().map(|(_, warmup)| warmup).collect()
}

#[cfg(test)]
mod tests;
