//! Copying from a leader: records as they come, truncation to where the logs part.
//!
//! Everything here is for one leader epoch, and is refused in any other: an answer of a former leader that comes late changes
//! nothing, whatever the controller has decided meanwhile. The leader of a mirror partition copies from its source in the
//! same way, in its own leader epoch.

use super::queue::Writer;
use super::watch::Change;
use super::{CopyError, Partition};
use crate::fetch::{Position, common_end};
use crate::state::{Event, Role};
use bytes::Bytes;
use ottla_host::planted::{self, Bug};
use ottla_log::dir::checkpoint::{CLEANER, HIGH_WATERMARK, RECOVERY_POINT};
use ottla_log::epochs::EpochEnd;
use ottla_log::log::FollowError;
use ottla_log::{Claim, Refusal};
use ottla_wire::batch::{BatchHeader, StoredBatches};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// What a leader has answered about a partition.
#[derive(Clone, Debug)]
pub struct FetchedRecords {
    /// Epoch of the leader.
    pub epoch: LeaderEpoch,
    /// The offset that was asked for: the own end.
    pub from: Offset,
    /// The batches as they came; there may be none. An incomplete one at the end is left out.
    pub batches: Bytes,
    /// High watermark of the leader.
    pub watermark: Offset,
    /// Log start of the leader.
    pub log_start: Offset,
}

impl Partition {
    /// Where the log starts and ends. Ask while it follows: see also [`Partition::promised`].
    #[must_use]
    pub fn position(&self) -> Position {
        Position { start: self.view.start(), end: self.view.end(), last_epoch: self.view.latest_epoch() }
    }

    /// Appends what a leader has answered, and takes over its high watermark and log start. The bytes stay as they are;
    /// their CRC is checked. Afterwards [`Partition::promised`] says where the next fetch begins.
    ///
    /// # Errors
    /// Why not all of it is in the log.
    pub async fn append_fetched(self: &Arc<Self>, fetched: FetchedRecords) -> Result<(), CopyError> {
        if self.view.log_dir().appends().take_long(|| self.clock.monotonic()) {
            // The thread of the caller has other leaders and requests to serve.
            let this = self.clone();
            return self
                .on_directory_thread(move || this.queue.on_thread(&this, |writer| this.append_writer(writer, &fetched)))
                .await;
        }
        self.queue.when_free(self, |writer| self.append_writer(writer, &fetched)).await
    }

    fn append_writer(&self, writer: &mut Writer, fetched: &FetchedRecords) -> Result<(), CopyError> {
        self.check_follows(writer, fetched.epoch)?;
        if self.view.end() != fetched.from {
            return Err(CopyError::Changed);
        }
        let mut outcome = Ok(());
        if !fetched.batches.is_empty() {
            self.begin_in_batch(writer, &fetched.batches)?;
            let appended = self.view.log_dir().appends().note(
                || self.clock.monotonic(),
                || writer.log.append_as_follower(fetched.epoch, self.clock.wall(), &fetched.batches),
            );
            self.leave_aside(writer);
            self.waiting.tell(Change::Grown);
            if writer.replica.leader().is_some() && !self.context.durable {
                self.count(writer, self.view.end());
            }
            match appended {
                Ok(_) => {}
                // The log is still a prefix of the leader's. Retention needs the watermark and the log start to make room.
                Err(error @ FollowError::Storage(Refusal::DiskFull)) => outcome = Err(error.into()),
                Err(error) => return Err(error.into()),
            }
        }
        let (watermark, log_start) = (fetched.watermark, fetched.log_start);
        self.step(writer, Event::Copied { end: self.view.end(), watermark, log_start });
        outcome
    }

    /// A leader whose log starts inside a batch sends the whole batch to a follower that begins there. The empty log then
    /// begins with the batch, and its start is raised afterwards.
    fn begin_in_batch(&self, writer: &mut Writer, batches: &[u8]) -> Result<(), CopyError> {
        let end = self.view.end();
        if self.view.start() != end {
            return Ok(());
        }
        let Some(Ok((header, bytes))) = StoredBatches::new(batches).next() else { return Ok(()) };
        // The header of a compressed message in format 0 or 1 lacks the first offset. The append reports any damage.
        let Ok(bytes) = header.to_current(bytes) else { return Ok(()) };
        let Ok(first) = BatchHeader::read(&bytes) else { return Ok(()) };
        if first.base_offset() < end && first.last_offset() >= end && first.base_offset() >= Offset(0) {
            self.restart_writer(writer, first.base_offset())?;
        }
        Ok(())
    }

    /// Truncates the log to where it parts from the leader's: see [`common_end`].
    ///
    /// # Errors
    /// Why the log is as it was, or what went wrong.
    pub async fn truncate_for(self: &Arc<Self>, epoch: LeaderEpoch, leader: EpochEnd) -> Result<(), CopyError> {
        self.truncate_with(epoch, move |this| common_end(&this.view.epochs(), this.view.end(), leader)).await
    }

    /// Truncates the log to `to`, unless it ends before.
    ///
    /// # Errors
    /// As [`Partition::truncate_for`].
    pub async fn truncate_to(self: &Arc<Self>, epoch: LeaderEpoch, to: Offset) -> Result<(), CopyError> {
        self.truncate_with(epoch, move |_| to).await
    }

    async fn truncate_with(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        to: impl Fn(&Partition) -> Offset + Send + 'static,
    ) -> Result<(), CopyError> {
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            this.check_follows(writer, epoch)?;
            let to = to(&this);
            this.keep_removed(to);
            let to = if writer.is_copy { this.sound_end(writer, to) } else { to };
            this.truncate_writer(writer, |log, now| log.truncate_to(to, now).map(drop))
        };
        self.write_on_directory_thread(work).await
    }

    /// Returns where a mirror truncates if its log parts from the source's at `parting`. What it has deleted for the sake of the
    /// later records is fetched again: everything before a log start among them, and the keys that they have replaced.
    fn sound_end(&self, writer: &Writer, parting: Offset) -> Offset {
        let start = self.view.start();
        if parting >= self.view.end() {
            parting
        } else if parting <= start {
            // The epochs before the start are gone, so the logs may part anywhere before it.
            Offset(0)
        } else if writer.log.cleaned().is_some_and(|cleaned| parting < cleaned) {
            start
        } else {
            parting
        }
    }

    /// Removes all records; the log goes on at `at`, where the leader's starts.
    ///
    /// # Errors
    /// As [`Partition::truncate_for`].
    pub async fn restart_at(self: &Arc<Self>, epoch: LeaderEpoch, at: Offset) -> Result<(), CopyError> {
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            this.check_follows(writer, epoch)?;
            this.restart_writer(writer, at)
        };
        self.write_on_directory_thread(work).await
    }

    pub(super) async fn write_on_directory_thread<R: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnMut(&mut Writer) -> R + Send + 'static,
    ) -> R {
        let this = self.clone();
        self.on_directory_thread(move || this.queue.on_thread(&this, work)).await
    }

    fn restart_writer(&self, writer: &mut Writer, at: Offset) -> Result<(), CopyError> {
        self.truncate_writer(writer, |log, now| log.truncate_fully(at, now))?;
        // The offsets before are gone for the leader, too: nothing there is left to be committed.
        writer.replica.resumed(at, &mut writer.effects);
        self.publish_role(writer);
        self.step(writer, Event::Copied { end: at, watermark: at, log_start: at });
        Ok(())
    }

    /// Truncates the log, and puts right what is known of it elsewhere before anything is appended. A checkpoint that lay
    /// beyond the new end would say of the records written there next that they are synced, committed or compacted.
    pub(super) fn truncate_writer(
        &self,
        writer: &mut Writer,
        truncate: impl FnOnce(&mut ottla_log::Log, ottla_host::WallClock) -> io::Result<()>,
    ) -> Result<(), CopyError> {
        let dir = self.view.log_dir();
        dir.check_headroom(Claim::Upkeep)?;
        let truncated = truncate(&mut writer.log, self.clock.wall()).and_then(|()| {
            self.publish_progress(&writer.log);
            dir.lower_checkpoint(RECOVERY_POINT, self.view.name(), self.recovery_point())?;
            dir.lower_checkpoint(HIGH_WATERMARK, self.view.name(), self.view.end())?;
            // The log may be opened with tiering. A start that is too high would then make the remote records before it
            // expire. One that is too low would promise records that no segment has.
            dir.checkpoint_log_start(self.view.name(), self.view.start())?;
            self.checkpointed_start.store(self.view.start().0, Ordering::SeqCst);
            dir.lower_checkpoint(CLEANER, self.view.name(), self.cleaned().unwrap_or(Offset(0)))
        });
        if let Err(error) = truncated {
            dir.fail("truncate a log", &error);
            return Err(error.into());
        }
        self.durability.reset_counted(self.view.journalled_end());
        self.step(writer, Event::Truncated(self.view.end()));
        if writer.replica.leader().is_some() {
            // Fetches that were reported before the truncation are void.
            self.reports.lead(None, std::iter::empty());
            self.publish_role(writer);
        }
        // A reader may wait for an offset that is gone.
        self.ring();
        Ok(())
    }

    pub(super) fn check_follows(&self, writer: &Writer, epoch: LeaderEpoch) -> Result<(), CopyError> {
        self.is_readable()?;
        match writer.replica.role() {
            Role::Follower { epoch: own, .. } if *own == epoch => Ok(()),
            Role::Leader(leader) if leader.epoch() == epoch && leader.intake().is_copy() => Ok(()),
            Role::Leader(_) if planted::active(Bug::AppendAfterStop) => Ok(()),
            Role::Follower { .. } | Role::Leader(_) => Err(CopyError::Changed),
        }
    }
}
