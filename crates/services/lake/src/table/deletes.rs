//! The deleted rows of a table, and the files that name them.

use super::reader::Reader;
use super::state::Table;
use crate::columns::{Batch, Cell, Layout};
use crate::error::{InFile, TableError};
use crate::files::{FileWriter, Purpose, metrics};
use crate::format::fields::{Field, Primitive, Type};
use crate::format::manifest::{Content, DataFile};
use crate::format::partition::Partition;
use crate::plan::names::Kind;
use ottla_host::CollectTree;
use ottla_objects::Put;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

/// The rows of a row group in a delete file.
const GROUP_ROWS: usize = 50_000;

static LAYOUT: LazyLock<Arc<Layout>> = LazyLock::new(|| {
    let path = Field::new(2_147_483_546, "file_path", Type::Primitive(Primitive::String));
    Layout::new(vec![path, Field::new(2_147_483_545, "pos", Type::Primitive(Primitive::Long))]).into()
});

/// Rows of one file.
#[derive(Clone, Default)]
pub(super) struct RowSet {
    words: Vec<u64>,
    pub(super) count: i64,
}

/// Rows of the data files of one partition, by their paths.
pub(super) type Positions = BTreeMap<String, RowSet>;

/// What the delete files of a table say.
#[derive(Default)]
pub(super) struct Deletes {
    /// The snapshot as of which they do.
    head: Option<i64>,
    read: BTreeSet<String>,
    rows: Positions,
}

impl RowSet {
    pub(super) fn insert(&mut self, row: usize) {
        self.words.resize(self.words.len().max(row / 64 + 1), 0);
        self.count += i64::from(!self.contains(row));
        self.words[row / 64] |= 1 << (row % 64);
    }

    pub(super) fn contains(&self, row: usize) -> bool {
        self.words.get(row / 64).is_some_and(|word| word >> (row % 64) & 1 == 1)
    }

    fn iter(&self) -> impl Iterator<Item = usize> + '_ {
        let used = self.words.iter().enumerate().filter(|(_, word)| **word != 0);
        used.flat_map(|(at, _)| at * 64..at * 64 + 64).filter(|row| self.contains(*row))
    }
}

impl Deletes {
    pub(super) fn of(&self, path: &str) -> Option<&RowSet> {
        self.rows.get(path)
    }

    pub(super) fn has(&self, path: &str, row: usize) -> bool {
        self.of(path).is_some_and(|rows| rows.contains(row))
    }

    /// Reads the delete files that are new. A deleted row stays deleted unless the table is rolled back.
    pub(super) async fn sync(&mut self, table: &Table) -> Result<(), TableError> {
        if !table.descends_from(self.head) {
            *self = Deletes::default();
        }
        self.head = table.head();
        let live: BTreeMap<&[u8], &DataFile> =
            table.files(Content::Rows).map(|entry| (entry.file.path.as_bytes(), &*entry.file)).collect_tree();
        let files: Vec<&DataFile> = table.files(Content::PositionDeletes).map(|entry| &*entry.file).collect();
        self.rows.retain(|path, _| live.contains_key(path.as_bytes()));
        for file in files.iter().filter(|file| !self.read.contains(&file.path)) {
            let reader = Reader::open(table.folder(), file).await?;
            let take = |_, batch: &Batch| {
                add(batch, &live, &mut self.rows);
                Ok(())
            };
            reader.scan(&LAYOUT, take).await?;
        }
        self.read = files.iter().map(|file| file.path.clone()).collect_tree();
        Ok(())
    }
}

fn add(batch: &Batch, live: &BTreeMap<&[u8], &DataFile>, deleted: &mut Positions) {
    let paths = batch.rows_of(0);
    let positions = batch.rows_of(1);
    let rows: Vec<usize> = (0..batch.rows).collect();
    for run in rows.chunk_by(|row, next| paths.bytes(*row) == paths.bytes(*next)) {
        let Some(file) = paths.bytes(run[0]).and_then(|path| live.get(path)) else { continue };
        let set = deleted.entry(file.path.clone()).or_default();
        let inside =
            run.iter().filter_map(|row| positions.whole(*row)).filter(|position| (0..file.rows).contains(position));
        inside.for_each(|position| set.insert(position as usize));
    }
}

/// Writes a delete file, sorted by path and position.
pub(super) async fn write(
    table: &Table,
    partition: Partition,
    positions: &Positions,
) -> Result<Arc<DataFile>, TableError> {
    let path = table.new_path(Kind::Deletes);
    let mut writer = FileWriter::new(&LAYOUT, Purpose::Deletes, &table.metadata().properties).in_file(&path)?;
    let mut batch = Batch::empty(LAYOUT.clone());
    for (target, row) in positions.iter().flat_map(|(target, rows)| rows.iter().map(move |row| (target, row))) {
        if batch.rows == GROUP_ROWS {
            writer.write(std::mem::replace(&mut batch, Batch::empty(LAYOUT.clone()))).in_file(&path)?;
        }
        for (leaf, cell) in batch.leaves.iter_mut().zip([Cell::Bytes(target.as_bytes()), Cell::Whole(row as i64)]) {
            leaf.levels.push(1, 0);
            leaf.values.push(cell);
        }
        batch.rows += 1;
    }
    writer.write(batch).in_file(&path)?;
    let finished = writer.finish().in_file(&path)?;
    table.folder().write(&path, finished.bytes, Put::Replace).await?;
    let rows = positions.values().map(|rows| rows.count).sum();
    let columns = metrics(&finished.footer, &LAYOUT);
    Ok(DataFile {
        content: Content::PositionDeletes,
        path,
        partition,
        rows,
        bytes: finished.size.cast_signed(),
        columns,
    }
    .into())
}
