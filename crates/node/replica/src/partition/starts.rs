//! Checkpoints a raised log start. A follower does that before its leader hears of the start.
//!
//! DeleteRecords is acknowledged once the followers report the new start. Without the checkpoint, a follower that is killed and
//! then elected would serve the deleted records again.

use super::Partition;
use ottla_log::LogDir;
use ottla_log::dir::checkpoint::Offsets;
use ottla_wire::ids::Offset;
use parking_lot::Mutex;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};

/// The partitions of a broker that wait for the checkpoint. Those of one directory share a sync. Lock order: a leaf.
#[derive(Default)]
pub(super) struct RaisedStarts(Mutex<Vec<Weak<Partition>>>);

impl RaisedStarts {
    /// Runs on the directory's thread, which also truncates logs and writes all other checkpoints. So no stale start is written.
    fn write(&self, dir: &Arc<LogDir>) {
        let mut starts = Offsets::new();
        self.0.lock().retain(|partition| {
            let Some(partition) = partition.upgrade().filter(|one| one.is_readable().is_ok()) else { return false };
            let is_here = Arc::ptr_eq(partition.view.log_dir(), dir);
            if is_here {
                starts.insert(partition.view.name().clone(), partition.view.start());
            }
            !is_here
        });
        if !starts.is_empty()
            && let Err(error) = dir.checkpoint_log_starts(starts)
        {
            dir.fail_unless_full("write a checkpoint", &error);
        }
    }
}

impl Partition {
    /// Waits until the checkpoint has `start`. A full disk is no reason to wait, because the deletion frees space.
    pub async fn checkpoint_start(&self, start: Offset) {
        if start.0 <= self.checkpointed_start.load(Ordering::SeqCst) {
            return;
        }
        self.context.raised_starts.0.lock().push(self.this.clone());
        let context = self.context.clone();
        let dir = self.view.log_dir().clone();
        self.on_directory_thread(move || context.raised_starts.write(&dir)).await;
        self.checkpointed_start.store(start.min(self.view.start()).0, Ordering::SeqCst);
    }
}
