//! The directory of a temporary cluster. If SIGKILL leaves it behind, the next start of the same user removes it.

use crate::failure::{Failure, While};
use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use tempfile::TempDir;

const PREFIX: &str = "ottla-temporary-";
/// This file proves that a directory is a temporary cluster's. Its lock proves that the process lives.
const OWNER: &str = "ottla-temporary.lock";

/// Dropping it removes the directory too.
pub(super) struct Folder {
    dir: TempDir,
    _lock: File,
}

impl Folder {
    /// Makes a private directory in `parent`.
    pub(super) fn create(parent: &Path) -> Result<Folder, Failure> {
        let whole = std::path::absolute(parent).during(|| "find the directory that TMPDIR names".to_owned())?;
        if whole.to_str().is_none_or(|path| path.contains(',')) {
            return Err(Failure::new(format!(
                "log.dirs cannot name {whole:?}: set TMPDIR to a path in UTF-8 without a comma"
            )));
        }
        for entry in parent.read_dir().into_iter().flatten().flatten() {
            if entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes()) {
                // An error means that the directory is in use, or that another start is removing it.
                drop(remove_if_orphaned(&entry.path()));
            }
        }
        Folder::locked(parent)
            .during(|| format!("make a directory in {} (TMPDIR names another place)", parent.display()))
    }

    fn locked(parent: &Path) -> io::Result<Folder> {
        let dir =
            tempfile::Builder::new().prefix(PREFIX).permissions(Permissions::from_mode(0o700)).tempdir_in(parent)?;
        // The file gets its name only when it is locked, so that no other start takes the directory for an orphan.
        let unnamed = tempfile::NamedTempFile::new_in(&dir)?;
        unnamed.as_file().lock()?;
        Ok(Folder { _lock: unnamed.persist(dir.path().join(OWNER))?, dir })
    }

    pub(super) fn path(&self) -> &Path {
        self.dir.path()
    }

    pub(super) fn remove(self) -> Result<(), Failure> {
        self.dir.close().during(|| "remove the temporary directory".to_owned())
    }
}

fn remove_if_orphaned(dir: &Path) -> io::Result<()> {
    let found = dir.symlink_metadata()?;
    if !found.is_dir() || found.uid() != rustix::process::geteuid().as_raw() {
        return Ok(());
    }
    let owner = File::open(dir.join(OWNER))?;
    owner.try_lock()?;
    fs::remove_dir_all(dir)
}

#[cfg(test)]
mod tests {
    use super::{Folder, OWNER, fs};

    #[test]
    fn path_that_log_dirs_would_split_is_refused() {
        assert!(Folder::create(tempfile::TempDir::with_prefix("a,b").unwrap().path()).is_err());
    }

    #[test]
    fn start_removes_only_the_directories_of_dead_clusters() {
        let parent = tempfile::tempdir().unwrap();
        let living = Folder::create(parent.path()).unwrap();
        let [dead, foreign] = ["ottla-temporary-dead", "ottla-temporary-notes"].map(|name| parent.path().join(name));
        fs::create_dir(&dead).unwrap();
        fs::create_dir(&foreign).unwrap();
        fs::write(dead.join(OWNER), "").unwrap();
        Folder::create(parent.path()).unwrap().remove().unwrap();
        assert_eq!([living.path(), &dead, &foreign].map(|dir| dir.exists()), [true, false, true]);
    }
}
