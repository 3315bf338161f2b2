//! Checkpoints: a snapshot of every share partition, after which the older records of the log are superseded.
//!
//! `__share_group_state` is not compacted. The broker notes the log end, requests page after page, and then deletes the
//! records below the noted end. Each share partition with a record below that end is in the map when its page is
//! decided, or its tombstone is in the log. So the rest of the log holds the whole state.

use super::command::ShareKey;
use super::states::{Change, Progress, Snapshot, State, States};
use ottla_host::WallClock;
use std::ops::Bound;

/// A page ends once its records have about this size, so that they fit into one record batch.
const PAGE_BYTES: usize = 128 << 10;
/// The bytes of a snapshot record without its group id and its state batches.
const RECORD_BYTES: usize = 110;
/// The bytes of one state batch.
const BATCH_BYTES: usize = 20;

/// Returns the snapshots of the share partitions after `after`, and the key after which the next page begins.
pub(super) fn page(states: &States, after: Option<&ShareKey>, now: WallClock) -> (Vec<Change>, Option<ShareKey>) {
    let from = after.map_or(Bound::Unbounded, Bound::Excluded);
    let (mut changes, mut bytes, mut last) = (Vec::new(), 0, None::<&ShareKey>);
    for (key, state) in states.all.range::<ShareKey, _>((from, Bound::Unbounded)) {
        bytes += RECORD_BYTES + key.group.len() + BATCH_BYTES * state.current.progress.batches.len();
        if bytes > PAGE_BYTES && last.is_some() {
            return (changes, last.cloned());
        }
        // The topic may have been deleted while this partition had no coordinator.
        let exists = states.image.topic_by_id(&key.topic).is_some();
        changes.push(Change::Snapshot(key.clone(), exists.then(|| snapshot(state, now))));
        last = Some(key);
    }
    (changes, None)
}

fn snapshot(state: &State, now: WallClock) -> Snapshot {
    let current = state.current.clone();
    let snapshot_epoch = current.progress.snapshot_epoch.wrapping_add(1);
    // The record that has set the fence is about to be deleted.
    let progress = Progress { snapshot_epoch, leader_epoch: state.fence, ..current.progress };
    Snapshot { progress, written_ms: now.0, ..current }
}
