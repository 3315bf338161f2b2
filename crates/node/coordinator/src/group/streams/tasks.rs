//! Tasks, the roles in which a member runs them, and how far a member has restored their state.

use ottla_host::Monotonic;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// One partition of a subtopology.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct TaskId {
    /// Id of the subtopology.
    pub subtopology: Arc<str>,
    /// Index of the partition in each of its source topics.
    pub partition: i32,
}

/// What a member does with a task.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Role {
    /// It processes the records.
    Active,
    /// It follows the state, to take over after a failure.
    Standby,
    /// It restores the state, to take over as soon as it has caught up.
    Warmup,
}

impl Role {
    /// All roles, in the order of requests and records.
    pub const ALL: [Role; 3] = [Role::Active, Role::Standby, Role::Warmup];
}

/// Tasks by role.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Tasks([BTreeSet<TaskId>; 3]);

impl Tasks {
    /// Returns the tasks of one role.
    #[must_use]
    pub fn of(&self, role: Role) -> &BTreeSet<TaskId> {
        &self.0[role as usize]
    }

    /// Adds a task.
    pub fn insert(&mut self, role: Role, task: TaskId) {
        self.0[role as usize].insert(task);
    }

    /// Adds partitions of one subtopology.
    pub fn insert_all(&mut self, role: Role, subtopology: &str, partitions: &[i32]) {
        let subtopology: Arc<str> = subtopology.into();
        let task = |partition: &i32| TaskId { subtopology: Arc::clone(&subtopology), partition: *partition };
        self.0[role as usize].extend(partitions.iter().map(task));
    }

    /// Removes a task from all roles.
    pub fn remove(&mut self, task: &TaskId) {
        for tasks in &mut self.0 {
            tasks.remove(task);
        }
    }

    /// Returns the role of a task, or None if it is not among these.
    #[must_use]
    pub fn role(&self, task: &TaskId) -> Option<Role> {
        Role::ALL.into_iter().find(|role| self.of(*role).contains(task))
    }

    /// Returns every task with its role.
    pub fn iter(&self) -> impl Iterator<Item = (Role, &TaskId)> {
        Role::ALL.into_iter().flat_map(|role| self.of(role).iter().map(move |task| (role, task)))
    }

    /// Returns whether there is no task.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(BTreeSet::is_empty)
    }

    /// Returns whether `other` has each of these tasks in the same role.
    pub(super) fn is_subset(&self, other: &Tasks) -> bool {
        Role::ALL.into_iter().all(|role| self.of(role).is_subset(other.of(role)))
    }

    /// Returns whether `other` has none of these tasks in the same role.
    pub(super) fn is_disjoint(&self, other: &Tasks) -> bool {
        Role::ALL.into_iter().all(|role| self.of(role).is_disjoint(other.of(role)))
    }
}

/// Groups sorted tasks by subtopology, as requests and records list them.
pub fn by_subtopology<'a>(tasks: impl IntoIterator<Item = &'a TaskId>) -> Vec<(&'a Arc<str>, Vec<i32>)> {
    let mut lists: Vec<(&Arc<str>, Vec<i32>)> = Vec::new();
    for task in tasks {
        match lists.last_mut() {
            Some((subtopology, partitions)) if **subtopology == task.subtopology => partitions.push(task.partition),
            Some(_) | None => lists.push((&task.subtopology, vec![task.partition])),
        }
    }
    lists
}

/// For each task, a sum of offsets over its changelog partitions.
pub type TaskOffsets = BTreeMap<TaskId, i64>;

/// What a member has reported about the state of tasks. It is kept in memory only.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    /// How far it has restored. None if it never reports, as clients before Kafka 4.4.
    pub offsets: Option<Arc<TaskOffsets>>,
    /// Where the changelogs end.
    pub ends: Option<Arc<TaskOffsets>>,
    /// When each of its warm-ups has begun or last advanced. A heartbeat has none.
    pub advanced: BTreeMap<TaskId, Monotonic>,
}

impl Progress {
    /// Returns how far the member has restored a task.
    pub(super) fn offset(&self, task: &TaskId) -> Option<i64> {
        self.offsets.as_ref()?.get(task).copied()
    }

    /// Returns how many records the member still has to restore. Java reports an unknown sum as the largest number.
    pub(super) fn lag(&self, task: &TaskId) -> Option<i64> {
        let (offset, end) = (self.offset(task).unwrap_or(0), *self.ends.as_ref()?.get(task)?);
        (offset != i64::MAX && end != i64::MAX).then(|| end.saturating_sub(offset))
    }
}
