//! Keeps room on each disk for the records of the metadata topic.
//!
//! While the store is away, the disks fill. Afterwards no segment leaves a disk until its copy is recorded, which needs
//! room. So each log directory has a file that only occupies blocks, and is deleted when they are needed.

use crate::storage::threads::on_directory_thread;
use ottla_host::disk::Open;
use ottla_host::{Disk, Host};
use ottla_log::LogDir;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

const FILE: &str = ".ottla-tier-reserve";
const BYTES_MAX: u64 = 4 << 20;
/// The most of a small disk that is reserved. It is below the free space at which producers may write again.
const DISK_PART: u64 = 200;

/// Whether a log directory has the file. That is unknown after a start.
#[derive(Default)]
pub(crate) struct Reserve(BTreeMap<PathBuf, bool>);

impl Reserve {
    /// Returns false if the room in a directory is released already.
    pub(crate) fn may_hold(&self, dir: &LogDir) -> bool {
        self.0.get(dir.path()) != Some(&false)
    }

    /// Reserves the room, unless that is done.
    pub(crate) async fn hold(&mut self, host: &Host, dir: &LogDir) {
        if self.0.get(dir.path()) != Some(&true) && change(host, dir, occupy).await {
            self.0.insert(dir.path().to_owned(), true);
        }
    }

    /// Gives the room to the logs.
    pub(crate) async fn release(&mut self, host: &Host, dir: &LogDir) {
        if change(host, dir, |disk, dir| disk.remove_file(&dir.join(FILE))).await {
            self.0.insert(dir.path().to_owned(), false);
        }
    }
}

/// Runs `work` on the thread of a directory that is online, and returns whether it has succeeded.
async fn change(host: &Host, dir: &LogDir, work: fn(&dyn Disk, &Path) -> io::Result<()>) -> bool {
    if dir.is_offline() {
        return false;
    }
    let disk = host.disk.clone();
    let path = dir.path().to_owned();
    let changed = on_directory_thread(host, dir, move || work(&*disk, &path)).await;
    changed.inspect_err(|error| dir.fail_unless_full("reserve room for tiered storage", error)).is_ok()
}

fn occupy(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let bytes = (disk.space(dir)?.total / DISK_PART).min(BYTES_MAX);
    disk.open(&dir.join(FILE), Open::Create)?.reserve(bytes)
}
