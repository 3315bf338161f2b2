//! Finds the row of a key in an upsert table.
//!
//! The index is a cache of the table's files. It reads the keys of each file that it does not know, whether a merge, a
//! former owner or another program has written it. An entry whose row is deleted, or whose file has left, counts as none.

mod runs;

use super::deletes::Deletes;
use super::reader::Reader;
use super::state::Table;
use crate::columns::{Batch, KEY, PARTITION, TIMESTAMP};
use crate::error::TableError;
use crate::format::manifest::{Content, DataFile};
use crate::records::KeyFields;
use foldhash::{HashMap, HashSet};
use ottla_host::CollectTree;
use parking_lot::Mutex;
use runs::{RunWriter, Runs, VALUE_BYTES, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// So many times the keys in memory are merged on disk before other tasks get the thread.
const SPILLS_AT_ONCE: usize = 4;

/// The disk under the indexes of a process. It is used when the first one has outgrown its memory.
pub(crate) struct Indexes {
    /// It exists only while a file is made. Lock order: a leaf.
    directory: Mutex<PathBuf>,
    /// The most keys that one index has in memory. All together have less than twice as many.
    keys_max: usize,
    /// Each index with keys has a reference.
    seats: Arc<()>,
    files: AtomicU64,
}

/// Where and when a record was written.
#[derive(Clone, Copy)]
pub(super) struct Origin {
    pub(super) partition: i32,
    pub(super) timestamp: i64,
}

#[derive(Clone, Copy)]
struct Slot {
    file: u32,
    row: u32,
    origin: Origin,
}

/// A row of the table.
pub(super) struct Found {
    pub(super) file: Arc<DataFile>,
    pub(super) row: usize,
    pub(super) origin: Origin,
}

#[derive(Default)]
pub(super) struct Index {
    head: Option<i64>,
    /// The files whose keys are entered, by number.
    files: BTreeMap<u32, Arc<DataFile>>,
    last_number: u32,
    /// The hashes depend on them.
    key_fields: Arc<KeyFields>,
    seat: Option<Arc<()>>,
    memory: HashMap<u128, Slot>,
    disk: Runs,
}

impl Origin {
    /// Returns whether a record that is read later loses against this one. Within a partition, the offset decides.
    pub(super) fn beats(self, later: Origin) -> bool {
        self.partition != later.partition && self.timestamp > later.timestamp
    }
}

impl Indexes {
    /// What an earlier process has left in `directory` is deleted at the first use.
    pub(crate) fn new(directory: PathBuf, keys_max: usize) -> Indexes {
        Indexes { directory: directory.into(), keys_max, seats: Arc::default(), files: AtomicU64::new(0) }
    }

    fn merged_at_once(&self) -> usize {
        self.keys_max.max(1).saturating_mul(SPILLS_AT_ONCE)
    }

    /// Returns a file whose name is removed already.
    fn new_file(&self) -> io::Result<File> {
        let directory = self.directory.lock();
        std::fs::create_dir_all(&*directory)?;
        let path = directory.join(format!("run-{}", self.files.fetch_add(1, Ordering::Relaxed)));
        let file = File::create_new(&path)?;
        std::fs::remove_dir_all(&*directory).map(|()| file)
    }

    fn failure(&self, error: &io::Error) -> TableError {
        let directory = self.directory.lock().display().to_string();
        TableError::Unavailable(format!("the index in {directory} fails: {error}; check ottla.lake.state.dir"))
    }
}

impl Slot {
    fn to_bytes(self) -> Value {
        let mut bytes = [0; VALUE_BYTES];
        bytes[..4].copy_from_slice(&self.file.to_le_bytes());
        bytes[4..8].copy_from_slice(&self.row.to_le_bytes());
        bytes[8..12].copy_from_slice(&self.origin.partition.to_le_bytes());
        bytes[12..].copy_from_slice(&self.origin.timestamp.to_le_bytes());
        bytes
    }

    fn parse(bytes: &[u8]) -> Option<Slot> {
        let word = |at: usize| bytes.get(at..)?.first_chunk().map(|word| u32::from_le_bytes(*word));
        let origin = Origin { partition: word(8)?.cast_signed(), timestamp: i64::from_le_bytes(*bytes.last_chunk()?) };
        Some(Slot { file: word(0)?, row: word(4)?, origin })
    }
}

impl Index {
    /// Returns the row of a key, as of the last [`Index::sync`].
    pub(super) fn find(
        &mut self,
        key: u128,
        deletes: &Deletes,
        indexes: &Indexes,
    ) -> Result<Option<Found>, TableError> {
        let slot = match self.memory.get(&key) {
            Some(slot) => Some(*slot),
            None => {
                self.disk.get(key).map_err(|error| self.fail(indexes, &error))?.and_then(|bytes| Slot::parse(&bytes))
            }
        };
        let found = slot.and_then(|slot| {
            Some(Found { file: self.files.get(&slot.file)?.clone(), row: slot.row as usize, origin: slot.origin })
        });
        Ok(found.filter(|found| !deletes.has(&found.file.path, found.row)))
    }

    fn fail(&mut self, indexes: &Indexes, error: &io::Error) -> TableError {
        *self = Index::default();
        indexes.failure(error)
    }

    /// Returns the number of a file whose rows are entered next.
    pub(super) fn add_file(&mut self, file: &Arc<DataFile>) -> u32 {
        self.last_number += 1;
        self.files.insert(self.last_number, file.clone());
        self.last_number
    }

    pub(super) fn insert(
        &mut self,
        key: u128,
        file: u32,
        row: usize,
        origin: Origin,
        indexes: &Indexes,
    ) -> Result<(), TableError> {
        self.memory.insert(key, Slot { file, row: row as u32, origin });
        let seats = Arc::strong_count(self.seat.get_or_insert_with(|| indexes.seats.clone()));
        if self.memory.len() * seats / 2 < indexes.keys_max {
            return Ok(());
        }
        self.spill(indexes).map_err(|error| self.fail(indexes, &error))
    }

    fn spill(&mut self, indexes: &Indexes) -> io::Result<()> {
        let mut entries: Vec<(u128, Slot)> = std::mem::take(&mut self.memory).into_iter().collect();
        entries.sort_unstable_by_key(|(key, _)| *key);
        let mut writer = RunWriter::new(indexes.new_file()?);
        entries.into_iter().try_for_each(|(key, slot)| writer.push(key, &slot.to_bytes()))?;
        self.disk.push(writer)?;
        // A file may be half entered now, so only `compact` knows which entries are live.
        while let Some(merge) = self.disk.merge(indexes.merged_at_once(), || indexes.new_file())? {
            merge.advance(usize::MAX, |_| true)?;
        }
        Ok(())
    }

    /// Does the large merges, which also drop the entries of files that have left the table.
    async fn compact(&mut self, indexes: &Indexes) -> io::Result<()> {
        let live: HashSet<u32> = self.files.keys().copied().collect();
        let is_live = |bytes: &Value| Slot::parse(bytes).is_some_and(|slot| live.contains(&slot.file));
        while let Some(mut merge) = self.disk.merge(usize::MAX, || indexes.new_file())? {
            while let Some(rest) = merge.advance(indexes.merged_at_once(), is_live)? {
                merge = rest;
                tokio::task::yield_now().await;
            }
        }
        Ok(())
    }

    /// Notes that the entries are those of the table's present snapshot.
    pub(super) fn stamp(&mut self, table: &Table) {
        self.head = table.head();
    }

    /// Enters the rows of new files. After a rollback or with new fields of keys, these are all files.
    pub(super) async fn sync(&mut self, table: &Table, deletes: &mut Deletes) -> Result<(), TableError> {
        deletes.sync(table).await?;
        if !table.descends_from(self.head) || self.key_fields != table.key_fields {
            *self = Index { key_fields: table.key_fields.clone(), ..Index::default() };
        }
        self.stamp(table);
        let live: BTreeSet<&str> = table.files(Content::Rows).map(|entry| entry.file.path.as_str()).collect_tree();
        self.files.retain(|_, file| live.contains(file.path.as_str()));
        let known: BTreeSet<String> = self.files.values().map(|file| file.path.clone()).collect_tree();
        let layout = Arc::new(table.layout.only(&[PARTITION, TIMESTAMP, KEY]));
        let new: Vec<&Arc<DataFile>> =
            table.files(Content::Rows).map(|entry| &entry.file).filter(|file| !known.contains(&file.path)).collect();
        let indexes = &table.context.indexes;
        self.compact(indexes).await.map_err(|error| self.fail(indexes, &error))?;
        for file in new {
            let reader = Reader::open(table.folder(), file).await?;
            // The file counts as known only when all its keys are entered.
            self.last_number += 1;
            let is_live = |row: usize| !deletes.has(&file.path, row);
            reader.scan(&layout, |first, batch| self.enter(batch, first, is_live, indexes)).await?;
            self.files.insert(self.last_number, file.clone());
            self.compact(indexes).await.map_err(|error| self.fail(indexes, &error))?;
        }
        Ok(())
    }

    fn enter(
        &mut self,
        batch: &Batch,
        first: usize,
        is_live: impl Fn(usize) -> bool,
        indexes: &Indexes,
    ) -> Result<(), TableError> {
        let column = |source| batch.layout.leaves_of(source).first().map(|leaf| batch.rows_of(*leaf));
        let [Some(keys), Some(partitions), Some(times)] = [KEY, PARTITION, TIMESTAMP].map(column) else {
            return Err(TableError::Refused(
                "the table lacks one of its _kafka columns; roll its schema back".to_owned(),
            ));
        };
        for row in (0..batch.rows).filter(|row| is_live(first + row)) {
            let Some(key) = keys.bytes(row) else { continue };
            let timestamp = times.whole(row).map_or(-1, |micros| micros / 1000);
            let origin = Origin { partition: partitions.whole(row).unwrap_or(-1) as i32, timestamp };
            self.insert(self.key_fields.hash(key), self.last_number, first + row, origin, indexes)?;
        }
        Ok(())
    }
}
