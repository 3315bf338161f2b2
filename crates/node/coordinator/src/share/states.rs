//! The share partitions of one coordinator, and how changes are applied to them.

use super::combine::{add, combine};
use super::command::{ShareKey, StateBatch, UNRESOLVED};
use ottla_host::{CollectTree, Monotonic};
use ottla_metadata::Image;
use ottla_wire::Uuid;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// An epoch or a count that is not known.
pub(super) const UNKNOWN: i32 = -1;

/// The fields that a ShareSnapshot record and a ShareUpdate record have in common.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Progress {
    pub(super) snapshot_epoch: i32,
    pub(super) leader_epoch: i32,
    pub(super) start: i64,
    pub(super) complete_count: i32,
    pub(super) batches: Vec<StateBatch>,
}

/// The value of a ShareSnapshot record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Snapshot {
    pub(super) progress: Progress,
    pub(super) state_epoch: i32,
    /// When a request last caused a snapshot, in ms since 1970.
    pub(super) created_ms: i64,
    /// When the snapshot was written, in ms since 1970.
    pub(super) written_ms: i64,
}

/// A change of the share coordinator's state.
#[derive(Clone, Debug)]
pub enum Change {
    /// A record that replaces the state of a share partition; None is a tombstone.
    Snapshot(ShareKey, Option<Snapshot>),
    /// A record that is combined with the state of a share partition.
    Update(ShareKey, Progress),
    /// Volatile: the snapshot before this change is an initialization with this start offset.
    Initialized(ShareKey, i64),
    /// Volatile: a leader has read the state since its initialization.
    Read(ShareKey),
    /// Volatile: newer metadata has arrived at this time.
    Image(Arc<Image>, Monotonic),
    /// Volatile: the state of all deleted topics is deleted.
    Swept,
}

/// One share partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct State {
    /// The last snapshot, combined with the updates after it.
    pub(super) current: Snapshot,
    /// Update records since the last snapshot.
    pub(super) updates: usize,
    /// The highest leader epoch in any record. An initialization resets only the epoch in `current`.
    pub(super) fence: i32,
    /// Volatile: the start offset of the last initialization that this coordinator has decided.
    pub(super) initial_start: Option<i64>,
    /// Volatile: no leader has read the state since this coordinator has initialized it.
    pub(super) is_unread: bool,
}

/// The share partitions of one partition of `__share_group_state`.
pub(super) struct States {
    pub(super) all: BTreeMap<ShareKey, State>,
    pub(super) image: Arc<Image>,
    /// Deleted topics that still have state here.
    pub(super) deleted: BTreeSet<Uuid>,
    /// When the state of `deleted` is deleted.
    pub(super) sweep_at: Option<Monotonic>,
}

impl States {
    pub(super) fn new(image: Arc<Image>) -> States {
        States { all: BTreeMap::new(), image, deleted: BTreeSet::new(), sweep_at: None }
    }

    pub(super) fn replay(&mut self, change: Change) {
        match change {
            Change::Snapshot(key, Some(snapshot)) => self.replace(key, snapshot),
            Change::Snapshot(key, None) => drop(self.all.remove(&key)),
            Change::Update(key, update) => self.update(key, update),
            Change::Initialized(key, start) => {
                if let Some(state) = self.all.get_mut(&key) {
                    state.initial_start = Some(start);
                    state.is_unread = true;
                }
            }
            Change::Read(key) => drop(self.all.entry(key).and_modify(|state| state.is_unread = false)),
            Change::Image(image, now) => self.follow(image, now),
            Change::Swept => (self.deleted, self.sweep_at) = (BTreeSet::new(), None),
        }
    }

    fn replace(&mut self, key: ShareKey, mut current: Snapshot) {
        let progress = &mut current.progress;
        // The bytes come from the log, so their order is not trusted.
        progress.batches = combine(&progress.batches, &[], progress.start);
        let former = self.all.get(&key);
        let fence = former.map_or(UNKNOWN, |former| former.fence).max(progress.leader_epoch);
        let same_epoch = former.filter(|former| former.current.state_epoch == current.state_epoch);
        let initial_start = same_epoch.and_then(|former| former.initial_start);
        let is_unread = same_epoch.is_some_and(|former| former.is_unread);
        self.all.insert(key, State { current, updates: 0, fence, initial_start, is_unread });
    }

    fn update(&mut self, key: ShareKey, update: Progress) {
        let Some(state) = self.all.get_mut(&key) else {
            // The log starts behind this share partition's older snapshot. A newer snapshot or a tombstone follows.
            return self
                .replace(key, Snapshot { progress: update, state_epoch: UNKNOWN, created_ms: 0, written_ms: 0 });
        };
        let progress = &mut state.current.progress;
        if update.start != UNRESOLVED {
            progress.start = update.start;
        }
        if update.leader_epoch != UNKNOWN {
            progress.leader_epoch = update.leader_epoch;
        }
        progress.complete_count = update.complete_count;
        add(&mut progress.batches, &update.batches, progress.start);
        state.fence = state.fence.max(update.leader_epoch);
        state.updates += 1;
    }

    /// Notes the topics that the new image has lost. A topic that neither image has may just be newer than both.
    fn follow(&mut self, image: Arc<Image>, now: Monotonic) {
        let changes = image.topic_changes(&self.image);
        let lost: BTreeSet<Uuid> = changes.iter().filter_map(|change| Some(change.deleted()?.id)).collect_tree();
        if !lost.is_empty() {
            self.deleted.extend(self.all.keys().map(|key| key.topic).filter(|topic| lost.contains(topic)));
        }
        if !self.deleted.is_empty() {
            self.sweep_at.get_or_insert(now);
        }
        self.image = image;
    }
}
