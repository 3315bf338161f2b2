//! The changes to an upsert table since its last commit.

mod patch;

use super::deletes::{self, Deletes, Positions};
use super::index::{Index, Origin};
use super::staging::Staging;
use crate::columns::Batch;
use crate::error::TableError;
use crate::format::manifest::{Content, DataFile};
use crate::format::partition::Partition;
use crate::plan::commit::Change;
use crate::plan::planted::{Bug, active};
use crate::plan::spec::Term;
use foldhash::HashMap;
use ottla_host::CollectTree;
use patch::Patches;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A row that is not committed.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Spot {
    Builder(usize),
    File { file: usize, row: usize },
}

/// The newest record of a key.
#[derive(Clone, Copy)]
struct Newest {
    /// None if it deletes the key.
    spot: Option<Spot>,
    origin: Origin,
}

/// The row from which a placeholder takes its value.
#[derive(Clone, Copy)]
enum Former {
    Staged(Spot),
    Committed(u128),
}

/// The rows that stay after a commit, and those that it deletes.
#[derive(Default)]
struct Resolved {
    deleted: BTreeMap<Partition, Positions>,
    losers: Vec<u128>,
}

#[derive(Default)]
pub(super) struct Upserts {
    newest: HashMap<u128, Newest>,
    /// The key of each row of the builder.
    keys: Vec<u128>,
    /// Rows in staged files that a later record has replaced.
    replaced: Vec<Spot>,
    /// For each field with placeholders, the rows of the builder that have one.
    patches: BTreeMap<Vec<u8>, BTreeMap<usize, Former>>,
    is_truncated: bool,
}

impl Upserts {
    pub(super) fn len(&self) -> usize {
        self.newest.len()
    }

    /// Returns whether a record of another partition has changed the key at a later time.
    pub(super) fn is_outdated(&self, key: u128, origin: Origin) -> bool {
        self.newest.get(&key).is_some_and(|newest| newest.origin.beats(origin))
    }

    /// Notes that the builder's next row is that of a key, and which of its fields are placeholders.
    pub(super) fn put(&mut self, key: u128, origin: Origin, placeholders: Vec<Vec<u8>>) {
        let row = self.keys.len();
        self.keys.push(key);
        let former = match self.replace(key, Newest { spot: Some(Spot::Builder(row)), origin }) {
            Some(newest) => newest.spot.map(Former::Staged),
            None => (!self.is_truncated).then_some(Former::Committed(key)),
        };
        let Some(former) = former else { return };
        for name in placeholders {
            let rows = self.patches.entry(name).or_default();
            let inherited =
                if let Former::Staged(Spot::Builder(earlier)) = former { rows.get(&earlier).copied() } else { None };
            rows.insert(row, inherited.unwrap_or(former));
        }
    }

    pub(super) fn delete(&mut self, key: u128, origin: Origin) {
        self.replace(key, Newest { spot: None, origin });
    }

    pub(super) fn truncate(&mut self) {
        self.replaced.extend(self.newest.drain().filter_map(|(_, newest)| newest.spot));
        self.is_truncated = true;
    }

    fn replace(&mut self, key: u128, newest: Newest) -> Option<Newest> {
        let former = self.newest.insert(key, newest)?;
        self.replaced.extend(former.spot.filter(|spot| matches!(spot, Spot::File { .. })));
        Some(former)
    }

    /// Writes the rows of the builder that are the newest of their keys.
    pub(super) async fn flush(
        &mut self,
        staging: &mut Staging,
        terms: &[Term],
        index: &mut Index,
        deletes: &mut Deletes,
    ) -> Result<(), TableError> {
        let batch = staging.builder.take();
        staging.evolve(&batch.layout, terms).await?;
        let keys = std::mem::take(&mut self.keys);
        let is_newest =
            |row: &usize| self.newest.get(&keys[*row]).is_some_and(|newest| newest.spot == Some(Spot::Builder(*row)));
        let rows: Vec<usize> = (0..batch.rows).filter(is_newest).collect();
        if self.patches.is_empty() {
            return self.write(staging, batch, rows, &keys).await;
        }
        index.sync(&staging.table, deletes).await?;
        let patches = Patches::locate(std::mem::take(&mut self.patches), staging, index, deletes)?;
        // A placeholder can stand for megabytes, so the rows are halved until their values fit into a row group.
        let mut length = rows.len();
        let mut left = &rows[..];
        while !left.is_empty() {
            let (part, rest) = left.split_at(length.min(left.len()));
            let Some(patched) = Box::pin(patches.apply(&batch, part, &staging.table)).await? else {
                length = part.len().div_ceil(2);
                continue;
            };
            let keys: Vec<u128> = part.iter().map(|row| keys[*row]).collect();
            self.write(staging, patched, (0..part.len()).collect(), &keys).await?;
            length += length.div_ceil(4);
            left = rest;
        }
        Ok(())
    }

    /// Writes some rows of a batch. `keys` has the key of each row of the batch.
    async fn write(
        &mut self,
        staging: &mut Staging,
        batch: Batch,
        rows: Vec<usize>,
        keys: &[u128],
    ) -> Result<(), TableError> {
        let first = staging.files.len();
        for (file, rows) in (first..).zip(staging.write(batch, rows).await?) {
            for (row, source) in rows.into_iter().enumerate() {
                self.newest.entry(keys[source]).and_modify(|newest| newest.spot = Some(Spot::File { file, row }));
            }
        }
        Ok(())
    }

    /// Commits the staged files together with deletes for the former rows of their keys. Positions are looked up for each
    /// attempt, because files may have been replaced.
    pub(super) async fn commit(
        self,
        staging: &mut Staging,
        index: &mut Index,
        deletes: &mut Deletes,
    ) -> Result<(), TableError> {
        let files = staging.files.clone();
        let context = staging.table.context.clone();
        let mut attempts = 0;
        let losers = loop {
            index.sync(&staging.table, deletes).await?;
            let Resolved { deleted, losers } = self.resolve(staging, index, deletes)?;
            if active(Bug::EarlyIndex) {
                self.enter(&files, &losers, index, &context.indexes)?;
            }
            let change = self.change(staging, deleted).await?;
            if staging.try_commit(&change, &mut attempts).await? {
                break losers;
            }
        };
        index.stamp(&staging.table);
        self.enter(&files, &losers, index, &context.indexes)
    }

    fn resolve(&self, staging: &Staging, index: &mut Index, deletes: &Deletes) -> Result<Resolved, TableError> {
        let mut resolved = Resolved::default();
        let mut stale = self.replaced.clone();
        let mut rows = HashMap::<usize, (Arc<DataFile>, deletes::RowSet)>::default();
        let mut delete = |file: &Arc<DataFile>, row| {
            rows.entry(Arc::as_ptr(file).addr())
                .or_insert_with(|| (file.clone(), deletes::RowSet::default()))
                .1
                .insert(row);
        };
        // In the order of their hashes, keys are neighbours on the disk.
        let mut keys: Vec<u128> = self.newest.keys().copied().filter(|_| !self.is_truncated).collect();
        keys.sort_unstable();
        for key in keys {
            let newest = self.newest[&key];
            match index.find(key, deletes, &staging.table.context.indexes)? {
                Some(found) if found.origin.beats(newest.origin) => {
                    stale.extend(newest.spot);
                    resolved.losers.push(key);
                }
                Some(found) => delete(&found.file, found.row),
                None => {}
            }
        }
        for spot in stale {
            if let Spot::File { file, row } = spot {
                delete(&staging.files[file], row);
            }
        }
        for (file, rows) in rows.into_values() {
            resolved.deleted.entry(file.partition.clone()).or_default().insert(file.path.clone(), rows);
        }
        Ok(resolved)
    }

    async fn change(&self, staging: &Staging, deleted: BTreeMap<Partition, Positions>) -> Result<Change, TableError> {
        let mut change = staging.change();
        if self.is_truncated {
            let all = staging.table.files(Content::Rows).chain(staging.table.files(Content::PositionDeletes));
            change.removed = all.map(|entry| entry.file.path.clone()).collect_tree();
        }
        for (partition, positions) in deleted {
            change.added.push(deletes::write(&staging.table, partition, &positions).await?.into());
        }
        Ok(change)
    }

    /// Enters the committed rows in the index, which spares it reading their files. `losers` is sorted.
    fn enter(
        &self,
        files: &[Arc<DataFile>],
        losers: &[u128],
        index: &mut Index,
        indexes: &super::Indexes,
    ) -> Result<(), TableError> {
        let numbers: Vec<u32> = files.iter().map(|file| index.add_file(file)).collect();
        for (key, newest) in self.newest.iter().filter(|(key, _)| losers.binary_search(key).is_err()) {
            if let Some(Spot::File { file, row }) = newest.spot {
                index.insert(*key, numbers[file], row, newest.origin, indexes)?;
            }
        }
        Ok(())
    }
}
