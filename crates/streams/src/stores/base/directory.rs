//! The state directory of an application, with two sorted maps for each store of each task.
//!
//! A commit changes only memory. From time to time, the rows of all commits since the last time are written as one sorted file,
//! at once with the offsets up to which they have the changes. So the files are never ahead of the changelogs, and the rest of
//! a changelog repairs whatever a kill has lost.

mod upgrade;

use super::catalog::{StoreCatalog, delete_store, write_process, write_sorted, write_stores};
use super::error::Trouble;
use super::files::{RowFiles, open_database};
use super::lease::{Lease, LeasedStores};
use super::{Bases, Checkpoint, StateError};
use crate::stores::budget::{MemoryBudget, MemoryPool, MemoryShare};
use fjall::Database;
use ottla_host::disk::{DirLock, Disk};
use ottla_host::{CollectTree, Monotonic};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Folder of the database. Kafka Streams uses other names, so that both may have state in one directory.
const DATABASE: &str = "ottla-rows";
/// Most unwritten rows, whatever the budget is. Commits wait while they are written.
const UNWRITTEN_BYTES_MAX: usize = 64 << 20;
/// Rows are written after this time if they have had more changes than a start reads again in a moment.
const WRITE_MANY_AFTER: Duration = Duration::from_secs(5);
const FEW_CHANGES: usize = 10_000;
/// Few changes wait longer, because small files make compactions rewrite much for little.
const WRITE_FEW_AFTER: Duration = Duration::from_secs(300);
/// A disk with less room is full: not even one compaction fits.
const FREE_BYTES_MIN: u64 = 16 << 20;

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

/// The state directory, which no other process uses. Lock order: `writing`, then `catalog`, then those of the rows.
pub(crate) struct StateDir {
    path: PathBuf,
    disk: Arc<dyn Disk>,
    /// It is held for a commit and while files are written, so that these have whole commits. It has the time since which
    /// there are unwritten rows.
    writing: Mutex<Option<Monotonic>>,
    /// It is never held while files are read or written.
    catalog: Mutex<StoreCatalog>,
    database: Database,
    memory: MemoryShare,
    leased: LeasedStores,
    /// Since when the rows of stores are not used. No other lock is taken under it.
    idle: Mutex<BTreeMap<String, Monotonic>>,
    _lock: Box<dyn DirLock>,
}

impl StateDir {
    /// Opens the directory, or makes it. One that is damaged is emptied.
    pub(crate) fn open(disk: Arc<dyn Disk>, path: &Path, budget: &Arc<MemoryBudget>) -> Result<StateDir, StateError> {
        let refused = |error| refused(path, &error);
        disk.create_dir_all(path).map_err(refused)?;
        let lock = disk.lock_dir(path).map_err(refused)?;
        let folder = path.join(DATABASE);
        let opened = open(&folder, budget).or_else(|trouble| {
            let Trouble::Damaged(reason) = trouble else { return Err(trouble.into_error(path)) };
            tracing::warn!(path = %path.display(), reason, "state is restored from the changelog topics, because its directory is damaged");
            disk.remove_dir_all(&folder).map_err(refused)?;
            open(&folder, budget).map_err(|trouble| trouble.into_error(path))
        });
        let (database, catalog) = opened?;
        let state = StateDir {
            path: path.to_owned(),
            disk,
            writing: Mutex::default(),
            catalog: Mutex::new(catalog),
            database,
            memory: budget.share(MemoryPool::Unwritten),
            leased: LeasedStores::default(),
            idle: Mutex::default(),
            _lock: lock,
        };
        let older = path.join(upgrade::DATABASE);
        if state.disk.stat(&older).map_err(refused)?.is_some() {
            state.take_over(&older, budget)?;
            state.disk.remove_dir_all(&older).map_err(refused)?;
        }
        Ok(state)
    }

    /// Deletes the state in a directory that no process uses.
    pub(crate) fn remove(disk: &dyn Disk, path: &Path) -> Result<(), StateError> {
        let delete = || {
            disk.create_dir_all(path)?;
            let _lock = disk.lock_dir(path)?;
            for folder in [DATABASE, upgrade::DATABASE].map(|name| path.join(name)) {
                if disk.stat(&folder)?.is_some() {
                    disk.remove_dir_all(&folder)?;
                }
            }
            Ok(())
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

    fn files(&self) -> RowFiles {
        self.catalog.lock().files.clone()
    }

    /// Returns the name that this instance has had since the directory was made, which is `new` the first time.
    pub(crate) fn process(&self, new: &str) -> Result<String, StateError> {
        let _writing = self.writing.lock();
        if let Some(known) = self.catalog.lock().process.clone() {
            return Ok(known);
        }
        write_process(&self.files(), new).map_err(|error| self.failed(&error))?;
        Ok(self.catalog.lock().process.insert(new.to_owned()).clone())
    }

    /// Takes the rows of a task. Returns None as long as another worker has them.
    pub(crate) fn lease<'a>(&self, stores: impl Iterator<Item = Place<'a>>) -> Option<Lease> {
        self.leased.take(stores.map(Place::name).collect_tree())
    }

    /// Returns the stores that have committed rows, with their partitions.
    pub(crate) fn stores(&self) -> Vec<(String, i32)> {
        let catalog = self.catalog.lock();
        let names = catalog.stores.iter().filter(|(_, store)| store.checkpoint.is_some()).map(|(name, _)| name);
        names.filter_map(|name| place_of(name)).map(|place| (place.store.to_owned(), place.partition)).collect()
    }

    /// Deletes the rows that no task has used for so long, as far as this was called meanwhile.
    pub(crate) fn clean(&self, now: Monotonic, delay: Duration) -> Result<(), StateError> {
        let names: Vec<String> = self.catalog.lock().stores.keys().cloned().collect();
        for name in names {
            // The rows are leased while they are deleted, so that no task begins with them.
            let Some(_lease) = self.leased.take([name.clone()].into()) else {
                self.idle.lock().remove(&name);
                continue;
            };
            let since = *self.idle.lock().entry(name.clone()).or_insert(now);
            if now >= since + delay && now > since {
                self.idle.lock().remove(&name);
                self.delete(&name).map_err(|error| self.failed(&error))?;
                self.catalog.lock().stores.remove(&name);
                tracing::info!(store = name, "state is deleted, because its task has moved to another instance");
            }
        }
        Ok(())
    }

    /// Opens the rows of a store.
    pub(crate) fn bases(&self, place: Place<'_>) -> Bases {
        self.catalog.lock().entry(place.name()).bases()
    }

    /// Returns where the rows of a store are. None if they have to be restored in full.
    pub(crate) fn checkpoint(&self, place: Place<'_>) -> Option<Checkpoint> {
        self.catalog.lock().stores.get(&place.name())?.checkpoint
    }

    /// Deletes the rows of a store, and its checkpoint.
    pub(crate) fn clear(&self, place: Place<'_>) -> Result<(), StateError> {
        self.delete(&place.name()).map_err(|error| self.failed(&error))
    }

    fn delete(&self, name: &str) -> fjall::Result<()> {
        let _writing = self.writing.lock();
        let Some(store) = self.catalog.lock().stores.get(name).cloned() else { return Ok(()) };
        let files = self.files();
        match delete_store(&files, name, &store) {
            Ok(()) => self.catalog.lock().stores.get_mut(name).into_iter().for_each(|store| store.note_deleted()),
            Err(error) if matches!(Trouble::of(&self.path, &error), Trouble::Damaged(_)) => self.begin_anew(&files)?,
            Err(error) => return Err(error),
        }
        self.files().compact(&self.database)
    }

    /// Deletes all stores, because they share a damaged file. Their maps report a failure, so their tasks begin again.
    fn begin_anew(&self, damaged: &RowFiles) -> fjall::Result<()> {
        tracing::warn!(path = %self.path.display(), "all state is restored from the changelog topics, because a file is damaged");
        let files = damaged.replace(&self.database)?;
        let process = self.catalog.lock().process.clone();
        process.iter().try_for_each(|process| write_process(&files, process))?;
        let mut catalog = self.catalog.lock();
        *catalog = StoreCatalog::empty(files);
        catalog.process = process;
        Ok(())
    }

    /// Runs `apply`, which adds rows to stores and calls [`StateDir::mark`]. A file has all of that, or nothing.
    pub(crate) fn commit(&self, now: Monotonic, apply: impl FnOnce()) -> Result<(), StateError> {
        let mut unwritten_since = self.writing.lock();
        apply();
        let sizes: Vec<_> = self.catalog.lock().stores.values().map(|store| store.unwritten()).collect();
        let (bytes, changes) = sizes.iter().fold((0, 0), |sum, one| (sum.0 + one.0, sum.1 + one.1));
        let is_full = self.memory.is_exceeded_by(bytes) || bytes > UNWRITTEN_BYTES_MAX;
        if changes == 0 {
            return Ok(());
        }
        let age = now.since(*unwritten_since.get_or_insert(now));
        if !is_full && age < if changes > FEW_CHANGES { WRITE_MANY_AFTER } else { WRITE_FEW_AFTER } {
            return Ok(());
        }
        drop(unwritten_since);
        self.write()?;
        self.files().compact(&self.database).map_err(|error| self.failed(&error))
    }

    /// Notes within a commit where the rows of a store are.
    pub(crate) fn mark(&self, place: Place<'_>, checkpoint: Checkpoint) {
        // A store is missing if its files were deleted since it was opened. It has no rows then, and must get no checkpoint.
        if let Some(store) = self.catalog.lock().stores.get_mut(&place.name()) {
            store.checkpoint = Some(checkpoint);
        }
    }

    /// Writes all commits to a file.
    pub(crate) fn write(&self) -> Result<(), StateError> {
        let mut unwritten_since = self.writing.lock();
        let mut changed: Vec<_> = self.catalog.lock().stores.clone().into_iter().collect();
        changed.retain(|(_, store)| store.is_changed());
        if !changed.is_empty() {
            write_stores(&self.files(), &changed).map_err(|error| self.failed(&error))?;
        }
        for (name, _) in &changed {
            self.catalog.lock().stores.get_mut(name).into_iter().for_each(|store| store.note_written());
        }
        self.memory.set(0);
        *unwritten_since = None;
        Ok(())
    }

    /// Writes changes of a store to a file, at once with their checkpoint. Their keys ascend, and their timestamps are 0.
    pub(crate) fn write_sorted<'a>(
        &self,
        place: Place<'_>,
        checkpoint: Checkpoint,
        changes: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>,
    ) -> Result<(), StateError> {
        // Unwritten rows would cover the new ones.
        self.write()?;
        let writing = self.writing.lock();
        let name = place.name();
        let mut store = self.catalog.lock().entry(name.clone()).clone();
        store.checkpoint = Some(checkpoint);
        write_sorted(&self.files(), &name, &store, changes).map_err(|error| self.failed(&error))?;
        store.note_written();
        self.catalog.lock().stores.insert(name, store);
        drop(writing);
        self.files().compact(&self.database).map_err(|error| self.failed(&error))
    }
}

/// Reads the name of a store in the files.
fn place_of(name: &str) -> Option<Place<'_>> {
    let (partition, store) = name.split_once('-')?;
    Some(Place { store, partition: partition.parse().ok()? })
}

/// Returns why the system does not let a directory be used.
fn refused(path: &Path, error: &std::io::Error) -> StateError {
    match error.kind() {
        ErrorKind::WouldBlock => StateError::Locked { path: path.to_owned() },
        _ => Trouble::of_io(path.to_owned(), error).into_error(path),
    }
}

/// Opens the database. Files that no version has written may make it panic.
fn open(folder: &Path, budget: &MemoryBudget) -> Result<(Database, StoreCatalog), Trouble> {
    let opened = catch_unwind(AssertUnwindSafe(|| {
        let database = open_database(folder, budget)?;
        Ok(StoreCatalog::read(RowFiles::open(&database)?)?.map(|catalog| (database, catalog)))
    }));
    let opened = opened.unwrap_or(Ok(None)).map_err(|error| Trouble::of(folder, &error))?;
    opened.ok_or_else(|| Trouble::Damaged("its files cannot be read".to_owned()))
}

#[cfg(test)]
mod tests;
