//! Appending as a leader: producer checks, offsets, one vectored write for all batches of a group.

use super::Log;
use super::active::Placed;
use super::roll::Next;
use crate::dir::Claim;
use crate::dir::names::FileKind;
use crate::producers::{Completed, Facts, Origin, Refusal, Verdict};
use crate::segment::Tip;
use ottla_host::planted::{self, Bug};
use ottla_host::reserves::Shortage;
use ottla_host::{File, WallClock};
use ottla_wire::batch::{Stamp, ValidBatch};
use ottla_wire::ids::{LeaderEpoch, Offset};
use smallvec::SmallVec;
use std::io::{self, IoSlice};
use std::iter::repeat_n;
use std::ops::Range;
use std::sync::Arc;

/// Maximum number of batches in one vectored write. Each batch has two parts, so a write stays below IOV_MAX (1024).
const GROUP_MAX: usize = 256;

/// A batch to append.
#[derive(Clone, Copy, Debug)]
pub struct Append<'a> {
    /// The validated batch.
    pub batch: ValidBatch<'a>,
    /// Who appends it.
    pub origin: Origin,
}

/// Outcome of appending one batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Appended {
    /// It is in the log.
    Written {
        /// Offset of its first record.
        base_offset: Offset,
        /// Offset of its last record.
        last_offset: Offset,
        /// Wall time of the leader if the topic has LogAppendTime; ms since 1970.
        append_time: Option<i64>,
    },
    /// The log already contained it.
    Duplicate {
        /// Offset of its first record.
        base_offset: Offset,
        /// Offset of its last record.
        last_offset: Offset,
        /// Its largest timestamp, which Kafka returns as the append time of a duplicate; ms since 1970.
        timestamp: i64,
    },
    /// It was not appended.
    Refused(Refusal),
}

impl Appended {
    /// Returns whether the outcome refers to records at or after `offset`.
    fn is_from(&self, offset: i64) -> bool {
        match self {
            Appended::Written { base_offset, .. } | Appended::Duplicate { base_offset, .. } => base_offset.0 >= offset,
            Appended::Refused(_) => false,
        }
    }
}

/// A batch accepted and not written yet.
struct Pending<'a> {
    stamp: Stamp,
    rest: &'a [u8],
    placed: Placed,
    /// Index of its outcome.
    outcome: usize,
}

/// Batches that go into one write.
#[derive(Default)]
struct Group<'a> {
    batches: SmallVec<[Pending<'a>; 1]>,
    /// Producer data of the idempotent batches, with their base offsets.
    facts: SmallVec<[(Facts, i64); 1]>,
    end: i64,
    position: u64,
}

impl Log {
    /// Appends the batches that pass the producer checks, as the leader of `epoch`, and assigns their offsets. Pushes
    /// one outcome per batch to `out`. Up to `GROUP_MAX` batches for the same segment are written by one system call.
    pub fn append<'a>(
        &mut self,
        epoch: LeaderEpoch,
        now: WallClock,
        batches: impl IntoIterator<Item = Append<'a>, IntoIter: ExactSizeIterator>,
        out: &mut Vec<Appended>,
    ) {
        let mut batches = batches.into_iter();
        if let Err(refusal) = self.prepare_append() {
            out.extend(repeat_n(Appended::Refused(refusal), batches.len()));
            return;
        }
        let mut group = self.new_group(batches.len());
        while let Some(append) = batches.next() {
            match self.place(epoch, now, &append, &mut group, out) {
                Ok(outcome) => out.push(outcome),
                Err(refusal @ (Refusal::DiskFull | Refusal::Offline)) => {
                    // Refuse the remaining batches too: a later batch of the same producer may depend on this one.
                    out.extend(repeat_n(Appended::Refused(refusal), 1 + batches.len()));
                    break;
                }
                Err(refusal) => out.push(Appended::Refused(refusal)),
            }
        }
        // If the write fails, the outcomes already contain the refusal.
        let _ = self.write_group(epoch, &group, out);
        self.check();
    }

    /// Returns whether the log refuses all appends: the partition is deleted, the log is closed, or its directory or
    /// journal has failed.
    pub(super) fn takes_nothing(&self) -> bool {
        let has_failed = || self.journal().is_some_and(|journal| journal.has_failed());
        self.is_removed || self.is_closed || self.home().log_dir().is_offline() || has_failed()
    }

    fn new_group<'a>(&self, batches: usize) -> Group<'a> {
        let position = self.active.as_ref().map_or(0, |active| active.segment.size());
        Group { batches: SmallVec::with_capacity(batches), facts: SmallVec::new(), end: self.end(), position }
    }

    /// Checks a batch, assigns its offsets and adds it to the group. If the batch needs a new segment or the group is
    /// full, the group is written first.
    fn place<'a>(
        &mut self,
        epoch: LeaderEpoch,
        now: WallClock,
        append: &Append<'a>,
        group: &mut Group<'a>,
        out: &mut [Appended],
    ) -> Result<Appended, Refusal> {
        let batch = &append.batch;
        let timestamp = if self.config.append_time { now.0 } else { batch.max_timestamp() };
        let facts = self.admit(append, timestamp)?;
        match self.check_producer(&facts, append.origin, &group.facts) {
            Verdict::Accept => {}
            Verdict::Refuse(refusal) => return Err(refusal),
            Verdict::Duplicate(_) if planted::active(Bug::ForgottenDuplicate) => {}
            Verdict::Duplicate(known) => {
                return Ok(Appended::Duplicate {
                    base_offset: Offset(known.first_offset()),
                    last_offset: Offset(known.last_offset),
                    timestamp: known.timestamp,
                });
            }
        }
        if !facts.is_control && self.home().log_dir().lacks_room() {
            // The batch is refused before it begins a segment, or joins the write of a marker.
            self.home().log_dir().admit(self.home().claim, batch.size() as u64).map_err(|_| Refusal::DiskFull)?;
        }
        let delta = i64::from(batch.last_offset_delta());
        group.end.checked_add(delta + 1).ok_or(Refusal::OffsetOutOfOrder)?;
        let must_roll = self.must_roll(
            &Next {
                position: group.position,
                size: batch.size() as u64,
                last_offset: group.end + delta,
                timestamp,
                first_timestamp: first_of(group.batches.first().map(|batch| &batch.placed)),
            },
            now,
        );
        if must_roll || group.batches.len() >= GROUP_MAX {
            let full = std::mem::replace(group, self.new_group(0));
            self.write_group(epoch, &full, out)?;
            *group = self.new_group(1);
        }
        if must_roll || self.active.is_none() {
            self.roll_to(group.end, now).map_err(|error| self.refuse("roll", &error))?;
            group.position = 0;
        }
        let base = group.end;
        let append_time = self.config.append_time.then_some(now.0);
        let stamp = match append_time {
            Some(now) => batch.stamp_append_time(Offset(base), epoch, now),
            None => batch.stamp(Offset(base), epoch),
        };
        let size = batch.size() as u64;
        let placed = Placed { position: group.position, size, last_offset: base + delta, max_timestamp: timestamp };
        group.batches.push(Pending { rest: batch.rest_after(&stamp), stamp, placed, outcome: out.len() });
        if facts.producer_id >= 0 {
            group.facts.push((facts, base));
        }
        group.end += delta + 1;
        group.position += size;
        Ok(Appended::Written { base_offset: Offset(base), last_offset: Offset(base + delta), append_time })
    }

    /// Checks a batch against its producer's state. A batch that seems out of order may repeat one that only the log has.
    fn check_producer(&mut self, facts: &Facts, origin: Origin, pending: &[(Facts, i64)]) -> Verdict {
        if let Some(verdict) = origin.is_client().then(|| self.check_forgotten(facts)).flatten() {
            return verdict;
        }
        let verdict = self.producers.check(facts, origin, pending);
        if verdict == Verdict::Accept && origin.is_client() && self.lacks_memory_for(facts.producer_id) {
            return Verdict::Refuse(Refusal::TooManyProducers);
        }
        if !matches!(verdict, Verdict::Refuse(Refusal::OutOfOrderSequence { .. })) {
            return verdict;
        }
        self.recall_batches(facts);
        self.producers.check(facts, origin, pending)
    }

    /// Returns whether a producer needs a new state, for which there is no room. Forgetting another one could double its retry.
    fn lacks_memory_for(&self, producer_id: i64) -> bool {
        producer_id >= 0
            && self.producer_count.is_scarce()
            && self.home().claim == Claim::Records
            && self.producers.get(producer_id).is_none()
            && !self.producer_count.admits(producer_id)
    }

    fn admit(&self, append: &Append<'_>, timestamp: i64) -> Result<Facts, Refusal> {
        let size = append.batch.size();
        if append.origin.is_client() && size > self.config.message_bytes_max as usize {
            return Err(Refusal::MessageTooLarge);
        }
        if size > self.config.segment_bytes as usize {
            return Err(Refusal::LargerThanSegment);
        }
        Facts::of_batch(&append.batch, timestamp).map_err(|_| Refusal::Damaged)
    }

    /// Writes a group, then updates the indexes, the readers' view and the producer state. If the write fails, the
    /// outcomes of the group become refusals.
    fn write_group(&mut self, epoch: LeaderEpoch, group: &Group<'_>, out: &mut [Appended]) -> Result<(), Refusal> {
        let Some(first) = group.batches.first() else { return Ok(()) };
        let (start, base) = (first.placed.position, self.end());
        let mut parts = SmallVec::<[_; 8]>::with_capacity(2 * group.batches.len());
        for batch in &group.batches {
            parts.push(IoSlice::new(batch.stamp.bytes()));
            parts.push(IoSlice::new(batch.rest));
        }
        if planted::active(Bug::ReorderedAppend) {
            parts.rotate_left(2);
        }
        let claim = self.claim_of(Claim::Records, group.batches.len(), &group.facts);
        if let Err(refusal) = claim.and_then(|claim| self.write_batches(claim, &mut parts, start..group.position)) {
            // The duplicates of batches in this group are not in the log either.
            for outcome in out[first.outcome..].iter_mut().filter(|outcome| outcome.is_from(base)) {
                *outcome = Appended::Refused(refusal);
            }
            return Err(refusal);
        }
        self.home().log_dir().appends().add(group.position - start);
        self.update_epoch_at(epoch, base);
        let placed = group.batches.iter().map(|batch| batch.placed);
        self.take_in(placed, group.end, group.position);
        self.apply_producers(&group.facts);
        self.snapshot_if_due();
        // The batches are published before they are journalled: a reader that sees the new journalled end must be able
        // to read up to it.
        self.journal_append(start, group.end, |parts| {
            for batch in &group.batches {
                parts.push(IoSlice::new(batch.stamp.bytes()));
                parts.push(IoSlice::new(batch.rest));
            }
        });
        Ok(())
    }

    /// Returns the claim of a write of `batches`, which is at least `least`. `facts` are those of the batches with a producer.
    pub(super) fn claim_of(&self, least: Claim, batches: usize, facts: &[(Facts, i64)]) -> Result<Claim, Refusal> {
        let markers = facts.iter().filter(|(facts, _)| facts.is_control).count();
        if markers > 0 {
            // Once an abort marker is written, its entry in the transaction index must not fail.
            self.home()
                .log_dir()
                .check_spares(Claim::Upkeep)
                .map_err(|error| self.refuse("append a marker", &error))?;
        }
        Ok(self.home().claim.max(if markers == batches { Claim::Coordination } else { least }))
    }

    /// Writes batches to `range` of the active segment. After a refusal the file is as before, so a retry doubles nothing.
    pub(super) fn write_batches(
        &mut self,
        claim: Claim,
        parts: &mut [IoSlice<'_>],
        range: Range<u64>,
    ) -> Result<(), Refusal> {
        self.home().log_dir().admit(claim, range.end - range.start).map_err(|_| Refusal::DiskFull)?;
        self.write_parts(claim, parts, range.start).map_err(|error| self.refuse("append", &error))
    }

    /// Writes all parts to the active segment at position `start`. If a write fails, the file is truncated to its
    /// previous length.
    fn write_parts(&mut self, claim: Claim, mut parts: &mut [IoSlice<'_>], start: u64) -> io::Result<()> {
        let home = self.view.home();
        let Some(active) = &self.active else { return Err(io::ErrorKind::NotFound.into()) };
        let file = active.segment.create_log_file(home)?;
        // The first append to a segment creates its files. The index files are still empty, but Kafka's tools fail on a
        // segment without them.
        if start == 0 {
            self.entries.change();
            active.segment.create_index_file(home, FileKind::OffsetIndex)?;
            active.segment.create_index_file(home, FileKind::TimeIndex)?;
        }
        let mut at = start;
        let error = loop {
            if parts.is_empty() {
                return Ok(());
            }
            match home.log_dir().spares.retry(claim, || file.write_at(parts, at)) {
                Ok(0) => break io::ErrorKind::WriteZero.into(),
                Ok(_) if planted::active(Bug::IgnoredShortWrite) => return Ok(()),
                Ok(written) => {
                    at += written as u64;
                    IoSlice::advance_slices(&mut parts, written);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => break error,
            }
        };
        self.cut_back(file, start);
        Err(error)
    }

    /// Truncates the file after a partial write. If that fails, the content of the file is unknown, so the log
    /// directory goes offline.
    fn cut_back(&self, file: Arc<dyn File>, len: u64) {
        if let Err(error) = self.shorten_file(file, len) {
            self.home().log_dir().fail("truncate after a failed append", &error);
        }
    }

    /// Adds written batches to the indexes and publishes the new log end to readers.
    pub(super) fn take_in(&mut self, batches: impl Iterator<Item = Placed>, end: i64, size: u64) {
        let interval = u64::from(self.config.index_interval_bytes);
        let Some(active) = &mut self.active else { return };
        for placed in batches {
            active.index(&placed, interval);
        }
        let relative = (end - active.segment.base()) as u32;
        active.segment.publish(Tip { end: relative, size: size as u32 });
        if active.tail_is_full()
            && let Err(error) = active.store_tail(self.view.home())
        {
            // The entries stay in memory, and the next append tries again.
            tracing::warn!(partition = %self.view.name(), %error, "index entries not written");
        }
        self.view.set_end(end);
        if self.journal().is_none() {
            self.view.all_journalled();
        }
    }

    /// Updates the producer state with written batches.
    pub(super) fn apply_producers(&mut self, facts: &[(Facts, i64)]) {
        let mut transactions = false;
        for (facts, base) in facts {
            transactions |= facts.is_transactional;
            if let Some(completed) = self.producers.apply(facts, *base)
                && completed.aborted
            {
                self.note_aborted(&completed);
            }
        }
        self.count_producers();
        if transactions {
            self.view.set_unstable(self.producers.first_unstable());
        }
    }

    fn note_aborted(&mut self, completed: &Completed) {
        let entry = self.producers.index_entry(completed);
        let Some(active) = &self.active else { return };
        // The first entry creates the transaction index file.
        self.entries.change();
        if let Err(error) = active.segment.add_aborted(self.home(), entry) {
            // Without this entry, read_committed consumers would see aborted records.
            self.home().log_dir().fail("write transaction index", &error);
        }
    }

    /// Records the first offset of a leader epoch in memory. The file of leader epochs is written before a producer
    /// snapshot or the recovery point moves past this offset. After a crash, both Ottla and Kafka replay the batches
    /// above those points, and each batch header contains its leader epoch.
    pub(super) fn update_epoch_at(&mut self, epoch: LeaderEpoch, base: i64) {
        if self.view.latest_epoch() != Some(epoch) {
            self.update_epochs(|epochs| epochs.assign(epoch, Offset(base)));
        }
    }

    /// Converts a write error to a refusal. After a shortage, only the append is refused; any other error takes the
    /// log directory offline.
    pub(super) fn refuse(&self, what: &str, error: &io::Error) -> Refusal {
        match Shortage::of(error) {
            Some(Shortage::Space) => {
                tracing::warn!(partition = %self.view.name(), %error, what, "disk full, append refused; check its space, inodes and quotas");
                self.home().log_dir().has_no_room();
            }
            Some(Shortage::Descriptors) => {
                tracing::warn!(partition = %self.view.name(), %error, what, "append refused; raise the limit of open files");
            }
            None => {
                self.home().log_dir().fail(&format!("{what} in {}", self.view.name()), error);
                return Refusal::Offline;
            }
        }
        Refusal::DiskFull
    }
}

/// Returns the timestamp of the segment's first batch if that batch is the first one not written yet.
pub(super) fn first_of(unwritten: Option<&Placed>) -> Option<i64> {
    unwritten.filter(|placed| placed.position == 0).map(|placed| placed.max_timestamp)
}
