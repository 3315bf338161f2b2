//! A log whose older records are in remote storage: local retention, and the start behind the remote records (KIP-405).
//!
//! # Why no acknowledged record is lost
//!
//! - A segment leaves this disk only below the copied end, or below the log start. The copied end is 0 after a start, and
//!   a truncation lowers it, so it never covers other records than those that were copied.
//! - Local retention does not move the log start, and an opened log takes its start from the checkpoint. So no crash
//!   makes the expirer delete remote records. A log without tiering has its start in the checkpoint before it deletes
//!   a segment, because it may be opened with tiering.
//! - The leader epochs, the producer snapshot and the file of the next segment are synced before a segment is renamed.
//!   So after a power loss the log still knows its remote segments and its producers, and it ends behind them. A missing
//!   snapshot that cannot be rebuilt is left out only inside of a deletion, or on a full disk if no transaction is open.

use super::Log;
use super::retention::plan;
use crate::config::{LogConfig, Tiering};
use crate::dir::journal::Kind;
use crate::dir::names::{FileKind, LEADER_EPOCHS};
use crate::dir::{Flush, PendingDeletion, checkpoint};
use crate::epochs::{EpochStart, Epochs};
use crate::producers::snapshot;
use crate::view::{ClosedSegment, SegmentFacts};
use ottla_host::WallClock;
use ottla_host::planted::{self, Bug};
use ottla_host::reserves::Shortage;
use ottla_wire::ids::Offset;
use std::io;

/// The state of a log at the end of a remote segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TierEnd {
    /// First offset of the log.
    pub log_start: Offset,
    /// Offset after the last record of the segment.
    pub end: Offset,
    /// The segment's index of leader epochs.
    pub leader_epochs: Vec<u8>,
    /// The segment's producer snapshot.
    pub producer_snapshot: Vec<u8>,
}

/// Why a log has not started behind its remote records.
#[derive(Debug, thiserror::Error)]
pub enum BehindError {
    /// Remote storage is not enabled here yet. The log is unchanged.
    #[error("the topic has no remote storage on this broker")]
    NotTiered,
    /// An index from remote storage is invalid. The log is unchanged.
    #[error("the remote segment that ends before offset {end} is damaged: {why}")]
    Damaged {
        /// Offset after the segment.
        end: Offset,
        /// What is wrong.
        why: String,
    },
    /// The disk failed.
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl Log {
    /// Records that finished remote segments hold all local records below `end`, so that local retention may delete
    /// them. The caller has compared the leader epochs of these segments with those of the log, while holding the writer.
    pub fn set_copied(&mut self, end: Offset) {
        self.view.set_copied_end(end.0.clamp(0, self.end()));
    }

    /// Puts the leader epochs of remote records before the known ones, after their file was lost. It syncs the file at
    /// once, because the loss can be recognized only until the next local segment is deleted.
    pub fn restore_epochs(&mut self, earlier: &[EpochStart]) -> io::Result<()> {
        if self.takes_nothing() {
            return Ok(());
        }
        let mut epochs = Epochs::from_entries([earlier, self.view.epochs().entries()].concat());
        epochs.truncate_start(self.view.start());
        self.view.set_epochs(epochs);
        self.epochs_dirty = true;
        self.write_epochs()
    }

    /// Returns whether a segment of a tiered log was closed since the last call.
    pub fn take_rolled(&mut self) -> bool {
        std::mem::take(&mut self.has_rolled)
    }

    /// Writes the producer snapshot of a segment if it had to be rebuilt, so that the next one is rebuilt from there.
    pub fn keep_snapshot(&mut self, closed: &ClosedSegment) -> io::Result<()> {
        let is_current = closed.generation == self.view.generation() && closed.end >= self.view.local_start();
        if !closed.is_snapshot_rebuilt || !is_current || self.takes_nothing() {
            return Ok(());
        }
        // From now on, a clean shutdown has to write the newest snapshot.
        self.has_snapshot = true;
        let path = self.home().file_path(closed.end.0, FileKind::Snapshot);
        self.home().disk().replace(&path, &closed.producer_snapshot, true)
    }

    /// Removes the segments that are over a local limit and copied, or below the log start. If the active segment is the
    /// only one left and is over a limit, it is closed, so that it gets copied.
    pub(super) fn delete_copied(
        &mut self,
        tiering: Tiering,
        high_watermark: Offset,
        now: WallClock,
    ) -> io::Result<PendingDeletion> {
        if self.takes_nothing() {
            return Ok(PendingDeletion::default());
        }
        let segments = self.local_facts(now)?;
        let over = plan(
            &segments,
            &local_limits(&self.config, tiering),
            self.view.start(),
            high_watermark,
            self.expiry_time(now),
        )
        .count;
        let safe_end = self.view.copied_end().min(self.recovery_point()).max(self.view.start());
        let closed = segments.len().saturating_sub(1);
        let count = segments[..over.min(closed)].partition_point(|segment| segment.end <= safe_end);
        let rolled = if over > closed && count == closed { self.roll(now) } else { Ok(()) };
        if count == 0 {
            return rolled.map(|()| PendingDeletion::default());
        }
        if let Err(error) = rolled {
            // The disk may be full, and then the deletion is what makes room.
            tracing::warn!(partition = %self.view.name(), %error, "segment not closed; the next retention check tries again");
        }
        let first_kept = segments[count].base;
        self.keep_border_snapshot(count, first_kept)?;
        // A power loss can end the deletion after any segment. That is too rare to let a damaged segment stop the deletion.
        for (at, segment) in segments.iter().enumerate().take(count).skip(1) {
            if let Err(error) = self.keep_border_snapshot(at, segment.base) {
                tracing::warn!(partition = %self.view.name(), %error, "producer snapshot of an expired segment not rebuilt");
            }
        }
        self.sync_border(first_kept)?;
        tracing::info!(partition = %self.view.name(), count, local_start = %first_kept, "local segments deleted");
        self.drop_segments(count, now)
    }

    /// Returns the segments. One with a timestamp in the future has the age of its file, so that it cannot fill the disk.
    fn local_facts(&self, now: WallClock) -> io::Result<Vec<SegmentFacts>> {
        let mut segments = self.segment_facts()?;
        for segment in segments.iter_mut().filter(|segment| segment.largest_timestamp > now.0) {
            segment.largest_timestamp = self.view.modified(segment.base.0)?;
        }
        Ok(segments)
    }

    /// Rebuilds the producer snapshot at `first_kept` from the `count` segments before it, if a recovery has removed it. A later
    /// snapshot is no substitute, because the next recovery may remove that one too. It would then find markers without their
    /// transactions, and readers would get aborted records.
    fn keep_border_snapshot(&mut self, count: usize, first_kept: Offset) -> io::Result<()> {
        if !(self.has_snapshot || self.producers.iter().len() > 0) || self.view.stored_snapshot(first_kept.0)?.is_some()
        {
            return Ok(());
        }
        let producers = self.view.replay_producers(&self.view.segments()[..count])?;
        self.has_snapshot = true;
        let path = self.home().file_path(first_kept.0, FileKind::Snapshot);
        let has_open_transaction = producers.iter().any(|(_, producer)| producer.open_transaction.is_some());
        match self.home().disk().replace(&path, &snapshot::write(&producers), true) {
            // On a full disk, the deletion is what makes room.
            Err(error) if Shortage::of(&error).is_some() && !has_open_transaction => {
                tracing::warn!(partition = %self.view.name(), %error, "producer snapshot not written");
                Ok(())
            }
            written => written,
        }
    }

    /// Syncs what a start needs if the segment at `first_kept` is the first one. It writes no bytes, so it works on a full
    /// disk: the flush of the segments before `first_kept` has written their leader epochs.
    fn sync_border(&self, first_kept: Offset) -> io::Result<()> {
        let dir = self.home().path();
        let mut flush = Flush { through: Offset(0), files: Vec::new(), dirs: Vec::new(), entries: None };
        if !self.view.has_remote_records() {
            // Batches in the formats 0 and 1 have no leader epochs.
            self.add_if_there(&dir.join(LEADER_EPOCHS), &mut flush)?;
        } else if first_kept.0 < self.recovery_point {
            return Ok(());
        }
        // A segment that ends at the recovery point may have been closed after the last flush, which then lacks its snapshot.
        self.add_if_there(&self.home().file_path(first_kept.0, FileKind::Snapshot), &mut flush)?;
        self.create_empty_active()?;
        self.home().log_dir().sync_now(&flush).map_err(io::Error::other)?;
        self.home().log_dir().sync_dir_now(&dir)
    }

    /// Removes all local records, and continues after a remote segment with its leader epochs and producers. A crash
    /// leaves an empty log at the former log start, or all of this state. The caller lowers the checkpoints.
    pub fn start_behind(&mut self, tier: &TierEnd, now: WallClock) -> Result<(), BehindError> {
        if self.config.tiering.is_none() {
            return Err(BehindError::NotTiered);
        }
        let damaged = |why: String| BehindError::Damaged { end: tier.end, why };
        let start = tier.log_start.min(tier.end).max(Offset(0));
        let epochs = epochs_between(&tier.leader_epochs, start, tier.end).map_err(damaged)?;
        let producers =
            snapshot::read(&tier.producer_snapshot, self.expiry_time(now).0, self.config.producer_expiration_ms)
                .map_err(|error| damaged(error.to_string()))?;
        self.remove_all(self.view.start().min(start))?;
        self.view.set_epochs(epochs);
        self.replace_epochs(true)?;
        if planted::active(Bug::IgnoredRemoteSnapshot) {
            return Ok(self.begin_at(start, tier.end, now)?);
        }
        let path = self.home().file_path(tier.end.0, FileKind::Snapshot);
        self.home().disk().replace(&path, &tier.producer_snapshot, true)?;
        self.producers = producers;
        self.count_producers();
        self.snapshot = tier.end.0;
        self.has_snapshot = true;
        self.begin_at(start, tier.end, now)?;
        Ok(())
    }

    /// Creates the first segment of an empty log at `end`. The records from `start` to there are in remote storage.
    fn begin_at(&mut self, start: Offset, end: Offset, now: WallClock) -> io::Result<()> {
        // Readers find the records remote before they find the log longer.
        self.view.set_tiered_end(end.0);
        self.roll_to(end.0, now)?;
        self.view.set_start(start.0);
        self.view.set_unstable(self.producers.first_unstable());
        self.set_copied(end);
        // The journal must not name this segment yet: the replay of an earlier restart would create it without its snapshot.
        if let Some(active) = &self.active {
            active.segment.create_log_file(self.home())?;
        }
        self.home().disk().sync_dir(&self.home().path())?;
        self.recovery_point = end.0;
        self.view.all_journalled();
        // A replay of the first entry alone leaves an empty log at `start`. The second one keeps the replay from removing
        // the segment and the producer snapshot at `end`, and from restoring former segments.
        self.journal_change(Kind::Restart, start.0, 0);
        self.journal_change(Kind::Synced, end.0 + 1, 0);
        self.check();
        Ok(())
    }
}

/// Returns the settings with the limits of this disk in the place of the total ones. Kafka applies local limits also if
/// `cleanup.policy` is empty, and the total ones if copying is disabled.
fn local_limits(config: &LogConfig, tiering: Tiering) -> LogConfig {
    if !tiering.copies {
        return config.clone();
    }
    LogConfig {
        retention_ms: tiering.local_retention_ms,
        retention_bytes: tiering.local_retention_bytes,
        delete: true,
        ..config.clone()
    }
}

/// Reads the leader epochs of a remote segment, and returns those of the records from `start` to `end`.
fn epochs_between(index: &[u8], start: Offset, end: Offset) -> Result<Epochs, String> {
    let entries = checkpoint::read_epochs(&String::from_utf8_lossy(index));
    let mut epochs = Epochs::from_entries(entries.map_err(|error| format!("leader epochs: {error}"))?);
    epochs.truncate_end(end);
    epochs.truncate_start(start);
    Ok(epochs)
}
