//! The lock of a log directory: a record lock on its `.lock`, as Apache Kafka takes it.

use super::{platform, syscall};
use crate::disk::DirLock;
use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::fd::AsFd;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

/// Holds the lock as long as the file is open.
#[derive(Debug)]
struct RecordLock {
    file: File,
    /// Number of the file system's device; None on a kernel that does not tell of lost writes.
    device: Option<u64>,
}

impl DirLock for RecordLock {
    fn covers(&self, path: &Path) -> bool {
        fs::metadata(path).is_ok_and(|found| self.device == Some(found.dev()))
    }

    fn sync_file_system(&self) -> io::Result<()> {
        platform::sync_file_system(&self.file)
    }
}

/// Takes the lock of `dir`, `WouldBlock` when another process or another open file of this one holds it.
pub(super) fn lock_dir(dir: &Path) -> io::Result<Box<dyn DirLock>> {
    let mut options = OpenOptions::new();
    let file = options.read(true).write(true).create(true).truncate(false).open(dir.join(".lock"))?;
    match syscall::lock_exclusively(file.as_fd()) {
        Ok(()) => {
            let device = if platform::can_sync_file_system() { Some(file.metadata()?.dev()) } else { None };
            Ok(Box::new(RecordLock { file, device }))
        }
        // fcntl may answer EACCES where others answer EAGAIN.
        Err(error) if error.kind() == io::ErrorKind::PermissionDenied => Err(io::ErrorKind::WouldBlock.into()),
        Err(error) => Err(error),
    }
}
