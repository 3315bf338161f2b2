//! Finds the logs that are shorter than their checkpoints say, without opening or changing them.
//!
//! A broker has to know this before it registers, which is before its logs are open.

use crate::dir::LogDir;
use crate::dir::boot::LastEnd;
use crate::dir::checkpoint::HIGH_WATERMARK;
use crate::dir::names::{DirKind, FileKind, PartitionName};
use crate::segment::entry::{Entry, OffsetEntry, last_where};
use crate::segment::scan::{LOOK, Scan};
use ottla_host::disk::{Open, read_exact_at};
use ottla_host::{CollectTree, Disk, File};
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use ottla_wire::ids::Offset;
use std::collections::BTreeSet;
use std::io;
use std::path::Path;

/// A log that has lost records at its end, or all of them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShortenedLog {
    /// The partition.
    pub name: PartitionName,
    /// Offset after its last readable batch.
    pub end: Offset,
    /// The offset that it had reached.
    pub former_end: Offset,
    /// Whether its last file ends within a batch. Removing that part destroys no readable record.
    pub is_torn: bool,
}

/// Where the readable batches of a log end.
#[derive(Default)]
struct StoredEnd {
    offset: i64,
    is_torn: bool,
}

/// Returns the shortened logs of a directory. It reads the end of each log's last segment, and a log that cannot be read counts
/// as empty. After a power loss it returns none, because no log counts as complete then.
pub fn find(dir: &LogDir) -> io::Result<Vec<ShortenedLog>> {
    let is_clean = match dir.last_end() {
        LastEnd::Clean => true,
        LastEnd::Killed => false,
        LastEnd::Lost | LastEnd::SyncFailed => return Ok(Vec::new()),
    };
    // After a kill, the checkpoint may still describe a log that the broker has deleted or moved itself.
    let renamed = dir.partitions()?.0.into_iter().filter(|found| !is_clean && found.kind == DirKind::Delete);
    let deleted: BTreeSet<PartitionName> = renamed.map(|found| found.name).collect_tree();
    let mut shortened = Vec::new();
    for (name, watermark) in &dir.all_checkpointed(HIGH_WATERMARK) {
        let former_end = dir.recovery_point(name).filter(|_| is_clean).unwrap_or(*watermark).max(*watermark);
        if former_end <= dir.log_start(name).unwrap_or(Offset(0)) || deleted.contains(name) {
            continue;
        }
        let stored = stored_end(dir.disk(), &dir.path().join(name.to_string())).unwrap_or_default();
        let end = Offset(stored.offset);
        if end < former_end {
            shortened.push(ShortenedLog { name: name.clone(), end, former_end, is_torn: stored.is_torn });
        }
    }
    Ok(shortened)
}

fn stored_end(disk: &dyn Disk, log: &Path) -> io::Result<StoredEnd> {
    let files = disk.list(log)?.into_iter().filter_map(|entry| FileKind::parse(&entry.name));
    let last = files.filter(|(_, kind)| *kind == FileKind::Log).map(|(base, _)| base).max();
    let Some(base) = last else { return Ok(StoredEnd::default()) };
    let file = disk.open(&log.join(FileKind::Log.name(base)), Open::Read)?;
    let size = file.len()?;
    // The index only saves time. If it is missing or points to no batch, the whole segment is scanned.
    let indexed = last_indexed(disk, &log.join(FileKind::OffsetIndex.name(base)), size).unwrap_or(0);
    let end = scan_from(&*file, base, indexed, size)?;
    if end.offset == base && indexed > 0 { scan_from(&*file, base, 0, size) } else { Ok(end) }
}

/// Returns the last position below `size` that the offset index has.
fn last_indexed(disk: &dyn Disk, index: &Path, size: u64) -> io::Result<u64> {
    let file = disk.open(index, Open::Read)?;
    let count = u32::try_from(file.len()? / OffsetEntry::SIZE as u64).map_err(io::Error::other)?;
    let is_inside = |entry: &OffsetEntry| entry.position > 0 && u64::from(entry.position) < size;
    Ok(last_where(&*file, count, is_inside)?.map_or(0, |(_, entry)| u64::from(entry.position)))
}

fn scan_from(file: &dyn File, base: i64, position: u64, size: u64) -> io::Result<StoredEnd> {
    let mut scan = Scan::new(file, position, size, [0; 4 * LOOK]);
    let mut offset = base;
    while let Some((_, header)) = scan.next()? {
        offset = header.last_offset().0.saturating_add(1);
    }
    let rest = size - scan.position();
    if rest < HEADER_SIZE as u64 {
        return Ok(StoredEnd { offset, is_torn: rest > 0 });
    }
    let mut bytes = [0; HEADER_SIZE];
    read_exact_at(file, &mut bytes, scan.position())?;
    let is_torn = StoredHeader::read(&bytes).is_ok_and(|header| header.size() as u64 > rest);
    Ok(StoredEnd { offset, is_torn })
}
