//! The file systems of the machine.

use super::file::RealFile;
use super::lock::lock_dir;
use super::platform;
use super::sync_pool::SyncPools;
use crate::cold;
use crate::disk::{DirLock, Disk, Entry, File, Open, Space, Stat, SyncFailureHook};
use crate::tasks::BoxFuture;
use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::UNIX_EPOCH;

/// The disks of this machine. Needs no runtime: tests of synchronous code make one with `RealDisk::new()`.
#[derive(Debug, Default)]
pub struct RealDisk {
    pools: SyncPools,
    /// It is kept, because a failed sync must be recorded with it when no descriptor is free.
    boot_id: OnceLock<String>,
}

impl RealDisk {
    /// The disks; threads start with the first `sync_all`.
    #[must_use]
    pub fn new() -> RealDisk {
        RealDisk::default()
    }
}

impl Disk for RealDisk {
    fn open(&self, path: &Path, how: Open) -> io::Result<Arc<dyn File>> {
        check_wait(path)?;
        let mut options = OpenOptions::new();
        options.read(true);
        match how {
            Open::Read => &mut options,
            Open::Write => options.write(true),
            Open::Create => options.write(true).create(true),
            Open::CreateNew => options.write(true).create_new(true),
            Open::Durable => return Ok(Arc::new(RealFile::open_durable(path)?)),
        };
        Ok(Arc::new(RealFile::new(options.open(path)?)))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<Entry>> {
        let mut entries = Vec::new();
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            // `is_dir` follows links, as a log directory may be linked from another disk.
            let kind = entry.file_type()?;
            let is_dir = if kind.is_symlink() { entry.path().is_dir() } else { kind.is_dir() };
            entries.push(Entry { name: entry.file_name().to_string_lossy().into_owned(), is_dir });
        }
        entries.sort();
        Ok(entries)
    }

    fn stat(&self, path: &Path) -> io::Result<Option<Stat>> {
        check_wait(path)?;
        let found = match fs::metadata(path) {
            Ok(found) => found,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let modified = found.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        let modified_ms = i64::try_from(modified.as_millis()).unwrap_or(i64::MAX);
        let changed_ms = found.ctime().saturating_mul(1_000).saturating_add(found.ctime_nsec() / 1_000_000);
        Ok(Some(Stat { len: found.len(), is_dir: found.is_dir(), modified_ms, changed_ms }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        match fs::remove_file(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            done => done,
        }
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        platform::sync_dir(&fs::File::open(path)?)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        let found = rustix::fs::statvfs(path)?;
        let unit = found.f_frsize;
        Ok(Space { free: found.f_bavail.saturating_mul(unit), total: found.f_blocks.saturating_mul(unit) })
    }

    fn lock_dir(&self, dir: &Path) -> io::Result<Box<dyn DirLock>> {
        lock_dir(dir)
    }

    fn boot_id(&self) -> String {
        // Without an id every start counts as a new boot, which is the careful reading.
        let read = || platform::boot_id().ok().map(|id| self.boot_id.get_or_init(|| id));
        self.boot_id.get().or_else(read).cloned().unwrap_or_default()
    }

    fn mount_id(&self, dir: &Path) -> String {
        platform::mount_id(dir).unwrap_or_default()
    }

    fn sync_all(&self, files: Vec<Arc<dyn File>>, on_failure: SyncFailureHook) -> BoxFuture<'static, ()> {
        self.pools.sync_all(files, on_failure)
    }
}

/// Fails if the caller may not wait, and finding `path` needs the device.
fn check_wait(path: &Path) -> io::Result<()> {
    if cold::may_wait() || platform::is_path_cached(path) { Ok(()) } else { Err(cold::miss()) }
}
