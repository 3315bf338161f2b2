//! Makes every tombstone and transaction marker reach each replica that has the records which it ends.
//!
//! Compaction *purges* both after `delete.retention.ms`. A replica that missed one would keep a deleted key, show an aborted
//! record, or never end a transaction. Two rules prevent that, and neither depends on a clock.
//!
//! 1. No replica purges while an assigned replica is outside the ISR. Members of the ISR have all that can be compacted.
//! 2. A follower appends past a gap that compaction has left only if the leader has purged nothing that the follower needs.
//!    Otherwise it copies the partition anew. It needs everything from the gap on, unless it is a [`FirstCopy`].
//!
//! Rule 2 covers leaders that lack rule 1, and disks from old snapshots. It loses no acknowledged record: the gap is below the
//! high watermark, so this follower is neither in sync nor eligible to lead.

use super::queue::Writer;
use super::{CopyError, FetchedRecords, Partition};
use crate::state::Assignment;
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_log::EPOCH_JUMP;
use ottla_log::log::FirstCopy;
use ottla_wire::batch::{StoredBatches, StoredHeader};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use parking_lot::Mutex;
use std::io;
use std::ops::Range;

/// The replicas outside the ISR, each with the time since which this broker knows that. Lock order: a leaf.
pub(super) type Absences = Mutex<Vec<(BrokerId, Monotonic)>>;

/// The leader that a first copy has last compared itself with.
#[derive(Clone, Copy)]
pub(super) struct MetLeader {
    epoch: LeaderEpoch,
    /// Whether it has all that the copy needs. It keeps that by rule 1.
    serves_copy: bool,
}

/// What a follower does with its leader's batches.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CatchUpStep {
    /// Call [`Partition::append_fetched`].
    Append,
    /// Append if the leader has purged nothing from this offset on. Otherwise call [`Partition::copy_anew`].
    ProveGap(Offset),
    /// The leader's table of epochs does not prove the log's last records. Ask again with the [`LeaderTail`].
    ReadTail,
    /// The leader has a batch of another epoch in place of the log's last one. Call [`Partition::copy_anew`], even for a new
    /// replica: the leader has counted this fetch, and may add the replica to the ISR.
    CopyBeside,
    /// Call [`Partition::meet_leader`], and fetch again.
    MeetLeader,
    /// Call [`Partition::extend_copy`].
    ExtendCopy,
}

/// The leader's first batch from the follower's last offset on.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LeaderTail {
    /// It has not been requested.
    Unread,
    /// The request has failed with a retriable error. A mirrored tail has no other proof, so only its read is repeated.
    Failed,
    /// The leader shows no batch there, or refuses the request for good.
    Missing,
    /// The batch has this leader epoch.
    InEpoch(LeaderEpoch),
}

impl FetchedRecords {
    /// Returns the ranges of committed offsets in which the batches may lack a record.
    fn gaps(&self) -> impl Iterator<Item = Range<Offset>> {
        let mut next = self.from;
        let batches = StoredBatches::new(&self.batches).map_while(Result::ok);
        let spans =
            batches.map(move |(header, bytes)| (std::mem::replace(&mut next, header.next_offset()), header, bytes));
        spans
            .take_while(|(from, ..)| *from < self.watermark)
            .filter(|(from, header, _)| match header {
                StoredHeader::Current(header) => header.next_offset() > from.plus(header.record_count().into()),
                StoredHeader::Legacy(_) => header.offset() > *from,
            })
            // The append stops at a damaged batch.
            .take_while(|(_, header, bytes)| header.verify(bytes).is_ok())
            .map(|(from, header, _)| from..header.next_offset().min(self.watermark))
    }

    /// Records the gaps in the log before the batches are appended, because this replica may lead later.
    pub(super) fn announce_gaps(&self, writer: &mut Writer) -> io::Result<()> {
        // Every follower of a mirror's leader gets the same gaps as that leader.
        if self.from >= self.watermark || writer.replica.leader().is_some() {
            return Ok(());
        }
        self.gaps().last().map_or(Ok(()), |gap| writer.log.expect_gaps(gap.end))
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
        if writer.replica.leader().is_some() {
            writer.end_first_copy();
        }
    }

    /// Compares a mirrored tail with the leader's, and applies rule 2.
    pub async fn catch_up_step(&self, fetched: &FetchedRecords, tail: LeaderTail) -> CatchUpStep {
        let is_caught_up = fetched.from >= fetched.watermark && fetched.from == self.view.end();
        let ends_mirrored_epoch = self.ends_mirrored_epoch(fetched);
        if is_caught_up && !ends_mirrored_epoch {
            return CatchUpStep::Append;
        }
        let decide = |writer: &mut Writer| {
            if ends_mirrored_epoch
                && writer.log.may_have_gaps()
                && writer.new_copy.is_none()
                && let Some(step) = self.compare_mirrored_tail(tail)
            {
                return step;
            }
            let is_first_copy = writer.log.first_copy().is_some() || self.view.start() == self.view.end();
            match writer.met_leader.filter(|met| met.epoch == fetched.epoch) {
                _ if is_caught_up => CatchUpStep::Append,
                _ if writer.new_copy.is_some() => CatchUpStep::ExtendCopy,
                _ if !writer.log.config().compact || planted::active(Bug::UnprovenGap) => CatchUpStep::Append,
                Some(met) if met.serves_copy => CatchUpStep::Append,
                None if is_first_copy => CatchUpStep::MeetLeader,
                Some(_) | None => self.step_over_gaps(fetched, tail),
            }
        };
        self.queue.when_free(self, decide).await
    }

    /// Returns what a compacted log must prove before it takes `fetched`.
    ///
    /// The leader's next epoch may seem to begin at the end of an uncommitted tail, and have begun earlier, in a gap. So the
    /// leader must have the log's last batch, or know exactly where that batch's epoch ends. A leader that has copied compacted
    /// records does not know, and its purged end covers them.
    fn step_over_gaps(&self, fetched: &FetchedRecords, tail: LeaderTail) -> CatchUpStep {
        let leader_has_tail = self.view.latest_epoch().is_some_and(|last| tail == LeaderTail::InEpoch(last));
        if leader_has_tail || !self.has_unproven_tail(fetched) {
            fetched.gaps().next().map_or(CatchUpStep::Append, |gap| CatchUpStep::ProveGap(gap.start))
        } else if tail == LeaderTail::Unread {
            CatchUpStep::ReadTail
        } else {
            CatchUpStep::ProveGap(self.watermark())
        }
    }

    /// Returns whether only the leader's table of epochs vouches for the records above this log's high watermark. A response
    /// without batches, as from a throttled leader, would commit them too.
    fn has_unproven_tail(&self, fetched: &FetchedRecords) -> bool {
        self.watermark() < fetched.from
            && fetched.from < fetched.watermark
            && StoredHeader::read(&fetched.batches)
                .ok()
                .is_none_or(|first| Some(first.leader_epoch()) > self.view.latest_epoch())
    }

    /// Returns whether the log's last batch is a mirrored one, and `fetched` begins a later epoch.
    fn ends_mirrored_epoch(&self, fetched: &FetchedRecords) -> bool {
        self.view.latest_epoch().is_some_and(|last| {
            // Leader epochs stay this far above the source's, also for a replica that returns after the mirror has stopped.
            fetched.epoch.0 - last.0 >= EPOCH_JUMP / 2
                && self.view.start() < self.view.end()
                && StoredHeader::read(&fetched.batches).is_ok_and(|next| last < next.leader_epoch())
        })
    }

    /// Returns a step if the log's last records may be ones that a mirror's leader has removed, although they were committed.
    ///
    /// That leader sees an epoch of its source begin at the first batch that compaction has left. Its table then counts the gap
    /// before that batch, with the removed records, to the epoch before. So only the last batch itself can prove them. If the
    /// leader shows another, a recovery has removed it, or compaction has and the follower lacks committed records. In neither
    /// case does the partition rely on it.
    fn compare_mirrored_tail(&self, tail: LeaderTail) -> Option<CatchUpStep> {
        match tail {
            LeaderTail::Unread | LeaderTail::Failed => Some(CatchUpStep::ReadTail),
            LeaderTail::InEpoch(epoch) if Some(epoch) != self.view.latest_epoch() => Some(CatchUpStep::CopyBeside),
            LeaderTail::InEpoch(_) | LeaderTail::Missing => None,
        }
    }

    /// Begins or continues a first copy under the leader that has sent `fetched`, and has purged and cleaned up to these offsets.
    ///
    /// # Errors
    /// Why the copy has not met this leader.
    pub async fn meet_leader(
        &self,
        fetched: &FetchedRecords,
        purged: Option<Offset>,
        cleaned: Offset,
    ) -> Result<(), CopyError> {
        let meet = |writer: &mut Writer| {
            self.check_follows(writer, fetched.epoch)?;
            let end = self.view.end();
            let shared = if self.view.start() == end {
                Some(cleaned)
            } else {
                // A committed record stays until it is superseded, so its marker can be anywhere.
                let awaits_marker = writer.log.producers().any(|producer| producer.open_transaction.is_some());
                let is_served = |copy: &FirstCopy| {
                    let needed_from = if awaits_marker { end } else { end.max(copy.cleaned) };
                    purged.is_some_and(|purged| purged <= needed_from) || planted::active(Bug::MixedFirstCopy)
                };
                let copy = writer.log.first_copy().ok_or(CopyError::Changed)?;
                is_served(&copy).then_some(cleaned.min(copy.cleaned))
            };
            let copy = FirstCopy { cleaned: shared.unwrap_or(Offset(0)), goal: fetched.watermark };
            writer.log.set_first_copy(copy).map_err(CopyError::NewCopy)?;
            writer.met_leader = Some(MetLeader { epoch: fetched.epoch, serves_copy: shared.is_some() });
            Ok(())
        };
        self.queue.when_free(self, meet).await
    }
}

impl Writer {
    /// Ends a first copy that has reached the leader's `watermark`. Otherwise it keeps the goal of the copy ahead of the log.
    pub(super) fn advance_first_copy(&mut self, watermark: Offset) -> io::Result<()> {
        let Some(copy) = self.log.first_copy() else { return Ok(()) };
        let end = self.log.view().end();
        if end >= watermark {
            self.end_first_copy();
        } else if end >= copy.goal {
            self.log.set_first_copy(FirstCopy { goal: watermark, ..copy })?;
        }
        Ok(())
    }

    pub(super) fn end_first_copy(&mut self) {
        self.met_leader = None;
        self.log.end_first_copy();
    }
}
