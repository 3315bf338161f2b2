//! The files of a state directory: one sorted map, to which whole sorted files are added.
//!
//! The database's journal and its write buffers stay empty, because the changelogs are the journal. So a start replays nothing,
//! and memory does not depend on the number of stores.

use super::Row;
use crate::stores::budget::MemoryBudget;
use fjall::compaction::Leveled;
use fjall::config::PartitioningPolicy;
use fjall::{AbstractTree, Database, Keyspace, KeyspaceCreateOptions, PersistMode, Slice};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

const KEYSPACE: &str = "rows";
/// Size of the files that compactions write. Four times as much is rewritten when new files are merged.
const FILE_BYTES: u64 = 8 << 20;
/// New files beyond which their writer merges them itself, because each of them slows down reads.
const NEW_FILES_MAX: usize = 8;
const OPEN_FILES_MAX: usize = 256;
/// The wait for a compaction that another thread runs.
const COMPACTION_WAIT: Duration = Duration::from_millis(2);

/// The number with which the keys of one map begin.
pub(super) type MapPrefix = [u8; 4];

/// Longest key that fits behind a prefix.
pub(crate) const KEY_BYTES_MAX: usize = u16::MAX as usize - size_of::<MapPrefix>();

/// The sorted map of all stores.
#[derive(Clone)]
pub(super) struct RowFiles {
    pub(super) keyspace: Keyspace,
    /// Whether the files were deleted because of damage. Other files have taken their place.
    is_void: Arc<AtomicBool>,
}

/// Opens the database in a folder, or makes it.
pub(super) fn open_database(folder: &Path, budget: &MemoryBudget) -> fjall::Result<Database> {
    let builder = Database::builder(folder).worker_threads(1).max_cached_files(Some(OPEN_FILES_MAX));
    Database::open(budget.with_block_cache(builder.into_config()))
}

pub(super) fn prefixed(prefix: MapPrefix, key: &[u8]) -> Slice {
    [&prefix, key].concat().into()
}

/// Returns a row as a file has it: its timestamp, and its value.
pub(super) fn encode_row(timestamp: i64, value: &[u8]) -> Slice {
    [&timestamp.to_be_bytes(), value].concat().into()
}

pub(super) fn decode_row(bytes: &[u8]) -> Option<Row> {
    let (timestamp, value) = bytes.split_first_chunk()?;
    Some(Row { value: value.to_vec(), timestamp: i64::from_be_bytes(*timestamp) })
}

impl RowFiles {
    pub(super) fn open(database: &Database) -> fjall::Result<RowFiles> {
        // Filters and indexes are read in pieces. A whole one outgrows a shard of the cache, and each lookup then reads it again.
        let options = KeyspaceCreateOptions::default()
            .filter_block_partitioning_policy(PartitioningPolicy::all(true))
            .index_block_partitioning_policy(PartitioningPolicy::all(true))
            .compaction_strategy(Arc::new(Leveled::default().with_table_target_size(FILE_BYTES)));
        Ok(RowFiles { keyspace: database.keyspace(KEYSPACE, || options)?, is_void: Arc::default() })
    }

    /// Deletes all files, and returns an empty map.
    pub(super) fn replace(&self, database: &Database) -> fjall::Result<RowFiles> {
        self.is_void.store(true, Ordering::Release);
        database.delete_keyspace(self.keyspace.clone())?;
        RowFiles::open(database)
    }

    pub(super) fn is_void(&self) -> bool {
        self.is_void.load(Ordering::Acquire)
    }

    /// Adds all of these rows, or none. There is at least one, and their keys ascend. A row without a value is deleted.
    pub(super) fn add(&self, rows: impl Iterator<Item = fjall::Result<(Slice, Option<Slice>)>>) -> fjall::Result<()> {
        let mut file = self.keyspace.start_ingestion()?;
        for row in rows {
            match row? {
                (key, Some(value)) => file.write(key, value)?,
                (key, None) => file.write_tombstone(key)?,
            }
        }
        file.finish()
    }

    /// Merges files until few new ones are left, and deletes merged files that no reader uses. The thread of the database does
    /// only one step for each file that is added.
    pub(super) fn compact(&self, database: &Database) -> fjall::Result<()> {
        let tree = &self.keyspace.tree;
        while !self.is_void() {
            // It fails if that thread has ended with an error.
            database.persist(PersistMode::Buffer)?;
            let unread_before = database.supervisor.snapshot_tracker.get_seqno_safe_to_gc();
            if self.keyspace.l0_table_count() <= NEW_FILES_MAX {
                return Ok(tree.get_version_history_lock().maintenance(self.keyspace.path(), unread_before)?);
            }
            tree.compact(self.keyspace.config.compaction_strategy.clone(), unread_before)?;
            std::thread::sleep(COMPACTION_WAIT);
        }
        Ok(())
    }
}
