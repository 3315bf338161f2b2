//! The metadata log as raft needs it: whole batches in, whole batches out, flushed before it counts.

use crate::state::ids::OffsetAndEpoch;
use ottla_host::disk::{File, write_all_at};
use ottla_host::{BoxFuture, WallClock};
use ottla_wire::batch::Batches;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;

/// Why the metadata log does not go on.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum LogError {
    /// Nothing was changed, for lack of space or descriptors.
    #[error("the disk is full, or the node has too many open files")]
    DiskFull,
    /// The log directory failed, which ends the process.
    #[error("{0}")]
    Failed(String),
}

/// The log of partition `__cluster_metadata-0`.
pub trait MetadataLog: Send {
    /// Writes to a file beside the log, with the log's claim on a full disk.
    fn write_beside(&self, file: &dyn File, bytes: &[u8], at: u64) -> io::Result<()> {
        write_all_at(file, bytes, at)
    }

    /// First offset kept.
    fn start(&self) -> Offset;

    /// Offset of the next record.
    fn end(&self) -> Offset;

    /// Each epoch with its first offset.
    fn epochs(&self) -> Vec<(LeaderEpoch, Offset)>;

    /// Bytes on disk.
    fn size(&self) -> u64;

    /// Records from here on are of `epoch`.
    fn begin_epoch(&mut self, epoch: LeaderEpoch);

    /// Appends batches built for consecutive offsets from [`MetadataLog::end`] on, as one write; all of them or none.
    /// Answers the new end.
    fn append(&mut self, epoch: LeaderEpoch, now: WallClock, batches: &[Vec<u8>]) -> Result<Offset, LogError>;

    /// Appends whole batches of the leader, checked and built for consecutive offsets from [`MetadataLog::end`] on, none of
    /// an epoch above `epoch`. They are flushed by [`MetadataLog::flush`]. Answers the new end.
    fn append_fetched(&mut self, epoch: LeaderEpoch, now: WallClock, batches: &[u8]) -> Result<Offset, LogError>;

    /// Removes everything from `to` on, which lies between two batches. No flush may be under way.
    fn truncate(&mut self, to: Offset) -> Result<(), LogError>;

    /// Whole batches from the one that holds `from` on, at least one, about `max_bytes`; empty at the end.
    fn read(&self, from: Offset, max_bytes: u32) -> Result<Vec<u8>, LogError>;

    /// Puts all that is written on the device; answers up to where. [`MetadataLog::flushed`] is told then.
    fn flush(&mut self) -> BoxFuture<'static, Result<Offset, LogError>>;

    /// Everything below `through` is on the device.
    fn flushed(&mut self, through: Offset);

    /// Drops whole segments before `start`; answers the new first offset.
    fn clean_to(&mut self, start: Offset) -> Result<Offset, LogError>;

    /// Empties the log, which goes on behind a snapshot.
    fn restart_at(&mut self, snapshot: OffsetAndEpoch) -> Result<(), LogError>;

    /// Puts everything on the device and closes. Blocks.
    fn close(&mut self) -> Result<(), LogError>;
}

/// The part of `bytes` that begins with the batch that holds `from`.
pub(crate) fn from_batch_of(bytes: &[u8], from: Offset) -> &[u8] {
    let mut batches = Batches::new(bytes);
    loop {
        let rest = batches.rest();
        match batches.next() {
            Some(Ok((header, _))) if header.last_offset() < from => {}
            Some(_) | None => return rest,
        }
    }
}
