//! A segment: a file of batches with sparse indexes, as readers see it while one writer appends to it.
//!
//! ```text
//! base ── entries in the index files ── entries in the tail ── batches not indexed ── tip
//! ```

pub(crate) mod aborted;
pub(crate) mod audit;
pub(crate) mod device;
pub(crate) mod entry;
mod largest;
pub(crate) mod lookup;
mod retired;
pub(crate) mod scan;
pub(crate) mod tail;

use crate::dir::files::Slot;
use crate::dir::names::FileKind;
use crate::home::Home;
use aborted::AbortedIndex;
use ottla_host::File;
use ottla_host::disk::Open;
use retired::Retired;
use std::io;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use tail::Tail;

/// Number of known batch boundaries kept per segment.
const HINTS: usize = 8;
/// Stands for a count that must be read from the file.
pub(crate) const UNKNOWN: u32 = u32::MAX;

/// End of a segment: the offset after the last record, relative to the base offset, and the size in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Tip {
    pub(crate) end: u32,
    pub(crate) size: u32,
}

impl Tip {
    fn pack(self) -> u64 {
        (u64::from(self.end) << 32) | u64::from(self.size)
    }

    fn unpack(packed: u64) -> Tip {
        Tip { end: (packed >> 32) as u32, size: packed as u32 }
    }
}

/// A segment. A truncation invalidates this value, and the log continues with a new value for the rest of the file.
#[derive(Debug)]
pub(crate) struct Segment {
    base: i64,
    /// End offset and size in one word, so that a reader never combines the end of one append with the size of another.
    tip: AtomicU64,
    /// Number of bytes that will not change. A truncation lowers it before it truncates the file.
    valid: AtomicU64,
    /// Offset boundaries (relative, plus one) with their positions; any of them may be overwritten at any time.
    hints: [AtomicU64; HINTS],
    /// Largest timestamp, `i64::MIN` until it is read from the time index.
    max_timestamp: AtomicI64,
    /// Whether `max_timestamp` covers all batches, even if the time index was cut short.
    timestamp_confirmed: AtomicBool,
    /// Whether a wrong index entry was reported. The active segment keeps its indexes, and must not be verified again and again.
    is_index_reported: AtomicBool,
    /// A leaf of the lock order, held without system calls.
    aborted: Mutex<AbortedIndex>,
    /// See [`Segment::lock_abort_proof`]. It is held across reads, so only threads that may wait take it.
    abort_proof: Mutex<Option<u64>>,
    /// A leaf of the lock order, held without system calls.
    tail: RwLock<Tail>,
    log: Arc<Slot>,
    offsets: Arc<Slot>,
    times: Arc<Slot>,
    /// Whether the directory entries of its files were synced.
    entries_synced: AtomicBool,
    /// Set before compaction gives the names of this segment's files to other files.
    retired: OnceLock<Retired>,
}

impl Segment {
    /// A segment without a file, at `base`.
    pub(crate) fn empty(base: i64) -> Segment {
        let segment = Segment::stored(base, Tip { end: 0, size: 0 }, Tail::default());
        segment.max_timestamp.store(-1, Ordering::Relaxed);
        segment.timestamp_confirmed.store(true, Ordering::Relaxed);
        *segment.aborted_index() = AbortedIndex::EMPTY;
        segment
    }

    /// A closed segment of `size` bytes whose files are complete; the next one begins at `end`.
    pub(crate) fn closed(base: i64, size: u64, end: i64) -> Segment {
        let relative = u32::try_from(end - base).unwrap_or(u32::MAX);
        let tail = Tail { offsets_stored: UNKNOWN, times_stored: UNKNOWN, ..Tail::default() };
        Segment::stored(base, Tip { end: relative, size: size as u32 }, tail)
    }

    /// Creates a segment whose files end at `tip`. `tail` contains the index entries in memory and the number of
    /// entries in the index files, or `UNKNOWN`.
    pub(crate) fn stored(base: i64, tip: Tip, tail: Tail) -> Segment {
        Segment {
            base,
            tip: AtomicU64::new(tip.pack()),
            valid: AtomicU64::new(u64::MAX),
            hints: Default::default(),
            max_timestamp: AtomicI64::new(i64::MIN),
            timestamp_confirmed: AtomicBool::new(false),
            is_index_reported: AtomicBool::new(false),
            aborted: Mutex::new(AbortedIndex::UNREAD),
            abort_proof: Mutex::default(),
            tail: RwLock::new(tail),
            log: Arc::default(),
            offsets: Arc::default(),
            times: Arc::default(),
            entries_synced: AtomicBool::new(false),
            retired: OnceLock::new(),
        }
    }

    /// The same segment for files that were copied to another directory and synced there.
    pub(crate) fn copied(&self) -> Segment {
        let segment = Segment::stored(self.base, self.tip(), self.tail().clone());
        segment.max_timestamp.store(self.max_timestamp.load(Ordering::Relaxed), Ordering::Relaxed);
        *segment.aborted_index() = self.aborted_index().clone();
        segment.note_entry_synced();
        segment
    }

    /// Returns whether the directory entry of the log file is synced.
    pub(crate) fn entry_is_synced(&self) -> bool {
        self.entries_synced.load(Ordering::Acquire)
    }

    /// Records that the directory was synced after the file was created.
    pub(crate) fn note_entry_synced(&self) {
        self.entries_synced.store(true, Ordering::Release);
    }

    /// First offset that the segment may hold.
    pub(crate) fn base(&self) -> i64 {
        self.base
    }

    /// Returns the end of the readable part.
    pub(crate) fn tip(&self) -> Tip {
        Tip::unpack(self.tip.load(Ordering::Acquire))
    }

    /// Bytes of batches.
    pub(crate) fn size(&self) -> u64 {
        u64::from(self.tip().size)
    }

    /// Offset after the last record.
    pub(crate) fn end(&self) -> i64 {
        self.base + i64::from(self.tip().end)
    }

    /// Makes written batches readable.
    pub(crate) fn publish(&self, tip: Tip) {
        debug_assert!(tip.end >= self.tip().end && tip.size >= self.tip().size, "a segment only grows");
        self.hint(tip.end, tip.size);
        self.tip.store(tip.pack(), Ordering::Release);
    }

    /// Returns whether the first `upto` bytes of the file still belong to this segment.
    pub(crate) fn is_valid(&self, upto: u64) -> bool {
        upto <= self.valid.load(Ordering::Acquire)
    }

    /// Marks the bytes from `size` on as invalid. Must be called before they change.
    pub(crate) fn cut(&self, size: u64) {
        self.valid.fetch_min(size, Ordering::AcqRel);
    }

    /// Closes the files; readers that hold them keep them.
    pub(crate) fn close_files(&self) {
        self.log.close();
        self.offsets.close();
        self.times.close();
    }

    pub(crate) fn tail(&self) -> RwLockReadGuard<'_, Tail> {
        self.tail.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn tail_mut(&self) -> RwLockWriteGuard<'_, Tail> {
        self.tail.write().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the log file, which must exist.
    pub(crate) fn log_file(&self, home: &Home) -> io::Result<Arc<dyn File>> {
        let of_retired = || self.retired.get().map(|retired| Arc::clone(&retired.log));
        if let Some(file) = of_retired() {
            return Ok(file);
        }
        let opened = home.open(&self.log, self.base, FileKind::Log, Open::Write);
        of_retired().map_or(opened, Ok)
    }

    /// Returns the log file, and creates it if it does not exist. If the segment is empty, an old file of the same name
    /// is emptied.
    pub(crate) fn create_log_file(&self, home: &Home) -> io::Result<Arc<dyn File>> {
        if let Some(file) = self.log.get() {
            return Ok(file);
        }
        if self.size() > 0 {
            return self.log_file(home);
        }
        let file = home.open(&self.log, self.base, FileKind::Log, Open::Create)?;
        file.clear()?;
        Ok(file)
    }

    /// An index file; None if it does not exist.
    pub(crate) fn index_file(&self, home: &Home, kind: FileKind) -> io::Result<Option<Arc<dyn File>>> {
        if let Some(retired) = self.retired.get() {
            return Ok(retired.index_file(kind));
        }
        let slot = if kind == FileKind::TimeIndex { &self.times } else { &self.offsets };
        let opened = home.open(slot, self.base, kind, Open::Write);
        if let Some(retired) = self.retired.get() {
            return Ok(retired.index_file(kind));
        }
        match opened {
            Ok(file) => Ok(Some(file)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Returns an index file, and creates it if it does not exist.
    pub(crate) fn create_index_file(&self, home: &Home, kind: FileKind) -> io::Result<Arc<dyn File>> {
        let slot = if kind == FileKind::TimeIndex { &self.times } else { &self.offsets };
        home.open(slot, self.base, kind, Open::Create)
    }

    /// Records that a batch begins at `position`, and that no offset from `relative` on is stored before it.
    pub(crate) fn hint(&self, relative: u32, position: u32) {
        let packed = (u64::from(relative.wrapping_add(1)) << 32) | u64::from(position);
        self.hints[hint_slot(relative)].store(packed, Ordering::Relaxed);
    }

    /// Returns the position recorded for exactly this offset.
    pub(crate) fn hinted(&self, relative: u32) -> Option<u32> {
        let packed = self.hints[hint_slot(relative)].load(Ordering::Relaxed);
        ((packed >> 32) as u32 == relative.wrapping_add(1)).then_some(packed as u32)
    }

    /// Returns the largest timestamp if it is already in memory.
    pub(crate) fn known_max_timestamp(&self) -> Option<i64> {
        Some(self.max_timestamp.load(Ordering::Acquire)).filter(|known| *known != i64::MIN)
    }

    /// Raises the largest timestamp to at least `timestamp`.
    pub(crate) fn raise_max_timestamp(&self, timestamp: i64) {
        self.max_timestamp.fetch_max(timestamp, Ordering::AcqRel);
    }
}

/// Returns the index of an offset's hint. Offsets that increase by a fixed step are spread over all hints.
fn hint_slot(relative: u32) -> usize {
    (relative.wrapping_mul(0x9e37_79b1) >> 29) as usize % HINTS
}
