//! The disk as a log directory uses it: operations on names and small files draw on the spares when they lack something.

use super::claim::{Claim, METADATA_TOPIC};
use super::spares::Spares;
use crate::dir::boot::{self, BOOT};
use ottla_host::disk::{DirLock, Entry, Open, Space, Stat, SyncFailureHook};
use ottla_host::reserves::Shortage;
use ottla_host::{BoxFuture, Disk, File};
use std::io;
use std::path::Path;
use std::sync::Arc;

fn claim_of(path: &Path) -> Claim {
    let mut names = path.iter().rev().take(2).filter_map(|name| name.to_str());
    let is_vital = names.any(|name| name == BOOT || name.strip_suffix("-0") == Some(METADATA_TOPIC));
    if is_vital { Claim::Quorum } else { Claim::Upkeep }
}

impl Spares {
    /// Records a failed sync for the next start, whatever the caller does with the error. A missing path and a lack of rights
    /// end the work before its fsync. The parent of the log directory may be on a file system without one.
    fn note_failed_sync(&self, path: &Path, error: &io::Error) {
        let is_before_sync = matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::PermissionDenied);
        if !is_before_sync && path.starts_with(&self.dir) {
            boot::note_sync_failed(self, &self.dir);
        }
    }
}

impl Disk for Spares {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn File>> {
        self.retry(claim_of(path), || self.disk.open(path, how))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.retry(claim_of(path), || self.disk.create_dir_all(path))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<Entry>> {
        self.retry(claim_of(path), || self.disk.list(path))
    }

    fn stat(&self, path: &Path) -> io::Result<Option<Stat>> {
        self.disk.stat(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.retry(Claim::Quorum, || self.disk.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.retry(Claim::Quorum, || self.disk.remove_file(path))
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.retry(Claim::Quorum, || self.disk.remove_dir_all(path))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        // Only the opening of the directory is repeated. A second fsync could hide the failure of the first.
        let synced = self.retry(Claim::Quorum, || match self.disk.sync_dir(path) {
            Err(error) if Shortage::of(&error) == Some(Shortage::Descriptors) => Err(error),
            synced => Ok(synced),
        })?;
        synced.inspect_err(|error| self.note_failed_sync(path, error))
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        self.disk.space(path)
    }

    fn lock_dir(&self, dir: &Path) -> io::Result<Box<dyn DirLock>> {
        self.retry(Claim::Quorum, || self.disk.lock_dir(dir))
    }

    fn boot_id(&self) -> String {
        self.disk.boot_id()
    }

    fn mount_id(&self, dir: &Path) -> String {
        self.disk.mount_id(dir)
    }

    fn sync_all(&self, files: Vec<Arc<dyn File>>, on_failure: SyncFailureHook) -> BoxFuture<'static, ()> {
        self.disk.sync_all(files, on_failure)
    }

    fn replace(&self, path: &Path, bytes: &[u8], durable: bool) -> io::Result<()> {
        let replaced = self.retry(claim_of(path), || self.disk.replace(path, bytes, durable));
        // A shortage is the ordinary error of the file's write.
        if durable
            && let Err(error) = &replaced
            && Shortage::of(error).is_none()
        {
            self.note_failed_sync(path, error);
        }
        replaced
    }
}
