//! Where replicas of this broker are to lie (AlterReplicaLogDirs, KIP-113). A replica that lies elsewhere is copied by the
//! task of `crate::tasks::mover`, one at a time.

use super::Storage;
use super::throttles::given;
use ottla_host::Monotonic;
use ottla_log::dir::names::DirKind;
use ottla_log::{Doomed, LogDir, PartitionName};
use ottla_metadata::Image;
use ottla_replica::Partition;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{Offset, PartitionIndex};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use tokio::sync::Notify;

/// Bytes that moves copy in a second. Kafka has it among the dynamic settings only.
const LIMIT: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
/// Longest name of a directory.
const NAME_MAX: usize = 255;
/// Digits that tell the copies of a partition apart.
const UNIQUE: &str = "00000000000000000000000000000000";

/// A directory that a replica was asked to move to.
#[derive(Clone)]
pub(crate) struct Wanted {
    pub(crate) to: Arc<LogDir>,
    /// How far the copy has come; None before it is begun.
    pub(crate) copy: Option<Copied>,
    /// No attempt is made before.
    due: Monotonic,
}

/// How far the copy of a replica has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Copied {
    pub(crate) bytes: u64,
    pub(crate) end: Offset,
}

/// The moves that were asked for.
#[derive(Default)]
pub(crate) struct Moves {
    /// A leaf of the lock order.
    wanted: Mutex<BTreeMap<PartitionName, Wanted>>,
    more: Notify,
    /// Bytes a second; 0 for no limit.
    limit: AtomicU64,
}

impl Moves {
    /// The directory in which a replica is to be made.
    pub(super) fn preferred(&self, name: &PartitionName) -> Option<Arc<LogDir>> {
        self.wanted.lock().get(name).map(|wanted| wanted.to.clone())
    }

    /// Asks for a replica to lie in a directory. A copy to another one is given up.
    pub(super) fn want(&self, name: PartitionName, to: &Arc<LogDir>) {
        let mut wanted = self.wanted.lock();
        if wanted.get(&name).is_none_or(|wanted| !Arc::ptr_eq(&wanted.to, to)) {
            wanted.insert(name, Wanted { to: to.clone(), copy: None, due: Monotonic::default() });
            self.more.notify_one();
        }
    }

    /// Nothing moves the replica any more.
    pub(crate) fn forget(&self, name: &PartitionName) {
        self.wanted.lock().remove(name);
    }

    /// The move of a replica, if one was asked for.
    pub(crate) fn of(&self, name: &PartitionName) -> Option<Wanted> {
        self.wanted.lock().get(name).cloned()
    }

    /// Whether a replica is still to move to this directory; if so, notes how far it has come.
    pub(crate) fn goes_on(&self, name: &PartitionName, to: &Arc<LogDir>, copy: Copied) -> bool {
        match self.wanted.lock().get_mut(name).filter(|wanted| Arc::ptr_eq(&wanted.to, to)) {
            Some(wanted) => {
                wanted.copy = Some(copy);
                true
            }
            None => false,
        }
    }

    /// Puts a move off.
    pub(crate) fn put_off(&self, name: &PartitionName, to: &Arc<LogDir>, due: Monotonic) {
        if let Some(wanted) = self.wanted.lock().get_mut(name).filter(|wanted| Arc::ptr_eq(&wanted.to, to)) {
            (wanted.copy, wanted.due) = (None, due);
        }
    }

    /// All moves, each with the time before which it is not begun.
    pub(crate) fn all(&self) -> Vec<(PartitionName, Monotonic)> {
        self.wanted.lock().iter().map(|(name, wanted)| (name.clone(), wanted.due)).collect()
    }

    /// Waits until more is asked for.
    pub(crate) async fn more(&self) {
        self.more.notified().await;
    }

    /// Bytes that moves may copy in a second.
    pub(crate) fn limit(&self) -> Option<u64> {
        Some(self.limit.load(Ordering::Relaxed)).filter(|limit| *limit > 0)
    }
}

impl Storage {
    /// The moves between log directories.
    pub(crate) fn moves(&self) -> &Moves {
        &self.moves
    }

    /// Has a replica moved to the log directory with this absolute path. One that is not here yet will be made there.
    ///
    /// # Errors
    /// As Kafka has them.
    pub(crate) fn place_in(&self, image: &Image, (topic, index): (&str, i32), path: &str) -> Result<(), ErrorCode> {
        let name = PartitionName::new(topic, PartitionIndex(index));
        if name.dir_name(DirKind::Future, UNIQUE).len() > NAME_MAX {
            return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
        }
        let is_asked = |dir: &Path| std::path::absolute(dir).is_ok_and(|own| own.as_os_str() == path);
        if !self.config.log_dirs.iter().any(|dir| is_asked(dir.as_ref())) {
            return Err(ErrorCode::LOG_DIR_NOT_FOUND);
        }
        let to = self.dirs().into_iter().find(|dir| is_asked(dir.path()) && !dir.is_offline());
        let to = to.ok_or(ErrorCode::KAFKA_STORAGE_ERROR)?;
        if self.settings().is_cordoned(to.path()) {
            return Err(ErrorCode::INVALID_REPLICA_ASSIGNMENT);
        }
        if self.broken.lock().contains(&name) {
            return Err(ErrorCode::KAFKA_STORAGE_ERROR);
        }
        let Some(known) = image.topic(topic).filter(|known| known.partitions.contains_key(&PartitionIndex(index)))
        else {
            return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        };
        let hosted = self.registry.by_id(known.id);
        let Some(partition) = hosted.as_ref().and_then(|hosted| hosted.partition(index)) else {
            self.moves.want(name, &to);
            return Err(ErrorCode::REPLICA_NOT_AVAILABLE);
        };
        let from = partition.view().log_dir();
        if from.is_offline() {
            return Err(ErrorCode::KAFKA_STORAGE_ERROR);
        }
        if Arc::ptr_eq(from, &to) {
            // This also ends a move to another directory.
            self.moves.forget(&name);
        } else {
            self.moves.want(name, &to);
        }
        Ok(())
    }

    /// A replica has moved: its former directory is removed, and the controller hears where it is.
    pub(crate) fn has_moved(&self, partition: &Partition, from: &Arc<LogDir>, doomed: Doomed) {
        let to = partition.view().log_dir();
        self.moves.forget(partition.view().name());
        self.doom(from, doomed);
        self.release_place(from);
        if let Some(entry) = self.dirs.lock().iter_mut().find(|entry| Arc::ptr_eq(&entry.dir, to)) {
            entry.partitions += 1;
        }
        self.tell_moved(partition);
    }

    pub(super) fn limit_moves(&self, image: &Image) {
        let given = given(image, self.config.node_id, LIMIT);
        self.moves.limit.store(given.unwrap_or(0), Ordering::Relaxed);
    }
}
