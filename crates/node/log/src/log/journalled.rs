//! The changes that a log writes to the durable journal.

use super::Log;
use crate::dir::journal::{Awaited, Change, Entry, Journal, JournalledFile, JournalledLog, Kind, Wake};
use crate::dir::names::DirKind;
use crate::segment::Segment;
use crate::view::View;
use ottla_host::File;
use std::io::{self, IoSlice};
use std::path::PathBuf;
use std::sync::{Arc, Weak};

impl JournalledLog for View {
    fn journalled_to(&self, end: i64, generation: u64) {
        View::journalled_to(self, end, generation);
    }

    fn generation(&self) -> u64 {
        View::generation(self)
    }
}

/// A segment file and the log that it belongs to. The reference to the log is weak, because the log owns the journal
/// and the journal owns this value.
struct SegmentFile {
    view: Weak<View>,
    segment: Arc<Segment>,
}

impl JournalledFile for SegmentFile {
    fn open(&self) -> io::Result<Arc<dyn File>> {
        let view = self.view.upgrade().ok_or(io::ErrorKind::NotFound)?;
        self.segment.log_file(view.home())
    }

    fn entry_is_synced(&self) -> bool {
        self.segment.entry_is_synced()
    }

    fn note_entry_synced(&self) {
        self.segment.note_entry_synced();
    }

    fn directory(&self) -> Option<PathBuf> {
        Some(self.view.upgrade()?.path().to_path_buf())
    }
}

impl Log {
    /// Writes to the journal that all segments below `end` are synced, so that a replay skips the earlier entries for
    /// them. Returns the entry to wait for, or None without a journal.
    pub(super) fn journal_synced(&self, end: i64) -> Option<Awaited> {
        debug_assert!(end <= self.recovery_point, "what was not synced is needed from the journal");
        let journal = self.journal()?;
        self.journal_change(Kind::Synced, end, 0);
        Some(journal.await_newest())
    }

    /// Returns whether the journal has room for more entries; always true if this log has no journal. If it is full,
    /// the callback that `wake` creates is called once, on the journal's thread, when there is room again. Call this
    /// before appending: a full journal accepts entries too, but then uses more memory than planned.
    pub fn has_room_or_wakes(&self, wake: impl FnOnce() -> Wake) -> bool {
        self.journal().is_none_or(|journal| journal.has_room_or_wakes(wake))
    }

    /// The journal, when this log writes to it.
    pub(super) fn journal(&self) -> Option<&Arc<Journal>> {
        if self.config.journal && !self.is_removed { self.home().log_dir().journal() } else { None }
    }

    /// Journals bytes that were written to the active segment at `position`; `end` is the log's end with them.
    pub(super) fn journal_append<'p>(&self, position: u64, end: i64, fill: impl FnOnce(&mut Vec<IoSlice<'p>>)) {
        let (Some(journal), Some(active)) = (self.journal(), &self.active) else { return };
        let mut parts = Vec::new();
        fill(&mut parts);
        self.send(journal, Kind::Append, (&active.segment, position, end), &parts);
    }

    /// Journals a change without data. If `base` is not that of the active segment, the entry refers to a new segment
    /// value whose file may not exist.
    pub(super) fn journal_change(&self, kind: Kind, base: i64, position: u64) {
        let Some(journal) = self.journal() else { return };
        let segment = match &self.active {
            Some(active) if active.segment.base() == base => Arc::clone(&active.segment),
            Some(_) | None => Arc::new(Segment::empty(base)),
        };
        self.send(journal, kind, (&segment, position, self.end()), &[]);
    }

    fn send(
        &self,
        journal: &Arc<Journal>,
        kind: Kind,
        (segment, position, end): (&Arc<Segment>, u64, i64),
        parts: &[IoSlice<'_>],
    ) {
        let name = self.view.name().dir_name(DirKind::Current, "");
        let entry = Entry { kind, name: &name, base: segment.base(), position };
        let log: Arc<dyn JournalledLog> = self.view.clone();
        let file = || -> Arc<dyn JournalledFile> {
            Arc::new(SegmentFile { view: Arc::downgrade(&self.view), segment: Arc::clone(segment) })
        };
        let file_id = Arc::as_ptr(segment) as usize;
        journal.append(&Change { log: &log, file_id, file: &file, end }, &entry, parts);
    }
}
