//! The log's part in verifying its segments, and in repairing the damaged ones.

use super::Log;
use super::recover::damage::mark_name;
use crate::compact::{Repair, RepairScope};
use crate::dir::names::FileKind;
use crate::segment::device::FromDevice;
use crate::segment::{Segment, UNKNOWN};
use crate::verify::{DerivedFiles, SegmentDamage, Verification};
use ottla_host::disk::Open;
use ottla_host::{File, WallClock};
use ottla_wire::ids::Offset;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Where a verification reads.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VerifySource {
    /// Through the page cache, as a fetch does.
    PageCache,
    /// Past the page cache, if the segment is synced.
    Device,
}

impl Log {
    /// Begins to verify the first segment with records from `from` on. Returns None if there is none.
    pub fn begin_verifying(&self, from: Offset, source: VerifySource) -> io::Result<Option<Verification>> {
        let from = from.max(self.view.start());
        let segments = self.view.segments();
        let later = &segments[segments.partition_point(|segment| segment.end() <= from.0)..];
        let Some(segment) = later.iter().find(|segment| segment.size() > 0 && !self.takes_nothing()) else {
            return Ok(None);
        };
        let path = self.home().file_path(segment.base(), FileKind::Log);
        // This fails for a missing file, which `Open::Durable` would create. Only the writer renames segments.
        let mut file: Arc<dyn File> = self.home().disk().open(&path, Open::Read)?;
        if source == VerifySource::Device && self.is_settled(segment) {
            file = Arc::new(FromDevice(self.home().disk().open(&path, Open::Durable)?));
        }
        Ok(Some(Verification::new(self.view.clone(), self.config.clone(), segment.clone(), file, from)))
    }

    /// Replaces the wrong derived files of a segment, unless it has left the log. Each file changes in one step.
    pub fn store_derived(&mut self, files: &DerivedFiles) -> io::Result<()> {
        let segment = &files.segment;
        if self.takes_nothing() || !self.view.segments().iter().any(|own| Arc::ptr_eq(own, segment)) {
            return Ok(());
        }
        self.entries.change();
        let home = self.home();
        let replace = |base, kind, bytes: &[u8]| home.disk().replace(&home.file_path(base, kind), bytes, true);
        let mut rebuilt = Vec::new();
        if let Some(indexes) = &files.indexes {
            let mut tail = segment.tail_mut();
            (tail.offsets_stored, tail.times_stored) = (UNKNOWN, UNKNOWN);
            drop(tail);
            replace(segment.base(), FileKind::TimeIndex, &indexes.times)?;
            replace(segment.base(), FileKind::OffsetIndex, &indexes.offsets)?;
            segment.reopen_indexes();
            rebuilt.push("offset and time indexes");
        }
        if segment.store_aborted(home)? {
            rebuilt.push("transaction index");
        }
        if let Some((offset, bytes)) = &files.snapshot {
            replace(*offset, FileKind::Snapshot, bytes)?;
            rebuilt.push("producer snapshot");
        }
        if !rebuilt.is_empty() {
            tracing::warn!(
                segment = %home.file_path(segment.base(), FileKind::Log).display(), files = rebuilt.join(", "),
                "derived files rebuilt, because they did not match their intact segment; check the disk if this repeats"
            );
        }
        Ok(())
    }

    /// Returns whether a segment is closed and synced.
    fn is_settled(&self, segment: &Segment) -> bool {
        segment.end() <= self.recovery_point
            && self.active.as_ref().is_some_and(|active| active.segment.base() > segment.base())
    }

    /// Returns, once, the base offsets of the segments that were known to be damaged when the log was opened.
    pub fn take_marked(&mut self) -> Vec<Offset> {
        std::mem::take(&mut self.marked)
    }

    /// Marks a closed segment, so that the next start knows of its damage.
    pub fn mark_damaged(&self, damage: &SegmentDamage) -> io::Result<()> {
        if self.is_settled(&damage.segment) {
            self.home().disk().open(&self.mark_path(damage), Open::Create)?;
        }
        Ok(())
    }

    /// Removes the mark of a segment that was replaced.
    pub fn unmark(&self, damage: &SegmentDamage) -> io::Result<()> {
        self.home().disk().remove_file(&self.mark_path(damage))
    }

    fn mark_path(&self, damage: &SegmentDamage) -> PathBuf {
        self.home().path().join(mark_name(damage.segment.base(), damage.segment.size()))
    }

    /// Returns the offset before which compaction may remove records, or has done so under a former policy.
    fn compactable_end(&self) -> Offset {
        if self.config.compact { Offset(i64::MAX) } else { self.compacted_end() }
    }

    /// Returns whether [`RepairScope::Prefix`] applies to a damaged segment.
    #[must_use]
    pub fn is_compactable(&self, damage: &SegmentDamage) -> bool {
        damage.segment.base() < self.compactable_end().0 && !self.view.is_tiered()
    }

    /// Closes the segments that a repair replaces, and returns the offset after them.
    pub fn close_for_repair(
        &mut self,
        damage: &SegmentDamage,
        scope: RepairScope,
        now: WallClock,
    ) -> io::Result<Offset> {
        let end = if scope == RepairScope::Prefix { self.view.end() } else { damage.end() };
        if end == self.view.end() && !self.takes_nothing() {
            self.roll(now)?;
        }
        Ok(end)
    }

    /// Begins to replace the segments before `end`, which are committed and synced. Returns None if the log has changed. The caller
    /// keeps compaction away from the log.
    pub fn begin_repair(&self, damage: &SegmentDamage, scope: RepairScope, end: Offset) -> io::Result<Option<Repair>> {
        let segments = self.view.segments();
        let Some(count) = segments.iter().position(|segment| segment.base() >= end.0) else { return Ok(None) };
        // The segments that stay must have the tombstones and markers of all records that arrive.
        if !damage.is_in(&self.view)
            || self.takes_nothing()
            || (scope == RepairScope::Prefix && self.purged_end() > end)
        {
            return Ok(None);
        }
        let originals = match scope {
            RepairScope::Segment => vec![damage.segment.clone()],
            RepairScope::Prefix => segments[..count].to_vec(),
        };
        Repair::new(self.view.clone(), self.config.clone(), scope, originals, self.compactable_end()).map(Some)
    }
}
