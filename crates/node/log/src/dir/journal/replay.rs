//! Replay of a journal at startup. After a power loss, its entries are written to the segment files. If only the
//! process died, these files are synced.

use super::JOURNAL;
use super::block::{Block, BlockHeader, HEADER, UNIT};
use super::entry::{Entry, Kind};
use super::replaced::Replaced;
use super::section::SECTIONS;
use crate::dir::boot::{self, LastEnd};
use crate::dir::names::{DirKind, FileKind};
use ottla_host::disk::{Open, read_exact_at, write_all_at};
use ottla_host::reserves::Shortage;
use ottla_host::{Disk, File};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Amount of data that a replay has handled.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Replayed {
    /// Blocks whose entries were written to the files, or whose files were synced.
    pub blocks: u64,
    /// Bytes of batches among them.
    pub bytes: u64,
}

/// Where a journal ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Found {
    /// Number of its last block.
    pub(crate) last: u64,
    /// Section that holds it.
    pub(crate) section: u64,
}

/// A block found in the journal file.
#[derive(Clone, Copy, Debug)]
struct Stored {
    header: BlockHeader,
    at: u64,
    section: u64,
}

/// Settles the journal when a directory is opened. After a power loss or a failed sync, the entries that are not
/// settled are written to the files. Unless the last shutdown was clean, all files that they refer to are synced. Then
/// the entries are marked as settled. If a sync fails, `last_end` becomes [`LastEnd::SyncFailed`]: a second sync would
/// succeed without the lost pages, so a repeated call has to write the entries again.
pub(crate) fn settle_at_start(disk: &dyn Disk, dir: &Path, last_end: &mut LastEnd) -> io::Result<(Found, Replayed)> {
    let path = dir.join(JOURNAL);
    if disk.stat(&path)?.is_none() {
        return Ok((Found::default(), Replayed::default()));
    }
    let file = disk.open(&path, Open::Read)?;
    let section_size = file.len()? / SECTIONS / UNIT as u64 * UNIT as u64;
    let blocks = chain(&*file, section_size)?;
    let Some(last) = blocks.last().copied() else { return Ok((Found::default(), Replayed::default())) };
    let settled = blocks.iter().map(|block| block.header.settled).max().unwrap_or(0);
    let mut found = Found { last: last.header.number, section: last.section };
    if settled >= found.last {
        return Ok((found, Replayed::default()));
    }
    let mut target = Target::new(disk, dir, matches!(last_end, LastEnd::Lost | LastEnd::SyncFailed));
    if *last_end != LastEnd::Clean {
        let unsettled = || blocks.iter().filter(|block| block.header.number > settled);
        for block in unsettled() {
            let mut note = |entry: &Entry<'_>, _: &[u8]| {
                target.replaced.note(entry);
                Ok(())
            };
            if !read_entries(&*file, block, &mut note)? {
                break;
            }
        }
        for block in unsettled() {
            target.replayed.blocks += 1;
            if !read_entries(&*file, block, &mut |entry, data| target.entry(entry, data))? {
                break;
            }
        }
        // A lack of descriptors comes before the fsync, so `.ottla-boot` does not record it. Without that record, the next
        // start would not complete an interrupted replay that writes.
        target.sync().inspect_err(|error| {
            if Shortage::of(error) != Some(Shortage::Descriptors) {
                *last_end = LastEnd::SyncFailed;
            }
        })?;
    }
    // The mark is written to the next section, because the blocks there are older than all blocks in this section.
    found = Found { last: found.last + 1, section: (found.section + 1) % SECTIONS };
    let durable = disk.open(&path, Open::Durable)?;
    write_all_at(&*durable, Block::new(found.last).seal(found.last), found.section * section_size)?;
    Ok((found, target.replayed))
}

/// Returns the newest blocks in order, without a gap in their numbers.
fn chain(file: &dyn File, section_size: u64) -> io::Result<Vec<Stored>> {
    let mut sections = Vec::new();
    for section in 0..SECTIONS {
        let blocks = blocks_of(file, section, section_size)?;
        if let Some(first) = blocks.first() {
            sections.push((first.header.number, blocks));
        }
    }
    sections.sort_by_key(|(first, _)| *first);
    let mut chained: Vec<Stored> = Vec::new();
    for (first, blocks) in sections {
        if chained.last().is_some_and(|last| last.header.number + 1 != first) {
            // Blocks before a gap are older than all blocks that are still needed.
            chained.clear();
        }
        chained.extend(blocks);
    }
    Ok(chained)
}

fn blocks_of(file: &dyn File, section: u64, section_size: u64) -> io::Result<Vec<Stored>> {
    let mut blocks: Vec<Stored> = Vec::new();
    let (mut at, end) = (section * section_size, (section + 1) * section_size);
    while at + HEADER as u64 <= end {
        let mut bytes = [0; HEADER];
        read_exact_at(file, &mut bytes, at)?;
        let Some(header) = BlockHeader::read(&bytes) else { break };
        let follows = blocks.last().is_none_or(|last| last.header.number + 1 == header.number);
        if !follows || at + header.size() as u64 > end {
            break;
        }
        blocks.push(Stored { header, at, section });
        at += header.size() as u64;
    }
    Ok(blocks)
}

/// Passes the entries of a block to `take`. Returns false if the block is incomplete; all later blocks must be ignored
/// then.
fn read_entries(
    file: &dyn File,
    block: &Stored,
    take: &mut dyn FnMut(&Entry<'_>, &[u8]) -> io::Result<()>,
) -> io::Result<bool> {
    let mut payload = vec![0; block.header.payload];
    read_exact_at(file, &mut payload, block.at + HEADER as u64)?;
    let mut rest = &payload[..];
    while let Some((entry, data, after)) = Entry::read(block.header.number, rest) {
        take(&entry, data)?;
        rest = after;
    }
    Ok(rest.is_empty())
}

/// The files that a replay changes or syncs.
struct Target<'a> {
    disk: &'a dyn Disk,
    dir: &'a Path,
    /// Whether entries are written to the files. If false, the files are only synced.
    writes: bool,
    open: BTreeMap<PathBuf, Arc<dyn File>>,
    dirs: BTreeSet<PathBuf>,
    replaced: Replaced,
    /// Number of entries replayed so far.
    entries: u64,
    replayed: Replayed,
}

impl<'a> Target<'a> {
    fn new(disk: &'a dyn Disk, dir: &'a Path, writes: bool) -> Target<'a> {
        Target {
            disk,
            dir,
            writes,
            open: BTreeMap::new(),
            dirs: BTreeSet::new(),
            replaced: Replaced::default(),
            entries: 0,
            replayed: Replayed::default(),
        }
    }

    fn entry(&mut self, entry: &Entry<'_>, data: &[u8]) -> io::Result<()> {
        self.entries += 1;
        if entry.name.contains(['/', '\0']) || DirKind::parse(entry.name).is_none() {
            return Ok(());
        }
        let home = self.dir.join(entry.name);
        // Segments below this base offset are synced, and compaction may have replaced them. Their older entries must
        // not be replayed.
        let floor = self.replaced.floor(entry.name, self.entries);
        let (base, counts) = (entry.base, entry.base >= floor);
        // The producer snapshot at the floor belongs to the segment that ends there.
        let is_outdated = |at, kind| at > floor || (at == floor && kind != FileKind::Snapshot);
        match entry.kind {
            Kind::Append if counts => self.append(&home, entry, data),
            Kind::Cut => {
                // Producer snapshots above the truncated segment may describe truncated records. The recovery
                // rebuilds the producer state from the last snapshot that stays.
                self.remove_files(&home, |at, kind| at > base && is_outdated(at, kind))?;
                if counts { self.cut(&home, entry) } else { Ok(()) }
            }
            Kind::Restart => {
                self.remove_files(&home, is_outdated)?;
                if counts { self.file(&home, entry).map(|_| ()) } else { Ok(()) }
            }
            Kind::Gone => {
                self.remove_files(&home, |at, kind| (floor..base).contains(&at) && kind != FileKind::Snapshot)
            }
            // The directory belongs to a later partition of the same name.
            Kind::Removed if floor > i64::MIN => self.remove_files(&home, is_outdated),
            Kind::Removed => self.remove(&home),
            Kind::Append | Kind::Synced => Ok(()),
        }
    }

    fn append(&mut self, home: &Path, entry: &Entry<'_>, data: &[u8]) -> io::Result<()> {
        self.replayed.bytes += data.len() as u64;
        match self.file(home, entry)? {
            Some(file) if self.writes => write_all_at(&*file, data, entry.position),
            Some(_) | None => Ok(()),
        }
    }

    fn cut(&mut self, home: &Path, entry: &Entry<'_>) -> io::Result<()> {
        match self.file(home, entry)? {
            Some(file) if self.writes && file.len()? > entry.position => file.set_len(entry.position),
            Some(_) | None => Ok(()),
        }
    }

    fn remove(&mut self, home: &Path) -> io::Result<()> {
        self.open.retain(|path, _| !path.starts_with(home));
        self.dirs.remove(home);
        match self.writes && self.disk.stat(home)?.is_some() {
            true => self.disk.remove_dir_all(home),
            false => Ok(()),
        }
    }

    /// Returns the file of an entry's segment. If the replay writes to files, the segment's first entry creates a missing file
    /// and its directory, because a power loss may have removed their directory entries.
    ///
    /// A segment that is missing at a later position was synced with its directory entry, so the log has deleted it. A new file
    /// would begin with a hole, at which the recovery would drop all later segments.
    fn file(&mut self, home: &Path, entry: &Entry<'_>) -> io::Result<Option<Arc<dyn File>>> {
        let path = home.join(FileKind::Log.name(entry.base));
        if let Some(file) = self.open.get(&path) {
            return Ok(Some(Arc::clone(file)));
        }
        let creates = self.writes && entry.position == 0;
        if creates {
            self.disk.create_dir_all(home)?;
        }
        let how = if creates { Open::Create } else { Open::Write };
        let file = match self.disk.open(&path, how) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        self.dirs.insert(home.to_owned());
        self.open.insert(path, Arc::clone(&file));
        Ok(Some(file))
    }

    fn remove_files(&mut self, home: &Path, which: impl Fn(i64, FileKind) -> bool) -> io::Result<()> {
        let gone = |path: &PathBuf| {
            let name = path.file_name().and_then(|name| name.to_str()).and_then(FileKind::parse);
            path.parent() == Some(home) && name.is_some_and(|(base, kind)| which(base, kind))
        };
        self.open.retain(|path, _| !gone(path));
        if !self.writes || self.disk.stat(home)?.is_none() {
            return Ok(());
        }
        for entry in self.disk.list(home)? {
            match FileKind::parse(&entry.name) {
                Some((base, kind)) if which(base, kind) => {
                    self.disk.remove_file(&home.join(&entry.name))?;
                }
                Some(_) | None => {}
            }
        }
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        // `Spares` records a failed sync of a directory, but does not see those of files.
        let synced = self.open.values().try_for_each(|file| file.sync());
        synced.inspect_err(|_| boot::note_sync_failed(self.disk, self.dir))?;
        self.dirs.iter().try_for_each(|dir| self.disk.sync_dir(dir))?;
        self.disk.sync_dir(self.dir)
    }
}
