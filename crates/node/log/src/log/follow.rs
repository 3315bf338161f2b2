//! Appending as a follower: batches keep the offsets and epochs that the leader gave them.

use super::Log;
use super::active::Placed;
use super::append::first_of;
use super::roll::Next;
use crate::dir::Claim;
use crate::producers::{Facts, Refusal, changes_cluster};
use ottla_host::WallClock;
use ottla_wire::batch::{BatchError, StoredBatches, StoredHeader, ValidBatch};
use ottla_wire::ids::{LeaderEpoch, Offset};
use smallvec::SmallVec;
use std::io::IoSlice;

/// Why a follower's append failed. The batches before the failed one are in the log.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum FollowError {
    /// The bytes are not valid batches.
    #[error("from the leader: {0}")]
    Batch(#[from] BatchError),
    /// A batch begins before the end of the log, or ends before it begins.
    #[error("from the leader: a batch at {found}, the log ends at {end}")]
    Offset {
        /// Base offset of the batch.
        found: Offset,
        /// End of the log.
        end: Offset,
    },
    /// The log refused the append, or the write failed.
    #[error("{0}")]
    Storage(Refusal),
}

/// Result of a follower's append.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Followed {
    /// Offset after the last record.
    pub end: Offset,
    /// Batches written.
    pub batches: usize,
}

/// Adjacent batches that go into one write.
struct Run {
    /// Their range in the bytes from the leader.
    bytes: std::ops::Range<usize>,
    placed: SmallVec<[Placed; 1]>,
    facts: SmallVec<[(Facts, i64); 1]>,
    epochs: SmallVec<[(LeaderEpoch, i64); 1]>,
    end: i64,
}

impl Log {
    /// Appends the complete batches in `records` with the offsets that the leader assigned. Ignores an incomplete batch
    /// at the end, and all batches from the first one whose leader epoch is above `epoch`.
    pub fn append_as_follower(
        &mut self,
        epoch: LeaderEpoch,
        now: WallClock,
        records: &[u8],
    ) -> Result<Followed, FollowError> {
        self.prepare_append().map_err(FollowError::Storage)?;
        let mut written = 0;
        let mut at = 0;
        let mut run = self.new_run(0);
        for batch in StoredBatches::new(records) {
            if batch.as_ref().is_ok_and(|(header, _)| header.leader_epoch() > epoch) {
                break;
            }
            let checked = batch.map_err(FollowError::from).and_then(|(header, bytes)| {
                check_gap(&header, &records[at + bytes.len()..], run.end)?;
                check_follows(&header, bytes, run.end).map(|facts| (header, bytes, facts))
            });
            let (header, bytes, facts) = match checked {
                Ok(checked) => checked,
                Err(error) => {
                    self.write_run(records, &run)?;
                    return Err(error);
                }
            };
            if changes_cluster(header.leader_epoch(), || self.last_epoch_of(&run)) {
                written += self.write_run(records, &run)?;
                self.producers.forget_idle();
                run = self.new_run(at);
            }
            let position = self.active.as_ref().map_or(0, |active| active.segment.size()) + run.bytes.len() as u64;
            let next = Next {
                position,
                size: bytes.len() as u64,
                last_offset: header.last_offset().0,
                timestamp: header.max_timestamp(),
                first_timestamp: first_of(run.placed.first()),
            };
            if self.active.is_none() || self.must_roll(&next, now) {
                written += self.write_run(records, &run)?;
                // The segment begins where the log ends, even if the batch begins later because the leader has compacted
                // its log. So a start after a power loss can tell that the end of a segment is missing.
                let base = self.end().max(header.last_offset().0.saturating_sub(i64::from(i32::MAX)));
                self.roll_to(base, now).map_err(|error| self.refuse_follower("roll", &error))?;
                run = self.new_run(at);
            }
            self.add_to_run(&mut run, &header, facts);
            at += bytes.len();
        }
        written += self.write_run(records, &run)?;
        self.check();
        Ok(Followed { end: Offset(self.end()), batches: written })
    }

    /// Returns the leader epoch of the batch before the next one.
    fn last_epoch_of(&self, run: &Run) -> Option<LeaderEpoch> {
        run.epochs.last().map(|(epoch, _)| *epoch).or_else(|| self.view.epoch_before(self.view.end()))
    }

    fn new_run(&self, at: usize) -> Run {
        Run { bytes: at..at, placed: SmallVec::new(), facts: SmallVec::new(), epochs: SmallVec::new(), end: self.end() }
    }

    fn add_to_run(&self, run: &mut Run, batch: &StoredHeader<'_>, facts: Option<Facts>) {
        let start = self.active.as_ref().map_or(0, |active| active.segment.size());
        let last_offset = batch.last_offset().0;
        run.placed.push(Placed {
            position: start + run.bytes.len() as u64,
            size: batch.size() as u64,
            last_offset,
            max_timestamp: batch.max_timestamp(),
        });
        let (base, epoch) = (batch.offset().0, batch.leader_epoch());
        if let Some(facts) = facts {
            run.facts.push((facts, base));
        }
        if run.epochs.last().is_none_or(|(last, _)| *last != epoch) {
            run.epochs.push((epoch, base));
        }
        run.bytes.end += batch.size();
        run.end = last_offset + 1;
    }

    fn write_run(&mut self, records: &[u8], run: &Run) -> Result<usize, FollowError> {
        if run.placed.is_empty() {
            return Ok(0);
        }
        let start = run.placed[0].position;
        let size = start + run.bytes.len() as u64;
        let bytes = &records[run.bytes.clone()];
        let mut parts = [IoSlice::new(bytes)];
        let claim = self.claim_of(Claim::Copies, run.placed.len(), &run.facts).map_err(FollowError::Storage)?;
        self.write_batches(claim, &mut parts, start..size).map_err(FollowError::Storage)?;
        for &(epoch, base) in &run.epochs {
            self.update_epoch_at(epoch, base);
        }
        let (batches, end) = (run.placed.len(), run.end);
        self.take_in(run.placed.iter().copied(), end, size);
        self.apply_producers(&run.facts);
        self.snapshot_if_due();
        self.journal_append(start, end, |parts| parts.push(IoSlice::new(bytes)));
        Ok(batches)
    }

    fn refuse_follower(&self, what: &str, error: &std::io::Error) -> FollowError {
        FollowError::Storage(self.refuse(what, error))
    }
}

/// Refuses a batch behind a gap if the batches in `rest` do not follow it. No checksum covers its offset, and a damaged one would
/// make the follower skip records.
pub(super) fn check_gap(header: &StoredHeader<'_>, rest: &[u8], end: i64) -> Result<(), FollowError> {
    if header.offset().0 > end
        && let Ok(next) = StoredHeader::read(rest)
        && next.offset() <= header.last_offset()
    {
        return Err(FollowError::Offset { found: next.offset(), end: header.next_offset() });
    }
    Ok(())
}

/// Checks that a batch is intact and may follow the offset `end`. Returns its producer data if it has a producer.
pub(super) fn check_follows(header: &StoredHeader<'_>, bytes: &[u8], end: i64) -> Result<Option<Facts>, FollowError> {
    let facts = match header {
        StoredHeader::Current(_) => Some(Facts::of_batch(&ValidBatch::trusted(bytes)?, header.max_timestamp())?),
        StoredHeader::Legacy(_) => header.verify(bytes).map(|()| None)?,
    };
    let (base, last) = (header.offset().0, header.last_offset().0);
    if base < end || last < base || last == i64::MAX {
        return Err(FollowError::Offset { found: header.offset(), end: Offset(end) });
    }
    Ok(facts.filter(|facts| facts.producer_id >= 0))
}
