//! Requested log directories of this broker's replicas (AlterReplicaLogDirs, KIP-113). The task in
//! `crate::storage::tasks::mover` copies replicas there, one at a time.

use super::Storage;
use super::throttles::given;
use ottla_host::Monotonic;
use ottla_log::dir::names::DirKind;
use ottla_log::log::MoveError;
use ottla_log::{LogDir, PartitionName, PendingDeletion};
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

/// Limit of bytes per second for moves. In Kafka it is only a dynamic setting.
const LIMIT: &str = "replica.alter.log.dirs.io.max.bytes.per.second";
/// Longest name of a directory.
const NAME_MAX: usize = 255;
/// Digits that tell the copies of a partition apart.
const UNIQUE: &str = "00000000000000000000000000000000";

/// A directory that a replica was asked to move to.
#[derive(Clone)]
pub(crate) struct Wanted {
    pub(crate) to: Arc<LogDir>,
    /// Progress of the copy; None before it starts.
    pub(crate) copy: Option<Copied>,
    /// Earliest time of the next attempt.
    due: Monotonic,
    /// Why an attempt has failed.
    failure: Option<String>,
}

/// Progress of a replica's copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Copied {
    pub(crate) bytes: u64,
    pub(crate) end: Offset,
}

/// The requested moves.
#[derive(Default)]
pub(crate) struct Moves {
    /// Lock order: a leaf.
    wanted: Mutex<BTreeMap<PartitionName, Wanted>>,
    more: Notify,
    /// Bytes per second; 0 for no limit.
    limit: AtomicU64,
}

impl Moves {
    /// Returns the directory in which a replica is to be made.
    pub(super) fn preferred(&self, name: &PartitionName) -> Option<Arc<LogDir>> {
        self.wanted.lock().get(name).map(|wanted| wanted.to.clone())
    }

    /// Requests a move to a directory, and cancels any copy to another one.
    pub(super) fn want(&self, name: PartitionName, to: &Arc<LogDir>) {
        let mut wanted = self.wanted.lock();
        if wanted.get(&name).is_none_or(|wanted| !Arc::ptr_eq(&wanted.to, to)) {
            wanted.insert(name, Wanted { to: to.clone(), copy: None, due: Monotonic::default(), failure: None });
            self.more.notify_one();
        }
    }

    /// Cancels the replica's move.
    pub(crate) fn forget(&self, name: &PartitionName) {
        self.wanted.lock().remove(name);
    }

    /// Returns the move of a replica, if one was asked for.
    pub(crate) fn of(&self, name: &PartitionName) -> Option<Wanted> {
        self.wanted.lock().get(name).cloned()
    }

    /// Returns whether the move to this directory is still requested, and if so records its progress.
    pub(crate) fn goes_on(&self, name: &PartitionName, to: &Arc<LogDir>, copy: Copied) -> bool {
        match self.wanted.lock().get_mut(name).filter(|wanted| Arc::ptr_eq(&wanted.to, to)) {
            Some(wanted) => {
                wanted.copy = Some(copy);
                true
            }
            None => false,
        }
    }

    /// Postpones a move.
    pub(crate) fn put_off(&self, name: &PartitionName, to: &Arc<LogDir>, due: Monotonic) {
        if let Some(wanted) = self.wanted.lock().get_mut(name).filter(|wanted| Arc::ptr_eq(&wanted.to, to)) {
            (wanted.copy, wanted.due) = (None, due);
        }
    }

    /// Notes why an attempt has failed, until the move is made or cancelled.
    pub(crate) fn note_failure(&self, name: &PartitionName, to: &Arc<LogDir>, error: &MoveError) {
        if let Some(wanted) = self.wanted.lock().get_mut(name).filter(|wanted| Arc::ptr_eq(&wanted.to, to)) {
            wanted.failure = Some(format!("{name} to {}, it could not {error}", to.path().display()));
        }
    }

    /// Returns the partition, the target and the error of a move that has failed.
    pub(crate) fn failure(&self) -> Option<String> {
        self.wanted.lock().values().find_map(|wanted| wanted.failure.clone())
    }

    /// Returns all moves with their earliest start times.
    pub(crate) fn all(&self) -> Vec<(PartitionName, Monotonic)> {
        self.wanted.lock().iter().map(|(name, wanted)| (name.clone(), wanted.due)).collect()
    }

    /// Waits until another move is requested.
    pub(crate) async fn more(&self) {
        self.more.notified().await;
    }

    /// Returns the bytes that moves may copy in a second.
    pub(crate) fn limit(&self) -> Option<u64> {
        Some(self.limit.load(Ordering::Relaxed)).filter(|limit| *limit > 0)
    }
}

impl Storage {
    /// Returns the moves between log directories.
    pub(crate) fn moves(&self) -> &Moves {
        &self.moves
    }

    /// Requests a replica's move to the log directory with this absolute path. A replica that does not exist yet will
    /// be created there.
    ///
    /// # Errors
    /// The same error codes as in Kafka.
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

    /// Completes a move: schedules the old directory for deletion and reports the new one to the controller.
    pub(crate) fn has_moved(&self, partition: &Partition, from: &Arc<LogDir>, doomed: PendingDeletion) {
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
