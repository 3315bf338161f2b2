//! The crews of a machine with many processors: one for every two of them, each on a small runtime of its own.
//!
//! A shard has its own queue, epoll instance and timer wheel, so members of different shards write no common memory. A member
//! stays in its shard. While it is heavy, the workers of the main runtime give it its turns, so long turns are balanced over
//! all processors. Each turn runs in the context of the shard's runtime, by which sockets and timers find the shard.

use super::Crew;
use crate::real::runtime::inside;
use crate::striped::spread;
use crate::tasks::{BoxFuture, TaskHandle};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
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

/// At least one shard.
#[derive(Debug)]
pub(in crate::real) struct Shards {
    crews: Vec<Arc<Crew>>,
    /// Ids of the crews' runtimes. They are copied here because a crew's memory changes with each turn.
    ids: Vec<Id>,
    /// Members that have ever joined.
    joined: AtomicU64,
}

impl Shards {
    /// Starts a crew on each of `runtimes`, whose heavy members run on `main`. Returns None if there are no runtimes.
    pub(in crate::real) fn start(main: &Handle, runtimes: &[Runtime]) -> Option<Arc<Shards>> {
        if runtimes.is_empty() {
            return None;
        }
        let main = Crew::start(main);
        let crews = runtimes.iter().map(|runtime| Crew::start_shard(runtime.handle(), PROCESSORS, &main)).collect();
        let ids = runtimes.iter().map(|runtime| runtime.handle().id()).collect();
        Some(Arc::new(Shards { crews, ids, joined: AtomicU64::new(0) }))
    }

    /// Gives `task` turns in one of the shards until it ends. Taking the shards in order would leave half of them idle if
    /// each client opened one connection to bootstrap and one to work.
    pub(in crate::real) fn join(&self, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        let crew = &self.crews[spread(self.joined.fetch_add(1, Ordering::Relaxed), self.crews.len())];
        crew.join(Box::pin(inside(crew.runtime.clone(), task)))
    }

    /// Returns the runtime of the caller's shard, or None if the caller is not a member of one.
    pub(in crate::real) fn current(&self) -> Option<Handle> {
        Handle::try_current().ok().filter(|runtime| self.ids.contains(&runtime.id()))
    }

    /// Returns the runtimes of all shards.
    pub(in crate::real) fn runtimes(&self) -> impl Iterator<Item = &Handle> {
        self.crews.iter().map(|crew| &crew.runtime)
    }
}

#[cfg(test)]
mod tests;
