//! Writes the checkpoints of the log directories, which hold them in memory.
//!
//! A log that is still being opened, or is broken, keeps the offsets read at startup. Otherwise the next startup would
//! restore deleted records or lose the high watermark.

use super::facts::{InDir, active_by_dir, by_dir};
use crate::storage::Storage;
use crate::storage::threads::on_directory_thread;
use ottla_log::LogDir;
use ottla_replica::{CheckpointKind, Partition};
use std::io;
use std::sync::Arc;

/// A checkpoint of at most this many watermarks is written also without a change. So an idle broker notices a failed disk
/// within seconds. A broker with more partitions notices it by the other checkpoints.
const ALWAYS_WRITTEN_MAX: usize = 1_000;

/// Writes a checkpoint with the offsets of all partitions, in every log directory.
pub(super) async fn write_all(storage: &Storage, kind: CheckpointKind) {
    for InDir { dir, partitions } in by_dir(storage) {
        write(&dir, kind, partitions).await;
    }
}

/// Writes the checkpoints of the high watermarks. Only those of active partitions can have changed.
pub(super) async fn write_watermarks(storage: &Storage) {
    for InDir { dir, partitions } in active_by_dir(storage) {
        let write = |dir: &LogDir, file: &str| match dir.checkpoint_load(file).entries {
            0..=ALWAYS_WRITTEN_MAX => dir.rewrite_checkpoint(file),
            _ => dir.save_checkpoint(file),
        };
        note_and_write(&dir, CheckpointKind::HighWatermark, partitions, write).await;
    }
}

/// Writes a checkpoint of one log directory, with the present offsets of `partitions`.
pub(super) async fn write(dir: &Arc<LogDir>, kind: CheckpointKind, partitions: Vec<Arc<Partition>>) {
    note_and_write(dir, kind, partitions, LogDir::rewrite_checkpoint).await;
}

/// Makes the log starts of some partitions durable, with one write for each directory. On a full disk they stay in memory.
pub(crate) async fn write_log_starts(storage: &Storage, partitions: &[Arc<Partition>]) {
    for dir in storage.dirs() {
        let is_here = |partition: &&Arc<Partition>| Arc::ptr_eq(partition.view().log_dir(), &dir);
        let here: Vec<_> = partitions.iter().filter(is_here).cloned().collect();
        if !here.is_empty() {
            note_and_write(&dir, CheckpointKind::LogStart, here, LogDir::save_checkpoint).await;
        }
    }
}

async fn note_and_write(
    dir: &Arc<LogDir>,
    kind: CheckpointKind,
    partitions: Vec<Arc<Partition>>,
    write: fn(&LogDir, &str) -> io::Result<()>,
) {
    let own = dir.clone();
    let work = move || {
        partitions.iter().for_each(|partition| partition.note_checkpoint(kind));
        if own.is_offline() { Ok(()) } else { write(&own, kind.file()) }
    };
    if let Err(error) = on_directory_thread(dir.host(), dir, work).await {
        dir.fail_unless_full("write a checkpoint", &error);
    }
}
