//! Which snapshots leave the table's metadata.

use crate::format::metadata::{Metadata, Snapshot};
use ottla_host::CollectTree;
use std::collections::BTreeSet;

/// The most snapshots, because each commit writes them all.
const SNAPSHOTS_MAX: usize = 500;
/// So many remain when that limit is passed.
const SNAPSHOTS_KEPT: usize = 450;

pub(crate) struct Expiry {
    pub(crate) expired: Vec<Snapshot>,
    /// The kept snapshots that may have files of the expired ones.
    pub(crate) witnesses: Vec<Snapshot>,
    /// When the files that only the expired snapshots have may be deleted.
    pub(crate) due_ms: i64,
}

/// Returns the snapshots that were replaced at least `retention_ms` ago. They go in batches, because each batch is a commit.
pub(crate) fn expiry(metadata: &Metadata, retention_ms: i64, now_ms: i64) -> Option<Expiry> {
    let mut all: Vec<&Snapshot> = metadata.snapshots.iter().collect();
    all.sort_by_key(|snapshot| snapshot.sequence_number);
    let protected = protected(metadata);
    let free: Vec<&[&Snapshot]> = all.windows(2).filter(|pair| !protected.contains(&pair[0].snapshot_id)).collect();
    let replaced_before =
        |age_ms: i64| free.iter().take_while(|pair| pair[1].timestamp_ms <= now_ms.saturating_sub(age_ms)).count();
    let surplus = if free.len() >= SNAPSHOTS_MAX { free.len() - SNAPSHOTS_KEPT } else { 0 };
    if surplus == 0 && replaced_before(retention_ms.saturating_add(retention_ms / 8)) == 0 {
        return None;
    }
    let gone = &free[..surplus.max(replaced_before(retention_ms))];
    let due_ms = gone.iter().map(|pair| pair[1].timestamp_ms).max()?.saturating_add(retention_ms);
    let ids: BTreeSet<i64> = gone.iter().map(|pair| pair[0].snapshot_id).collect_tree();
    let is_kept = |snapshot: &&&Snapshot| !ids.contains(&snapshot.snapshot_id);
    // A snapshot whose parent is kept has an older file only if that parent has it, or if a program has added it again.
    let is_witness = |snapshot: &&&Snapshot| {
        let has_kept_parent =
            snapshot.parent_snapshot_id.is_some_and(|id| !ids.contains(&id) && metadata.snapshot(id).is_some());
        !has_kept_parent
            || super::names::written_ms(&snapshot.manifest_list).is_none()
            || snapshot.sequence_number < gone[gone.len() - 1][0].sequence_number
    };
    let witnesses = all.iter().filter(is_kept).filter(is_witness).map(|snapshot| (*snapshot).clone()).collect();
    Some(Expiry { expired: gone.iter().map(|pair| pair[0].clone()).collect(), witnesses, due_ms })
}

/// Returns the heads of `main`, of branches and of tags.
fn protected(metadata: &Metadata) -> BTreeSet<i64> {
    let named = metadata.refs.values().filter_map(|reference| reference["snapshot-id"].as_i64());
    named.chain(metadata.current().map(|current| current.snapshot_id)).collect_tree()
}
