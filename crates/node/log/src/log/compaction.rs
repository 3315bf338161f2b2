//! The log's part in its compaction: plans what to compact, and replaces the original segments by compacted ones.

use super::Log;
use super::gaps::GapEnds;
use super::recover::load::timestamp_at;
use crate::compact::{
    CleanedSegment, Compaction, Group, LastOfProducer, Limits, LogSpan, Plan, SegmentSpan, Subject, aside, plan,
};
use crate::dir::names::{CLEANED, FileKind, SWAP};
use crate::dir::{Flush, PendingDeletion};
use crate::segment::Segment;
use ottla_host::planted::{self, Bug};
use ottla_host::{CollectTree, WallClock};
use ottla_wire::ids::Offset;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Files of a segment that compaction replaces or removes.
const KINDS: [FileKind; 4] = [FileKind::Log, FileKind::OffsetIndex, FileKind::TimeIndex, FileKind::TransactionIndex];

/// What the caller still has to do after compacted segments have replaced their originals.
#[derive(Debug)]
#[must_use]
pub struct Swapped {
    /// The directory with the new file names, which must be synced before any original is removed.
    pub flush: Flush,
    /// The original files, which are removed after `file.delete.delay.ms`.
    pub doomed: PendingDeletion,
}

impl Log {
    /// Returns the offset up to which the log is compacted, or None if it was never compacted.
    #[must_use]
    pub fn cleaned(&self) -> Option<Offset> {
        self.cleaned
    }

    /// Records the offset up to which the log is compacted. It is limited to the log end, because the log may have been
    /// truncated during the compaction.
    pub fn set_cleaned(&mut self, cleaned: Offset) {
        self.cleaned = Some(cleaned.min(self.view.end()));
    }

    /// Sets whether compaction keeps all tombstones and markers, because another replica may lack them.
    pub fn set_holds_deletions(&mut self, holds: bool) {
        self.holds_deletions = holds && !planted::active(Bug::UnheldDeletion);
    }

    /// Returns the part of the log below the last stable offset that can be compacted, or None if there is none. This
    /// may read the first batches of segments, so call it on a thread that serves no requests.
    pub fn plan_compaction(&self, stable: Offset, now: WallClock) -> io::Result<Option<Plan>> {
        let segments = self.view.segments();
        if self.is_removed || self.is_closed || segments.len() < 2 {
            return Ok(None);
        }
        let spans = segments.iter().map(|segment| self.span_of(segment)).collect::<io::Result<_>>()?;
        let span = LogSpan {
            start: self.view.start(),
            end: self.view.end(),
            stable,
            synced: Offset(self.recovery_point),
            cleaned: self.cleaned,
            segments: spans,
        };
        Ok(plan(&span, &self.config, self.expiry_time(now)))
    }

    fn span_of(&self, segment: &Segment) -> io::Result<SegmentSpan> {
        let (size, home) = (segment.size(), self.home());
        let needs_first = self.config.max_compaction_lag_ms < i64::MAX && size > 0;
        let needs_largest = self.config.min_compaction_lag_ms > 0;
        Ok(SegmentSpan {
            base: Offset(segment.base()),
            size,
            first_timestamp: if needs_first { timestamp_at(&*segment.log_file(home)?, 0, size)? } else { -1 },
            largest_timestamp: if needs_largest { segment.max_timestamp(home)? } else { -1 },
        })
    }

    /// Begins to compact a part of the log. The log accepts appends meanwhile.
    #[must_use]
    pub fn begin_compaction(&self, plan: Plan, watermark: Offset, limits: Limits, now: WallClock) -> Compaction {
        let last_of = |producer: &crate::producers::Producer| LastOfProducer {
            last_offset: producer.last().map(|batch| batch.last_offset),
            epoch: producer.epoch,
        };
        let producers = self.producers.iter().map(|(id, producer)| (id, last_of(producer))).collect_tree();
        let (view, config) = (Arc::clone(&self.view), Arc::clone(&self.config));
        Compaction::new(
            Subject { view, config, producers, watermark, now, holds_deletions: self.holds_deletions },
            plan,
            limits,
        )
    }

    /// Writes to the journal that a group will replace its originals. Otherwise the replay after a power loss would
    /// write data of the originals into the new files. The swap must wait until [`Group::is_announced`] is true.
    /// Returns false if the originals have changed.
    pub fn announce(&self, group: &mut Group) -> bool {
        let fits = self.place_of(group).is_some();
        if fits {
            group.announced = self.journal_synced(group.end);
        }
        fits
    }

    /// Returns the index of the first original segment; None if a truncation, retention or the deletion of the
    /// partition has changed the originals.
    fn place_of(&self, group: &Group) -> Option<usize> {
        let segments = self.view.segments();
        let first = group.originals.first()?;
        let at = segments.iter().position(|segment| Arc::ptr_eq(segment, first))?;
        let here = segments.get(at..at + group.originals.len())?;
        let are_same = here.iter().zip(&group.originals).all(|(one, other)| Arc::ptr_eq(one, other));
        // A replica may have been added since the compaction began.
        let is_held = self.holds_deletions && group.purged_end.is_some();
        (are_same && !is_held && group.end <= self.recovery_point && !self.takes_nothing()).then_some(at)
    }

    /// Replaces the original segments by compacted ones. At every step the files have the names that Kafka uses:
    /// `.cleaned` files become `.swap`, the originals become `.deleted`, then the suffix `.swap` is removed. Returns
    /// None, without any change, if the originals have changed or the group is not announced.
    ///
    /// No record is lost if a crash interrupts this at any point. The new files are synced before the first one is
    /// renamed. While one of them is still `.cleaned`, a start removes all of them, and the originals are complete.
    /// Once all are `.swap`, a start removes the originals and finishes the swap. Changes of directory entries become
    /// durable in their order.
    pub fn swap_in(&mut self, group: &Group, now: WallClock) -> io::Result<Option<Swapped>> {
        let is_known = group.is_announced() && group.announced.is_some() == self.journal().is_some();
        let Some(at) = self.place_of(group).filter(|_| is_known) else { return Ok(None) };
        // Compaction may have removed the last batch.
        self.create_empty_active()?;
        if self.config.compact || group.purged_end.is_some() {
            self.raise_gaps(GapEnds { purged: group.purged_end.unwrap_or(Offset(0)), compacted: group.end() })?;
        }
        for original in &group.originals {
            original.retire(self.home())?;
        }
        let doomed = self.rename_all(group, now).inspect_err(|error| {
            self.home().log_dir().fail(&format!("replace compacted segments of {}", self.view.name()), error);
        })?;
        let mut segments = Vec::clone(&self.view.segments());
        segments.splice(at..at + group.originals.len(), replacements(&group.segments, group.end));
        self.view.set_segments(segments);
        self.entries.change();
        self.check();
        let (through, dirs) = (Offset(0), vec![self.home().path().to_path_buf()]);
        Ok(Some(Swapped { flush: Flush { through, files: Vec::new(), dirs, entries: None }, doomed }))
    }

    fn rename_all(&self, group: &Group, now: WallClock) -> io::Result<PendingDeletion> {
        let is_early = planted::active(Bug::EarlyRemoval);
        let early = if is_early { self.mark_originals(group)? } else { Vec::new() };
        // Rename from the last to the first segment: a start treats a `.swap` file as unfinished if there is a
        // `.cleaned` file before it.
        for segment in group.segments.iter().rev() {
            self.rename(segment, CLEANED, SWAP)?;
        }
        let paths = if is_early { early } else { self.mark_originals(group)? };
        for segment in &group.segments {
            self.rename(segment, SWAP, "")?;
        }
        Ok(PendingDeletion { paths, due: WallClock(now.0.saturating_add(self.config.delete_delay_ms)) })
    }

    /// Renames the files of the original segments to `.deleted`, and returns their new paths.
    fn mark_originals(&self, group: &Group) -> io::Result<Vec<PathBuf>> {
        let mut paths = Vec::new();
        for (number, original) in group.originals.iter().enumerate() {
            for kind in KINDS {
                paths.extend(self.mark_deleted(original.base(), kind)?);
            }
            // A producer snapshot inside a segment is useful only if it is the newest one.
            if number > 0 && original.base() != self.snapshot {
                paths.extend(self.mark_deleted(original.base(), FileKind::Snapshot)?);
            }
        }
        Ok(paths)
    }

    pub(super) fn rename(&self, segment: &CleanedSegment, from: &str, to: &str) -> io::Result<()> {
        for kind in segment.kinds() {
            let path = |suffix| aside(self.home(), segment.base, kind, suffix);
            self.home().disk().rename(&path(from), &path(to))?;
        }
        Ok(())
    }
}

/// Returns adjacent segments as readers see them. The last one ends at `end`.
pub(super) fn replacements(segments: &[CleanedSegment], end: i64) -> Vec<Arc<Segment>> {
    let ends = segments.iter().skip(1).map(|next| next.base).chain([end]);
    let opened = segments.iter().zip(ends).map(|(cleaned, end)| {
        let segment = Segment::closed(cleaned.base, cleaned.size, end);
        segment.raise_max_timestamp(cleaned.largest_timestamp);
        Arc::new(segment)
    });
    opened.collect()
}
