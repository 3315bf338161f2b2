//! The directory of one run of a task.
//!
//! Each run begins with an empty one and restores its stores from their changelog topics. So no state on a worker can be older or
//! newer than the cluster's, as it would be after a restore from a backup, and a dropped query leaves nothing behind.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

const PREFIX: &str = "query-";

/// A process holds the lock of this file as long as it uses the directory.
const OWNER: &str = "owner";

/// A directory that is deleted when it is dropped.
pub(super) struct TaskDirectory {
    directory: TempDir,
    _lock: File,
}

impl TaskDirectory {
    /// Makes a directory below `parent`, or below the system's one for temporary files. It first deletes those that killed workers
    /// have left there.
    pub(super) fn create(parent: &str) -> io::Result<TaskDirectory> {
        let user = ottla_host::real::user_id();
        let parent = if parent.is_empty() { std::env::temp_dir() } else { PathBuf::from(parent) };
        let root = parent.join(format!("ottla-sql-{user}"));
        DirBuilder::new().recursive(true).mode(0o700).create(&root)?;
        if fs::symlink_metadata(&root)?.uid() != user {
            return Err(io::Error::other(format!("{} belongs to another user", root.display())));
        }
        for entry in fs::read_dir(&root)?.flatten().filter(|it| it.file_name().to_string_lossy().starts_with(PREFIX)) {
            if File::open(entry.path().join(OWNER)).is_ok_and(|owner| owner.try_lock().is_ok()) {
                // Another task may be deleting it, too.
                drop(fs::remove_dir_all(entry.path()));
            }
        }
        let directory = tempfile::Builder::new().prefix(PREFIX).tempdir_in(&root)?;
        // The file gets its name only when it is locked, so that no other task takes the directory for an abandoned one.
        let unnamed = directory.path().join("new");
        let lock = File::create(&unnamed)?;
        lock.lock()?;
        fs::rename(unnamed, directory.path().join(OWNER))?;
        Ok(TaskDirectory { directory, _lock: lock })
    }

    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }
}

#[cfg(test)]
mod tests {
    use super::{OWNER, TaskDirectory};

    #[test]
    fn directory_of_a_killed_worker_is_deleted_and_one_in_use_stays() {
        let parent = tempfile::tempdir().unwrap();
        let parent = parent.path().to_str().unwrap();
        let running = TaskDirectory::create(parent).unwrap();
        let abandoned = running.path().with_file_name("query-abandoned");
        std::fs::create_dir(&abandoned).unwrap();
        std::fs::write(abandoned.join(OWNER), "").unwrap();
        let next = TaskDirectory::create(parent).unwrap();
        assert!(!abandoned.exists() && running.path().exists() && next.path().exists());
    }
}
