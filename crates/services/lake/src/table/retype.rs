//! Replaces columns by ones of another type, which Iceberg cannot do in the metadata alone.
//!
//! One commit has the new schema and a rewritten copy of each file with such a column. So no query sees a part of the values.

use super::deletes::Deletes;
use super::reader::Reader;
use super::rewrite::rewrite;
use super::state::{RETYPED_AT, Table};
use super::tidy::{delete_files, replace_deletes};
use crate::columns::{Layout, Path};
use crate::error::TableError;
use crate::format::manifest::{Content, DataFile, Entry};
use crate::format::metadata::{MAIN, Update};
use crate::plan::commit::{Added, Change};
use std::collections::BTreeMap;
use std::sync::Arc;

/// New rows wait for the rewrite, so a larger table is rewritten only if a setting asks for it.
const UNASKED_BYTES_MAX: i64 = 4 << 30;
/// A longer rewrite is given up before a sweep can take its files for orphans.
const DURATION_MS_MAX: i64 = 2 * 24 * 3_600_000;

pub(super) struct Retyping<'a> {
    layout: &'a Layout,
    /// The leaves whose values are in other columns of the table's files.
    leaves: Vec<&'a Path>,
    deletes: Deletes,
    /// What becomes of each file that was looked at.
    fates: BTreeMap<String, Fate>,
}

enum Fate {
    Stays,
    /// It has no successor if all its rows are deleted.
    Replaced(Option<Arc<DataFile>>),
}

impl<'a> Retyping<'a> {
    /// Returns None if a table needs no rewrite for a layout. The ids up to `last_asked_id` do not come from records.
    pub(super) fn of(
        table: &Table,
        layout: &'a Layout,
        last_asked_id: i32,
    ) -> Result<Option<Retyping<'a>>, TableError> {
        let is_due = |leaf: &&Path| leaf.id > table.metadata().last_column_id || table.is_before_retyping();
        let leaves: Vec<&Path> = layout.paths.iter().filter(|leaf| !leaf.formers.is_empty()).filter(is_due).collect();
        for leaf in &leaves {
            obstacle(table, leaf, last_asked_id).map_or(Ok(()), |why| Err(unconvertible(leaf, why)))?;
        }
        Ok((!leaves.is_empty()).then(|| Retyping {
            layout,
            leaves,
            deletes: Deletes::default(),
            fates: BTreeMap::new(),
        }))
    }

    /// Commits `update` with the rewritten files. The `staged` files are rewritten too, and their rows keep their positions.
    pub(super) async fn commit(
        mut self,
        table: &mut Table,
        mut update: Update,
        staged: &mut [Arc<DataFile>],
    ) -> Result<(), TableError> {
        let names: Vec<String> =
            self.leaves.iter().map(|leaf| format!("{} to {}", leaf.name, leaf.primitive)).collect();
        tracing::info!("the files of the table {} are rewritten to change {}", table.name, names.join(", "));
        let columns = table.layout.clone();
        let head = table.head();
        let known_deletes = delete_files(table);
        let deadline_ms = table.now_ms() + DURATION_MS_MAX;
        self.deletes.sync(table).await?;
        self.rewrite(table, staged.to_vec()).await?;
        for file in staged {
            if let Some(Fate::Replaced(Some(successor))) = self.fates.remove(&file.path) {
                *file = successor;
            }
        }
        let mut attempts = 0;
        // Other writers may add files meanwhile. They drop their own staged files when they see the new schema.
        while table.layout == columns && table.descends_from(head) && delete_files(table) == known_deletes {
            let change = self.change(table).await?;
            if table.now_ms() > deadline_ms {
                return Err(unconvertible(self.leaves[0], "the rewrite takes more than two days"));
            }
            update.properties.insert(RETYPED_AT.to_owned(), (table.metadata().last_sequence_number + 1).to_string());
            match table.commit_with(update.clone(), &change, None).await {
                Ok(()) => return Ok(()),
                Err(error) => table.prepare_retry(error, &mut attempts).await?,
            }
        }
        Err(TableError::Conflict)
    }

    async fn change(&mut self, table: &mut Table) -> Result<Change, TableError> {
        let entries: Vec<Entry> = table.files(Content::Rows).cloned().collect();
        let new = entries
            .iter()
            .map(|entry| entry.file.clone())
            .filter(|file| !self.fates.contains_key(&file.path))
            .collect();
        self.rewrite(table, new).await?;
        let mut change = Change { is_rewrite: true, ..Change::default() };
        for entry in entries {
            if let Some(Fate::Replaced(successor)) = self.fates.get(&entry.file.path) {
                change.added.extend(successor.clone().map(|file| Added { file, sequence: Some(entry.sequence) }));
                change.removed.insert(entry.file.path.clone());
            }
        }
        replace_deletes(table, &self.deletes, &mut change).await.map(|()| change)
    }

    /// Writes nothing unless the values of all files convert.
    async fn rewrite(&mut self, table: &mut Table, files: Vec<Arc<DataFile>>) -> Result<(), TableError> {
        let context = table.context.clone();
        let mut outdated = Vec::new();
        for file in files {
            let _turn = context.merging.lock().await;
            table.renew_keys().await?;
            match self.is_outdated(table, &file).await? {
                true => outdated.push(file),
                false => _ = self.fates.insert(file.path.clone(), Fate::Stays),
            }
        }
        for file in outdated {
            let _turn = context.merging.lock().await;
            table.renew_keys().await?;
            let successor = Box::pin(rewrite(table, self.layout, &self.deletes, std::slice::from_ref(&file))).await;
            self.fates
                .insert(file.path.clone(), Fate::Replaced(successor.map_err(|error| blame(self.leaves[0], error))?));
        }
        Ok(())
    }

    /// Returns whether a file has a replaced column, and fails if it cannot be rewritten.
    async fn is_outdated(&self, table: &Table, file: &DataFile) -> Result<bool, TableError> {
        let reader = Reader::open(table.folder(), file).await.map_err(|error| blame(self.leaves[0], error))?;
        let ranges = (0..reader.footer.groups()).map(|group| reader.footer.range(group, self.layout));
        let largest = ranges.map(|range| range.end - range.start).max().unwrap_or(0);
        let leaves: Vec<&Path> = self.leaves.iter().copied().filter(|leaf| reader.footer.is_outdated(leaf)).collect();
        for leaf in &leaves {
            if largest > table.context.memory_bytes as u64 / 2 {
                return Err(unconvertible(leaf, "a row group is larger than half of ottla.lake.memory.bytes"));
            }
            let column = Arc::new(self.layout.retaining(|path| path.id == leaf.id));
            reader.scan(&column, |_, _| Ok(())).await.map_err(|error| blame(leaf, error))?;
        }
        Ok(!leaves.is_empty())
    }
}

fn obstacle(table: &Table, leaf: &Path, last_asked_id: i32) -> Option<&'static str> {
    let metadata = table.metadata();
    let bytes: i64 = table.files(Content::Rows).map(|entry| entry.file.bytes).sum();
    if leaf.formers.iter().any(|former| metadata.arranges_by(former.id)) {
        Some("the table is or was partitioned or sorted by it")
    } else if metadata.refs.iter().any(|(name, reference)| name != MAIN && reference["type"] == "branch") {
        Some("the table has another branch, which shares its schema")
    } else if table.files(Content::EqualityDeletes).next().is_some() {
        Some("the table has equality deletes")
    } else if metadata.properties.contains_key("schema.name-mapping.default") {
        Some("the table may have imported files without the ids of their columns")
    } else {
        (leaf.id > last_asked_id && bytes > UNASKED_BYTES_MAX).then_some("the table is larger than 4 GiB")
    }
}

fn unconvertible(leaf: &Path, why: &str) -> TableError {
    let id = leaf.formers.last().map_or(leaf.id, |former| former.id);
    TableError::Unconvertible { id, column: leaf.name.clone(), why: why.to_owned() }
}

fn blame(leaf: &Path, error: TableError) -> TableError {
    let TableError::File { path, why } = error else { return error };
    unconvertible(leaf, &format!("{} (in {path})", why.trim_start_matches("Parquet error: ")))
}
