//! What the threads of a process know of each other's tasks while these move.

use crate::runtime::topics::TaskId;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};

/// The tasks of this process that run, and those that wait for their state.
///
/// A task that is far behind its changelog is brought near the end by a thread that follows changelogs, while the worker goes on
/// with its other tasks. Each record still counts once:
/// - Only one thread at a time can write the rows of a task, because it holds the lease on them.
/// - The follower reads committed records only, and writes rows together with the offset up to which they have the changelog.
/// - It decides nothing. The worker that opens the task asks for the end of the changelog, after the group has given it the task
///   and the member before it can write no more, and reads what is left up to there before the task gets its first record.
#[derive(Default)]
pub(in crate::runtime) struct Moves(Mutex<Known>);

/// No other lock is taken under that of these.
#[derive(Default)]
struct Known {
    running: BTreeSet<TaskId>,
    /// With how many changes of their state are missing.
    restoring: BTreeMap<TaskId, i64>,
    /// Tasks whose changelogs are followed, once their ends are known.
    followed: BTreeMap<TaskId, Progress>,
    /// Workers that lead the group and have seen tasks wait for state on their next instance.
    leading: BTreeSet<usize>,
    /// Workers whose first assignment leaves some tasks without a member.
    with_orphans: BTreeSet<usize>,
}

/// How far the changelogs of a task are read. Several changelogs count as their sum.
#[derive(Clone, Copy, Default, Debug)]
pub(in crate::runtime) struct Progress {
    pub(in crate::runtime) reached: i64,
    pub(in crate::runtime) end: i64,
}

impl Moves {
    /// A worker runs these tasks from now on, with all of their state.
    pub(in crate::runtime) fn run(&self, tasks: impl IntoIterator<Item = TaskId>) {
        self.0.lock().running.extend(tasks);
    }

    /// A worker does not have the task any more.
    pub(in crate::runtime) fn end(&self, task: TaskId) {
        let mut known = self.0.lock();
        known.running.remove(&task);
        known.restoring.remove(&task);
    }

    /// Returns the tasks that run.
    pub(in crate::runtime) fn running(&self) -> BTreeSet<TaskId> {
        self.0.lock().running.clone()
    }

    /// A worker waits for the state of a task, whose rows it has let go. So many changes are missing.
    pub(in crate::runtime) fn restore(&self, task: TaskId, lag: i64) {
        let mut known = self.0.lock();
        known.running.remove(&task);
        known.restoring.insert(task, lag);
    }

    /// So many changes of the state of a task are still missing.
    pub(super) fn note_lag(&self, task: TaskId, lag: i64) {
        self.0.lock().restoring.entry(task).and_modify(|known| *known = lag);
    }

    /// The state of a task is near the end of its changelogs, and its rows are let go.
    pub(super) fn restored(&self, task: TaskId) {
        self.0.lock().restoring.remove(&task);
    }

    /// Returns the tasks whose workers wait for their state, with how many changes are missing.
    pub(in crate::runtime) fn restoring(&self) -> BTreeMap<TaskId, i64> {
        self.0.lock().restoring.clone()
    }

    /// A follower has got this far with a task, or has let it go.
    pub(super) fn note_followed(&self, task: TaskId, progress: Option<Progress>) {
        let mut known = self.0.lock();
        match progress {
            Some(progress) => known.followed.insert(task, progress),
            None => known.followed.remove(&task),
        };
    }

    /// Returns the tasks whose changelogs are followed.
    pub(in crate::runtime) fn followed(&self) -> BTreeMap<TaskId, Progress> {
        self.0.lock().followed.clone()
    }

    /// A worker has shared out the tasks of the group. `is_warming` says whether some wait for their state.
    pub(in crate::runtime) fn lead(&self, worker: usize, is_warming: bool) {
        let mut known = self.0.lock();
        if is_warming {
            known.leading.insert(worker)
        } else {
            known.leading.remove(&worker)
        };
    }

    pub(in crate::runtime) fn note_orphans(&self, worker: usize, has_orphans: bool) {
        let mut known = self.0.lock();
        if has_orphans {
            known.with_orphans.insert(worker)
        } else {
            known.with_orphans.remove(&worker)
        };
    }

    pub(in crate::runtime) fn has_orphans(&self, worker: usize) -> bool {
        self.0.lock().with_orphans.contains(&worker)
    }

    /// Whether a worker has to have the group look at such tasks again.
    pub(in crate::runtime) fn has_to_probe(&self, worker: usize) -> bool {
        self.0.lock().leading.contains(&worker)
    }
}
