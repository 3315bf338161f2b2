//! The files of a compacted segment while they are written: Kafka's names with the suffix `.cleaned`.

use crate::config::LogConfig;
use crate::dir::Flush;
use crate::dir::names::{CLEANED, FileKind};
use crate::dir::{Claim, LogDir};
use crate::home::Home;
use crate::segment::aborted::{self, AbortedTransaction};
use crate::segment::audit::IndexBuilder;
use crate::segment::entry::TimeEntry;
use crate::view::View;
use ottla_host::File;
use ottla_host::disk::{Open, write_all_at};
use ottla_wire::batch::BatchHeader;
use ottla_wire::ids::Offset;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Bytes whose writeback is started together, so that the sync at the end does not find a whole segment.
const WRITEBACK: u64 = 8 << 20;
/// Bytes that an [`OutputChain`] collects for one write.
const CHAIN_WRITE_BYTES: usize = 64 << 10;
/// Largest segment: positions are 31 bits wide.
const SIZE_MAX: u64 = i32::MAX as u64;

/// A compacted segment whose files are on the device, under names that do not count yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct CleanedSegment {
    pub(crate) base: i64,
    pub(crate) size: u64,
    /// Largest timestamp, -1 for none.
    pub(crate) largest_timestamp: i64,
    /// Whether it has a transaction index.
    pub(crate) has_aborted: bool,
}

impl CleanedSegment {
    /// The kinds of its files. The batches come first, as Kafka renames them.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = FileKind> {
        let indexes = [FileKind::OffsetIndex, FileKind::TimeIndex];
        let aborted = self.has_aborted.then_some(FileKind::TransactionIndex);
        [FileKind::Log].into_iter().chain(indexes).chain(aborted)
    }
}

/// A segment that is being written. Its index entries, at most `segment.index.bytes`, stay in memory until it is whole.
#[derive(Debug)]
pub(crate) struct Output {
    base: i64,
    dir: Arc<LogDir>,
    claim: Claim,
    file: Arc<dyn File>,
    /// Bytes in the file.
    written: u64,
    /// Bytes that follow them.
    pending: Vec<u8>,
    writeback_from: u64,
    indexes: IndexBuilder,
    aborted: Vec<AbortedTransaction>,
}

/// Path of a file before it counts, or `suffix` for another state of it.
pub(crate) fn aside(home: &Home, base: i64, kind: FileKind, suffix: &str) -> PathBuf {
    let mut name = home.file_path(base, kind).into_os_string();
    name.push(suffix);
    PathBuf::from(name)
}

/// Removes what an unfinished compaction has left. A start takes a finished segment for an unfinished one as long as there
/// is a `.cleaned` file at or before its base, and would remove it after the segments that it replaces.
pub(crate) fn remove_leftovers(home: &Home) -> io::Result<()> {
    let path = home.path();
    for entry in home.disk().list(&path)?.iter().filter(|entry| entry.name.ends_with(CLEANED)) {
        home.disk().remove_file(&path.join(&entry.name))?;
    }
    Ok(())
}

impl Output {
    pub(crate) fn create(home: &Home, base: i64) -> io::Result<Output> {
        let file = home.disk().open(&aside(home, base, FileKind::Log, CLEANED), Open::Create)?;
        file.clear()?;
        Ok(Output {
            base,
            dir: home.log_dir().clone(),
            claim: home.claim.max(Claim::Copies),
            file,
            written: 0,
            pending: Vec::new(),
            writeback_from: 0,
            indexes: IndexBuilder::new(),
            aborted: Vec::new(),
        })
    }

    pub(crate) fn size(&self) -> u64 {
        self.written + self.pending.len() as u64
    }

    /// Whether a batch needs another segment: records that are compressed again may take more room than before.
    pub(crate) fn is_full_for(&self, size: usize, last_offset: Offset) -> bool {
        let is_too_far = last_offset.0 - self.base > i64::from(i32::MAX);
        self.size() > 0 && (self.size() + size as u64 > SIZE_MAX || is_too_far)
    }

    /// Adds a batch, with its index entry where one is due.
    pub(crate) fn push(&mut self, batch: &[u8], header: &BatchHeader<'_>, config: &LogConfig) {
        let relative = (header.last_offset().0 - self.base) as u32;
        let entry = TimeEntry { timestamp: header.max_timestamp(), relative };
        self.indexes.push(entry, batch.len(), config.index_interval_bytes);
        self.pending.extend_from_slice(batch);
    }

    /// Adds an entry to the transaction index.
    pub(crate) fn push_aborted(&mut self, aborted: AbortedTransaction) {
        self.aborted.push(aborted);
    }

    /// Writes what is pending where that is at least `enough` bytes. Returns how many bytes were written.
    pub(crate) fn write(&mut self, enough: usize) -> io::Result<u64> {
        let length = self.pending.len() as u64;
        if self.pending.is_empty() || self.pending.len() < enough {
            return Ok(0);
        }
        self.dir.admit(self.claim, length)?;
        write_all_at(&*self.file, &self.pending, self.written)?;
        self.pending.clear();
        self.written += length;
        if self.written - self.writeback_from >= WRITEBACK {
            // Only one range is in the device's queue at a time, because appends may have to wait behind it.
            if self.writeback_from > 0 {
                self.file.wait_for_writeback(self.writeback_from - WRITEBACK, WRITEBACK);
            }
            self.file.start_writeback(self.writeback_from, self.written - self.writeback_from)?;
            self.writeback_from = self.written;
        }
        Ok(length)
    }

    /// Completes the files and puts them on the device.
    pub(crate) fn finish(&mut self, home: &Home) -> io::Result<CleanedSegment> {
        self.write(0)?;
        let indexes = self.indexes.finish();
        let mut files = vec![Arc::clone(&self.file)];
        let mut add = |kind, bytes: &[u8]| -> io::Result<()> {
            let file = home.disk().open(&aside(home, self.base, kind, CLEANED), Open::Create)?;
            file.clear()?;
            write_all_at(&*file, bytes, 0)?;
            files.push(file);
            Ok(())
        };
        add(FileKind::OffsetIndex, &indexes.offsets)?;
        add(FileKind::TimeIndex, &indexes.times)?;
        if !self.aborted.is_empty() {
            add(FileKind::TransactionIndex, &aborted::serialize(&self.aborted))?;
        }
        let dirs = vec![home.path().to_path_buf()];
        let flush = Flush { through: Offset(0), files, dirs, entries: None };
        home.log_dir().sync_now(&flush).map_err(io::Error::other)?;
        Ok(CleanedSegment {
            base: self.base,
            size: self.written,
            largest_timestamp: self.indexes.largest_timestamp(),
            has_aborted: !self.aborted.is_empty(),
        })
    }
}

/// Adjacent segments that are written from the batches of another replica.
#[derive(Debug)]
pub(crate) struct OutputChain {
    view: Arc<View>,
    config: Arc<LogConfig>,
    /// A segment of this size takes no further batch.
    segment_bytes: u32,
    finished: Vec<CleanedSegment>,
    last: Output,
    end: Offset,
}

impl OutputChain {
    pub(crate) fn create(view: Arc<View>, config: Arc<LogConfig>, base: i64, segment_bytes: u32) -> io::Result<Self> {
        remove_leftovers(view.home())?;
        let last = Output::create(view.home(), base)?;
        Ok(OutputChain { view, config, segment_bytes, finished: Vec::new(), last, end: Offset(base) })
    }

    /// Returns the offset after the last batch, or the base offset if there is none.
    pub(crate) fn end(&self) -> Offset {
        self.end
    }

    pub(crate) fn push(&mut self, batch: &[u8], header: &BatchHeader<'_>) -> io::Result<()> {
        let lowest_base = header.last_offset().0 - i64::from(i32::MAX);
        if self.last.base < lowest_base
            || self.last.is_full_for(batch.len(), header.last_offset())
            || self.last.size() >= u64::from(self.segment_bytes)
        {
            self.finished.push(self.last.finish(self.view.home())?);
            // A start after a power loss would take a gap between two segments for lost records.
            self.last = Output::create(self.view.home(), self.end.0.max(lowest_base))?;
        }
        self.last.push(batch, header, &self.config);
        self.end = header.next_offset();
        self.last.write(CHAIN_WRITE_BYTES).map(drop)
    }

    pub(crate) fn push_aborted(&mut self, aborted: AbortedTransaction) {
        self.last.push_aborted(aborted);
    }

    /// Syncs the last segment, and returns all of them. No batch may follow.
    pub(crate) fn finish(&mut self) -> io::Result<Vec<CleanedSegment>> {
        self.finished.push(self.last.finish(self.view.home())?);
        Ok(std::mem::take(&mut self.finished))
    }
}
