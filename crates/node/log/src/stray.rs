//! Sets segments aside as a stray log, and reads where such a log ends.
//!
//! A stray log is not opened, because the checkpoints of its name may belong to another log.

use crate::dir::LogDir;
use crate::dir::meta::parse_partition_metadata;
use crate::dir::names::{DirKind, FileKind, PARTITION_METADATA, PartitionName, SWAP};
use crate::epochs::EpochEnd;
use crate::segment::scan::{REPLAY, Scan, Stop};
use crate::view::View;
use ottla_host::disk::Open;
use ottla_host::{Disk, Host, WallClock};
use ottla_wire::Uuid;
use ottla_wire::ids::Offset;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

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

/// Returns 32 hexadecimal digits that make a directory name unique.
#[must_use]
pub fn unique(host: &Host) -> String {
    let mut bytes = [0; 16];
    host.chance.fill("directory name", &mut bytes);
    format!("{:032x}", u128::from_be_bytes(bytes))
}

/// Creates an empty stray log for the segments of a log, and returns its directory. Call it on the log directory's thread.
///
/// # Errors
/// Returns the error of the disk.
pub fn create_for(view: &View) -> io::Result<PathBuf> {
    let dir = view.log_dir();
    let metadata = dir.disk().read(&view.path().join(PARTITION_METADATA), METADATA_BYTES_MAX)?.unwrap_or_default();
    let path = dir.path().join(view.name().dir_name(DirKind::Stray, &unique(dir.host())));
    dir.disk().create_dir_all(&path)?;
    if let Err(error) = dir.disk().replace(&path.join(PARTITION_METADATA), &metadata, true) {
        dir.disk().remove_dir_all(&path)?;
        return Err(error);
    }
    dir.losses.has_new_stray.store(true, Ordering::SeqCst);
    dir.disk().sync_dir(dir.path())?;
    Ok(path)
}

/// Moves the segments that begin at or after `from` into the stray log at `path`. The caller empties the log next.
pub(crate) fn move_segments(view: &View, from: Offset, path: &Path) -> io::Result<()> {
    let home = view.home();
    // The last segment goes first, so that a crash leaves a log without a gap.
    for segment in view.segments().iter().rev().take_while(|segment| segment.base() >= from.0) {
        for kind in [FileKind::Log, FileKind::OffsetIndex, FileKind::TimeIndex, FileKind::TransactionIndex] {
            match home.disk().rename(&home.file_path(segment.base(), kind), &path.join(kind.name(segment.base()))) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                renamed => renamed?,
            }
        }
    }
    home.disk().sync_dir(path)
}

/// Deletes the stray log at `path`, unless it is gone. The rename lets the next start finish an interrupted deletion.
///
/// # Errors
/// Returns the error of the disk.
pub fn delete(host: &Host, name: &PartitionName, path: &Path) -> io::Result<()> {
    let doomed = path.with_file_name(name.dir_name(DirKind::Delete, &unique(host)));
    match host.disk.rename(path, &doomed) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        renamed => renamed.and_then(|()| host.disk.remove_dir_all(&doomed)),
    }
}

/// Returns whether [`create_for`] has added a stray log to the directory since the last call.
pub fn take_added(dir: &LogDir) -> bool {
    dir.losses.has_new_stray.swap(false, Ordering::SeqCst)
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
