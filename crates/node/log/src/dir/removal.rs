//! Files and directories that are scheduled for removal.

use ottla_host::{Disk, WallClock};
use std::io;
use std::path::PathBuf;

/// Paths to remove at a given time: after `file.delete.delay.ms`, so that readers can finish.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[must_use]
pub struct PendingDeletion {
    /// Files and directories.
    pub paths: Vec<PathBuf>,
    /// When they may be removed.
    pub due: WallClock,
}

impl PendingDeletion {
    /// Removes all paths and ignores missing ones. This may take long, so call it on the log directory's thread.
    pub fn remove(&self, disk: &dyn Disk) -> io::Result<()> {
        for path in &self.paths {
            match disk.stat(path)? {
                Some(stat) if stat.is_dir => disk.remove_dir_all(path)?,
                Some(_) => disk.remove_file(path)?,
                None => {}
            }
        }
        Ok(())
    }

    /// Whether there is anything to remove.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.paths.is_empty()
    }
}
