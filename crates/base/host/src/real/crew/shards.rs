//! The crews of a process. With many processors there is a shard for every two of them, which is a crew on a small runtime.
//!
//! A shard has its own queue, epoll instance and timer wheel, so members of different shards write no common memory. Only as
//! many shards are in use as the load needs (`load.rs`), and a member that becomes ready is queued in one of those. While its
//! turns are long, the workers of the main runtime run them, so they are balanced over all processors. Each turn runs in
//! the context of a shard's runtime, by which sockets and timers follow their member.

use super::member::Member;
use super::watch::Watch;
use super::{ClientWork, Crew};
use crate::striped::spread;
use crate::tasks::{BoxFuture, TaskHandle};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use tokio::runtime::{Handle, Id, Runtime};

/// Processors for each shard, and the runners that share its backlog. A crew leaves its further runners asleep while no member
/// waits for long, so a larger shard would leave more processors idle.
const PROCESSORS: usize = 2;
/// Threads of a shard. The last one is a spare for the time when the others wait for a disk.
pub(in crate::real) const SHARD_THREADS: usize = PROCESSORS + 1;

/// Returns the number of shards beside `workers` threads. It is 0 where one crew on these threads is enough.
pub(in crate::real) fn shards_for(workers: usize) -> usize {
    if workers < 2 * PROCESSORS { 0 } else { workers / PROCESSORS }
}

/// The crew of the main runtime, and the shards.
#[derive(Debug)]
pub(in crate::real) struct Crews {
    /// If there are shards, it has only the turns of members with tasks of their own.
    pub(super) main: Arc<Crew>,
    pub(super) shards: Vec<Arc<Crew>>,
    /// Ids of the shards' runtimes. They are copied here because a crew's memory changes with each turn.
    ids: Vec<Id>,
    /// The first so many shards are in use; at least 1. The others still serve their queues, sockets and timers.
    in_use: AtomicUsize,
    /// Members that have ever joined.
    joined: AtomicU64,
    /// Members whose own tasks are running or ready.
    pub(super) on_workers: AtomicUsize,
    pub(super) watch: Watch,
}

impl Crews {
    /// Starts a crew on `main`, and one on each of `shards`.
    pub(in crate::real) fn start(main: &Handle, shards: &[Runtime]) -> Arc<Crews> {
        Arc::new(Crews {
            main: Crew::start(main, main.metrics().num_workers()),
            shards: shards.iter().map(|runtime| Crew::start(runtime.handle(), PROCESSORS)).collect(),
            ids: shards.iter().map(|runtime| runtime.handle().id()).collect(),
            in_use: AtomicUsize::new(1),
            joined: AtomicU64::new(0),
            on_workers: AtomicUsize::new(0),
            watch: Watch::default(),
        })
    }

    /// Gives `task` turns until it ends. Taking the shards in order would leave half of them idle if each client opened one
    /// connection to bootstrap and one to work.
    pub(in crate::real) fn join(
        self: &Arc<Self>,
        client: Option<ClientWork>,
        task: BoxFuture<'static, ()>,
    ) -> Arc<dyn TaskHandle> {
        Watch::start(self);
        Member::join(Arc::clone(self), self.joined.fetch_add(1, Ordering::Relaxed), client, task)
    }

    /// Returns whether each worker has one long turn to run and another one waiting.
    pub(super) fn are_workers_full(&self) -> bool {
        self.on_workers.load(Ordering::Relaxed) >= 2 * self.main.runners.len()
    }

    /// Returns the crew that the member with this number belongs to now.
    pub(super) fn of(&self, member: u64) -> &Crew {
        self.shards.get(spread(member, self.in_use.load(Ordering::Relaxed))).unwrap_or(&self.main)
    }

    pub(super) fn use_shards(&self, count: usize) {
        self.in_use.store(count.max(1), Ordering::Relaxed);
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Crew> {
        self.shards.iter().chain([&self.main]).map(Arc::as_ref)
    }

    /// Returns the runtime of the caller's shard, or None if the caller is not a member of one.
    pub(in crate::real) fn current(&self) -> Option<Handle> {
        Handle::try_current().ok().filter(|runtime| self.ids.contains(&runtime.id()))
    }

    /// Returns the runtimes of all shards.
    pub(in crate::real) fn runtimes(&self) -> impl Iterator<Item = &Handle> {
        self.shards.iter().map(|crew| &crew.runtime)
    }
}

#[cfg(test)]
mod tests;
