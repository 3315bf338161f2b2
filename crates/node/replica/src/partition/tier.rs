//! What a partition offers to remote storage: closed segments, the copied end, and a start behind remote records (KIP-405).

use super::queue::Writer;
use super::{CopyError, Partition, Unavailable};
use crate::state::Event;
use ottla_log::{BehindError, ClosedSegment, TierEnd, View};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::io;
use std::sync::Arc;

impl Partition {
    /// Returns the closed segment that begins at `base`, or None if there is none. It reads files, so call it on a
    /// thread that may wait.
    ///
    /// # Errors
    /// Returns the error of the disk.
    pub fn closed_segment(&self, base: Offset) -> io::Result<Option<ClosedSegment>> {
        let closed = self.view.closed_segment(base)?;
        if let Some(closed) = &closed {
            self.on_thread(|log| log.keep_snapshot(closed))?;
        }
        Ok(closed)
    }

    /// Lets local retention delete below the offset that `copied_end` returns: see [`ottla_log::Log::set_copied`]. The
    /// log cannot be truncated while the function runs.
    pub async fn set_copied(&self, copied_end: impl Fn(&View) -> Offset) {
        self.when_free(|log| log.set_copied(copied_end(&self.view))).await;
    }

    /// Raises the log start of the leader in `epoch`, at most to the high watermark, and checkpoints it. Afterwards the
    /// remote segments before the log start may be deleted.
    ///
    /// # Errors
    /// Returns why this replica does not lead in that epoch.
    pub async fn expire_to(&self, epoch: LeaderEpoch, start: Offset) -> Result<(), Unavailable> {
        // The role changes only while the writer is held.
        let raised = self.when_free(|log| {
            self.leads()?;
            if self.leader_epoch() != epoch {
                return Err(Unavailable::NotLeader);
            }
            Ok(log.raise_start(start.min(self.watermark())))
        });
        if raised.await? {
            self.ring();
            self.checkpoint_start(self.view.start()).await;
        }
        Ok(())
    }

    /// Returns the leader epoch if this leader serves nobody until [`Partition::resume`] is called. Its log is empty
    /// although the partition had leaders before, or has come back shorter than its checkpoint.
    #[must_use]
    pub fn awaits_tier(&self) -> Option<LeaderEpoch> {
        self.published.awaits_tier().then(|| self.leader_epoch())
    }

    /// Lets a leader that awaits the tier serve. Its log continues behind `tier`, or stays as it is if there are no remote
    /// records at or after its end.
    ///
    /// # Errors
    /// Returns [`CopyError::Changed`] if it does not wait in that epoch, or why the log could not start there.
    pub async fn resume(self: &Arc<Self>, epoch: LeaderEpoch, tier: Option<TierEnd>) -> Result<(), CopyError> {
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            if this.awaits_tier() != Some(epoch) || this.published.is_deleted() || this.published.has_moved_away() {
                return Err(CopyError::Changed);
            }
            if let Some(tier) = tier.as_ref().filter(|tier| tier.end > this.view.end()) {
                this.lead_behind(writer, tier)?;
            }
            this.published.set_awaits_tier(false);
            this.ring();
            Ok(())
        };
        self.write_on_directory_thread(work).await
    }

    /// Removes all local records of the leader in `epoch`, and continues behind `tier`. The caller has made sure that
    /// remote storage has the log's records up to `end`, so none is lost.
    ///
    /// # Errors
    /// Returns [`CopyError::Changed`] if the leader or the end of its log is another, or why the log could not start there.
    pub async fn skip_behind(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        end: Offset,
        tier: TierEnd,
    ) -> Result<(), CopyError> {
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            let leads = this.published.leads() && !this.published.is_deleted() && !this.published.has_moved_away();
            if !leads || this.leader_epoch() != epoch || this.view.end() != end || tier.end <= end {
                return Err(CopyError::Changed);
            }
            this.lead_behind(writer, &tier)?;
            this.ring();
            Ok(())
        };
        self.write_on_directory_thread(work).await
    }

    fn lead_behind(&self, writer: &mut Writer, tier: &TierEnd) -> Result<(), CopyError> {
        self.behind_writer(writer, tier)?;
        writer.replica.resumed(tier.end, &mut writer.effects);
        self.publish_role(writer);
        self.do_effects(writer);
        Ok(())
    }

    /// Removes all local records of a follower; its log goes on behind a remote segment of the leader in `epoch`.
    ///
    /// # Errors
    /// Returns why the log is as it was, or what went wrong.
    pub async fn start_behind(self: &Arc<Self>, epoch: LeaderEpoch, tier: TierEnd) -> Result<(), CopyError> {
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            this.check_follows(writer, epoch)?;
            this.behind_writer(writer, &tier)?;
            // Only committed records are copied.
            this.step(writer, Event::Copied { end: tier.end, watermark: tier.end, log_start: tier.log_start });
            Ok(())
        };
        self.write_on_directory_thread(work).await
    }

    fn behind_writer(&self, writer: &mut Writer, tier: &TierEnd) -> Result<(), CopyError> {
        let started = match writer.log.start_behind(tier, self.clock.wall()) {
            Ok(()) => Ok(()),
            Err(BehindError::Io(error)) => Err(error),
            Err(error @ (BehindError::NotTiered | BehindError::Damaged { .. })) => {
                return Err(CopyError::Behind(error));
            }
        };
        self.truncate_writer(writer, |_, _| started)
    }

    /// Decides whether a replica that has just been assigned has to wait for [`Partition::resume`]. It is called before
    /// the role is published, so no record is appended at an offset that remote storage has, and no consumer is reset.
    pub(super) fn await_tier_if_short(&self, writer: &Writer) {
        let has_served = self.published.leads() && !self.published.awaits_tier();
        let is_short = writer.replica.leader().is_some_and(|leader| {
            let is_emptied = self.view.start() == self.view.end() && leader.epoch() > LeaderEpoch(0);
            is_emptied || self.lost_watermark().is_some() || self.published.awaits_tier()
        });
        self.published.set_awaits_tier(self.view.is_tiered() && is_short && !has_served);
    }

    /// Wakes the copier if a segment was closed.
    pub(super) fn tell_rolled(&self, writer: &mut Writer) {
        if writer.log.take_rolled() {
            self.context.tier_due.notify_one();
        }
    }
}
