//! The state directory of an application: one database, with two sorted maps for each store of each task.
//!
//! Its rows are never ahead of the changelogs, because they are written after the commit, at once with the offsets up to which
//! they have the changes. Whatever happens before that, the rest of the changelog repairs them. So nothing waits for the disk.

use super::error::Trouble;
use super::{Base, Bases, Checkpoint, Commit, Row, StateError};
use fjall::config::PartitioningPolicy;
use fjall::{Database, Keyspace, KeyspaceCreateOptions};
use ottla_host::disk::{DirLock, Disk};
use ottla_host::{CollectTree, Monotonic};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Folder of the database. Kafka Streams uses other names, so that both may have state in one directory.
const DATABASE: &str = "ottla-state";
/// Blocks of files that are kept in memory, for all stores together.
const BLOCK_CACHE_BYTES: u64 = 64 << 20;
/// Committed rows of one map that are in memory until they are written to a file.
const WRITE_BUFFER_BYTES: u64 = 8 << 20;
/// Journal on disk, which has the rows that are in no other file yet.
const JOURNAL_BYTES: u64 = 256 << 20;
/// A disk with less room is full: not even one map fits.
const FREE_BYTES_MIN: u64 = 2 * WRITE_BUFFER_BYTES;
const THREADS: usize = 2;
const CHECKPOINTS: &str = "checkpoints";
const PROCESS: &str = "process";
/// Each key begins with this byte, because the database takes no empty ones.
const MARK: u8 = 0;
/// Longest key that fits behind the mark.
pub(crate) const KEY_BYTES_MAX: usize = u16::MAX as usize - 1;

/// A store of a task.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Place<'a> {
    pub(crate) store: &'a str,
    pub(crate) partition: i32,
}

impl Place<'_> {
    fn name(self) -> String {
        format!("{}-{}", self.partition, self.store)
    }
}

/// The state directory, which no other process uses.
pub(crate) struct StateDir {
    path: PathBuf,
    disk: Arc<dyn Disk>,
    checkpoints: Keyspace,
    database: Database,
    /// Stores of which a worker of this process has the rows. No other lock is taken under it.
    leased: Arc<Mutex<BTreeSet<String>>>,
    /// Since when the rows of stores are not used. No other lock is taken under it.
    idle: Mutex<BTreeMap<String, Monotonic>>,
    _lock: Box<dyn DirLock>,
}

/// The right of one worker to write the rows of a task.
pub(crate) struct Lease {
    names: BTreeSet<String>,
    leased: Arc<Mutex<BTreeSet<String>>>,
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.leased.lock().retain(|name| !self.names.contains(name));
    }
}

impl StateDir {
    /// Opens the directory, or makes it. One that is damaged is emptied.
    pub(crate) fn open(disk: Arc<dyn Disk>, path: &Path) -> Result<StateDir, StateError> {
        let refused = |error| refused(path, &error);
        disk.create_dir_all(path).map_err(refused)?;
        let lock = disk.lock_dir(path).map_err(refused)?;
        let folder = path.join(DATABASE);
        let opened = open(&folder).or_else(|trouble| {
            let Trouble::Damaged(reason) = trouble else { return Err(trouble.into_error(path)) };
            tracing::warn!(path = %path.display(), reason, "state is restored from the changelog topics, because its directory is damaged");
            disk.remove_dir_all(&folder).map_err(refused)?;
            open(&folder).map_err(|trouble| trouble.into_error(path))
        });
        let (database, checkpoints) = opened?;
        Ok(StateDir {
            path: path.to_owned(),
            disk,
            checkpoints,
            database,
            leased: Arc::default(),
            idle: Mutex::default(),
            _lock: lock,
        })
    }

    /// Deletes the state in a directory that no process uses.
    pub(crate) fn remove(disk: &dyn Disk, path: &Path) -> Result<(), StateError> {
        let delete = || {
            disk.create_dir_all(path)?;
            let _lock = disk.lock_dir(path)?;
            let folder = path.join(DATABASE);
            if disk.stat(&folder)?.is_some() { disk.remove_dir_all(&folder) } else { Ok(()) }
        };
        delete().map_err(|error| refused(path, &error))
    }

    fn failed(&self, error: &fjall::Error) -> StateError {
        // A thread of the database that has no room left only stops all writes.
        let is_stopped = matches!(error, fjall::Error::Poisoned);
        if is_stopped && self.disk.space(&self.path).is_ok_and(|space| space.free < FREE_BYTES_MIN) {
            return StateError::Full { path: self.path.clone() };
        }
        Trouble::of(&self.path, error).into_error(&self.path)
    }

    /// Returns the error for rows that cannot be read or written.
    pub(crate) fn unusable(&self, reason: String) -> StateError {
        StateError::Failed { path: self.path.clone(), reason }
    }

    /// Returns the name that this instance has had since the directory was made, which is `new` the first time.
    pub(crate) fn process(&self, new: &str) -> Result<String, StateError> {
        let known = self.checkpoints.get(PROCESS).map_err(|error| self.failed(&error))?;
        if let Some(known) = known.and_then(|known| String::from_utf8(known.to_vec()).ok()) {
            return Ok(known);
        }
        self.checkpoints.insert(PROCESS, new).map_err(|error| self.failed(&error))?;
        Ok(new.to_owned())
    }

    /// Takes the rows of a task. Returns None as long as another worker has them.
    pub(crate) fn lease<'a>(&self, stores: impl Iterator<Item = Place<'a>>) -> Option<Lease> {
        self.lease_names(stores.map(Place::name).collect_tree())
    }

    fn lease_names(&self, names: BTreeSet<String>) -> Option<Lease> {
        let mut leased = self.leased.lock();
        if !leased.is_disjoint(&names) {
            return None;
        }
        leased.extend(names.iter().cloned());
        drop(leased);
        Some(Lease { names, leased: self.leased.clone() })
    }

    /// Returns the stores that have committed rows, with their partitions. Those that cannot be read have none.
    pub(crate) fn stores(&self) -> Vec<(String, i32)> {
        let names = self.checkpoints.iter().filter_map(|row| String::from_utf8(row.key().ok()?.to_vec()).ok());
        let parts = names.filter_map(|name| {
            let (partition, store) = name.split_once('-')?;
            Some((store.to_owned(), partition.parse().ok()?))
        });
        parts.collect()
    }

    /// Deletes the rows that no task has used for so long, as far as this was called meanwhile.
    pub(crate) fn clean(&self, now: Monotonic, delay: Duration) -> Result<(), StateError> {
        let names =
            self.checkpoints.iter().map(|row| row.key().map(|name| String::from_utf8_lossy(&name).into_owned()));
        let names: Vec<String> = names.collect::<fjall::Result<_>>().map_err(|error| self.failed(&error))?;
        for name in names.into_iter().filter(|name| name != PROCESS) {
            // The rows are leased while they are deleted, so that no task begins with them.
            let Some(_lease) = self.lease_names([name.clone()].into()) else {
                self.idle.lock().remove(&name);
                continue;
            };
            let since = *self.idle.lock().entry(name.clone()).or_insert(now);
            if now >= since + delay && now > since {
                self.idle.lock().remove(&name);
                self.delete(&name).map_err(|error| self.failed(&error))?;
                tracing::info!(store = name, "state is deleted, because its task has moved to another instance");
            }
        }
        Ok(())
    }

    fn delete(&self, name: &str) -> fjall::Result<()> {
        self.checkpoints.remove(name)?;
        ['r', 't'].iter().map(|prefix| format!("{prefix}{name}")).try_for_each(|name| {
            if self.database.keyspace_exists(&name) {
                self.database.delete_keyspace(keyspace(&self.database, &name)?)?;
            }
            Ok(())
        })
    }

    /// Opens the rows of a store.
    pub(crate) fn bases(&self, place: Place<'_>) -> Result<Bases, StateError> {
        let failure = Arc::new(OnceLock::new());
        let base = |prefix: char| {
            let keyspace = keyspace(&self.database, &format!("{prefix}{}", place.name()));
            let keyspace = keyspace.map_err(|error| self.failed(&error))?;
            Ok::<Base, StateError>(Base::Disk(Shelf { keyspace, failure: failure.clone() }))
        };
        let newest = self.checkpoint(place)?.map(|checkpoint| checkpoint.newest);
        Ok(Bases { rows: base('r')?, order: base('t')?, newest })
    }

    /// Returns where the rows of a store are. None if they have to be restored in full.
    pub(crate) fn checkpoint(&self, place: Place<'_>) -> Result<Option<Checkpoint>, StateError> {
        let found = self.checkpoints.get(place.name()).map_err(|error| self.failed(&error))?;
        Ok(found.and_then(|bytes| Checkpoint::decode(&bytes)))
    }

    /// Deletes the rows of a store. Without a checkpoint they do not count, so it goes first.
    pub(crate) fn clear(&self, place: Place<'_>) -> Result<(), StateError> {
        let clear = || {
            self.checkpoints.remove(place.name())?;
            ['r', 't'].iter().try_for_each(|prefix| {
                let name = format!("{prefix}{}", place.name());
                if self.database.keyspace_exists(&name) { keyspace(&self.database, &name)?.clear() } else { Ok(()) }
            })
        };
        clear().map_err(|error| self.failed(&error))
    }

    /// Begins a commit.
    pub(crate) fn begin(&self) -> Commit {
        Commit(Some(self.database.batch()))
    }

    /// Adds to a commit where the rows of a store are.
    pub(crate) fn mark(&self, place: Place<'_>, checkpoint: &Checkpoint, commit: &mut Commit) {
        if let Some(batch) = &mut commit.0 {
            batch.insert(&self.checkpoints, place.name(), checkpoint.encode());
        }
    }

    /// Writes all of a commit, or nothing.
    pub(crate) fn finish(&self, commit: Commit) -> Result<(), StateError> {
        commit.0.map_or(Ok(()), fjall::OwnedWriteBatch::commit).map_err(|error| self.failed(&error))
    }
}

/// Returns why the system does not let a directory be used.
fn refused(path: &Path, error: &std::io::Error) -> StateError {
    match error.kind() {
        ErrorKind::WouldBlock => StateError::Locked { path: path.to_owned() },
        _ => Trouble::of_io(path.to_owned(), error).into_error(path),
    }
}

/// Opens the database. Files that no version has written may make it panic.
fn open(folder: &Path) -> Result<(Database, Keyspace), Trouble> {
    let opened = catch_unwind(AssertUnwindSafe(|| {
        let database = Database::builder(folder)
            .cache_size(BLOCK_CACHE_BYTES)
            .max_journaling_size(JOURNAL_BYTES)
            .worker_threads(THREADS)
            .open()?;
        let checkpoints = keyspace(&database, CHECKPOINTS)?;
        Ok((database, checkpoints))
    }));
    let opened = opened.map_err(|_| Trouble::Damaged("its files cannot be read".to_owned()))?;
    opened.map_err(|error| Trouble::of(folder, &error))
}

fn keyspace(database: &Database, name: &str) -> fjall::Result<Keyspace> {
    // Filters and indexes are read in pieces. A whole one outgrows a shard of the cache, and each lookup then reads it again.
    let options = KeyspaceCreateOptions::default()
        .max_memtable_size(WRITE_BUFFER_BYTES)
        .filter_block_partitioning_policy(PartitioningPolicy::new([false, true]))
        .index_block_partitioning_policy(PartitioningPolicy::new([false, false, true]));
    database.keyspace(name, || options)
}

/// Rows on disk.
#[derive(Clone)]
pub(crate) struct Shelf {
    keyspace: Keyspace,
    failure: Arc<OnceLock<String>>,
}

fn marked(key: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(key.len() + 1);
    bytes.push(MARK);
    bytes.extend(key);
    bytes
}

impl Shelf {
    pub(super) fn failure(&self) -> Option<String> {
        self.failure.get().cloned()
    }

    fn fail<T>(&self, reason: &impl ToString) -> Option<T> {
        self.failure.get_or_init(|| reason.to_string());
        None
    }

    /// Reads a row: its timestamp, and its value.
    fn row(&self, bytes: &[u8]) -> Option<Row> {
        match bytes.split_first_chunk() {
            Some((timestamp, value)) => Some(Row { value: value.to_vec(), timestamp: i64::from_be_bytes(*timestamp) }),
            None => self.fail(&"a row is too short"),
        }
    }

    pub(super) fn get(&self, key: &[u8]) -> Option<Row> {
        match self.keyspace.get(marked(key)) {
            Ok(found) => self.row(&found?),
            Err(error) => self.fail(&error),
        }
    }

    pub(super) fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> impl Iterator<Item = (Vec<u8>, Row)> + use<> {
        let from = match from.map(marked) {
            Bound::Unbounded => Bound::Included(vec![MARK]),
            from => from,
        };
        let (rows, shelf) = (self.keyspace.range((from, to.map(marked))), self.clone());
        rows.map_while(move |row| match row.into_inner() {
            Ok((key, value)) => Some((key.get(1..)?.to_vec(), shelf.row(&value)?)),
            Err(error) => shelf.fail(&error),
        })
    }

    pub(super) fn write(&self, key: &[u8], row: Option<&Row>, commit: &mut Commit) {
        let Some(batch) = &mut commit.0 else { return };
        if key.len() > KEY_BYTES_MAX {
            let reason = format!("a key of {} bytes fits only into a store with Store::in_memory()", key.len());
            self.fail::<()>(&reason);
            return;
        }
        match row {
            Some(row) => {
                let bytes = [row.timestamp.to_be_bytes().as_slice(), &row.value].concat();
                batch.insert(&self.keyspace, marked(key), bytes);
            }
            None => batch.remove(&self.keyspace, marked(key)),
        }
    }
}

#[cfg(test)]
mod tests;
