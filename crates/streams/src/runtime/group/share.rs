//! Shares as even as they can be, in which members keep what they have.

use super::lags::Lags;
use crate::runtime::topics::TaskId;
use ottla_host::CollectTree;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Tasks by the ids of members.
pub(super) type Shares = BTreeMap<String, BTreeSet<TaskId>>;

/// A member, as the leader knows it.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(super) struct Member {
    /// Its process, whose members have their state in common.
    pub(super) process: String,
    /// Tasks that it runs. No other member has them.
    pub(super) owned: BTreeSet<TaskId>,
}

/// Members by their ids.
pub(super) type Members = BTreeMap<String, Member>;

/// How many tasks members may have: all of them `least`, and so many one more.
#[derive(Clone, Copy)]
struct Room {
    least: usize,
    larger: usize,
}

impl Room {
    fn takes(self, size: usize) -> bool {
        size < self.least || size == self.least && self.larger > 0
    }

    fn add(&mut self, share: &mut BTreeSet<TaskId>, task: TaskId) {
        self.larger -= usize::from(share.len() == self.least);
        share.insert(task);
    }
}

/// Shares out tasks evenly, whoever runs them now. A task that its member cannot keep goes where the least of its state is missing.
pub(super) fn share(tasks: &[TaskId], members: &Members, lags: &Lags) -> Shares {
    let mut shares: Shares = members.keys().map(|member| (member.clone(), BTreeSet::new())).collect_tree();
    if members.is_empty() {
        return shares;
    }
    let mut room = Room { least: tasks.len() / members.len(), larger: tasks.len() % members.len() };
    let all: BTreeSet<TaskId> = tasks.iter().copied().collect_tree();
    // Members with the most tasks keep one more than the others if the tasks do not divide evenly.
    let mut by_size: Vec<(&String, &Member)> = members.iter().collect();
    by_size.sort_by_key(|(_, member)| Reverse(member.owned.len()));
    let takers: Vec<&Member> = members.values().filter(|member| room.takes(member.owned.len())).collect();
    for (id, member) in by_size {
        let owned = member.owned.intersection(&all).copied().collect_tree();
        let is_ready =
            |task| takers.iter().any(|other| other.process != member.process && lags.is_near(&other.process, task));
        let share = shares.entry(id.clone()).or_default();
        for task in spread(owned, &is_ready) {
            if room.takes(share.len()) {
                room.add(share, task);
            }
        }
    }
    let mut open: BTreeSet<TaskId> = all;
    open.retain(|task| !shares.values().any(|share| share.contains(task)));
    for needs_state in [true, false] {
        open.retain(|task| {
            let process = |member: &String| members[member].process.as_str();
            let fits = |(member, share): &(&String, &mut BTreeSet<TaskId>)| {
                room.takes(share.len()) && (!needs_state || lags.has_some(process(member), *task))
            };
            let of_group = |share: &BTreeSet<TaskId>| share.iter().filter(|known| known.group == task.group).count();
            let next = shares
                .iter_mut()
                .filter(fits)
                .min_by_key(|(member, share)| (lags.of(process(member), *task), share.len(), of_group(share)));
            let Some((_, share)) = next else { return true };
            room.add(share, *task);
            false
        });
    }
    shares
}

/// Orders tasks so that a first part has some of each sub-topology, and of each the ones for which no other member is ready.
fn spread(tasks: BTreeSet<TaskId>, is_ready: &dyn Fn(TaskId) -> bool) -> Vec<TaskId> {
    let mut tasks: Vec<(bool, TaskId)> = tasks.into_iter().map(|task| (is_ready(task), task)).collect();
    tasks.sort_by_key(|(is_ready, task)| (*is_ready, task.partition));
    let mut places: BTreeMap<usize, usize> = BTreeMap::new();
    let mut numbered: Vec<(usize, TaskId)> = Vec::new();
    for (_, task) in tasks {
        let place = places.entry(task.group).or_default();
        numbered.push((*place, task));
        *place += 1;
    }
    numbered.sort_by_key(|(place, task)| (*place, task.group));
    numbered.into_iter().map(|(_, task)| task).collect()
}
