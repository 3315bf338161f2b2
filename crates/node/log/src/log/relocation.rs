//! Moving a log to another log directory (KIP-113).
//!
//! ```text
//! t-0.<unique>-future ── copies of the segments, while the log is in use
//!                     └─ the rest, while the log takes no appends; all of it is synced
//! t-0                 ── the copy gets the partition's name, with a note; from here on it is the log
//! t-0.<unique>-delete ── the original, to be removed; then the note goes
//! ```
//!
//! No record is lost if a crash interrupts this at any point. Until the copy has the partition's name, the original is the
//! log, and the copy is a `-future` directory that no start opens. If both have the name, the copy has the note, and it is
//! complete: nothing was appended between the last sync and the renaming of the original.

use super::Log;
use super::recover::damage::mark_name;
use crate::dir::checkpoint::{CLEANER, HIGH_WATERMARK, LOG_START, RECOVERY_POINT};
use crate::dir::journal::{Awaited, Change, Entry, JournalledFile, JournalledLog, Kind};
use crate::dir::names::{DirKind, FileKind, LEADER_EPOCHS, MOVED, PARTITION_METADATA, PartitionName};
use crate::dir::{Claim, LogDir, PendingDeletion};
use crate::segment::Segment;
use crate::view::View;
use ottla_host::disk::{Open, write_all_at};
use ottla_host::{File, WallClock};
use ottla_wire::ids::Offset;
use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Bytes that are read and written at once.
const PIECE: usize = 1 << 20;
/// Indexes and small files that are copied as a whole: more than the largest index of a segment can have.
const WHOLE_MAX: u64 = 1 << 30;

/// Why a move failed, by the log directory that has failed.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    /// The original could not be read.
    #[error("read the original: {0}")]
    From(io::Error),
    /// The copy could not be written.
    #[error("write the copy: {0}")]
    To(io::Error),
}

/// A log that is being copied to another log directory.
#[derive(Debug)]
pub struct Relocation {
    view: Arc<View>,
    to: Arc<LogDir>,
    /// Directory of the copy.
    path: PathBuf,
    /// Copied segments by their base offsets.
    copies: BTreeMap<i64, SegmentCopy>,
    /// Has the journal of the new directory replay none of the entries that it has of the partition, if it was there before.
    settled: Option<Awaited>,
    /// The checkpoints of the new directory have entries of this copy. Any others of its name belong to another log.
    has_entries: bool,
}

/// What was copied of a segment.
#[derive(Debug)]
struct SegmentCopy {
    /// A truncation or a compaction puts another one in its place.
    of: Arc<Segment>,
    bytes: u64,
    /// The segment is closed, and all of its files are copied and synced.
    is_whole: bool,
}

/// The file that a journal entry without data refers to.
struct NoFile;

impl JournalledFile for NoFile {
    fn open(&self) -> io::Result<Arc<dyn File>> {
        Err(io::ErrorKind::NotFound.into())
    }

    fn entry_is_synced(&self) -> bool {
        true
    }

    fn note_entry_synced(&self) {}

    fn directory(&self) -> Option<PathBuf> {
        None
    }
}

impl Relocation {
    /// Makes the directory of the copy. `unique` is 32 hexadecimal digits.
    pub fn begin(view: &Arc<View>, to: &Arc<LogDir>, unique: &str) -> Result<Relocation, MoveError> {
        let path = to.path().join(view.name().dir_name(DirKind::Future, unique));
        // The directory may have had the partition before. That it has not any more is synced before its journal says that
        // older entries are settled.
        to.disk().create_dir_all(&path).and_then(|()| to.disk().sync_dir(to.path())).map_err(MoveError::To)?;
        let settled = to.journal().map(|journal| {
            let name = view.name().dir_name(DirKind::Current, "");
            let log: Arc<dyn JournalledLog> = view.clone();
            let entry = Entry { kind: Kind::Synced, name: &name, base: i64::MAX, position: 0 };
            let file = || -> Arc<dyn JournalledFile> { Arc::new(NoFile) };
            // The end 0 tells the log nothing.
            journal.append(&Change { log: &log, file_id: 0, file: &file, end: 0 }, &entry, &[]);
            journal.await_newest()
        });
        Ok(Relocation {
            view: Arc::clone(view),
            to: Arc::clone(to),
            path,
            copies: BTreeMap::new(),
            settled,
            has_entries: false,
        })
    }

    /// The log directory to which the log moves.
    #[must_use]
    pub fn to(&self) -> &Arc<LogDir> {
        &self.to
    }

    /// Bytes that are copied.
    #[must_use]
    pub fn copied(&self) -> u64 {
        self.copies.values().map(|copy| copy.bytes).sum()
    }

    /// Offset up to which records are copied.
    #[must_use]
    pub fn end(&self) -> Offset {
        let whole = self.copies.values().rev().find(|copy| copy.bytes == copy.of.size());
        whole.map_or(self.view.local_start(), |copy| Offset(copy.of.end()))
    }

    /// Bytes that are still to be copied.
    #[must_use]
    pub fn left(&self) -> u64 {
        let copied = |segment: &Arc<Segment>| self.copy_of(segment).map_or(0, |copy| copy.bytes);
        self.view.segments().iter().map(|segment| segment.size().saturating_sub(copied(segment))).sum()
    }

    /// Copies about `budget` bytes, and syncs segments that are complete. Call it on the new log directory's thread.
    pub fn copy(&mut self, mut budget: u64) -> Result<(), MoveError> {
        let segments = self.view.segments();
        for (at, segment) in segments.iter().enumerate() {
            if self.copy_of(segment).is_some_and(|copy| copy.is_whole && copy.bytes == segment.size()) {
                continue;
            }
            budget = self.copy_log(segment, budget)?;
            if budget == 0 {
                break;
            }
            if at + 1 < segments.len() {
                self.complete(segment)?;
                if let Some(copy) = self.copies.get_mut(&segment.base()) {
                    copy.is_whole = true;
                }
            }
        }
        Ok(())
    }

    /// Syncs what is copied of the newest segment. Call it before [`Log::relocate`], which then has little to sync.
    pub fn sync_newest(&self) -> Result<(), MoveError> {
        self.copies.keys().next_back().map_or(Ok(()), |base| self.sync_log(*base))
    }

    /// Removes the copy: the log stays where it is.
    pub fn abandon(&self) -> io::Result<()> {
        if self.has_entries && !Arc::ptr_eq(self.view.log_dir(), &self.to) {
            self.to.forget_log(self.view.name());
        }
        self.to.disk().remove_dir_all(&self.path)
    }

    fn copy_of(&self, segment: &Arc<Segment>) -> Option<&SegmentCopy> {
        self.copies.get(&segment.base()).filter(|copy| Arc::ptr_eq(&copy.of, segment))
    }

    fn file(&self, base: i64, kind: FileKind) -> PathBuf {
        self.path.join(kind.name(base))
    }

    /// Copies batches; returns what is left of the budget.
    fn copy_log(&mut self, segment: &Arc<Segment>, mut budget: u64) -> Result<u64, MoveError> {
        let to = self.to.disk().open(&self.file(segment.base(), FileKind::Log), Open::Create).map_err(MoveError::To)?;
        let mut bytes = match self.copy_of(segment) {
            Some(copy) => copy.bytes,
            None => to.clear().map(|()| 0).map_err(MoveError::To)?,
        };
        let size = segment.size();
        let mut buffer = vec![0; PIECE.min(usize::try_from(size - bytes).unwrap_or(PIECE))];
        while bytes < size && budget > 0 {
            let from = segment.log_file(self.view.home()).map_err(MoveError::From)?;
            let len = buffer.len().min(usize::try_from((size - bytes).min(budget)).unwrap_or(PIECE));
            let read = from.read_at(&mut buffer[..len], bytes).map_err(MoveError::From)?;
            if read == 0 {
                // A truncation has shortened the file: another segment is in its place by now.
                break;
            }
            self.to.admit(Claim::Records, read as u64).map_err(MoveError::To)?;
            write_all_at(&*to, &buffer[..read], bytes).map_err(MoveError::To)?;
            bytes += read as u64;
            budget = budget.saturating_sub(read as u64);
        }
        self.copies.insert(segment.base(), SegmentCopy { of: Arc::clone(segment), bytes, is_whole: false });
        Ok(budget)
    }

    /// Copies the indexes of a segment, its damage mark and the producer snapshot at its end, and syncs all of its files.
    fn complete(&self, segment: &Segment) -> Result<(), MoveError> {
        let base = segment.base();
        for kind in [FileKind::OffsetIndex, FileKind::TimeIndex, FileKind::TransactionIndex] {
            self.copy_whole(&kind.name(base))?;
        }
        self.copy_whole(&FileKind::Snapshot.name(segment.end()))?;
        self.copy_whole(&mark_name(base, segment.size()))?;
        self.sync_log(base)
    }

    fn sync_log(&self, base: i64) -> Result<(), MoveError> {
        let log = self.to.disk().open(&self.file(base, FileKind::Log), Open::Write);
        log.and_then(|file| file.sync()).map_err(MoveError::To)
    }

    /// Copies a file and syncs it; a file that the original lacks is removed from the copy.
    fn copy_whole(&self, name: &str) -> Result<(), MoveError> {
        let (from, to) = (self.view.path().join(name), self.path.join(name));
        let Some(bytes) = self.to.disk().read(&from, WHOLE_MAX).map_err(MoveError::From)? else {
            return self.to.disk().remove_file(&to).map_err(MoveError::To);
        };
        let written = || {
            let file = self.to.disk().open(&to, Open::Create)?;
            file.clear()?;
            write_all_at(&*file, &bytes, 0)?;
            file.sync()
        };
        written().map_err(MoveError::To)
    }

    /// Removes copies of segments that the log does not have any more.
    fn drop_others(&mut self, segments: &[Arc<Segment>]) -> Result<(), MoveError> {
        let is_there = |base: i64| segments.iter().any(|segment| segment.base() == base);
        for base in self.copies.extract_if(.., |base, _| !is_there(*base)).map(|(base, _)| base) {
            for kind in FileKind::ALL {
                let path = self.path.join(kind.name(base));
                self.to.disk().remove_file(&path).map_err(MoveError::To)?;
            }
        }
        Ok(())
    }

    /// Notes in the copy that it is complete, and newer than the original.
    fn note_move(&self) -> io::Result<()> {
        self.to.disk().open(&self.path.join(MOVED), Open::Create)?.sync()?;
        self.to.disk().sync_dir(&self.path)
    }

    /// Tells the checkpoints of the new directory of the partition. What they say is true already, and stays so.
    fn write_checkpoints(&self, log: &Log, watermark: Offset) -> io::Result<()> {
        let name = self.view.name();
        let start = Some(self.view.start()).filter(|start| *start > Offset(0));
        self.to.forget_log(name);
        self.to.note_opened(name);
        let end = Some(self.view.end());
        let entries =
            [(LOG_START, start), (HIGH_WATERMARK, Some(watermark)), (RECOVERY_POINT, end), (CLEANER, log.cleaned)];
        for (file, offset) in entries {
            offset.map_or(Ok(()), |offset| self.to.write_checkpoint(file, &[(name.clone(), offset)].into()))?;
        }
        self.to.settle_checkpoints(self.to.checkpoint_revision())
    }
}

/// Finishes moves that a crash has interrupted: where two directories have a partition, and one of them has replaced the
/// other, the other one is renamed to be removed. Call it before logs are opened. `unique` makes 32 hexadecimal digits.
pub fn finish_moves(dirs: &[Arc<LogDir>], mut unique: impl FnMut() -> String) -> io::Result<()> {
    let mut places: BTreeMap<PartitionName, Vec<&Arc<LogDir>>> = BTreeMap::new();
    for dir in dirs.iter().filter(|_| dirs.len() > 1) {
        let found = dir.partitions()?.0.into_iter().filter(|found| found.kind == DirKind::Current);
        found.for_each(|found| places.entry(found.name).or_default().push(dir));
    }
    for (name, places) in places.iter().filter(|(_, places)| places.len() > 1) {
        let dir_name = name.to_string();
        let mut newest = None;
        for dir in places {
            newest = if dir.is_moved_here(&dir_name)? { Some(dir) } else { newest };
        }
        let Some(newest) = newest else { continue };
        for dir in places.iter().filter(|dir| !Arc::ptr_eq(dir, newest)) {
            tracing::info!(partition = %name, from = %dir.path().display(), to = %newest.path().display(), "move finished");
            let renamed = name.dir_name(DirKind::Delete, &unique());
            dir.disk().rename(&dir.path().join(&dir_name), &dir.path().join(renamed))?;
            dir.disk().sync_dir(dir.path())?;
        }
    }
    Ok(())
}

impl Log {
    /// Copies what is left, and moves to the new directory. Call it on the thread of that directory when little is left:
    /// meanwhile the log takes no appends. Returns the original directory, to be removed after `file.delete.delay.ms`, or
    /// None if the log cannot move now: it is deleted or closed, or the journal of the new directory is not ready.
    pub fn relocate(
        &mut self,
        relocation: &mut Relocation,
        (watermark, unique): (Offset, &str),
        now: WallClock,
    ) -> Result<Option<PendingDeletion>, MoveError> {
        let is_ready = relocation.settled.as_ref().is_none_or(Awaited::are_durable);
        if self.takes_nothing() || !is_ready || relocation.to.is_offline() {
            return Ok(None);
        }
        self.write_epochs().map_err(MoveError::From)?;
        if let Some(active) = &mut self.active {
            active.store_tail(self.view.home()).map_err(MoveError::From)?;
        }
        let segments = self.view.segments();
        relocation.drop_others(&segments)?;
        relocation.copy(u64::MAX)?;
        if let Some(last) = segments.last() {
            relocation.complete(last)?;
        }
        for name in [LEADER_EPOCHS, PARTITION_METADATA, &FileKind::Snapshot.name(self.snapshot)] {
            relocation.copy_whole(name)?;
        }
        self.stored_gaps.map(|gaps| relocation.copy_whole(&gaps.file_name())).transpose()?;
        self.first_copy.map(|copy| relocation.copy_whole(&copy.file_name())).transpose()?;
        if let Some(first) = segments.first().filter(|_| self.view.has_remote_records()) {
            // It has the producers of the remote records, which a replay of the first segment needs.
            relocation.copy_whole(&FileKind::Snapshot.name(first.base()))?;
        }
        if relocation.left() > 0 {
            return Err(MoveError::From(io::ErrorKind::UnexpectedEof.into()));
        }
        self.forget_last_move().map_err(MoveError::From)?;
        relocation.has_entries = true;
        relocation.write_checkpoints(self, watermark).map_err(MoveError::To)?;
        relocation.note_move().map_err(MoveError::To)?;
        let home = relocation.to.path().join(self.view.name().to_string());
        relocation.to.disk().rename(&relocation.path, &home).map_err(MoveError::To)?;
        // From here on the next start takes the copy, so there is no way back, even if the new directory fails.
        let is_synced = relocation.to.disk().sync_dir(relocation.to.path());
        let original = (Arc::clone(self.home().log_dir()), self.home().path());
        if is_synced.is_ok() {
            self.journal_change(Kind::Removed, 0, 0);
        }
        self.continue_in(relocation, home, now);
        let doomed = match is_synced {
            Ok(()) => self.leave(&original, unique, now),
            Err(error) => {
                relocation.to.sync_failed(&error);
                PendingDeletion::default()
            }
        };
        original.0.forget_log(self.view.name());
        Ok(Some(doomed))
    }

    /// Removes the note of the move that brought the log here, if a crash has left it: only the copy may have one.
    fn forget_last_move(&self) -> io::Result<()> {
        let (disk, path) = (self.home().disk(), self.home().path());
        match disk.stat(&path.join(MOVED))? {
            Some(_) => disk.remove_file(&path.join(MOVED)).and_then(|()| disk.sync_dir(&path)),
            None => Ok(()),
        }
    }

    /// Continues in the copy, all of which is synced.
    fn continue_in(&mut self, relocation: &Relocation, path: PathBuf, now: WallClock) {
        // Readers that hold a segment of the original read the same bytes from either file. The writer must not: its
        // segments open their files anew.
        self.home().moved_to(Arc::clone(&relocation.to), path);
        let segments: Vec<_> = self.view.segments().iter().map(|segment| Arc::new(segment.copied())).collect();
        if let (Some(active), Some(last)) = (&mut self.active, segments.last()) {
            active.segment = Arc::clone(last);
        }
        self.view.set_segments(segments);
        self.view.all_journalled();
        self.outdated.clear();
        self.entries.promise().done();
        self.recovery_point = self.end();
        self.awaited_checkpoints = None;
        self.last_flush = now;
        self.check();
    }

    /// Renames the original, and removes the note that told it from the copy.
    fn leave(&self, (log_dir, path): &(Arc<LogDir>, Arc<PathBuf>), unique: &str, now: WallClock) -> PendingDeletion {
        let renamed = log_dir.path().join(self.view.name().dir_name(DirKind::Delete, unique));
        let disk = log_dir.disk();
        let left = disk.rename(path, &renamed).and_then(|()| disk.sync_dir(log_dir.path()));
        if let Err(error) = left {
            log_dir.fail("rename the directory of a moved partition", &error);
            return PendingDeletion::default();
        }
        if let Err(error) = self.home().disk().remove_file(&self.home().path().join(MOVED)) {
            tracing::warn!(partition = %self.view.name(), %error, "the note of a move stays until the next start");
        }
        PendingDeletion { paths: vec![renamed], due: WallClock(now.0.saturating_add(self.config.delete_delay_ms)) }
    }
}
