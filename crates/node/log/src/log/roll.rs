//! Closing the active segment and beginning the next.

use super::Log;
use super::active::Active;
use crate::dir::PendingDeletion;
use crate::dir::journal::Kind;
use crate::dir::names::FileKind;
use crate::producers::snapshot;
use crate::segment::Segment;
use ottla_host::WallClock;
use ottla_host::disk::Open;
use ottla_host::planted::{self, Bug};
use std::io;
use std::sync::Arc;

/// Bytes appended between two snapshots inside of a segment.
const SNAPSHOT_INTERVAL: u64 = if cfg!(test) { 2 << 10 } else { 64 << 20 };

/// Data of the next batch that decides whether it needs a new segment.
#[derive(Clone, Copy, Debug)]
pub(super) struct Next {
    /// Position that it would have in the active segment.
    pub(super) position: u64,
    pub(super) size: u64,
    pub(super) last_offset: i64,
    pub(super) timestamp: i64,
    /// Timestamp of the segment's first batch if that batch is not written yet.
    pub(super) first_timestamp: Option<i64>,
}

impl Log {
    /// Whether a batch needs a new segment.
    pub(super) fn must_roll(&self, next: &Next, now: WallClock) -> bool {
        let Some(active) = &self.active else { return false };
        let too_far = i32::try_from(next.last_offset - active.segment.base()).is_err();
        if next.position == 0 {
            return too_far;
        }
        let waited = match next.first_timestamp.unwrap_or(active.first_timestamp) {
            first if first >= 0 => next.timestamp.saturating_sub(first),
            _ => now.0.saturating_sub(active.created.0),
        };
        let tail = active.segment.tail();
        let bytes = self.config.index_bytes_max;
        next.position + next.size > u64::from(self.config.segment_bytes)
            || waited > self.config.roll_ms().saturating_sub(self.jitter())
            || tail.offset_count() >= bytes / 8
            || tail.time_count() >= (bytes / 12).saturating_sub(1)
            || too_far
            || self.outgrows_room(next.position)
    }

    /// Returns whether the active segment of a compacted log is closed early. Compaction takes only closed segments, and needs
    /// room for a copy. So segments get smaller as the disk fills, and the superseded ones can be freed when it is full.
    pub(super) fn outgrows_room(&self, segment_bytes: u64) -> bool {
        self.config.compact && !self.config.preallocate && self.home().log_dir().copy_may_not_fit(segment_bytes)
    }

    /// A share of `segment.jitter.ms` that stays the same for a segment and differs between partitions. As in Kafka it is
    /// less than the roll time: with a larger one every batch would begin a segment.
    fn jitter(&self) -> i64 {
        let jitter_max = self.config.segment_jitter_ms.min(self.config.roll_ms());
        if jitter_max <= 0 {
            return 0;
        }
        let name = self.view.name();
        let topic = name.topic.bytes().fold(17_u64, |sum, byte| sum.wrapping_mul(31).wrapping_add(u64::from(byte)));
        let mixed = (topic ^ (name.partition.0 as u64) << 20).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 16;
        (mixed % jitter_max as u64) as i64
    }

    /// Closes the active segment unless it is empty, so that the next batch begins a new one.
    pub fn roll(&mut self, now: WallClock) -> io::Result<()> {
        match &self.active {
            Some(active) if active.segment.size() > 0 => self.roll_to(self.end(), now),
            Some(_) | None => Ok(()),
        }
    }

    /// Begins a segment at `base`, which is the log end or a later offset. First completes the index files of the
    /// previous segment and writes a producer snapshot at `base`, so that a replay never begins before the active
    /// segment.
    pub(super) fn roll_to(&mut self, base: i64, now: WallClock) -> io::Result<()> {
        if let Some(active) = &mut self.active
            && active.segment.size() > 0
        {
            active.seal(self.view.home())?;
            self.write_snapshot(base)?;
            self.free_unused_blocks();
            self.has_rolled = self.config.tiering.is_some();
        }
        let segment = Arc::new(Segment::empty(base));
        if self.config.preallocate {
            let file = segment.create_log_file(self.home())?;
            if let Err(error) = file.reserve(u64::from(self.config.segment_bytes)) {
                // The previous segment stays active and may grow past `base`, so no file with that base offset may
                // remain.
                self.remove_empty(&segment)?;
                return Err(error);
            }
        }
        let mut segments = Vec::clone(&self.view.segments());
        if let Some(empty) = segments.pop_if(|last| last.size() == 0) {
            self.remove_empty(&empty)?;
        }
        segments.push(Arc::clone(&segment));
        self.view.set_segments(segments);
        self.view.set_end(base);
        self.active = Some(Box::new(Active::new(segment, now)));
        self.entries.change();
        Ok(())
    }

    /// Creates the file of the active segment if that is empty, so that a start finds the log end. The journal gets an entry
    /// without data, because the replay of an earlier truncation removes the file.
    pub(super) fn create_empty_active(&self) -> io::Result<()> {
        if let Some(active) = self.active.as_ref().filter(|active| active.segment.size() == 0) {
            active.segment.create_log_file(self.home())?;
            self.journal_change(Kind::Append, active.segment.base(), 0);
        }
        Ok(())
    }

    /// Removes the files of an empty segment that another segment replaces.
    fn remove_empty(&self, segment: &Segment) -> io::Result<()> {
        segment.close_files();
        for kind in [FileKind::Log, FileKind::OffsetIndex, FileKind::TimeIndex] {
            self.home().disk().remove_file(&self.home().file_path(segment.base(), kind))?;
        }
        Ok(())
    }

    /// Writes a producer snapshot at `offset` unless there is one at or above it. The file is not synced.
    pub(super) fn write_snapshot(&mut self, offset: i64) -> io::Result<()> {
        if offset <= self.snapshot {
            return Ok(());
        }
        if planted::active(Bug::LostSnapshot) {
            return Ok(());
        }
        // A replay begins at the snapshot, so earlier leader epochs are known only from their file.
        self.write_epochs()?;
        self.has_snapshot = true;
        let path = self.home().file_path(offset, FileKind::Snapshot);
        let file = self.home().disk().open(&path, Open::Create)?;
        file.clear()?;
        self.home().write_derived(&*file, &snapshot::write(&self.producers), 0)?;
        let previous = std::mem::replace(&mut self.snapshot, offset);
        // Only the newest snapshot inside a segment is useful.
        if !self.view.segments().iter().any(|segment| segment.base() == previous) {
            let outdated = self.mark_deleted(previous, FileKind::Snapshot)?;
            self.outdated.extend(outdated);
        }
        Ok(())
    }

    /// Returns outdated snapshots, to be removed on the log directory's thread: a device that discards freed blocks
    /// needs milliseconds for each removal. The next start removes any that remain.
    pub fn take_outdated(&mut self) -> PendingDeletion {
        PendingDeletion { paths: std::mem::take(&mut self.outdated), due: WallClock(0) }
    }

    /// Writes a producer snapshot every `SNAPSHOT_INTERVAL` bytes, so that a start after a crash replays little of a
    /// large segment.
    pub(super) fn snapshot_if_due(&mut self) {
        let end = self.end();
        let Some(active) = &mut self.active else { return };
        let size = active.segment.size();
        if size - active.snapshot_size.min(size) < SNAPSHOT_INTERVAL {
            return;
        }
        active.snapshot_size = size;
        if let Err(error) = self.write_snapshot(end) {
            tracing::warn!(partition = %self.view.name(), %error, "producer snapshot not written");
        }
    }
}
