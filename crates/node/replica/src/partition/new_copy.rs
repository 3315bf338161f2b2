//! Copies a partition anew beside a follower's log, which stays whole until the copy has every committed record.
//!
//! Meanwhile the follower fetches at the end of the copy. That offset is below the high watermark, or before the leader's epoch,
//! so the follower cannot join the ISR with its former log. A new leader epoch ends the copy.

use super::queue::Writer;
use super::{CopyError, FetchedRecords, Partition};
use crate::fetch::Position;
use crate::state::Event;
use ottla_host::planted::{self, Bug};
use ottla_log::log::{ExtendError, NewCopy};
use ottla_log::{Claim, stray};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::path::PathBuf;
use std::sync::{Arc, Weak};

/// A copy under way.
pub(super) struct PendingCopy {
    pub(super) epoch: LeaderEpoch,
    copy: NewCopy,
    /// The offset from which the log has records that the leader lacks.
    parting: Option<Offset>,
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
    /// Begins a copy. `parting` is that of [`CopyError::Compacted`]. `exclusion` is dropped when the copy has ended.
    ///
    /// # Errors
    /// Why there is no copy. The records of the log are unchanged in any case.
    pub async fn copy_anew(
        self: &Arc<Self>,
        epoch: LeaderEpoch,
        parting: Option<Offset>,
        exclusion: Arc<dyn Send + Sync>,
    ) -> Result<(), CopyError> {
        let this = self.clone();
        let work = move |writer: &mut Writer| {
            this.check_follows(writer, epoch)?;
            let room = this.claim_room()?;
            let copy = writer.log.begin_copy(this.clock.wall()).map_err(CopyError::NewCopy)?;
            this.publish_progress(&writer.log);
            writer.log.revise_checkpoints();
            writer.first_copy = None;
            writer.new_copy =
                Some(Box::new(PendingCopy { epoch, copy, parting, exclusion: exclusion.clone(), _room: room }));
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
    fn claim_room(&self) -> Result<Arc<PromisedRoom>, CopyError> {
        let dir = self.view.log_dir();
        let space = dir.measure_space().map_err(CopyError::NewCopy)?;
        let mut rooms = self.context.promised_rooms.lock();
        rooms.retain(|room| room.strong_count() > 0);
        let here = rooms.iter().filter_map(Weak::upgrade).filter(|room| room.log_dir == dir.path());
        let bytes = self.view.size();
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
        let goal = if planted::active(Bug::EarlyNewCopy) { fetched.from.plus(1) } else { fetched.watermark };
        match pending.ok_or(CopyError::Changed)?.copy.extend(&fetched.batches, fetched.epoch, goal) {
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
        // The file of removed records has a size limit, so the former log stays too.
        let former = parting.inspect(|at| self.keep_removed(*at)).map(|_| stray::create_for(&self.view)).transpose()?;
        let PendingCopy { copy, exclusion, .. } = *writer.new_copy.take().ok_or(CopyError::Changed)?;
        self.truncate_writer(writer, |log, now| log.adopt(copy, former.as_deref(), now))?;
        drop(exclusion);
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
