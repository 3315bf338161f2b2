//! Expires snapshots, and deletes the files that no snapshot has.
//!
//! A file is deleted only with a proof that it is the table's: its name or its content names the table, or an expired snapshot had it.

use super::state::{Table, read_list, read_manifest};
use crate::error::TableError;
use crate::format::metadata::{DELETES_VERSIONS, Snapshot, Update};
use crate::plan::expire::{Expiry, expiry};
use crate::plan::names::{Ownership, ownership, written_ms};
use crate::store::{Folder, normal};
use futures_util::{StreamExt, TryStreamExt, stream};
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};

const DAY_MS: i64 = 24 * 3_600_000;
/// A younger file may still be committed by the process that has written it.
const ORPHAN_AGE_MS: i64 = 3 * DAY_MS;
/// The requests in flight.
const REQUESTS_MAX: usize = 8;
/// The most files that are deleted at a time.
const DELETIONS_MAX: usize = 2000;
/// The most metadata files that one sweep finds, and the time until the next sweep if there are more.
const VERSIONS_MAX: usize = 500;
const NEXT_VERSIONS_MS: i64 = 900_000;
/// The first bytes of a metadata file, which have the UUID of its table and its time.
const START_BYTES: u64 = 4096;

#[derive(Default)]
pub(super) struct Garbage {
    /// Files that have left all snapshots, with the time from which no reader has them. If the process ends, they are orphans.
    due: BTreeMap<String, i64>,
    next_sweep_ms: Option<i64>,
}

impl Garbage {
    pub(super) async fn collect(&mut self, table: &mut Table, retention_ms: i64) -> Result<(), TableError> {
        // Iceberg sets it for a table that shares its files with another one.
        if table.metadata().forbids("gc.enabled") {
            self.due.clear();
            return Ok(());
        }
        if let Some(expiry) = expiry(table.metadata(), retention_ms, table.now_ms()) {
            self.expire(table, expiry).await?;
        }
        // What a former owner has left in `due` may be read for this long.
        let next_sweep_ms = *self.next_sweep_ms.get_or_insert(table.now_ms() + retention_ms.min(DAY_MS));
        if table.now_ms() >= next_sweep_ms {
            self.next_sweep_ms = Some(table.now_ms() + DAY_MS);
            self.sweep(table).await?;
        }
        let now_ms = table.now_ms();
        let due: Vec<String> = self
            .due
            .iter()
            .filter(|(_, due)| **due <= now_ms)
            .map(|(path, _)| path.clone())
            .take(DELETIONS_MAX)
            .collect();
        if !due.is_empty() {
            table.context.confirm().await?;
        }
        let deletions: Vec<_> = due.iter().map(|path| table.folder().delete(path)).collect();
        stream::iter(deletions).buffer_unordered(REQUESTS_MAX).try_collect::<()>().await?;
        due.iter().for_each(|path| _ = self.due.remove(path));
        Ok(())
    }

    async fn expire(&mut self, table: &mut Table, expiry: Expiry) -> Result<(), TableError> {
        let Expiry { expired, witnesses, due_ms } = expiry;
        let kept = reach(table.folder(), &witnesses).await?;
        let gone = reach(table.folder(), &expired).await?;
        let before: BTreeSet<i64> =
            table.metadata().snapshots.iter().map(|snapshot| snapshot.snapshot_id).collect_tree();
        table
            .update(&Update {
                expired: expired.iter().map(|snapshot| snapshot.snapshot_id).collect_tree(),
                ..Update::default()
            })
            .await?;
        // A foreign catalog may have taken a snapshot on another branch meanwhile, which may have any of the files.
        if table.metadata().snapshots.iter().all(|snapshot| before.contains(&snapshot.snapshot_id)) {
            let inside = table.folder().path("");
            let uuid = &table.metadata().table_uuid;
            let ours = gone
                .difference(&kept)
                .filter(|path| path.starts_with(&inside) && ownership(path, uuid) != Ownership::Foreign);
            self.due.extend(ours.map(|path| (path.clone(), due_ms)));
        }
        Ok(())
    }

    async fn sweep(&mut self, table: &mut Table) -> Result<(), TableError> {
        let mut listed = table.folder().list("data", None).await?;
        listed.extend(table.folder().list("metadata", None).await?);
        let now_ms = table.now_ms();
        let versions = forgotten_versions(table, &listed).await?;
        if versions.len() == VERSIONS_MAX {
            self.next_sweep_ms = Some(now_ms + NEXT_VERSIONS_MS);
        }
        self.due.extend(versions.into_iter().map(|path| (path, now_ms)));
        listed.retain(|path| ownership(path, &table.metadata().table_uuid) == Ownership::Own);
        listed.retain(|path| written_ms(path).is_some_and(|time| now_ms - time >= ORPHAN_AGE_MS));
        if listed.is_empty() {
            return Ok(());
        }
        table.refresh().await?;
        let kept = reach(table.folder(), &table.metadata().snapshots).await?;
        for orphan in listed.into_iter().filter(|path| !kept.contains(path)) {
            self.due.entry(orphan).or_insert(now_ms);
        }
        Ok(())
    }
}

/// Returns old metadata files of the table that have left its log, and that its catalog has not deleted.
async fn forgotten_versions(table: &Table, listed: &[String]) -> Result<Vec<String>, TableError> {
    let metadata = table.metadata();
    let is_wanted = table.context.catalog.is_foreign() && !metadata.forbids(DELETES_VERSIONS);
    let Some(oldest_ms) = metadata.oldest_version_ms().filter(|_| is_wanted) else { return Ok(Vec::new()) };
    let mut paths: Vec<&String> = listed.iter().filter(|path| path.ends_with(".metadata.json")).collect();
    // A name begins with the number of its version.
    paths.sort_by_key(|path| path.len());
    let mut forgotten = Vec::new();
    for path in paths.into_iter().take(DELETIONS_MAX) {
        // The catalog may just have deleted it.
        let Ok(start) = table.folder().read(path, 0..START_BYTES).await else { continue };
        match version_ms(&String::from_utf8_lossy(&start), &metadata.table_uuid) {
            Some(time) if time >= oldest_ms.min(table.now_ms() - ORPHAN_AGE_MS) || forgotten.len() == VERSIONS_MAX => {
                break;
            }
            Some(_) => forgotten.push(path.clone()),
            None => {}
        }
    }
    Ok(forgotten)
}

/// Returns the time of a metadata file if its start shows that it is the table's.
fn version_ms(start: &str, table_uuid: &str) -> Option<i64> {
    let value = |name: &str| Some(start.split_once(name)?.1.split(',').next()?.trim_matches([':', ' ', '"']));
    value("\"last-updated-ms\"").filter(|_| value("\"table-uuid\"") == Some(table_uuid))?.parse().ok()
}

/// Returns the paths of the manifest lists, manifests and files of some snapshots.
pub(super) async fn reach(folder: &Folder, snapshots: &[Snapshot]) -> Result<BTreeSet<String>, TableError> {
    let mut paths: BTreeSet<String> = snapshots.iter().map(|snapshot| normal(&snapshot.manifest_list)).collect_tree();
    let mut manifests = Vec::new();
    let reads: Vec<_> = snapshots.iter().map(|snapshot| read_list(folder, snapshot)).collect();
    let mut lists = stream::iter(reads).buffered(REQUESTS_MAX);
    while let Some(list) = lists.try_next().await? {
        manifests.extend(list.into_iter().filter(|manifest| paths.insert(normal(&manifest.path))));
    }
    let reads: Vec<_> = manifests.iter().map(|manifest| read_manifest(folder, manifest)).collect();
    let mut entries = stream::iter(reads).buffered(REQUESTS_MAX);
    while let Some(entries) = entries.try_next().await? {
        paths.extend(entries.iter().map(|entry| normal(&entry.file.path)));
    }
    Ok(paths)
}
