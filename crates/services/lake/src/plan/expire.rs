//! Which snapshots leave the table's metadata.

use crate::format::metadata::{MAIN, Metadata, Snapshot};
use ottla_host::CollectTree;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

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
    let by_id: BTreeMap<i64, &Snapshot> = all.iter().map(|snapshot| (snapshot.snapshot_id, *snapshot)).collect_tree();
    let protected = protected(metadata, &by_id, now_ms);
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
            snapshot.parent_snapshot_id.is_some_and(|id| !ids.contains(&id) && by_id.contains_key(&id));
        !has_kept_parent
            || super::names::written_ms(&snapshot.manifest_list).is_none()
            || snapshot.sequence_number < gone[gone.len() - 1][0].sequence_number
    };
    let witnesses = all.iter().filter(is_kept).filter(is_witness).map(|snapshot| (*snapshot).clone()).collect();
    Some(Expiry { expired: gone.iter().map(|pair| pair[0].clone()).collect(), witnesses, due_ms })
}

/// Returns the snapshots that the retention policy of Iceberg's specification keeps, as far as the table states one.
fn protected(metadata: &Metadata, by_id: &BTreeMap<i64, &Snapshot>, now_ms: i64) -> BTreeSet<i64> {
    let main = metadata.current().map(|current| metadata.main_at(current.snapshot_id));
    let named = metadata.refs.iter().map(|(name, reference)| (name.as_str(), reference));
    let mut kept = BTreeSet::new();
    for (name, reference) in named.chain(main.as_ref().map(|main| (MAIN, main))) {
        let Some(head) = reference["snapshot-id"].as_i64().and_then(|id| by_id.get(&id)) else { continue };
        let age_ms = |snapshot: &Snapshot| now_ms.saturating_sub(snapshot.timestamp_ms);
        if name != MAIN && limit(metadata, reference, "max-ref-age-ms").is_some_and(|max| age_ms(head) > max) {
            continue;
        }
        kept.insert(head.snapshot_id);
        if reference["type"] != "tag" {
            let count_min = limit(metadata, reference, "min-snapshots-to-keep").unwrap_or(1);
            let age_ms_max = limit(metadata, reference, "max-snapshot-age-ms");
            let ancestors = std::iter::successors(Some(head), |child| by_id.get(&child.parent_snapshot_id?));
            let wanted = (0..).zip(ancestors.take(by_id.len())).take_while(|(count, snapshot)| {
                *count < count_min || age_ms_max.is_some_and(|max| age_ms(snapshot) <= max)
            });
            kept.extend(wanted.map(|(_, snapshot)| snapshot.snapshot_id));
        }
    }
    kept
}

fn limit(metadata: &Metadata, reference: &Json, name: &str) -> Option<i64> {
    reference[name].as_i64().or_else(|| metadata.number(&format!("history.expire.{name}")))
}

#[cfg(test)]
mod tests {
    use super::{Json, Metadata, expiry};
    use crate::format::metadata::{Properties, Update};
    use serde_json::json;

    /// Returns which of five snapshots expire. Each has its id as its time.
    fn expired(reference: Json, property: &str) -> Vec<i64> {
        let property = property.split_once('=').map(|(name, value)| (format!("history.expire.{name}"), value.into()));
        let mut metadata = Metadata::new("u", "/t", &[], &Properties::from_iter(property), 0);
        for id in 1..=5 {
            let snapshot = json!({"snapshot-id": id, "parent-snapshot-id": id - 1, "sequence-number": id, "timestamp-ms": id, "manifest-list": ""});
            metadata =
                metadata.updated(&Update { snapshot: serde_json::from_value(snapshot).ok(), ..Update::default() }, id);
        }
        metadata.refs.insert("audit".into(), reference);
        expiry(&metadata, 1, 100).iter().flat_map(|found| &found.expired).map(|gone| gone.snapshot_id).collect()
    }

    #[test]
    fn references_and_properties_keep_the_snapshots_that_they_name() {
        assert_eq!(expired(json!({"type": "branch", "snapshot-id": 3, "min-snapshots-to-keep": 2}), ""), [1, 4]);
        assert_eq!(expired(json!({"type": "branch", "snapshot-id": 3, "max-snapshot-age-ms": 99}), ""), [4]);
        assert_eq!(expired(json!({"type": "tag", "snapshot-id": 2}), "min-snapshots-to-keep=2"), [1, 3]);
        assert_eq!(
            expired(json!({"type": "tag", "snapshot-id": 2, "max-ref-age-ms": 9}), "max-snapshot-age-ms=97"),
            [1, 2]
        );
    }
}
