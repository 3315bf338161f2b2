//! Flushing: which files to sync, when to sync them, and the resulting recovery point.

use super::Log;
use crate::dir::Flush;
use crate::dir::names::FileKind;
use crate::dir::writeback::RANGE_BYTES;
use crate::segment::Segment;
use ottla_host::disk::Open;
use ottla_host::planted::{self, Bug};
use ottla_host::{Monotonic, WallClock};
use ottla_wire::ids::Offset;
use std::io;
use std::path::Path;

/// The last bytes of a file, whose writeback is not started: appends are still filling their pages.
const WRITEBACK_DISTANCE: u64 = 1 << 20;

impl Log {
    /// Returns whether a sync is due: a segment was closed, or `flush.messages` or `flush.ms` is reached.
    #[must_use]
    pub fn flush_due(&self, now: WallClock) -> bool {
        if self.is_removed {
            return false;
        }
        let unflushed = self.end() - self.recovery_point;
        let closed = self.active.as_ref().is_some_and(|active| active.segment.base() > self.recovery_point);
        unflushed > 0
            && (closed
                || unflushed >= self.config.flush_messages
                || now.0.saturating_sub(self.last_flush.0) >= self.config.flush_ms)
    }

    /// Returns whether a sync is due, or becomes due without another append.
    #[must_use]
    pub fn awaits_flush(&self) -> bool {
        let has_deadline = self.config.flush_ms < i64::MAX && self.end() > self.recovery_point && !self.is_removed;
        has_deadline || self.flush_due(self.last_flush)
    }

    /// Returns whether `flush.messages` or `flush.ms` requires a sync of the active segment, in addition to the closed
    /// segments.
    #[must_use]
    pub fn active_flush_due(&self, now: WallClock) -> bool {
        self.end() - self.recovery_point >= self.config.flush_messages
            || now.0.saturating_sub(self.last_flush.0) >= self.config.flush_ms
    }

    /// Returns the files to sync so that all closed segments are durable, and also the active segment if `active` is
    /// true. Returns None if no sync is needed. The files of a closed segment are its log, its indexes and the producer
    /// snapshot at its end. The recovery point moves past the segment only when all of them are synced.
    pub fn flush(&mut self, active: bool) -> io::Result<Option<Flush>> {
        if self.is_removed {
            return Ok(None);
        }
        let segments = self.view.segments();
        let active_base = self.active.as_ref().map_or(i64::MAX, |active| active.segment.base());
        let through = if active { self.end() } else { active_base.min(self.end()) };
        if through <= self.recovery_point && !(active && self.entries.are_dirty()) {
            return Ok(None);
        }
        self.write_epochs()?;
        let mut flush = Flush { through: Offset(through), files: Vec::new(), dirs: Vec::new(), entries: None };
        // A segment that ends at the recovery point may have been closed after the last sync. Its indexes and snapshot
        // are not synced then.
        let unsynced = segments.iter().filter(|segment| segment.end() >= self.recovery_point);
        for segment in unsynced.filter(|segment| segment.base() < through && segment.size() > 0) {
            flush.files.push(segment.log_file(self.home())?);
            if segment.base() < active_base {
                self.add_closed(segment, &mut flush)?;
            } else if segment.has_aborted(self.home())? {
                // The segment may end at the new recovery point. Recovery does not rebuild its transaction index then,
                // so that file must be synced now.
                self.add_if_there(&self.home().file_path(segment.base(), FileKind::TransactionIndex), &mut flush)?;
            }
        }
        if self.entries.are_dirty() {
            if let Some(active) = self.active.as_ref().filter(|active| active.segment.size() == 0) {
                // A truncation may have emptied this file, so its length must be synced.
                self.add_if_there(&self.home().file_path(active.segment.base(), FileKind::Log), &mut flush)?;
            }
            self.add_small_files(&mut flush)?;
            flush.dirs.push(self.home().path().to_path_buf());
            flush.dirs.push(self.home().log_dir().path().to_owned());
            flush.entries = Some(self.entries.promise());
        }
        self.flushes += 1;
        if planted::active(Bug::UnsyncedDirectory) {
            flush.dirs.clear();
        }
        Ok(Some(flush))
    }

    fn add_closed(&self, segment: &Segment, flush: &mut Flush) -> io::Result<()> {
        flush.files.extend(segment.index_file(self.home(), FileKind::OffsetIndex)?);
        flush.files.extend(segment.index_file(self.home(), FileKind::TimeIndex)?);
        for (kind, offset) in [(FileKind::TransactionIndex, segment.base()), (FileKind::Snapshot, segment.end())] {
            self.add_if_there(&self.home().file_path(offset, kind), flush)?;
        }
        Ok(())
    }

    fn add_small_files(&self, flush: &mut Flush) -> io::Result<()> {
        use crate::dir::names::{LEADER_EPOCHS, PARTITION_METADATA};
        for name in [LEADER_EPOCHS, PARTITION_METADATA] {
            self.add_if_there(&self.home().path().join(name), flush)?;
        }
        Ok(())
    }

    pub(super) fn add_if_there(&self, path: &Path, flush: &mut Flush) -> io::Result<()> {
        match self.home().disk().open(path, Open::Write) {
            Ok(file) => flush.files.push(file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Raises the recovery point after a flush has succeeded. If the log was truncated during the flush, the recovery
    /// point stays at or below the truncation, because records appended there since are not synced.
    pub fn flushed(&mut self, through: Offset, now: WallClock) {
        let through = if planted::active(Bug::EarlyRecoveryPoint) { self.view.end() } else { through };
        let through = through.0.min(self.flush_limit).min(self.end());
        self.flushes = self.flushes.saturating_sub(1);
        if self.flushes == 0 {
            self.flush_limit = i64::MAX;
        }
        self.recovery_point = self.recovery_point.max(through);
        self.last_flush = now;
        self.check();
    }

    /// Passes the appended bytes to the directory's early writeback, so that dirty pages do not accumulate. Does nothing
    /// while they are few. A burst is left to the kernel's own writeback.
    pub fn write_back_if_due(&mut self, now: impl FnOnce() -> Monotonic) {
        let Some(active) = self.active.as_mut() else { return };
        let at = active.written_back;
        let len = active.segment.size().saturating_sub(at + WRITEBACK_DISTANCE) / RANGE_BYTES * RANGE_BYTES;
        if len == 0 {
            return;
        }
        active.written_back = at + len;
        let dir = self.view.home().log_dir();
        if !dir.appends().are_burst(now())
            && let Ok(file) = active.segment.log_file(self.view.home())
        {
            dir.writeback.add(&*dir.host().tasks, &file, at, len);
        }
    }

    /// Completes the index files, the leader epochs and the producer snapshot for a clean shutdown. A log that never
    /// had a producer gets no snapshot: Kafka assumes that a log without snapshots has no producers. Any other log
    /// needs a snapshot at its end, even if its index files are complete, because a truncation removes the previous
    /// one.
    fn complete(&mut self) -> io::Result<()> {
        if self.is_removed {
            return Ok(());
        }
        let end = self.end();
        self.write_epochs()?;
        if let Some(active) = self.active.as_mut().filter(|active| active.segment.size() > 0)
            && !(active.is_sealed() && self.recovery_point == end)
        {
            active.seal(self.view.home())?;
            self.entries.change();
        }
        if end > self.snapshot && (self.has_snapshot || self.producers.iter().len() > 0) {
            self.write_snapshot(end)?;
            self.entries.change();
        }
        Ok(())
    }

    /// Closes the log for a clean shutdown and completes its files. The caller then syncs the whole file system.
    /// Returns the offset to pass to `flushed` afterwards, or None if no sync is needed. The log refuses all further
    /// appends and may be dropped.
    pub fn close_unsynced(&mut self) -> io::Result<Option<Offset>> {
        self.is_closed = true;
        self.complete()?;
        if self.is_removed || (self.end() <= self.recovery_point && !self.entries.are_dirty()) {
            return Ok(None);
        }
        // The directory entries count as synced already. Only the clean-shutdown marker depends on them, and it is
        // written after the sync of the file system.
        self.entries.promise().done();
        self.flushes += 1;
        Ok(Some(self.view.end()))
    }

    /// Closes the log for a clean shutdown and completes its files. Returns the files to sync before the recovery point
    /// may move to the log end. The log refuses all further appends and may be dropped.
    pub fn close(&mut self) -> io::Result<Option<Flush>> {
        self.is_closed = true;
        self.complete()?;
        let Some(mut flush) = self.flush(true)? else { return Ok(None) };
        if let Some(active) = &self.active {
            self.add_closed(&active.segment, &mut flush)?;
        }
        Ok(Some(flush))
    }

    /// Closes the files that the cache holds open for this log.
    pub fn release_files(&self) {
        for segment in self.view.segments().iter() {
            segment.close_files();
        }
    }
}
