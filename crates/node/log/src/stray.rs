//! Reads where a stray log ends. The log is not opened, because the checkpoints of its name may belong to another log.

use crate::dir::meta::parse_partition_metadata;
use crate::dir::names::{FileKind, PARTITION_METADATA, SWAP};
use crate::epochs::EpochEnd;
use crate::segment::scan::{REPLAY, Scan, Stop};
use ottla_host::disk::Open;
use ottla_host::{Disk, WallClock};
use ottla_wire::Uuid;
use std::io;
use std::path::Path;

/// Most bytes of `partition.metadata`.
const METADATA_BYTES_MAX: u64 = 4 << 10;

/// What a stray log holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct StrayContent {
    /// The topic that the log belonged to.
    pub topic_id: Uuid,
    /// The leader epoch of the last batch, and the offset after that batch. None if there is no batch.
    pub last: Option<EpochEnd>,
    /// The latest change of a segment's file, or the largest timestamp in the last segment if that is later.
    pub newest: WallClock,
}

/// Reads the stray log in the directory `path`. It may walk all headers of a segment, so call it on a thread that may wait.
///
/// # Errors
/// Returns the error of the disk, or `InvalidData` if the files leave the topic or the end in doubt.
pub fn read(disk: &dyn Disk, path: &Path) -> io::Result<StrayContent> {
    let text = disk.read(&path.join(PARTITION_METADATA), METADATA_BYTES_MAX)?.unwrap_or_default();
    let topic_id =
        parse_partition_metadata(&String::from_utf8_lossy(&text)).ok_or_else(|| doubt("it has no topic id"))?;
    let mut segments: Vec<_> = disk.list(path)?.into_iter().map(|entry| entry.name).collect();
    if segments.iter().any(|name| name.ends_with(SWAP)) {
        return Err(doubt("a compaction was replacing its segments"));
    }
    segments.retain(|name| matches!(FileKind::parse(name), Some((_, FileKind::Log))));
    segments.sort_unstable();
    let mut content = StrayContent { topic_id, last: None, newest: WallClock(0) };
    for segment in segments.iter().rev().map(|name| path.join(name)) {
        let stat = disk.stat(&segment)?.ok_or(io::ErrorKind::NotFound)?;
        content.newest = content.newest.max(WallClock(stat.modified_ms));
        if content.last.is_none() {
            walk(disk, &segment, &mut content)?;
        }
    }
    Ok(content)
}

/// Adds the batches of a segment to `content`.
fn walk(disk: &dyn Disk, path: &Path, content: &mut StrayContent) -> io::Result<()> {
    let file = disk.open(path, Open::Read)?;
    let mut scan = Scan::new(&*file, 0, file.len()?, vec![0; REPLAY]);
    while let Some((_, header)) = scan.next()? {
        let next = EpochEnd { epoch: header.leader_epoch(), end: header.next_offset() };
        // No checksum covers these two fields.
        if content.last.is_some_and(|last| next.end <= last.end || next.epoch < last.epoch) {
            return Err(doubt("its batches are out of order"));
        }
        content.last = Some(next);
        content.newest = content.newest.max(WallClock(header.max_timestamp()));
    }
    match scan.stop() {
        Stop::End => Ok(()),
        Stop::Bad => Err(doubt("its last segment is damaged")),
    }
}

fn doubt(reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}
