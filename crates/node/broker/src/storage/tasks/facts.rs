//! Input of the background tasks: the partitions of each log directory.

use crate::storage::Storage;
use ottla_log::{LogDir, PartitionName};
use ottla_replica::Partition;
use std::sync::Arc;

/// An online log directory and its logs.
#[derive(Clone)]
pub(super) struct InDir {
    pub(super) dir: Arc<LogDir>,
    /// Partitions whose logs are open.
    pub(super) partitions: Vec<Arc<Partition>>,
    /// Logs of the directory that are not open. A log opened concurrently may be in both lists.
    pub(super) unopened: Vec<PartitionName>,
}

/// Returns the online log directories.
pub(super) fn by_dir(storage: &Storage) -> Vec<InDir> {
    within(storage, storage.dirs())
}

/// Returns a directory's logs, or None if it is offline.
pub(super) fn in_dir(storage: &Storage, dir: &Arc<LogDir>) -> Option<InDir> {
    within(storage, vec![dir.clone()]).pop()
}

fn within(storage: &Storage, dirs: Vec<Arc<LogDir>>) -> Vec<InDir> {
    // List unopened logs first, so that a log opened between the two scans is seen twice and never missed.
    let facts = dirs.into_iter().map(|dir| InDir { unopened: storage.unopened(&dir), partitions: Vec::new(), dir });
    let mut dirs: Vec<InDir> = facts.collect();
    storage.registry().each(|_, partition| {
        let own = partition.view().log_dir();
        if let Some(of_dir) = dirs.iter_mut().find(|of_dir| Arc::ptr_eq(&of_dir.dir, own)) {
            of_dir.partitions.push(partition.clone());
        }
    });
    dirs.retain(|of_dir| !of_dir.dir.is_offline());
    dirs
}
