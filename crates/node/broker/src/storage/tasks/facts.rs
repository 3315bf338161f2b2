//! Input of the background tasks: the partitions of each log directory.

use crate::storage::Storage;
use ottla_log::LogDir;
use ottla_replica::Partition;
use std::sync::Arc;

/// An online log directory and its logs.
pub(super) struct InDir {
    pub(super) dir: Arc<LogDir>,
    /// Partitions whose logs are open.
    pub(super) partitions: Vec<Arc<Partition>>,
}

/// Returns the online log directories with all their partitions.
pub(super) fn by_dir(storage: &Storage) -> Vec<InDir> {
    let mut partitions = Vec::new();
    storage.registry().each(|_, partition| partitions.push(partition.clone()));
    grouped(storage, partitions)
}

/// Returns the online log directories with their active partitions.
pub(super) fn active_by_dir(storage: &Storage) -> Vec<InDir> {
    grouped(storage, storage.context.active_partitions())
}

/// Returns the online log directories with the partitions of compacted topics.
pub(super) fn compacted_by_dir(storage: &Storage) -> Vec<InDir> {
    let mut partitions = Vec::new();
    storage.registry().each_topic(|topic| {
        if topic.rules.is_compacted() {
            partitions.extend(topic.open().cloned());
        }
    });
    grouped(storage, partitions)
}

fn grouped(storage: &Storage, partitions: Vec<Arc<Partition>>) -> Vec<InDir> {
    let online = storage.dirs().into_iter().filter(|dir| !dir.is_offline());
    let mut dirs: Vec<InDir> = online.map(|dir| InDir { dir, partitions: Vec::new() }).collect();
    for partition in partitions {
        if let Some(of_dir) = dirs.iter_mut().find(|of_dir| Arc::ptr_eq(&of_dir.dir, partition.view().log_dir())) {
            of_dir.partitions.push(partition);
        }
    }
    dirs
}
