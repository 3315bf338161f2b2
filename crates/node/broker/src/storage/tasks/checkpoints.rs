//! The checkpoints of a log directory: every partition has its entry, whether or not its log is open.
//!
//! A checkpoint is written as a whole. A log that is still being opened, or is broken, keeps the offset read at
//! startup. Otherwise the next startup would restore deleted records or lose the high watermark.
//!
//! The thread that writes a checkpoint also looks up the partitions and reads their offsets. Truncations and partitions
//! moving into the directory update the file on that same thread. Stale offsets therefore never overwrite their
//! entries.

use super::facts::{InDir, in_dir};
use crate::storage::Storage;
use crate::storage::threads::on_directory_thread;
use ottla_host::CollectTree;
use ottla_log::dir::checkpoint::{CLEANER, HIGH_WATERMARK, LOG_START, Offsets, RECOVERY_POINT};
use ottla_log::{LogDir, PartitionName};
use ottla_replica::Partition;
use ottla_wire::ids::Offset;
use std::sync::Arc;

/// A kind of checkpoint.
pub(super) struct Checkpoint {
    file: &'static str,
    /// Returns the offset that the file had at startup.
    at_start: fn(&LogDir, &PartitionName) -> Option<Offset>,
    /// Returns the offset to write for an open log, or None for no entry.
    now: fn(&Partition) -> Option<Offset>,
}

/// A shortened log keeps its former high watermark until a leader is elected, so that another restart does not hide the loss.
pub(super) static WATERMARKS: Checkpoint = Checkpoint {
    file: HIGH_WATERMARK,
    at_start: LogDir::high_watermark,
    now: |partition| Some(partition.lost_watermark().unwrap_or(partition.watermark())),
};

pub(super) static RECOVERY_POINTS: Checkpoint = Checkpoint {
    file: RECOVERY_POINT,
    at_start: LogDir::recovery_point,
    now: |partition| Some(partition.recovery_point()),
};

pub(super) static LOG_STARTS: Checkpoint = Checkpoint {
    file: LOG_START,
    at_start: LogDir::log_start,
    now: |partition| Some(partition.view().start()).filter(|start| *start > Offset(0)),
};

pub(super) static CLEANED: Checkpoint =
    Checkpoint { file: CLEANER, at_start: LogDir::cleaned, now: Partition::cleaned };

/// Writes a checkpoint in every log directory.
pub(super) async fn write_all(storage: &Arc<Storage>, checkpoint: &'static Checkpoint) {
    for dir in storage.dirs() {
        write(storage, &dir, checkpoint).await;
    }
}

/// Makes the log starts of a log directory durable. On a full disk they stay in memory.
pub(crate) async fn write_log_starts(storage: &Arc<Storage>, dir: &Arc<LogDir>) {
    write(storage, dir, &LOG_STARTS).await;
}

/// Writes the checkpoint of one log directory.
pub(super) async fn write(storage: &Arc<Storage>, dir: &Arc<LogDir>, checkpoint: &'static Checkpoint) {
    let (own, asked) = (storage.clone(), dir.clone());
    let write = move || {
        let Some(InDir { dir, partitions, unopened }) = in_dir(&own, &asked) else { return Ok(()) };
        let kept = unopened.iter().filter_map(|name| Some((name.clone(), (checkpoint.at_start)(&dir, name)?)));
        let mut offsets: Offsets = kept.collect_tree();
        for partition in &partitions {
            let name = partition.view().name();
            match (checkpoint.now)(partition) {
                Some(offset) => drop(offsets.insert(name.clone(), offset)),
                None => drop(offsets.remove(name)),
            }
        }
        dir.write_checkpoint(checkpoint.file, &offsets)
    };
    let written = on_directory_thread(storage.host(), dir, write).await;
    if let Err(error) = written {
        dir.fail_unless_full("write a checkpoint", &error);
    }
}
