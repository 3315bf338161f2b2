//! Truncation of the log end to match the leader, and removal of records at the log start.

use super::Log;
use super::active::Active;
use crate::dir::PendingDeletion;
use crate::dir::checkpoint::{CLEANER, HIGH_WATERMARK, LOG_START, RECOVERY_POINT};
use crate::dir::journal::Kind;
use crate::dir::names::{DELETED, FileKind};
use crate::epochs::Epochs;
use crate::producers::{Producers, Refusal};
use crate::segment::{Segment, Tip};
use ottla_host::planted::{self, Bug};
use ottla_host::{File, WallClock};
use ottla_wire::ids::Offset;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

impl Log {
    /// Truncates the log to `end`. If `end` lies inside a batch, the whole batch is removed. The recovery point moves
    /// back to the base offset of the truncated segment. The caller then calls [`Log::revise_checkpoints`]:
    /// otherwise the old checkpoint claims that the new records are synced. Returns whether records were removed.
    /// Leader epochs that start at or after the log end are removed in any case (KIP-101).
    pub fn truncate_to(&mut self, end: Offset, now: WallClock) -> io::Result<bool> {
        let end = Offset(end.0.max(0));
        if end.0 >= self.end() {
            let log_end = self.view.end();
            self.update_epochs(|epochs| epochs.truncate_end(log_end));
            self.write_epochs()?;
            return Ok(false);
        }
        let segments = self.view.segments();
        if segments.first().is_none_or(|first| first.base() > end.0) {
            // The producer state at a remote offset is unknown here. So the log becomes empty at its start, and the
            // follower takes that state from remote storage. The log start does not pass remote records.
            let start = if self.view.has_remote_records() { self.view.start().min(end) } else { end };
            self.truncate_fully(start, now)?;
            return Ok(true);
        }
        let kept = segments.partition_point(|segment| segment.base() <= end.0);
        self.gaps = self.gaps.up_to(end);
        // The truncated segment must be synced again, including its new length.
        self.recovery_point = self.recovery_point.min(segments[kept - 1].base());
        self.limit_flushes(segments[kept - 1].base());
        let cut = self.cut_segments(&segments[..kept], &segments[kept..], end.0, now);
        let log_end = self.view.end();
        // Otherwise keys that are written again above the new end would count as compacted, also after a cut that fails halfway.
        self.cleaned = self.cleaned.map(|cleaned| cleaned.min(log_end));
        cut?;
        self.remove_snapshots(|offset| offset > end.0)?;
        self.update_epochs(|epochs| epochs.truncate_end(log_end));
        self.write_epochs()?;
        if self.view.start() > log_end {
            self.view.set_start(log_end.0);
        }
        self.reload_producers(now)?;
        self.check();
        Ok(true)
    }

    /// Corrects the checkpoints in memory after a truncation. Entries beyond the new end would claim that the records written
    /// there next are synced, committed or compacted. So the next append writes the checkpoints first, unless
    /// [`crate::LogDir::settle_checkpoints`] has done that for many logs at once.
    pub fn revise_checkpoints(&mut self) {
        if let Err(error) = self.refresh_gap_file() {
            self.home().log_dir().fail_unless_full("rename the file of a log's gaps", &error);
        }
        let dir = self.home().log_dir();
        let name = self.view.name();
        dir.update_checkpoint(RECOVERY_POINT, name, |entry| entry.min(Some(Offset(self.recovery_point))));
        dir.update_checkpoint(HIGH_WATERMARK, name, |entry| entry.min(Some(self.view.end())));
        dir.update_checkpoint(CLEANER, name, |entry| entry.min(self.cleaned));
        // The log may be opened with tiering. A start that is too high would then make the remote records before it
        // expire. One that is too low would promise records that no segment has.
        dir.update_checkpoint(LOG_START, name, |_| Some(self.view.start()).filter(|start| *start > Offset(0)));
        self.awaited_checkpoints = Some(dir.checkpoint_revision());
    }

    /// Reads how far the opened log is compacted. A crash may have come between a truncation and its checkpoints, so entries
    /// beyond the end are lowered as by [`Log::revise_checkpoints`]. The high watermark stays, because it shows a loss.
    pub(super) fn take_checkpoints(&mut self) {
        let dir = self.view.log_dir();
        let name = self.view.name();
        let end = Some(self.view.end());
        if dir.recovery_point(name).max(dir.cleaned(name)) > end {
            dir.update_checkpoint(RECOVERY_POINT, name, |entry| entry.min(end));
            dir.update_checkpoint(CLEANER, name, |entry| entry.min(end));
            self.awaited_checkpoints = Some(dir.checkpoint_revision());
        }
        self.cleaned = dir.cleaned(name);
    }

    /// Returns why the log refuses all appends. Waits for the device if the checkpoints lack a truncation.
    pub fn prepare_append(&mut self) -> Result<(), Refusal> {
        if self.takes_nothing() {
            return Err(Refusal::Offline);
        }
        if let Some(revision) = self.awaited_checkpoints {
            let settled = self.home().log_dir().settle_checkpoints(revision);
            settled.map_err(|error| self.refuse("write a checkpoint", &error))?;
            self.awaited_checkpoints = None;
        }
        Ok(())
    }

    /// Limits flushes in progress: they cannot raise the recovery point above `offset`, because they began before the
    /// truncation.
    fn limit_flushes(&mut self, offset: i64) {
        if self.flushes > 0 {
            self.flush_limit = self.flush_limit.min(offset);
        }
    }

    /// Truncates the last segment of `kept` to `end` and removes the segments in `dropped`.
    fn cut_segments(
        &mut self,
        kept: &[Arc<Segment>],
        dropped: &[Arc<Segment>],
        end: i64,
        now: WallClock,
    ) -> io::Result<()> {
        let (last, before) = kept.split_last().expect("the first segment begins at or before the new end");
        let position = last.position_or_end(self.home(), end)?;
        last.cut(position);
        for segment in dropped {
            segment.cut(0);
        }
        // Readers must see the shorter log before the file is truncated. `Slice::is_valid` detects slices that were
        // read earlier.
        let tip = Tip { end: (end - last.base()) as u32, size: position as u32 };
        let mut segments = before.to_vec();
        segments.push(Arc::new(Segment::stored(last.base(), tip, last.tail().up_to(position))));
        self.view.set_segments(segments);
        self.view.set_end(end);
        self.view.truncated(end);
        self.remove_segments(dropped)?;
        if last.size() > 0 && !planted::active(Bug::SkippedTruncate) {
            self.shorten_file(last.log_file(self.home())?, position)?;
        }
        last.close_files();
        let active = self.reload_segment(last.base(), position, now)?;
        active.segment.truncate_aborted(self.home(), end)?;
        self.install(before, active);
        // If `end` was inside a batch, the log ends before it. The next records must not count as journalled or copied.
        self.view.truncated(self.end());
        self.journal_change(Kind::Cut, last.base(), position);
        Ok(())
    }

    /// Shortens a segment's file, and syncs it if it loses bytes. A power loss could otherwise bring the old batches back in front
    /// of later ones. Their offsets and leader epochs would fit, so no recovery and no leader would notice.
    pub(super) fn shorten_file(&self, file: Arc<dyn File>, len: u64) -> io::Result<()> {
        let loses_bytes = file.len()? > len;
        file.set_len(len)?;
        if !loses_bytes {
            return Ok(());
        }
        self.home().log_dir().sync_file_now(file)
    }

    /// Publishes the segments in `before` followed by the active segment, and the resulting log end.
    pub(super) fn install(&mut self, before: &[Arc<Segment>], active: Active) {
        let mut segments = before.to_vec();
        let end = active.segment.end();
        segments.push(Arc::clone(&active.segment));
        self.view.set_segments(segments);
        self.view.set_end(end);
        self.active = Some(Box::new(active));
        self.entries.change();
    }

    /// Removes the files of the log's last segments and syncs the directory. Without the sync, a power loss could
    /// restore a removed segment, either after a gap or after the records that were appended in its place.
    fn remove_segments(&self, segments: &[Arc<Segment>]) -> io::Result<()> {
        // The last segment is removed first, so that a crash between two removals leaves no gap.
        for segment in segments.iter().rev() {
            segment.close_files();
            self.remove_files(segment.base())?;
        }
        if segments.is_empty() { Ok(()) } else { self.home().disk().sync_dir(&self.home().path()) }
    }

    fn remove_files(&self, base: i64) -> io::Result<()> {
        for kind in [FileKind::Log, FileKind::OffsetIndex, FileKind::TimeIndex, FileKind::TransactionIndex] {
            self.home().disk().remove_file(&self.home().file_path(base, kind))?;
        }
        Ok(())
    }

    /// Removes the producer snapshots whose offset matches `which`.
    pub(super) fn remove_snapshots(&mut self, which: impl Fn(i64) -> bool) -> io::Result<()> {
        for entry in self.home().disk().list(&self.home().path())? {
            if let Some((offset, FileKind::Snapshot)) = FileKind::parse(&entry.name)
                && which(offset)
            {
                self.home().disk().remove_file(&self.home().path().join(&entry.name))?;
            }
        }
        Ok(())
    }

    /// Removes all records. The next record gets the offset `start`.
    pub fn truncate_fully(&mut self, start: Offset, now: WallClock) -> io::Result<()> {
        self.remove_all(start)?;
        if start.0 > 0 {
            self.roll_to(start.0, now)?;
        }
        self.journal_change(Kind::Restart, start.0, 0);
        // Without a file at the new start, the log could start at 0 again after a restart.
        self.create_empty_active()?;
        self.check();
        Ok(())
    }

    /// Removes all segments, producers and leader epochs. The log then starts and ends at `start`.
    pub(super) fn remove_all(&mut self, start: Offset) -> io::Result<()> {
        let segments = self.view.segments();
        for segment in segments.iter() {
            segment.cut(0);
        }
        self.view.set_segments(Vec::new());
        self.view.set_tiered_end(0);
        self.view.set_copied_end(0);
        self.view.set_end(start.0);
        self.view.set_start(start.0);
        self.view.truncated(start.0);
        self.active = None;
        self.remove_segments(&segments)?;
        self.remove_snapshots(|_| true)?;
        self.producers = Producers::default();
        self.view.set_unstable(None);
        self.snapshot = start.0;
        self.cleaned = None;
        self.gaps = self.gaps.up_to(start);
        self.recovery_point = start.0;
        self.limit_flushes(start.0);
        self.update_epochs(Epochs::clear);
        self.write_epochs()
    }

    /// Raises the log start (for DeleteRecords, or to match the leader's log start). The caller ensures that `start` is
    /// not above the high watermark. The next retention check deletes segments that lie entirely before it. Returns
    /// whether the log start moved.
    pub fn raise_start(&mut self, start: Offset) -> bool {
        let start = start.min(self.view.end());
        if start <= self.view.start() {
            return false;
        }
        self.view.set_start(start.0);
        let was_dirty = self.epochs_dirty;
        self.update_epochs(|epochs| epochs.truncate_start(start));
        if self.view.has_remote_records() {
            // The next append that closes a segment would have to sync the file. A start removes the same entries.
            self.epochs_dirty = was_dirty;
        }
        self.watermark_moved(start);
        self.check();
        true
    }

    /// Removes the first `count` segments from the log. Their files get the suffix `.deleted`, and the caller removes
    /// them after `file.delete.delay.ms`. The log start stays: records between it and the first remaining segment are
    /// in the tier. A caller that deletes them raises the log start first, and every caller has called
    /// [`Log::keep_producers_from`] or has written the snapshot itself.
    pub(super) fn drop_segments(&mut self, count: usize, now: WallClock) -> io::Result<PendingDeletion> {
        let segments = self.view.segments();
        let (dropped, kept) = segments.split_at(count.min(segments.len()));
        if let Some(first) = kept.first().filter(|first| first.base() > self.view.start().0) {
            self.view.set_tiered_end(first.base());
        }
        self.view.set_segments(kept.to_vec());
        self.entries.change();
        if let Some(first) = kept.first() {
            if count > 0 && first.base() <= self.recovery_point {
                // The replay of an earlier truncation or deletion must keep the producer snapshot at the new first segment.
                self.journal_change(Kind::Synced, first.base(), 0);
            }
            self.journal_change(Kind::Gone, first.base(), 0);
        }
        let mut doomed =
            PendingDeletion { paths: Vec::new(), due: WallClock(now.0.saturating_add(self.config.delete_delay_ms)) };
        for segment in dropped {
            segment.close_files();
            for kind in [FileKind::Log, FileKind::OffsetIndex, FileKind::TimeIndex, FileKind::TransactionIndex] {
                doomed.paths.extend(self.mark_deleted(segment.base(), kind)?);
            }
            doomed.paths.extend(self.mark_deleted(segment.base(), FileKind::Snapshot)?);
        }
        self.check();
        Ok(doomed)
    }

    /// Writes a producer snapshot if there is none at or above `first_kept`, because the producer state of
    /// deleted segments cannot be replayed. Usually the snapshot exists; it can be missing in a log that was opened
    /// after a power loss.
    pub(super) fn keep_producers_from(&mut self, first_kept: Offset) {
        if self.snapshot < first_kept.0
            && (self.has_snapshot || self.producers.iter().len() > 0)
            && let Err(error) = self.write_snapshot(self.end())
        {
            tracing::warn!(partition = %self.view.name(), %error, "producer snapshot not written");
        }
    }

    pub(super) fn mark_deleted(&self, base: i64, kind: FileKind) -> io::Result<Option<PathBuf>> {
        let path = self.home().file_path(base, kind);
        let mut name = path.clone().into_os_string();
        name.push(DELETED);
        let to = PathBuf::from(name);
        match self.home().disk().rename(&path, &to) {
            Ok(()) => Ok(Some(to)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Renames the partition's directory so that a restart also removes it. Returns the directory to remove after
    /// `file.delete.delay.ms`. `unique` is 32 hexadecimal digits. Afterwards the log refuses appends and has nothing to
    /// flush or to delete.
    pub fn delete(&mut self, unique: &str, now: WallClock) -> io::Result<PendingDeletion> {
        use crate::dir::names::DirKind;
        let from = self.home().path();
        let to = self.home().log_dir().path().join(self.view.name().dir_name(DirKind::Delete, unique));
        self.journal_change(Kind::Removed, 0, 0);
        self.is_removed = true;
        self.home().disk().rename(&from, &to)?;
        self.home().moved(to.clone());
        self.home().log_dir().forget_log(self.view.name());
        // The journal may refer to these segments for a long time, and an open file keeps its disk space.
        self.release_files();
        Ok(PendingDeletion { paths: vec![to], due: WallClock(now.0.saturating_add(self.config.delete_delay_ms)) })
    }
}
