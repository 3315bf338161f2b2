//! Assigns replicas to log directories (KIP-858). If the directory in the image differs from the one on disk, the
//! broker reports it to the controller.

use super::{Dir, Storage};
use crate::partitions::PartitionSlot;
use ottla_log::{LogDir, PartitionName};
use ottla_metadata::image::Partition as Fact;
use ottla_metadata::image::partition::{DIRECTORY_LOST, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED};
use ottla_metadata::{Image, Topic};
use ottla_replica::Partition;
use ottla_wire::Uuid;
use ottla_wire::ids::PartitionIndex;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::Notify;

/// Where a partition's log is to be opened or created.
pub(super) struct Place {
    /// The log directory.
    pub(super) at: usize,
    /// The directory of an existing log.
    pub(super) dir_name: Option<String>,
}

/// A replica with the directory that it is in.
pub(crate) type Placement = (Uuid, PartitionIndex, Uuid);

/// Replicas whose directory in the image differs from the one on disk.
#[derive(Default)]
pub(super) struct Misplaced {
    /// Whether the cluster's records name directories.
    are_told: AtomicBool,
    replicas: Mutex<BTreeMap<(Uuid, PartitionIndex), Uuid>>,
    more: Notify,
}

impl Storage {
    /// Returns where to open or create a partition's log, or the partition's state if it gets no log.
    pub(super) fn place(&self, topic: &Topic, index: PartitionIndex, fact: &Fact) -> Result<Place, PartitionSlot> {
        let name = PartitionName::new(&topic.name, index);
        if self.broken.lock().contains(&name) {
            return Err(PartitionSlot::Broken);
        }
        let found = self.found.lock().get_mut(&name).map(|log| {
            log.is_wanted = true;
            Place { at: log.at, dir_name: Some(log.dir_name.clone()) }
        });
        let place = found.or_else(|| Some(Place { at: self.choose_dir(&name, fact)?, dir_name: None }));
        let place = place.ok_or(PartitionSlot::Broken)?;
        self.dirs.lock()[place.at].partitions += 1;
        Ok(place)
    }

    /// Returns the directory chosen by the controller, else by a user, else the one with the fewest partitions. Returns
    /// None if the log may be in a failed directory, because a new log would make its records appear lost.
    fn choose_dir(&self, name: &PartitionName, fact: &Fact) -> Option<usize> {
        let dirs = self.dirs.lock();
        let online = || dirs.iter().enumerate().filter(|(_, dir)| !dir.dir.is_offline());
        let told = fact.directory_of(self.config.node_id);
        let told = told.filter(|id| ![DIRECTORY_UNASSIGNED, DIRECTORY_MIGRATING].contains(id));
        let assigned = online().find(|(_, dir)| told.is_some() && id_of(&dir.dir) == told);
        let may_be_elsewhere = told.is_some() && (self.lacks_dirs || online().count() < dirs.len());
        if assigned.is_none() && may_be_elsewhere {
            tracing::error!(partition = %name, "the partition is offline: its log may lie in a directory that does not work");
            return None;
        }
        let preferred = self.moves.preferred(name);
        let preferred = online().find(|(_, dir)| preferred.as_ref().is_some_and(|to| Arc::ptr_eq(&dir.dir, to)));
        // A cordoned directory is the last resort: the controller may have placed the replica before it knew of the cordon.
        let settings = self.settings();
        let emptiest = || {
            online().min_by_key(|(_, Dir { dir, partitions })| {
                (dir.is_hung(), settings.is_cordoned(dir.path()), dir.lacks_room(), *partitions)
            })
        };
        let chosen = assigned.or(preferred).or_else(emptiest);
        if chosen.is_none() {
            tracing::error!(partition = %name, "no log directory is online for the partition");
        }
        chosen.map(|(at, _)| at)
    }

    /// Decrements a directory's partition count.
    pub(super) fn release_place(&self, dir: &Arc<LogDir>) {
        if let Some(entry) = self.dirs.lock().iter_mut().find(|entry| Arc::ptr_eq(&entry.dir, dir)) {
            entry.partitions = entry.partitions.saturating_sub(1);
        }
    }

    /// Records whether a replica's directory must be reported to the controller. `told` is the directory in the image,
    /// or None if the cluster's records have no directories.
    pub(super) fn compare_directory(&self, partition: &Partition, told: Option<Uuid>) {
        let key = (partition.topic_id(), partition.index());
        let dir = partition.view().log_dir();
        // Other brokers have taken over until the disk takes records again.
        let is_given_up = told == Some(DIRECTORY_LOST) && takes_no_records(dir);
        let is_in = id_of(dir).filter(|_| !is_given_up);
        self.misplaced.are_told.store(told.is_some(), Ordering::Relaxed);
        let mut replicas = self.misplaced.replicas.lock();
        match is_in.filter(|is_in| told.is_some_and(|told| told != *is_in)) {
            Some(is_in) => {
                replicas.insert(key, is_in);
                self.misplaced.more.notify_one();
            }
            None => drop(replicas.remove(&key)),
        }
    }

    /// Queues a directory assignment for the controller.
    pub(crate) fn tell_directory(&self, partition: &Partition, directory: Uuid) {
        self.misplaced.replicas.lock().insert((partition.topic_id(), partition.index()), directory);
        self.misplaced.more.notify_one();
    }

    /// Takes back what [`Storage::tell_directory`] has queued.
    pub(crate) fn withdraw_directory(&self, partition: &Partition, image: &Image) {
        let fact = image.partition(partition.topic(), partition.index());
        self.compare_directory(partition, fact.and_then(|fact| fact.directory_of(self.config.node_id)));
    }

    /// Queues a moved replica's new directory for the controller.
    pub(super) fn tell_moved(&self, partition: &Partition) {
        let told = self.misplaced.are_told.load(Ordering::Relaxed).then_some(DIRECTORY_MIGRATING);
        self.compare_directory(partition, told);
    }

    /// Returns at most `max` replicas to report (AssignReplicasToDirs). They stay queued until the image is correct or
    /// they are removed.
    pub(crate) fn misplaced(&self, max: usize) -> Vec<Placement> {
        let replicas = self.misplaced.replicas.lock();
        replicas.iter().take(max).map(|((topic, index), dir)| (*topic, *index, *dir)).collect()
    }

    /// Waits until there may be more replicas to report.
    pub(crate) async fn more_misplaced(&self) {
        self.misplaced.more.notified().await;
    }

    /// Returns the ids of the cordoned log directories, for heartbeats. Returns None if the cluster does not support cordons.
    pub(crate) fn cordoned_directories(&self, image: &Image) -> Option<Vec<Uuid>> {
        image.metadata_version().has_cordoned_directories().then(|| {
            // A sole broker is unfenced before it has applied the settings in the metadata.
            let early = if self.is_open() { None } else { self.settings_in(image).ok() };
            let settings = early.map_or_else(|| self.settings(), Arc::new);
            self.dirs().iter().filter(|dir| settings.is_cordoned(dir.path())).filter_map(|dir| id_of(dir)).collect()
        })
    }

    /// Returns the ids of the log directories that have failed, for heartbeats.
    pub(crate) fn failed_directories(&self) -> Vec<Uuid> {
        self.dirs.lock().iter().filter(|dir| dir.dir.is_offline()).filter_map(|dir| id_of(&dir.dir)).collect()
    }
}

pub(super) fn takes_no_records(dir: &LogDir) -> bool {
    dir.lacks_room() || dir.is_hung()
}

pub(super) fn id_of(dir: &LogDir) -> Option<Uuid> {
    dir.meta().and_then(|meta| meta.directory_id)
}
