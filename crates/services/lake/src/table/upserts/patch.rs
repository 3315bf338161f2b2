//! Gives the rows that have Debezium's placeholder in a field the values of their former rows.

use super::{Former, Spot};
use crate::columns::Batch;
use crate::error::TableError;
use crate::format::manifest::DataFile;
use crate::table::deletes::Deletes;
use crate::table::index::Index;
use crate::table::reader::Reader;
use crate::table::staging::Staging;
use crate::table::state::Table;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// For each field, the rows of a batch that have a placeholder in it.
pub(super) struct Patches(BTreeMap<Vec<u8>, BTreeMap<usize, Source>>);

/// The row that has a value.
struct Source {
    /// None for the batch itself.
    file: Option<Arc<DataFile>>,
    row: usize,
}

/// The rows that are read from one file, each with the row that takes its value.
struct Wanted<'a> {
    file: &'a DataFile,
    targets: BTreeMap<usize, usize>,
}

impl Patches {
    pub(super) fn locate(
        fields: BTreeMap<Vec<u8>, BTreeMap<usize, Former>>,
        staging: &Staging,
        index: &mut Index,
        deletes: &Deletes,
    ) -> Result<Patches, TableError> {
        let mut patches = Patches(BTreeMap::new());
        for (name, formers) in fields {
            let sources = patches.0.entry(name).or_default();
            for (target, former) in formers {
                let source = match former {
                    Former::Staged(Spot::Builder(row)) => Some(Source { file: None, row }),
                    Former::Staged(Spot::File { file, row }) => {
                        Some(Source { file: Some(staging.files[file].clone()), row })
                    }
                    Former::Committed(key) => {
                        let found = index.find(key, deletes, &staging.table.context.indexes)?;
                        found.map(|found| Source { file: Some(found.file), row: found.row })
                    }
                };
                sources.extend(source.map(|source| (target, source)));
            }
        }
        Ok(patches)
    }

    /// Returns some rows with their values, or None if several rows need more than the memory of a row group.
    /// The rows have different keys, so no two have the same source.
    pub(super) async fn apply(
        &self,
        batch: &Batch,
        rows: &[usize],
        table: &Table,
    ) -> Result<Option<Batch>, TableError> {
        let mut patched = Batch::empty(batch.layout.clone());
        patched.append(batch, rows);
        let bytes_max = if rows.len() > 1 { patched.size() + table.context.group_bytes() } else { usize::MAX };
        for (name, sources) in &self.0 {
            let leaves = batch.layout.leaves_of(name);
            // The rows themselves come first in `values`, and their sources follow.
            let own = leaves.iter().map(|leaf| patched.leaves[*leaf].clone()).collect();
            let mut values = Batch { layout: batch.layout.only(&[name]).into(), rows: rows.len(), leaves: own };
            let mut order: Vec<usize> = (0..rows.len()).collect();
            let columns: Vec<_> = leaves.iter().map(|leaf| batch.rows_of(*leaf)).collect();
            let mut files = BTreeMap::new();
            for (target, row) in rows.iter().enumerate() {
                let Some(Source { file, row }) = sources.get(row) else { continue };
                if let Some(file) = file {
                    files
                        .entry(&file.path)
                        .or_insert(Wanted { file, targets: BTreeMap::new() })
                        .targets
                        .insert(*row, target);
                } else {
                    columns.iter().zip(&mut values.leaves).for_each(|(column, leaf)| column.copy(*row, leaf));
                    order[target] = values.rows;
                    values.rows += 1;
                }
            }
            let room = bytes_max.saturating_sub(patched.size()).saturating_add(values.size());
            for wanted in files.values() {
                if !wanted.read(table, &mut values, &mut order, room).await? {
                    return Ok(None);
                }
            }
            let ordered = values.split(&[&order]).into_iter().flat_map(|ordered| ordered.leaves);
            leaves.into_iter().zip(ordered).for_each(|(at, leaf)| patched.leaves[at] = leaf);
        }
        Ok(Some(patched))
    }
}

impl Wanted<'_> {
    /// Appends the rows to `values`, and notes their places in `order`. Returns false if they outgrow `bytes_max`.
    async fn read(
        &self,
        table: &Table,
        values: &mut Batch,
        order: &mut [usize],
        bytes_max: usize,
    ) -> Result<bool, TableError> {
        let layout = values.layout.clone();
        let fits = AtomicBool::new(true);
        let is_wanted = |rows| fits.load(Relaxed) && self.targets.range::<usize, _>(rows).next().is_some();
        let take = |first: usize, batch: &Batch| {
            let inside = self.targets.range(first..first + batch.rows).filter(|_| fits.load(Relaxed));
            inside.clone().zip(values.rows..).for_each(|((_, target), place)| order[*target] = place);
            values.append(batch, &inside.map(|(row, _)| row - first).collect::<Vec<_>>());
            fits.store(values.size() <= bytes_max, Relaxed);
            Ok(())
        };
        Reader::open(table.folder(), self.file).await?.scan_where(&layout, is_wanted, take).await?;
        Ok(fits.into_inner())
    }
}
