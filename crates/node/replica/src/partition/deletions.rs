//! Makes every tombstone and transaction marker reach each replica that has the records which it ends.
//!
//! Compaction *purges* both after `delete.retention.ms`. A replica that missed one would keep a deleted key, show an aborted
//! record, or never end a transaction. Two rules prevent that, and neither depends on a clock.
//!
//! 1. No replica purges while an assigned replica is outside the ISR. Members of the ISR have all that can be compacted.
//! 2. A follower appends past a gap that compaction has left only in two cases. Either the leader reports that it has purged
//!    nothing from there on. Or the follower has copied its whole log in this leader epoch, during which rule 1 holds.
//!    Otherwise the follower sets its log aside, and copies the partition anew.
//!
//! Rule 2 covers leaders that lack rule 1, disks from old snapshots, and a change of leader during a copy. It loses no
//! acknowledged record: the gap is below the high watermark, so this follower is neither in sync nor eligible to lead.

use super::queue::Writer;
use super::{CopyError, FetchedRecords, Partition};
use crate::state::Assignment;
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_log::{Claim, stray};
use ottla_wire::batch::{StoredBatches, StoredHeader};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;

/// The replicas outside the ISR, each with the time since which this broker knows that. Lock order: a leaf.
pub(super) type Absences = Mutex<Vec<(BrokerId, Monotonic)>>;

/// A copy that began with an empty log, and has not reached the high watermark yet.
pub(super) struct FreshCopy {
    epoch: LeaderEpoch,
    /// The stray log that the copy replaces.
    former: Option<PathBuf>,
}

impl FetchedRecords {
    /// Returns the first committed offset at which the batches may lack a record.
    fn first_gap(&self) -> Option<Offset> {
        let mut next = self.from;
        let mut batches = StoredBatches::new(&self.batches);
        while next < self.watermark {
            let (header, bytes) = batches.next()?.ok()?;
            let count = match header {
                StoredHeader::Current(header) => header.record_count(),
                StoredHeader::Legacy(_) => 1,
            };
            if header.next_offset() != next.plus(count.into()) {
                // The append stops at a damaged batch.
                return header.verify(bytes).is_ok().then_some(next);
            }
            next = header.next_offset();
        }
        None
    }
}

impl Partition {
    /// Returns the replicas outside the ISR, each with the time since which this broker knows that.
    #[must_use]
    pub fn absences(&self) -> Vec<(BrokerId, Monotonic)> {
        self.absences.lock().clone()
    }

    /// Applies rule 1.
    pub(super) fn hold_deletions(&self, writer: &mut Writer, assignment: &Assignment) {
        let mut known = self.absences.lock();
        let since = |id| known.iter().copied().find(|(other, _)| *other == id).unwrap_or((id, self.clock.monotonic()));
        *known = assignment.replicas.iter().copied().filter(|id| !assignment.isr.contains(id)).map(since).collect();
        writer.log.set_holds_deletions(!known.is_empty());
    }

    /// Returns the offset from which the leader must have purged nothing, if these batches need that proof by rule 2.
    pub async fn unproven_gap(&self, fetched: &FetchedRecords) -> Option<Offset> {
        let gap = fetched.first_gap().filter(|_| !planted::active(Bug::UnprovenGap))?;
        let needs_proof = |writer: &mut Writer| {
            let is_fresh = writer.fresh_copy.as_ref().is_some_and(|copy| copy.epoch == fetched.epoch);
            writer.log.config().compact && self.view.start() < self.view.end() && !is_fresh
        };
        self.queue.when_free(self, needs_proof).await.then_some(gap)
    }

    /// Sets the log aside instead of appending `fetched`. The empty log continues at the leader's log start.
    ///
    /// # Errors
    /// As [`Partition::truncate_for`].
    pub async fn copy_anew(self: &Arc<Self>, fetched: &FetchedRecords) -> Result<(), CopyError> {
        let this = self.clone();
        let FetchedRecords { epoch, from, log_start, .. } = *fetched;
        let work = move |writer: &mut Writer| {
            this.check_follows(writer, epoch)?;
            if this.view.end() != from {
                return Err(CopyError::Changed);
            }
            this.claim_room()?;
            let former = this.set_log_aside(writer, log_start.min(from).max(Offset(0)))?;
            writer.fresh_copy = Some(Box::new(FreshCopy { epoch, former: Some(former) }));
            Ok(())
        };
        self.write_on_directory_thread(work).await
    }

    /// Checks that a second copy fits beside the copies under way. A full disk would stop them all, and every producer.
    fn claim_room(&self) -> Result<(), CopyError> {
        let dir = self.view.log_dir();
        let space = dir.measure_space()?;
        let mut copies = self.context.new_copies.lock();
        let mut promised = 0;
        copies.retain(|(other, size)| {
            let is_absent = |other: &Arc<Partition>| other.absences().iter().any(|(id, _)| *id == self.context.broker);
            let Some(other) = other.upgrade().filter(|other| other.id() != self.id() && is_absent(other)) else {
                return false;
            };
            if Arc::ptr_eq(other.view.log_dir(), dir) {
                promised += size.saturating_sub(other.view.size());
            }
            true
        });
        let bytes = self.view.size();
        if space.file_system.total > 0 && promised + bytes > space.usable {
            return Err(CopyError::NoRoom { bytes });
        }
        copies.push((self.this.clone(), bytes));
        Ok(())
    }

    /// Moves the segments to a stray log, whose path it returns. The empty log continues at `at`.
    pub(super) fn set_log_aside(&self, writer: &mut Writer, at: Offset) -> Result<PathBuf, CopyError> {
        self.view.log_dir().check_headroom(Claim::Upkeep)?;
        let former = stray::create_for(&self.view)?;
        self.truncate_writer(writer, |log, now| {
            stray::move_segments(log.view(), &former)?;
            log.truncate_fully(at, now)
        })?;
        self.resume_at(writer, at);
        tracing::warn!(
            partition = %self.view.name(), former = %former.display(),
            "the replica is copied anew, because compaction may have made it differ from its leader. The former log stays \
             until the cluster is known to have its records"
        );
        Ok(former)
    }

    /// Notes what rule 2 has to know of batches that are about to be appended.
    pub(super) fn note_copying(&self, writer: &mut Writer, fetched: &FetchedRecords) {
        // Every follower of a mirror's leader gets the same gaps as that leader.
        if fetched.from >= fetched.watermark || writer.replica.leader().is_some() {
            return;
        }
        if self.view.start() == self.view.end() {
            let former =
                writer.fresh_copy.take().filter(|copy| copy.epoch == fetched.epoch).and_then(|copy| copy.former);
            writer.fresh_copy = Some(Box::new(FreshCopy { epoch: fetched.epoch, former }));
        }
        if fetched.first_gap().is_some() {
            writer.log.raise_purged_end(fetched.watermark);
        }
    }

    /// Deletes the former log once its replacement has all committed records. The leader of another epoch may have been
    /// elected uncleanly, so the former log then stays like any other stray log.
    pub(super) fn finish_fresh_copy(&self, writer: &mut Writer, fetched: &FetchedRecords) {
        let finished = writer.fresh_copy.take_if(|_| self.view.end() >= fetched.watermark);
        let Some(former) = finished.filter(|copy| copy.epoch == fetched.epoch).and_then(|copy| copy.former) else {
            return;
        };
        let view = self.view.clone();
        self.offload(move || match stray::delete(view.log_dir().host(), view.name(), &former) {
            Ok(()) => {
                tracing::info!(partition = %view.name(), "the new copy is complete, and the former log is deleted")
            }
            Err(error) => {
                tracing::warn!(path = %former.display(), %error, "a former replica could not be deleted; remove it")
            }
        });
    }
}
