//! The disk work of metadata changes: logs to remove and to create. It runs on the threads of the log directories, so that the
//! task that follows the metadata goes on to the next change.
//!
//! A topic name is in at most one piece of work, and each piece removes before it creates. So the log of a re-created
//! topic never meets the directory of its predecessor. A change to a topic with unfinished work reaches its open partitions
//! at once, with its settings, and is applied again as a whole when that work has ended.

use super::Storage;
use super::lanes::{ByDir, Lanes};
use super::threads::on_directory_thread;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use ottla_host::{BoxFuture, CollectTree, Monotonic};
use ottla_metadata::Delta;
use ottla_replica::Partition;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// Time for which a change waits for its own disk work, if there is no other. Clients then find a small new topic ready.
const WAIT_MAX: Duration = Duration::from_millis(250);

/// The disk work of one change.
#[derive(Default)]
pub(super) struct DiskWork {
    /// The names of the topics in the other fields.
    pub(super) topics: BTreeSet<Arc<str>>,
    /// Partitions that are not served any more.
    pub(super) removed: Vec<Arc<Partition>>,
    pub(super) pending: ByDir,
}

/// The unfinished disk work. The task that follows the metadata owns it, so it does not change while a delta is applied.
#[derive(Default)]
pub(crate) struct DiskBacklog {
    /// Each piece of work returns the names of its topics.
    running: FuturesUnordered<BoxFuture<'static, BTreeSet<Arc<str>>>>,
    /// The topics of `running`, each with the time at which its work began.
    busy: BTreeMap<Arc<str>, Monotonic>,
    /// The earliest of those times.
    since: Option<Monotonic>,
    /// Topics that have changed while their names were busy.
    deferred: BTreeMap<Arc<str>, Uuid>,
}

impl DiskBacklog {
    /// Returns when the oldest unfinished work began.
    pub(crate) fn since(&self) -> Option<Monotonic> {
        self.since
    }

    /// Waits until a piece of work has ended, and returns the change that applies what had to wait for it. The future may be
    /// dropped at any time.
    pub(crate) async fn next_finished(&mut self) -> Delta {
        let Some(topics) = self.running.next().await else { return std::future::pending().await };
        for name in &topics {
            self.busy.remove(name);
        }
        self.since = self.busy.values().min().copied();
        Delta {
            created: topics.iter().filter_map(|name| self.deferred.remove(name)).collect_tree(),
            ..Delta::default()
        }
    }

    pub(super) fn is_busy(&self, topic: &str) -> bool {
        self.busy.contains_key(topic)
    }

    /// Notes that a busy topic is to be applied again.
    pub(super) fn defer(&mut self, name: &Arc<str>, id: Uuid) {
        self.deferred.insert(name.clone(), id);
    }
}

impl Storage {
    /// Starts the disk work of a change, and waits for it only briefly.
    pub(super) async fn start_work(self: &Arc<Self>, work: DiskWork, backlog: &mut DiskBacklog) {
        let DiskWork { topics, removed, pending } = work;
        if topics.is_empty() {
            return;
        }
        let begun = self.host.clock.monotonic();
        // The removals are queued now, so they precede the work of a shutdown on the same threads.
        let removals: Vec<_> = removed.into_iter().map(|partition| self.remove(partition)).collect();
        let storage = self.clone();
        let mut finished = Box::pin(async move {
            for removal in removals {
                removal.await;
            }
            storage.open_on(pending, Lanes::Own).await;
        });
        if backlog.running.is_empty() && self.host.within(WAIT_MAX, &mut finished).await.is_some() {
            return;
        }
        backlog.busy.extend(topics.iter().map(|name| (name.clone(), begun)));
        backlog.since.get_or_insert(begun);
        backlog.running.push(Box::pin(async move {
            finished.await;
            topics
        }));
    }

    /// Removes the logs of deleted topics that still wait for other disk work. Call it when the broker stops.
    pub(super) async fn remove_deleted(self: &Arc<Self>) {
        let deleted = std::mem::take(&mut *self.deleted.lock());
        if deleted.is_empty() {
            return;
        }
        // A thread may still be creating one of their logs.
        for dir in self.dirs() {
            on_directory_thread(&self.host, &dir, || ()).await;
        }
        let partitions: Vec<_> = deleted.iter().flat_map(|hosted| hosted.open().cloned()).collect();
        for partition in partitions {
            partition.delete();
            self.remove(partition).await;
        }
    }

    /// Queues the removal of a log on the thread of its directory.
    fn remove(self: &Arc<Self>, partition: Arc<Partition>) -> BoxFuture<'static, ()> {
        self.tell_removed(&partition);
        self.cleaner.forget(&partition);
        self.moves.forget(partition.view().name());
        let storage = self.clone();
        let unique = self.unique();
        let queued_in = partition.view().log_dir().clone();
        let work = move || {
            let (dir, deleted) = partition.delete_log(&unique, storage.host.clock.wall());
            match deleted {
                Ok(doomed) => storage.doom(&dir, doomed),
                Err(error) => dir.fail("rename the directory of a deleted partition", &error),
            }
            storage.release_place(&dir);
        };
        self.host.tasks.offload(queued_in.lane(), Box::new(work))
    }
}
