//! Which partitions are active. Frequent background tasks visit only those, so an idle partition costs them nothing.
//!
//! An append, a read, and a change of the role, the watermark or the settings make a partition active. It rests again when
//! its log has stopped growing, its files are closed, no sync is left to do, and the checkpoint has its watermark.

use super::Partition;
use super::checkpoints::CheckpointKind;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

/// The number of a partition that is not active.
pub(super) const RESTING: u64 = 0;

/// The active partitions of a broker. Lock order: a leaf.
#[derive(Default)]
pub(super) struct ActivePartitions(Mutex<ActiveList>);

#[derive(Default)]
struct ActiveList {
    by_number: BTreeMap<u64, Weak<Partition>>,
    last_number: u64,
}

impl ActivePartitions {
    pub(super) fn all(&self) -> Vec<Arc<Partition>> {
        let mut list = self.0.lock();
        list.by_number.retain(|_, partition| partition.strong_count() > 0);
        list.by_number.values().filter_map(Weak::upgrade).collect()
    }

    #[cold]
    fn add(&self, partition: &Partition) {
        let mut list = self.0.lock();
        if partition.active_as.load(Ordering::Relaxed) == RESTING {
            list.last_number += 1;
            let number = list.last_number;
            list.by_number.insert(number, partition.this.clone());
            partition.active_as.store(number, Ordering::Relaxed);
        }
    }

    fn remove(&self, partition: &Partition) {
        let mut list = self.0.lock();
        list.by_number.remove(&partition.active_as.swap(RESTING, Ordering::Relaxed));
    }
}

impl Partition {
    /// Makes the partition active. A caller that changes the log or the watermark holds the writer, and so does the caller that
    /// lets it rest. So no such change is missed.
    pub(super) fn activate(&self) {
        if self.active_as.load(Ordering::Relaxed) == RESTING {
            self.context.active.add(self);
        }
    }

    /// Closes the files of a log that has not grown since the last call, and lets the partition rest unless it awaits a sync.
    pub fn rest_if_idle(&self) {
        let end = self.view.end().0;
        if self.seen_end.swap(end, Ordering::Relaxed) != end {
            return;
        }
        let visited = self.queue.try_writer(|writer| {
            writer.log.release_files();
            if self.active_as.load(Ordering::Relaxed) != RESTING && !writer.log.awaits_flush() {
                self.context.active.remove(self);
                self.note_checkpoint(CheckpointKind::HighWatermark);
            }
        });
        if visited.is_some() {
            self.write_queued();
        }
    }
}
