//! Merges small files, applies deletes, and removes the files whose rows are too old.

use super::deletes::{self, Deletes, Positions};
use super::rewrite::rewrite;
use super::state::Table;
use crate::columns::TIMESTAMP;
use crate::error::TableError;
use crate::format::manifest::{Content, DataFile, Entry};
use crate::format::partition::Partition;
use crate::plan::commit::{Added, Change};
use crate::plan::merge::{self, Candidate, DELETE_FILES_MAX};
use crate::plan::names::written_ms;
use crate::plan::planted::{Bug, active};
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// No further merge begins after this time, so that the next commit of rows does not wait long.
const ROUND: Duration = Duration::from_secs(2);
/// Files are merged only within this fraction of `ottla.lake.retention.ms`, because a file leaves with its newest row.
const RETENTION_PARTS: i64 = 4;

/// Removes the files whose newest record is older than `retention_ms`.
pub(super) async fn drop_old(table: &mut Table, deletes: &mut Deletes, retention_ms: i64) -> Result<(), TableError> {
    let is_old = |entry: &&Entry| {
        newest_ms(table, &entry.file).is_some_and(|time| time < table.now_ms().saturating_sub(retention_ms))
    };
    let old: Vec<Entry> = table.files(Content::Rows).filter(is_old).cloned().collect();
    if old.is_empty() {
        return Ok(());
    }
    deletes.sync(table).await?;
    let change =
        Change { removed: old.iter().map(|entry| entry.file.path.clone()).collect_tree(), ..Change::default() };
    commit(table, deletes, change).await
}

/// Makes one commit of merged files. Returns whether there was anything to do.
pub(super) async fn merge(
    table: &mut Table,
    deletes: &mut Deletes,
    retention_ms: Option<i64>,
) -> Result<bool, TableError> {
    // A merge would have to apply them.
    if table.files(Content::EqualityDeletes).next().is_some() {
        return Ok(false);
    }
    deletes.sync(table).await?;
    let groups = groups(table, deletes, retention_ms);
    if groups.is_empty() && crowded(table).is_empty() {
        return Ok(false);
    }
    let context = table.context.clone();
    let turn = context.merging.lock().await;
    let until = context.host.clock.monotonic() + ROUND;
    let mut change = Change { is_rewrite: true, ..Change::default() };
    for group in groups {
        table.renew_keys().await?;
        let files: Vec<_> = group.iter().map(|entry| entry.file.clone()).collect();
        let sequence = group.iter().map(|entry| entry.sequence).max();
        change.added.extend(
            Box::pin(rewrite(table, &table.layout, deletes, &files)).await?.map(|file| Added { file, sequence }),
        );
        change.removed.extend(files.iter().map(|file| file.path.clone()));
        if context.host.clock.monotonic() >= until {
            break;
        }
    }
    drop(turn);
    commit(table, deletes, change).await.map(|()| true)
}

fn newest_ms(table: &Table, file: &DataFile) -> Option<i64> {
    let id = table.layout.paths[table.layout.find(crate::columns::column_of(TIMESTAMP))?].id;
    let upper = file.columns.iter().find(|column| column.id == id)?.upper.as_deref()?;
    Some(i64::from_le_bytes(upper.try_into().ok()?) / 1000)
}

/// Returns the groups of our files that are merged.
fn groups(table: &Table, deletes: &Deletes, retention_ms: Option<i64>) -> Vec<Vec<Entry>> {
    let mut partitions = BTreeMap::<(&Partition, Option<i64>), Vec<&Entry>>::new();
    for entry in table.files(Content::Rows).filter(|entry| written_ms(&entry.file.path).is_some()) {
        let period =
            retention_ms.and_then(|millis| Some(newest_ms(table, &entry.file)? / (millis / RETENTION_PARTS).max(1)));
        partitions.entry((&entry.file.partition, period)).or_default().push(entry);
    }
    let candidate = |entry: &&Entry| Candidate {
        rows: entry.file.rows,
        deleted: deletes.of(&entry.file.path).map_or(0, |rows| rows.count),
        bytes: entry.file.bytes,
        age_ms: table.now_ms() - written_ms(&entry.file.path).unwrap_or(0),
    };
    let mut groups = Vec::new();
    for mut entries in partitions.into_values() {
        entries.sort_by_key(|entry| (entry.sequence, &entry.file.path));
        let ranges = merge::groups(&entries.iter().map(candidate).collect::<Vec<_>>());
        groups.extend(ranges.into_iter().map(|range| entries[range].iter().copied().cloned().collect()));
    }
    groups
}

/// Returns the partitions with too many delete files.
fn crowded(table: &Table) -> BTreeSet<Partition> {
    let mut counts = BTreeMap::<&Partition, usize>::new();
    table.files(Content::PositionDeletes).for_each(|entry| *counts.entry(&entry.file.partition).or_default() += 1);
    counts
        .into_iter()
        .filter(|(_, count)| *count > DELETE_FILES_MAX)
        .map(|(partition, _)| partition.clone())
        .collect_tree()
}

/// Returns the paths of all delete files.
pub(super) fn delete_files(table: &Table) -> BTreeSet<String> {
    let all = table.files(Content::PositionDeletes).chain(table.files(Content::EqualityDeletes));
    all.map(|entry| entry.file.path.clone()).collect_tree()
}

/// Lets a change also replace the delete files that name its removed files or are too many.
pub(super) async fn replace_deletes(table: &Table, deletes: &Deletes, change: &mut Change) -> Result<(), TableError> {
    let sources = change.removed.clone();
    let mut partitions = crowded(table);
    let is_named = |entry: &&Entry| sources.contains(&entry.file.path) && deletes.of(&entry.file.path).is_some();
    partitions.extend(table.files(Content::Rows).filter(is_named).map(|entry| entry.file.partition.clone()));
    for partition in partitions {
        let files = |content| table.files(content).map(|entry| &entry.file).filter(|file| file.partition == partition);
        change.removed.extend(files(Content::PositionDeletes).map(|file| file.path.clone()));
        let staying = files(Content::Rows).filter(|file| !sources.contains(&file.path));
        let positions: Positions =
            staying.filter_map(|file| Some((file.path.clone(), deletes.of(&file.path)?.clone()))).collect_tree();
        if positions.values().any(|rows| rows.count > 0) {
            change.added.push(deletes::write(table, partition, &positions).await?.into());
        }
    }
    Ok(())
}

/// Commits a change. It holds on a newer table as long as its files are there and no row has been deleted since.
async fn commit(table: &mut Table, deletes: &Deletes, mut change: Change) -> Result<(), TableError> {
    let paths = |table: &Table| table.files(Content::Rows).map(|entry| entry.file.path.clone()).collect_tree();
    let sources = change.removed.clone();
    let known_deletes = delete_files(table);
    let head = table.head();
    replace_deletes(table, deletes, &mut change).await?;
    let mut attempts = 0;
    while let Err(error) = table.commit(&change, None).await {
        table.prepare_retry(error, &mut attempts).await?;
        let has_same_deletes = delete_files(table) == known_deletes || active(Bug::LostDelete);
        if !(has_same_deletes && table.descends_from(head) && sources.is_subset(&paths(table))) {
            return Err(TableError::Conflict);
        }
    }
    Ok(())
}
