//! The files of a container, as the rules for settings see them.

use super::sources::Files;
use crate::failure::{Failure, While};
use crate::text;
use rustix::fs::{Access, access};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// The real file system.
pub(super) struct Disk;

impl Files for Disk {
    /// A file in a directory that cannot be searched counts as present, so that its use fails instead of being skipped.
    fn exists(&self, path: &Path) -> bool {
        path.try_exists().unwrap_or(true)
    }

    fn is_writable(&self, path: &Path) -> bool {
        access(path, Access::WRITE_OK).is_ok()
    }

    fn list(&self, dir: &Path) -> Vec<PathBuf> {
        let mut paths: Vec<_> = dir.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()).collect();
        paths.sort();
        paths
    }

    fn read(&self, path: &Path) -> Result<String, Failure> {
        text::read_properties(path)
    }
}

/// Writes the file in place, because it may be a mount point. Only its owner may read a new file: it has passwords.
pub(super) fn write(file: &Path, text: &str) -> Result<(), Failure> {
    let opened = std::fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(file);
    opened.and_then(|mut opened| opened.write_all(text.as_bytes())).during(|| {
        format!("write {} (it has to be writable; mount your own file in /mnt/shared/config)", file.display())
    })
}
