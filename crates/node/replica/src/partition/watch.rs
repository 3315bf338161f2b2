//! Who hears of a partition's changes: waiting requests by a signal, fetch sessions in their list of ready partitions.
//!
//! An idle partition holds an empty list. A watcher registers first and looks at the partition then, so that no change is
//! missed between the two.

use crate::partition::Partition;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering, fence};
use tokio::sync::Notify;

/// What has changed of a partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    /// Its log has grown: followers have something to fetch.
    Grown,
    /// Its high watermark has moved: consumers have something to fetch.
    Committed,
    /// Its log start has moved.
    Trimmed,
    /// The log start of a follower has moved.
    FollowerTrimmed,
    /// Anything else, such as its leader, its epoch, its end.
    Other,
}

/// Hears of changes in the partitions that it watches.
pub trait Watcher: Send + Sync {
    /// The partition that is watched as `place` has changed. This is called while the partition is written, so it has to be
    /// short and may take only leaf locks.
    fn changed(&self, place: u32, change: Change);
}

/// Wakes one waiting request; one that waits for several partitions registers the same signal at each.
#[derive(Debug, Default)]
pub struct ChangeSignal {
    notify: Notify,
}

impl ChangeSignal {
    /// A signal that has not rung.
    #[must_use]
    pub fn new() -> Arc<ChangeSignal> {
        Arc::default()
    }

    /// Ends when it has rung since the last time; rings in between count as one.
    pub async fn rung(&self) {
        self.notify.notified().await;
    }
}

impl Watcher for ChangeSignal {
    fn changed(&self, _: u32, change: Change) {
        match change {
            Change::Committed | Change::FollowerTrimmed | Change::Other => self.notify.notify_one(),
            Change::Grown | Change::Trimmed => {}
        }
    }
}

struct Entry {
    watcher: Arc<dyn Watcher>,
    place: u32,
}

/// The watchers of a partition. `entries` comes before the locks of watchers in the lock order, and after all others.
#[derive(Default)]
pub(crate) struct Waiting {
    /// Notified when the queue has room again, when the journal holds more, after a sync or an assignment, and by [`Partition::ring`].
    pub(super) progress: Notify,
    any: AtomicBool,
    entries: Mutex<Vec<Entry>>,
}

impl Waiting {
    fn add(&self, entry: Entry) {
        let mut entries = self.entries.lock();
        entries.push(entry);
        self.any.store(true, Ordering::SeqCst);
        fence(Ordering::SeqCst);
    }

    fn remove(&self, watcher: &Arc<dyn Watcher>, place: u32) {
        let mut entries = self.entries.lock();
        let is_it = |entry: &Entry| entry.place == place && is_same(&entry.watcher, watcher);
        if let Some(at) = entries.iter().position(is_it) {
            entries.swap_remove(at);
        }
        if entries.is_empty() {
            *entries = Vec::new();
            self.any.store(false, Ordering::SeqCst);
        }
    }

    /// Reports a change to all watchers. Costs a fence and a load where there is none.
    pub(crate) fn tell(&self, change: Change) {
        // The change comes before the look at `any`, as a watcher sets `any` before it looks for changes: one of both sees
        // the other.
        fence(Ordering::SeqCst);
        if self.any.load(Ordering::SeqCst) {
            for entry in self.entries.lock().iter() {
                entry.watcher.changed(entry.place, change);
            }
        }
    }
}

fn is_same(one: &Arc<dyn Watcher>, other: &Arc<dyn Watcher>) -> bool {
    std::ptr::addr_eq(Arc::as_ptr(one), Arc::as_ptr(other))
}

/// A watcher at a partition. Dropping it ends the watch.
pub struct Watching {
    partition: Arc<Partition>,
    watcher: Arc<dyn Watcher>,
    place: u32,
}

impl Watching {
    pub(crate) fn new(partition: Arc<Partition>, watcher: Arc<dyn Watcher>, place: u32) -> Watching {
        partition.waiting.add(Entry { watcher: watcher.clone(), place });
        Watching { partition, watcher, place }
    }

    /// The partition.
    #[must_use]
    pub fn partition(&self) -> &Arc<Partition> {
        &self.partition
    }
}

impl Drop for Watching {
    fn drop(&mut self) {
        self.partition.waiting.remove(&self.watcher, self.place);
    }
}
