//! Expires snapshots, and deletes those of our files that no snapshot has.

use super::state::{Table, read_list, read_manifest};
use crate::error::TableError;
use crate::format::metadata::{Snapshot, Update};
use crate::plan::expire::{Expiry, expiry};
use crate::plan::names::written_ms;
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

#[derive(Default)]
pub(super) struct Garbage {
    /// Files that have left all snapshots, with the time from which no reader has them. If the process ends, they are orphans.
    due: BTreeMap<String, i64>,
    next_sweep_ms: Option<i64>,
}

impl Garbage {
    pub(super) async fn collect(&mut self, table: &mut Table, retention_ms: i64) -> Result<(), TableError> {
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
            let ours = gone.difference(&kept).filter(|path| path.starts_with(&inside) && written_ms(path).is_some());
            self.due.extend(ours.map(|path| (path.clone(), due_ms)));
        }
        Ok(())
    }

    async fn sweep(&mut self, table: &mut Table) -> Result<(), TableError> {
        let mut listed = table.folder().list("data", None).await?;
        listed.extend(table.folder().list("metadata", None).await?);
        let now_ms = table.now_ms();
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
