//! Copying from a leader: records as they come, truncation to where the logs part.
//!
//! Everything here is for one leader epoch, and is refused in any other: an answer of a former leader that comes late changes
//! nothing, whatever the controller has decided meanwhile. The leader of a mirror partition copies from its source in the
//! same way, in its own leader epoch.

use super::queue::Writer;
use super::removed::PartingPoint;
use super::watch::Change;
use super::{CopyError, Partition};
use crate::fetch::{Position, common_end};
use crate::state::{Event, Role};
use bytes::Bytes;
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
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

    /// Returns when a leader's response last showed that this follower lacks no committed record.
    #[must_use]
    pub fn caught_up_at(&self) -> Monotonic {
        Monotonic(self.caught_up_at.load(Ordering::Relaxed))
    }

    /// Sets [`Partition::caught_up_at`]. It only decides where consumers read.
    pub fn note_caught_up(&self, now: Monotonic) {
        self.caught_up_at.store(now.0, Ordering::Relaxed);
    }

    /// Appends what a leader has answered, and takes over its high watermark and log start. The bytes stay as they are;
    /// their CRC is checked. Afterwards [`Partition::promised`] says where the next fetch begins.
    ///
    /// # Errors
    /// Why not all of it is in the log.
    pub async fn append_fetched(self: &Arc<Self>, mut fetched: FetchedRecords) -> Result<(), CopyError> {
        if let Some(base) = self.base_before_start(&fetched) {
            Box::pin(self.begin_in_batch(&fetched, base)).await?;
            fetched.from = base;
        }
        let mut now = self.clock.monotonic();
        if !fetched.batches.is_empty() && self.has_cold_tail(now) {
            Box::pin(self.load_tail()).await;
            now = self.clock.monotonic();
        }
        if self.view.log_dir().appends().take_long(|| now) {
            // The thread of the caller has other leaders and requests to serve.
            let this = self.clone();
            let append = move || this.queue.on_thread(&this, |writer| this.append_writer(writer, &fetched));
            return Box::pin(self.on_append_thread(append)).await;
        }
        self.queue.when_free(self, |writer| self.append_writer(writer, &fetched)).await
    }

    fn append_writer(&self, writer: &mut Writer, fetched: &FetchedRecords) -> Result<(), CopyError> {
        self.check_follows(writer, fetched.epoch)?;
        if self.abandon_copy(writer) || self.view.end() != fetched.from {
            return Err(CopyError::Changed);
        }
        let mut outcome = Ok(());
        if !fetched.batches.is_empty() {
            self.activate();
            fetched.announce_gaps(writer).map_err(CopyError::NewCopy)?;
            let appended = self.view.log_dir().appends().note(
                || self.clock.monotonic(),
                || writer.log.append_as_follower(fetched.epoch, self.clock.wall(), &fetched.batches),
            );
            if writer.is_copy || fetched.from < fetched.watermark {
                writer.log.forget_history(&fetched.batches, self.context.history_bytes_max());
            }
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
        outcome.and(writer.advance_first_copy(watermark).map_err(CopyError::NewCopy))
    }

    /// Returns the base offset of the first batch, if the log is empty and starts inside that batch. A leader whose log starts
    /// there sends the whole batch. The empty log then begins with the batch, and its start is raised afterwards.
    fn base_before_start(&self, fetched: &FetchedRecords) -> Option<Offset> {
        let end = self.view.end();
        if self.view.start() != end {
            return None;
        }
        let (header, bytes) = StoredBatches::new(&fetched.batches).next()?.ok()?;
        // The header of a compressed message in format 0 or 1 lacks the first offset. The append reports any damage.
        let bytes = header.to_current(bytes).ok()?;
        let first = BatchHeader::read(&bytes).ok()?;
        Some(first.base_offset()).filter(|base| (Offset(0)..end).contains(base) && first.last_offset() >= end)
    }

    /// Lets the empty log at `fetched.from` begin at `base`.
    async fn begin_in_batch(self: &Arc<Self>, fetched: &FetchedRecords, base: Offset) -> Result<(), CopyError> {
        let this = self.clone();
        let FetchedRecords { epoch, from, .. } = *fetched;
        let work = move |writer: &mut Writer| {
            this.check_follows(writer, epoch)?;
            if this.view.start() != from || this.view.end() != from {
                return Err(CopyError::Changed);
            }
            this.restart_writer(writer, base)
        };
        self.write_on_directory_thread(work).await
    }

    /// Truncates the log to where it parts from the leader's: see [`common_end`]. The leader's later epochs provably cover
    /// the offsets from `proven_from` on, which is `leader.end` unless its table claims too much.
    ///
    /// # Errors
    /// Why the log is as it was, or what went wrong.
    pub async fn truncate_for(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        leader: EpochEnd,
        proven_from: Offset,
    ) -> Result<(), CopyError> {
        let to = move |this: &Partition| common_end(&this.view.epochs(), this.view.end(), leader);
        self.truncate_with(epoch, proven_from, to).await
    }

    /// Truncates the log to `to`, unless it ends before.
    ///
    /// # Errors
    /// As [`Partition::truncate_for`].
    pub async fn truncate_to(self: &Arc<Self>, epoch: LeaderEpoch, to: Offset) -> Result<(), CopyError> {
        self.truncate_with(epoch, to, move |_| to).await
    }

    /// From `leader_end` on, the leader has none of this log's records.
    async fn truncate_with(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        leader_end: Offset,
        to: impl Fn(&Partition) -> Offset + Send + 'static,
    ) -> Result<(), CopyError> {
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            this.check_follows(writer, epoch)?;
            // The leader has judged the copy, and not the log.
            if this.abandon_copy(writer) {
                return Ok(());
            }
            let to = to(&this);
            let proven_from = if writer.log.may_have_gaps() { to.max(leader_end) } else { to };
            let parting = PartingPoint { at: to, proven_from };
            if !writer.is_copy && writer.log.config().compact {
                let has_lost_values = this.view.start() < to && to < writer.log.compacted_end();
                if has_lost_values || parting.is_in_doubt(this.watermark()) {
                    return Err(CopyError::Compacted(parting));
                }
            }
            this.keep_removed(parting);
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
            if this.abandon_copy(writer) {
                // The log may reach beyond `at`. The next copy begins there.
                this.step(writer, Event::Copied { end: this.view.end(), watermark: at, log_start: at });
                return Ok(());
            }
            this.restart_writer(writer, at)
        };
        self.write_on_directory_thread(work).await
    }

    /// Runs work that may truncate the log, and then waits for the checkpoints. Truncations that queue up share that write.
    pub(super) async fn write_on_directory_thread(
        self: &Arc<Self>,
        work: impl FnMut(&mut Writer) -> Result<(), CopyError> + Send + 'static,
    ) -> Result<(), CopyError> {
        let this = self.clone();
        self.on_directory_thread(move || this.queue.on_thread(&this, work)).await?;
        self.settle_checkpoints().await;
        Ok(())
    }

    pub(super) fn restart_writer(&self, writer: &mut Writer, at: Offset) -> Result<(), CopyError> {
        self.truncate_writer(writer, |log, now| log.truncate_fully(at, now))?;
        self.resume_at(writer, at);
        Ok(())
    }

    /// Lets the state continue at the start of an emptied log.
    pub(super) fn resume_at(&self, writer: &mut Writer, at: Offset) {
        // The offsets before are gone for the leader, too: nothing there is left to be committed.
        writer.replica.resumed(at, &mut writer.effects);
        self.publish_role(writer);
        self.step(writer, Event::Copied { end: at, watermark: at, log_start: at });
    }

    /// Truncates the log, and corrects what is known of it elsewhere. The log appends nothing until the checkpoints are written.
    pub(super) fn truncate_writer(
        &self,
        writer: &mut Writer,
        truncate: impl FnOnce(&mut ottla_log::Log, ottla_host::WallClock) -> io::Result<()>,
    ) -> Result<(), CopyError> {
        let dir = self.view.log_dir();
        dir.check_headroom(Claim::Upkeep)?;
        self.activate();
        if let Err(error) = truncate(&mut writer.log, self.clock.wall()) {
            dir.fail("truncate a log", &error);
            return Err(error.into());
        }
        self.publish_progress(&writer.log);
        self.checkpointed_start.fetch_min(self.view.start().0, Ordering::SeqCst);
        self.durability.reset_counted(self.view.journalled_end());
        self.step(writer, Event::Truncated(self.view.end()));
        // The lower offsets are published by now, so `note_checkpoint` cannot bring the former ones back.
        writer.log.revise_checkpoints();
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
