//! Copies a partition anew beside a follower's log, which stays whole until the copy has every committed record.
//!
//! Meanwhile the follower fetches at the end of the copy. That offset is below the high watermark, or before the leader's epoch,
//! so the follower cannot join the ISR with its former log. A new leader epoch ends the copy.
//!
//! A log that the partition does not rely on is emptied instead, so a move needs room for one copy only.

use super::queue::Writer;
use super::removed::PartingPoint;
use super::{CopyError, FetchedRecords, Partition};
use crate::fetch::Position;
use crate::state::Event;
use ottla_host::planted::{self, Bug};
use ottla_log::log::{ExtendError, NewCopy};
use ottla_log::{Claim, stray};
use ottla_wire::ids::LeaderEpoch;
use std::path::PathBuf;
use std::sync::{Arc, Weak};

/// What a follower knows when it begins a new copy.
#[derive(Clone, Copy, Debug)]
pub struct CopyPlan {
    /// Epoch of the leader.
    pub epoch: LeaderEpoch,
    /// That of [`CopyError::Compacted`].
    pub parting: Option<PartingPoint>,
    /// The size of the leader's log; None if the leader does not report it.
    pub leader_bytes: Option<u64>,
}

/// A copy under way.
pub(super) struct PendingCopy {
    pub(super) epoch: LeaderEpoch,
    copy: NewCopy,
    parting: Option<PartingPoint>,
    /// Bytes that were fetched for the copy.
    bytes: u64,
    /// Keeps compaction, repairs and moves away from the log.
    exclusion: Arc<dyn Send + Sync>,
    _room: Arc<PromisedRoom>,
}

/// The space that a copy is expected to need.
pub(super) struct PromisedRoom {
    log_dir: PathBuf,
    bytes: u64,
}

impl Partition {
    /// Empties a log that has to be copied anew, if the partition does not rely on it. Returns whether it has.
    ///
    /// That holds for a first copy, and for a replica that `is_surplus`: a move adds it, and the ISR is as large as without the
    /// move. Neither can be elected cleanly, because it lacks committed records. The leader has all the log's committed records, or
    /// their successors, unless `parting` proves otherwise. Then the log stays for [`Partition::copy_anew`].
    ///
    /// # Errors
    /// As [`Partition::truncate_for`].
    pub async fn discard_copy(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        parting: Option<PartingPoint>,
        is_surplus: bool,
    ) -> Result<bool, CopyError> {
        let is_expendable = move |this: &Partition, writer: &Writer| {
            (is_surplus || writer.log.first_copy().is_some())
                && parting.is_none_or(|parting| parting.proven_from >= this.view.end())
        };
        if !self.queue.when_free(self, |writer| is_expendable(self, writer)).await {
            return Ok(false);
        }
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            this.check_follows(writer, epoch)?;
            if !is_expendable(&this, writer) {
                return Err(CopyError::Changed);
            }
            tracing::info!(
                partition = %this.view.name(),
                "the unfinished copy of a new replica begins again, because compaction may have made it differ from its leader"
            );
            parting.into_iter().for_each(|parting| this.keep_removed(parting));
            writer.met_leader = None;
            this.restart_writer(writer, this.view.start())
        };
        self.write_on_directory_thread(work).await.map(|()| true)
    }

    /// Begins a copy. `exclusion` is dropped when the copy has ended.
    ///
    /// # Errors
    /// Why there is no copy. The records of the log are unchanged in any case.
    pub async fn copy_anew(self: &Arc<Self>, plan: CopyPlan, exclusion: Arc<dyn Send + Sync>) -> Result<(), CopyError> {
        let CopyPlan { epoch, parting, leader_bytes } = plan;
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            this.check_follows(writer, epoch)?;
            let room = this.claim_room(leader_bytes.unwrap_or(this.view.size().max(writer.outgrown_bytes)))?;
            let copy = writer.log.begin_copy(this.clock.wall()).map_err(CopyError::NewCopy)?;
            this.publish_progress(&writer.log);
            writer.log.revise_checkpoints();
            writer.end_first_copy();
            writer.new_copy = Some(Box::new(PendingCopy {
                epoch,
                copy,
                parting,
                bytes: 0,
                exclusion: exclusion.clone(),
                _room: room,
            }));
            tracing::warn!(
                partition = %this.view.name(),
                "the replica is copied anew, because compaction may have made it differ from its leader. It keeps its log \
                 until the copy is complete"
            );
            Ok(())
        };
        self.write_on_directory_thread(work).await
    }

    /// Checks that a second copy fits beside the copies under way. A full disk would stop them all, and every producer.
    fn claim_room(&self, bytes: u64) -> Result<Arc<PromisedRoom>, CopyError> {
        let dir = self.view.log_dir();
        let space = dir.measure_space().map_err(CopyError::NewCopy)?;
        let mut rooms = self.context.promised_rooms.lock();
        rooms.retain(|room| room.strong_count() > 0);
        let here = rooms.iter().filter_map(Weak::upgrade).filter(|room| room.log_dir == dir.path());
        if space.file_system.total > 0 && here.map(|room| room.bytes).sum::<u64>() + bytes > space.usable {
            return Err(CopyError::NoRoom { bytes });
        }
        let room = Arc::new(PromisedRoom { log_dir: dir.path().to_owned(), bytes });
        rooms.push(Arc::downgrade(&room));
        Ok(room)
    }

    /// Returns where the next fetch begins.
    pub(super) fn fetch_position(&self, writer: &Writer) -> Position {
        let Some(PendingCopy { copy, .. }) = writer.new_copy.as_deref() else { return self.position() };
        Position { start: self.view.start().min(copy.end()), end: copy.end(), last_epoch: copy.last_epoch() }
    }

    /// Adds batches to the copy, which replaces the log once it reaches the high watermark.
    ///
    /// # Errors
    /// Why not all of them are in the copy.
    pub async fn extend_copy(self: &Arc<Self>, fetched: FetchedRecords) -> Result<(), CopyError> {
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            let extended = this.extend_writer(writer, &fetched);
            // The copy waits at a damaged batch, so that the leader notices the stall.
            if !matches!(extended, Ok(()) | Err(CopyError::Append(_))) {
                this.abandon_copy(writer);
            }
            extended
        };
        self.write_on_directory_thread(work).await
    }

    fn extend_writer(&self, writer: &mut Writer, fetched: &FetchedRecords) -> Result<(), CopyError> {
        self.check_follows(writer, fetched.epoch)?;
        let pending = writer.new_copy.as_mut().filter(|it| it.copy.end() == fetched.from && !it.copy.is_outdated());
        let pending = pending.ok_or(CopyError::Changed)?;
        // The leader's first batch behind the parting point settles a doubt, and may be above the high watermark.
        let doubt = pending.parting.filter(|parting| parting.at < parting.proven_from);
        let needed = doubt.map_or(fetched.watermark, |parting| fetched.watermark.max(parting.at.plus(1)));
        let goal = if planted::active(Bug::EarlyNewCopy) { fetched.from.plus(1) } else { needed };
        // The leader's log may have grown, or its size was not known. The copy gives up before producers are refused.
        let space = self.view.log_dir().measure_space().map_err(CopyError::NewCopy)?;
        let added = fetched.batches.len() as u64;
        if space.file_system.total > 0 && added > space.usable {
            writer.outgrown_bytes = pending.bytes + 2 * added;
            return Err(CopyError::NoRoom { bytes: writer.outgrown_bytes });
        }
        let extended = pending.copy.extend(&fetched.batches, fetched.epoch, goal);
        if extended.is_ok() && pending.copy.end() > fetched.from {
            pending.bytes += added;
            pending.copy.forget_history(&fetched.batches, self.context.history_bytes_max());
            pending.parting.iter_mut().for_each(|parting| parting.compare(&fetched.batches));
        }
        match extended {
            Ok(false) => return Ok(()),
            Ok(true) => self.adopt_copy(writer)?,
            Err(ExtendError::Refused(error)) => return Err(error.into()),
            Err(ExtendError::Io(error)) => return Err(CopyError::NewCopy(error)),
        }
        let FetchedRecords { watermark, log_start, .. } = *fetched;
        self.step(writer, Event::Copied { end: self.view.end(), watermark, log_start });
        Ok(())
    }

    fn adopt_copy(&self, writer: &mut Writer) -> Result<(), CopyError> {
        writer.log.prepare_append().map_err(|refusal| CopyError::NewCopy(std::io::Error::other(refusal)))?;
        self.view.log_dir().check_headroom(Claim::Upkeep)?;
        let parting = writer.new_copy.as_ref().and_then(|pending| pending.parting);
        parting.into_iter().for_each(|parting| self.keep_removed(parting));
        // The file of removed records has a size limit, so the former log stays too. Only committed records are compacted.
        let committed_end = self.watermark().max(writer.log.compacted_end());
        let loss = parting.filter(|parting| parting.proven_from < committed_end);
        let former = loss.map(|_| stray::create_for(&self.view)).transpose()?;
        let PendingCopy { copy, exclusion, .. } = *writer.new_copy.take().ok_or(CopyError::Changed)?;
        self.truncate_writer(writer, |log, now| log.adopt(copy, former.as_deref(), now))?;
        drop(exclusion);
        writer.outgrown_bytes = 0;
        tracing::info!(partition = %self.view.name(), "the new copy is complete, and has replaced the log");
        Ok(())
    }

    /// Ends the copy under way, and returns whether there was one.
    pub(super) fn abandon_copy(&self, writer: &mut Writer) -> bool {
        let Some(pending) = writer.new_copy.take() else { return false };
        let PendingCopy { copy, exclusion, .. } = *pending;
        let view = self.view.clone();
        self.offload(move || {
            if let Err(error) = copy.abandon() {
                tracing::warn!(partition = %view.name(), %error, "files of an unfinished copy stay until the next start");
            }
            drop(exclusion);
        });
        true
    }
}
