//! A partition's entries in the checkpoints of its log directory.

use super::Partition;
use ottla_host::WallClock;
use ottla_log::dir::checkpoint::{CLEANER, HIGH_WATERMARK, LOG_START, RECOVERY_POINT};
use ottla_log::{LogDir, PendingDeletion};
use ottla_wire::ids::Offset;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// One of the four offset checkpoints.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CheckpointKind {
    /// Records below the offset are committed.
    HighWatermark,
    /// Records below the offset are synced.
    RecoveryPoint,
    /// Records below the offset are deleted.
    LogStart,
    /// Records below the offset are compacted.
    Cleaner,
}

impl CheckpointKind {
    /// Returns the name of its file.
    #[must_use]
    pub fn file(self) -> &'static str {
        match self {
            CheckpointKind::HighWatermark => HIGH_WATERMARK,
            CheckpointKind::RecoveryPoint => RECOVERY_POINT,
            CheckpointKind::LogStart => LOG_START,
            CheckpointKind::Cleaner => CLEANER,
        }
    }
}

impl Partition {
    /// Puts the present offset into a checkpoint in memory. Any thread may call it at any time.
    pub fn note_checkpoint(&self, kind: CheckpointKind) {
        let dir = self.view.log_dir();
        dir.update_checkpoint(kind.file(), self.view.name(), |entry| {
            // After a deletion or a move, the entry belongs to the next log of this name.
            let is_here = !self.is_log_deleted.load(Ordering::SeqCst) && Arc::ptr_eq(dir, self.view.log_dir());
            if is_here { self.offset_for(kind) } else { entry }
        });
    }

    fn offset_for(&self, kind: CheckpointKind) -> Option<Offset> {
        match kind {
            // A shortened log keeps its former watermark until a leader is elected, so that a restart does not hide the loss.
            CheckpointKind::HighWatermark => Some(self.lost_watermark().unwrap_or(self.watermark())),
            CheckpointKind::RecoveryPoint => Some(self.recovery_point()),
            CheckpointKind::LogStart => Some(self.view.start()).filter(|start| *start > Offset(0)),
            CheckpointKind::Cleaner => self.cleaned(),
        }
    }

    /// Waits until the checkpoint has `start`. A full disk is no reason to wait, because the deletion frees space.
    ///
    /// DeleteRecords is acknowledged once the followers report the new start. Without the checkpoint, a follower that is killed
    /// and then elected would serve the deleted records again.
    pub async fn checkpoint_start(&self, start: Offset) {
        if start.0 <= self.checkpointed_start.load(Ordering::SeqCst) {
            return;
        }
        self.note_checkpoint(CheckpointKind::LogStart);
        self.settle_checkpoints().await;
        self.checkpointed_start.store(start.min(self.view.start()).0, Ordering::SeqCst);
    }

    /// Makes the binding changes of the directory's checkpoints durable, also if the future is dropped. All partitions that wait
    /// share one write. If that fails, a truncated log keeps refusing appends.
    pub(super) fn settle_checkpoints(&self) -> impl Future<Output = ()> + Send + use<> {
        let dir = self.view.log_dir().clone();
        let revision = dir.checkpoint_revision();
        let lane = self.view.log_dir().lane();
        let is_settled = dir.is_settled(revision);
        let write = move || {
            if let Err(error) = dir.settle_checkpoints(revision) {
                dir.fail_unless_full("write a checkpoint", &error);
            }
        };
        let written = (!is_settled).then(|| self.tasks.offload(lane, Box::new(write)));
        async move {
            if let Some(written) = written {
                written.await;
            }
        }
    }

    /// Deletes the log of a partition that is not served any more: see [`ottla_log::Log::delete`]. Call it on a thread that
    /// may wait. Returns the log directory too, because the log can move until then.
    pub fn delete_log(&self, unique: &str, now: WallClock) -> (Arc<LogDir>, io::Result<PendingDeletion>) {
        self.is_log_deleted.store(true, Ordering::SeqCst);
        // The files of a new copy go with the directory.
        self.queue.on_thread(self, |writer| writer.new_copy = None);
        self.on_thread(|log| (log.view().log_dir().clone(), log.delete(unique, now)))
    }
}
