//! Syncing files and directories, and what a failed sync means for the log directory.

use super::entries::EntriesSync;
use super::{LogDir, boot};
use ottla_host::File;
use ottla_host::planted::{self, Bug};
use ottla_host::reserves::Shortage;
use ottla_wire::ids::Offset;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// Pause before work that has lacked a descriptor is repeated.
pub(super) const DESCRIPTOR_PAUSE: Duration = Duration::from_secs(1);

/// Files and directories to sync so that a log is durable up to an offset. Pass it to [`LogDir::sync`], then call
/// `flushed` of the log.
#[derive(Debug)]
#[must_use]
pub struct Flush {
    /// All records below this offset are durable afterwards.
    pub through: Offset,
    /// Files to sync.
    pub files: Vec<Arc<dyn File>>,
    /// Directories to sync afterwards.
    pub dirs: Vec<PathBuf>,
    /// Changes of directory entries that are synced afterwards.
    pub(crate) entries: Option<EntriesSync>,
}

/// A sync failed. The log directory goes offline, and `.ottla-boot` records the failure, because the page cache may mark
/// lost pages as clean.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a sync failed; the log directory is offline until what was not synced has been read from the device")]
pub struct SyncFailed;

impl LogDir {
    /// Syncs all `flushes`: first the files in parallel, then the directories on the log directory's thread.
    ///
    /// Fails if the directory is offline. After a failed sync, the next sync of the same file succeeds, although the
    /// pages of the first one are lost.
    pub async fn sync(self: &Arc<LogDir>, flushes: &mut [Flush]) -> Result<(), SyncFailed> {
        self.check_online()?;
        let files: Vec<_> = flushes.iter_mut().flat_map(|flush| std::mem::take(&mut flush.files)).collect();
        let dir = Arc::clone(self);
        let on_failure = move |error: &io::Error| {
            if !planted::active(Bug::IgnoredSyncError) {
                dir.sync_failed(error);
            }
        };
        self.host().disk.sync_all(files, Arc::new(on_failure)).await;
        // This reports the failures of these syncs too.
        self.check_online()?;
        let mut dirs: Vec<_> = flushes.iter_mut().flat_map(|flush| std::mem::take(&mut flush.dirs)).collect();
        dirs.sort();
        dirs.dedup();
        if dirs.is_empty() {
            return Ok(());
        }
        while let Err(error) = self.sync_dirs_on_thread(dirs.clone()).await {
            if Shortage::of(&error) != Some(Shortage::Descriptors) {
                return Err(self.sync_failed(&error));
            }
            // No fsync has failed: a directory could not be opened for it.
            self.fail_unless_full("sync a directory", &error);
            self.host().sleep(DESCRIPTOR_PAUSE).await;
        }
        flushes.iter().filter_map(|flush| flush.entries.as_ref()).for_each(EntriesSync::done);
        Ok(())
    }

    async fn sync_dirs_on_thread(self: &Arc<LogDir>, dirs: Vec<PathBuf>) -> io::Result<()> {
        let outcome = Arc::new(Mutex::new(Ok(())));
        let (dir, result) = (Arc::clone(self), Arc::clone(&outcome));
        let work = move || {
            let done = dir.sync_dirs(&dirs);
            *result.lock().unwrap_or_else(PoisonError::into_inner) = done;
        };
        self.host().tasks.offload(self.lane(), Box::new(work)).await;
        std::mem::replace(&mut *outcome.lock().unwrap_or_else(PoisonError::into_inner), Ok(()))
    }

    /// Syncs a flush and blocks until it is durable. Call it only on the log directory's thread, at startup and
    /// shutdown, or for a truncation, which is rare and must be durable before the next append.
    pub fn sync_now(&self, flush: &Flush) -> Result<(), SyncFailed> {
        self.check_online()?;
        let files = flush.files.iter().try_for_each(|file| file.sync());
        let done = files.and_then(|()| self.sync_dirs(&flush.dirs));
        done.map_err(|error| self.sync_failed(&error))?;
        self.check_syncs()?;
        flush.entries.iter().for_each(EntriesSync::done);
        Ok(())
    }

    /// Syncs one file of a log like [`LogDir::sync_now`].
    pub(crate) fn sync_file_now(&self, file: Arc<dyn File>) -> io::Result<()> {
        let flush = Flush { through: Offset(0), files: vec![file], dirs: Vec::new(), entries: None };
        self.sync_now(&flush).map_err(io::Error::other)
    }

    /// Syncs the entries of a directory at once. If no descriptor is free to open it, no fsync has failed, so the log directory
    /// stays online.
    pub(crate) fn sync_dir_now(&self, path: &Path) -> io::Result<()> {
        self.disk().sync_dir(path).map_err(|error| match Shortage::of(&error) {
            Some(Shortage::Descriptors) => error,
            _ => io::Error::other(self.sync_failed(&error)),
        })
    }

    /// Returns whether `sync_together` also syncs `path`.
    #[must_use]
    pub fn syncs_together(&self, path: &Path) -> bool {
        self.lock.lock().unwrap_or_else(PoisonError::into_inner).as_ref().is_some_and(|lock| lock.covers(path))
    }

    /// Syncs the whole file system of the directory with one call (`syncfs`). This blocks until the writes of all
    /// processes to it are durable, so call it on the log directory's thread, at shutdown.
    pub fn sync_together(&self) -> Result<(), SyncFailed> {
        self.check_online()?;
        let synced = match &*self.lock.lock().unwrap_or_else(PoisonError::into_inner) {
            Some(lock) => lock.sync_file_system(),
            None => Err(io::ErrorKind::NotConnected.into()),
        };
        match synced {
            Err(_) if planted::active(Bug::IgnoredSyncError) => Ok(()),
            done => done.map_err(|error| self.sync_failed(&error)),
        }
    }

    /// Syncs the entries of directories. Ignores a missing partition directory: it was deleted, or renamed to be
    /// deleted, so its entries need no sync.
    pub(super) fn sync_dirs<'p>(&self, dirs: impl IntoIterator<Item = &'p PathBuf>) -> io::Result<()> {
        dirs.into_iter().try_for_each(|path| match self.disk().sync_dir(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && path != self.path() => Ok(()),
            done => done,
        })
    }

    pub(super) fn check_online(&self) -> Result<(), SyncFailed> {
        if self.is_offline() { Err(SyncFailed) } else { self.check_syncs() }
    }

    /// Fails if any sync has failed. Of two syncs of a file only one gets the error, so the success of the other proves nothing.
    pub(super) fn check_syncs(&self) -> Result<(), SyncFailed> {
        if self.has_failed_sync.load(Ordering::SeqCst) { Err(SyncFailed) } else { Ok(()) }
    }

    /// Records in `.ottla-boot` that the page cache cannot be trusted during this boot, and takes the directory
    /// offline.
    pub(crate) fn sync_failed(&self, error: &io::Error) -> SyncFailed {
        if !self.has_failed_sync.swap(true, Ordering::SeqCst) {
            // Another thread may take the directory offline first, without this error.
            tracing::error!(dir = %self.path().display(), %error, "a sync failed");
        }
        boot::note_sync_failed(self.disk(), self.path());
        self.fail("sync", error);
        SyncFailed
    }
}
