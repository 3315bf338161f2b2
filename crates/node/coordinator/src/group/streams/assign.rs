//! The assignor `sticky`: members get equally many active tasks, and tasks stay where their state is.
//!
//! An active task stays with its member, else goes to its most advanced replica, else to the member with the least load.
//! Standby tasks go to other processes and, unlike in Kafka, to processes with other rack tags.

use super::layout::Layout;
use super::settings::Settings;
use super::state::Member;
use super::tasks::{Progress, Role, TaskId, Tasks};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A member with all that is known about it.
#[derive(Clone, Copy)]
pub(super) struct Participant<'a> {
    pub member: &'a Member,
    /// Its share of the latest target assignment, if it has one.
    pub target: Option<&'a Tasks>,
    /// None if it has sent no heartbeat to this coordinator.
    pub progress: Option<&'a Progress>,
}

/// What ties a task to a member, strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tie {
    Active,
    /// It is a standby or warm-up task there, restored up to this offset.
    Replica(Reverse<i64>),
    /// It has left state on the member's disk, up to this offset.
    OnDisk(Reverse<i64>),
    /// The previous target assignment has it there.
    Promised,
}

/// Returns the target assignment of each participant.
pub(super) fn assign(participants: &[Participant<'_>], layout: &Layout, settings: &Settings) -> Vec<Tasks> {
    if participants.is_empty() {
        return Vec::new();
    }
    let mut board = Board::new(participants);
    let tasks: Vec<TaskId> = layout.tasks().collect();
    board.place_active(&tasks);
    let stateful: Vec<&TaskId> = tasks.iter().filter(|task| layout.is_stateful(task)).collect();
    let standbys = settings.standbys.min(board.processes.len() - 1);
    board.place_standbys(&stateful, standbys, &settings.tags);
    board.tasks
}

/// An assignment in the making. Members and processes are named by their index.
struct Board<'a> {
    participants: &'a [Participant<'a>],
    /// The members that each task has ties to, strongest first.
    ties: BTreeMap<&'a TaskId, Vec<(Tie, usize)>>,
    process_of: Vec<usize>,
    processes: Vec<Process>,
    tasks: Vec<Tasks>,
    loads: Vec<usize>,
    /// The members that have got each task so far.
    placed: BTreeMap<TaskId, Vec<usize>>,
}

#[derive(Clone, Copy, Default)]
struct Process {
    members: usize,
    tasks: usize,
}

/// Limits the members to equal shares: all may have `even` tasks, and `extra` of them one more.
struct Quota {
    even: usize,
    extra: usize,
}

impl Quota {
    fn new(tasks: usize, loads: &[usize]) -> Quota {
        let even = tasks / loads.len();
        Quota { even, extra: (tasks % loads.len()).saturating_sub(loads.iter().filter(|load| **load > even).count()) }
    }

    /// Returns whether a member with this load may get one more task, and counts the task if so.
    fn admits(&mut self, load: usize) -> bool {
        let is_extra = load == self.even && self.extra > 0;
        self.extra -= usize::from(is_extra);
        load < self.even || is_extra
    }
}

impl<'a> Board<'a> {
    fn new(participants: &'a [Participant<'a>]) -> Board<'a> {
        let mut indexes: BTreeMap<&str, usize> = BTreeMap::new();
        let mut process_of = Vec::with_capacity(participants.len());
        for participant in participants {
            let next = indexes.len();
            process_of.push(*indexes.entry(&participant.member.process).or_insert(next));
        }
        let mut processes = vec![Process::default(); indexes.len()];
        process_of.iter().for_each(|process| processes[*process].members += 1);
        Board {
            participants,
            ties: ties(participants),
            process_of,
            processes,
            tasks: vec![Tasks::default(); participants.len()],
            loads: vec![0; participants.len()],
            placed: BTreeMap::new(),
        }
    }

    fn place(&mut self, member: usize, role: Role, task: &TaskId) {
        self.tasks[member].insert(role, task.clone());
        self.loads[member] += 1;
        self.processes[self.process_of[member]].tasks += 1;
        self.placed.entry(task.clone()).or_default().push(member);
    }

    fn tied(&self, task: &TaskId) -> impl Iterator<Item = (Tie, usize)> + use<'_, 'a> {
        self.ties.get(task).into_iter().flatten().copied()
    }

    fn placed(&self, task: &TaskId) -> &[usize] {
        self.placed.get(task).map_or(&[], Vec::as_slice)
    }

    /// Orders members by their own load, then by the load per member of their process.
    fn load(&self, member: usize) -> (usize, usize) {
        let process = self.processes[self.process_of[member]];
        (self.loads[member], process.tasks * 1024 / process.members)
    }

    fn place_active(&mut self, tasks: &[TaskId]) {
        let mut quota = Quota::new(tasks.len(), &self.loads);
        // A member above its share gives up the tasks that are on their way already, then those with a replica. Sorting
        // by partition makes it give up equally many of each subtopology.
        let mut by_claim: Vec<&TaskId> = tasks.iter().collect();
        by_claim.sort_by_cached_key(|task| (self.is_leaving(task), self.has_replica(task), task.partition));
        for task in &by_claim {
            let owner = self.tied(task).find(|(tie, _)| *tie == Tie::Active).map(|(_, member)| member);
            if let Some(owner) = owner.filter(|owner| quota.admits(self.loads[*owner])) {
                self.place(owner, Role::Active, task);
            }
        }
        by_claim.retain(|task| self.placed(task).is_empty());
        // A task that warms up gets its place before a task with a weaker tie takes it.
        by_claim.sort_by_cached_key(|task| self.tied(task).map(|(tie, _)| tie).find(|tie| *tie != Tie::Active));
        for task in by_claim {
            let heir = self.tied(task).find(|(_, member)| quota.admits(self.loads[*member]));
            if let Some((_, heir)) = heir {
                self.place(heir, Role::Active, task);
            }
        }
        for task in tasks {
            if self.placed(task).is_empty() {
                let member = (0..self.loads.len()).min_by_key(|member| self.load(*member));
                self.place(member.expect("a board has members"), Role::Active, task);
            }
        }
    }

    /// Returns whether the previous target assignment takes the task from its active member.
    fn is_leaving(&self, task: &TaskId) -> bool {
        let keeps =
            |member: usize| self.participants[member].target.is_some_and(|to| to.of(Role::Active).contains(task));
        self.tied(task).any(|(tie, member)| tie == Tie::Active && !keeps(member))
    }

    fn has_replica(&self, task: &TaskId) -> bool {
        self.tied(task).any(|(tie, _)| matches!(tie, Tie::Replica(_)))
    }

    /// Gives each task `count` standbys. There are more processes than that.
    fn place_standbys(&mut self, tasks: &[&TaskId], count: usize, tags: &[String]) {
        let mut quota = Quota::new(self.loads.iter().sum::<usize>() + tasks.len() * count, &self.loads);
        for task in tasks {
            while self.placed(task).len() <= count {
                let least = || (0..self.loads.len()).filter_map(|member| self.overlap(member, task, tags)).min();
                let best = if tags.is_empty() { Some(0) } else { least() };
                let mut suitable = self.tied(task).filter(|(_, member)| self.overlap(*member, task, tags) == best);
                let Some((_, member)) = suitable.find(|(_, member)| quota.admits(self.loads[*member])) else { break };
                drop(suitable);
                self.place(member, Role::Standby, task);
            }
        }
        for task in tasks {
            while self.placed(task).len() <= count {
                let ranked = |member| Some((self.overlap(member, task, tags)?, self.load(member), member));
                let (.., member) = (0..self.loads.len()).filter_map(ranked).min().expect("a process lacks the task");
                self.place(member, Role::Standby, task);
            }
        }
    }

    /// Returns how many rack tags a member shares with the members that have got the task, or None if its process has
    /// got the task. A tag that the member lacks counts as shared.
    fn overlap(&self, member: usize, task: &TaskId, tags: &[String]) -> Option<usize> {
        let others = self.placed(task);
        if others.iter().any(|other| self.process_of[*other] == self.process_of[member]) {
            return None;
        }
        let value = |member: usize, tag: &str| self.participants[member].member.tags.get(tag);
        let is_shared = |tag: &&String| {
            value(member, tag).is_none_or(|own| others.iter().any(|other| value(*other, tag) == Some(own)))
        };
        Some(tags.iter().filter(is_shared).count())
    }
}

fn ties<'a>(participants: &[Participant<'a>]) -> BTreeMap<&'a TaskId, Vec<(Tie, usize)>> {
    let mut ties: BTreeMap<&TaskId, Vec<(Tie, usize)>> = BTreeMap::new();
    for (at, Participant { member, target, progress }) in participants.iter().copied().enumerate() {
        let offset = |task| Reverse(progress.and_then(|progress| progress.offset(task)).unwrap_or(0));
        let held = member.assigned.iter().map(|(role, task)| match role {
            Role::Active => (task, Tie::Active),
            Role::Standby | Role::Warmup => (task, Tie::Replica(offset(task))),
        });
        let reported = progress.and_then(|progress| progress.offsets.as_deref()).into_iter().flatten();
        let on_disk = reported.map(|(task, offset)| (task, Tie::OnDisk(Reverse(*offset))));
        let promised = target.into_iter().flat_map(Tasks::iter).map(|(_, task)| (task, Tie::Promised));
        for (task, tie) in held.chain(on_disk).chain(promised) {
            ties.entry(task).or_default().push((tie, at));
        }
    }
    ties.values_mut().for_each(|ties| ties.sort_unstable());
    ties
}
