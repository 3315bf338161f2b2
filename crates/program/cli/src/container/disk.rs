//! The files of a container, as the rules for settings see them.

use super::mounts::MountTable;
use super::sources::Files;
use crate::failure::{Failure, While};
use crate::{output, text};
use ottla_host::real::host_name;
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

/// Returns the file that has the settings for `usual`: that file, or its substitute after [`write`] has made one.
pub(super) fn written(usual: &Path) -> PathBuf {
    substitute(usual).filter(|file| file.exists()).unwrap_or_else(|| usual.to_owned())
}

/// Returns a file in shared memory if `usual` is a part of the image that cannot be written. Engines keep that memory writable
/// on a read-only root. A mount gets no substitute, because it has settings of the user that would be ignored.
fn substitute(usual: &Path) -> Option<PathBuf> {
    let existing = if usual.exists() { usual } else { usual.parent().filter(|dir| dir.exists())? };
    if Disk.is_writable(existing) || MountTable::read(&Disk).holding(usual)?.point != Path::new("/") {
        return None;
    }
    // Several containers may share the memory.
    Some(PathBuf::from(format!("/dev/shm/{}-{}", host_name(), usual.file_name()?.display())))
}

/// Writes the settings, in place because the file may be a mount point. Only its owner may read a new file: it has passwords.
pub(super) fn write(usual: &Path, text: &str) -> Result<(), Failure> {
    let mut options = std::fs::OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = usual.to_owned();
    if let Some(substitute) = substitute(usual) {
        output::note(format_args!("{} is read-only, so the settings are in {}", usual.display(), substitute.display()));
        // Everybody can write that directory, so a file that is there already is never opened.
        drop(std::fs::remove_file(&substitute));
        options.create_new(true);
        file = substitute;
    }
    options.open(&file).and_then(|mut opened| opened.write_all(text.as_bytes())).during(|| {
        format!("write {} (it has to be writable; mount your own file in /mnt/shared/config)", file.display())
    })
}
