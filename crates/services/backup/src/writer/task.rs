//! The copy of one partition up to an offset, as numbers: where it fetches, and what a response means.
//!
//! Nothing is copied under a new leader epoch before the source has shown that it continues the history. Its batch before
//! our end must be our last one. If that batch is gone, its epoch must not end earlier (KIP-320).

use super::cut::TransactionWatch;
use crate::format::pack::{Chunk, Stretch};
use crate::format::role::Role;
use crate::format::state::{Cursor, Fingerprint};
use bytes::Bytes;
use ottla_client::TopicPartition;
use ottla_wire::batch::{StoredBatches, StoredHeader};
use serde::{Deserialize, Serialize};

/// What one writer is to copy of a partition.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Task {
    pub(super) topic: String,
    pub(super) topic_id: String,
    pub(super) partition: i32,
    pub(super) leader: i32,
    pub(super) epoch: i32,
    pub(super) is_compacted: bool,
    /// The copy is older than `delete.retention.ms`, so compaction may have removed tombstones and markers that it lacks.
    pub(super) is_stale: bool,
    pub(super) target: i64,
    pub(super) cursor: Cursor,
    /// Compaction has removed records in favour of later ones, so the target was raised to include those.
    pub(super) is_raised: bool,
    /// It has begun a new history, which it does only once.
    pub(super) is_renewed: bool,
    pub(super) phase: Phase,
    /// None if the transactions of the partition have no part in the point's cut.
    pub(super) watch: Option<TransactionWatch>,
}

/// How far a task has come.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) enum Phase {
    /// It fetches the last batch of the copy again.
    Comparing,
    Copying,
    #[default]
    Done,
    /// The source lacks the offset at which the copy ends. Its log start tells why.
    OutOfRange,
    /// The source has lost records that the copy has.
    Truncated,
    /// The copy has to begin anew, or deleted keys would return.
    MissedTombstones,
    /// The login may not read the topic.
    Forbidden,
    Failed(String),
}

/// The response for a partition, without an error.
pub(super) struct Fetched {
    pub(super) batches: Bytes,
    pub(super) watermark: i64,
    /// No partition of the response has a batch, so no size limit has held one back here (KIP-74).
    pub(super) is_final: bool,
}

impl Task {
    /// Chooses the first phase.
    pub(super) fn begin(&mut self) {
        let cursor = &self.cursor;
        self.phase = if cursor.checked_epoch != Some(self.epoch) && cursor.last.is_some() {
            Phase::Comparing
        } else if cursor.end == self.target {
            Phase::Done
        } else {
            // A target below the end may come from a former leader. Only the fetch, which names the epoch, decides.
            Phase::Copying
        };
    }

    pub(super) fn is_open(&self) -> bool {
        matches!(self.phase, Phase::Comparing | Phase::Copying)
    }

    pub(super) fn is_broken(&self) -> bool {
        matches!(self.phase, Phase::OutOfRange | Phase::Truncated | Phase::MissedTombstones)
    }

    pub(super) fn place(&self) -> TopicPartition {
        TopicPartition::new(&self.topic, self.partition)
    }

    pub(super) fn fetch_offset(&self) -> i64 {
        self.cursor.end - i64::from(self.phase == Phase::Comparing)
    }

    /// Returns the epoch that the source is to check, or -1.
    pub(super) fn last_epoch(&self) -> i32 {
        self.cursor.last.filter(|_| self.phase == Phase::Copying).map_or(-1, |last| last.epoch)
    }

    pub(super) fn out_of_range(&mut self) {
        self.phase = if self.phase == Phase::Comparing { Phase::Copying } else { Phase::OutOfRange };
    }

    /// Takes in a response, and returns the batches to store.
    pub(super) fn fetched(&mut self, fetched: &Fetched) -> Option<Chunk> {
        let first = StoredBatches::new(&fetched.batches).next();
        if self.phase == Phase::Comparing {
            self.phase = match first {
                Some(Ok((header, _))) if self.is_contradicted_by(&header) => Phase::Truncated,
                None if !fetched.is_final => Phase::Comparing,
                Some(_) | None => Phase::Copying,
            };
            return None;
        }
        self.cursor.checked_epoch = Some(self.epoch);
        if first.is_none() && fetched.is_final && self.cursor.end < self.target {
            let is_empty_tail = self.is_compacted && fetched.batches.is_empty() && fetched.watermark >= self.target;
            self.phase = match is_empty_tail {
                true if self.is_stale => Phase::MissedTombstones,
                true => Phase::Done,
                false => Phase::Failed(format!("its leader sends no records at offset {}", self.cursor.end)),
            };
            return None;
        }
        let chunk = self.take(fetched);
        if self.phase == Phase::Copying && self.cursor.end >= self.target {
            self.phase = Phase::Done;
        }
        chunk
    }

    fn is_contradicted_by(&self, theirs: &StoredHeader<'_>) -> bool {
        let Some(ours) = self.cursor.last.filter(|_| theirs.offset().0 < self.cursor.end) else { return false };
        let other = fingerprint(theirs);
        theirs.next_offset().0 != self.cursor.end
            || other.epoch != ours.epoch
            || other.crc.zip(ours.crc).is_some_and(|(other, ours)| other != ours)
    }

    fn take(&mut self, fetched: &Fetched) -> Option<Chunk> {
        let from = self.cursor.end;
        let mut oldest_ms = i64::MAX;
        let mut size = 0;
        for batch in StoredBatches::new(&fetched.batches) {
            if self.cursor.end >= self.target {
                break;
            }
            let Some((header, bytes)) = batch.ok().filter(|(header, bytes)| header.verify(bytes).is_ok()) else {
                self.phase = Phase::Failed(format!("its leader sends a damaged batch at offset {}", self.cursor.end));
                break;
            };
            if let Err(phase) = self.advance(&header, bytes, fetched.watermark) {
                self.phase = phase;
                break;
            }
            oldest_ms =
                Some(header.max_timestamp()).filter(|time| *time >= 0).map_or(oldest_ms, |time| time.min(oldest_ms));
            size += bytes.len();
        }
        let stretch = Stretch { history: self.cursor.history, from, end: self.cursor.end, oldest_ms };
        (size > 0).then(|| Chunk { stretch, batches: fetched.batches.slice(..size) })
    }

    fn advance(&mut self, header: &StoredHeader<'_>, bytes: &[u8], watermark: i64) -> Result<(), Phase> {
        let cursor = &mut self.cursor;
        // Only a log start can lie inside a batch.
        if header.next_offset().0 <= cursor.end || (header.offset().0 < cursor.end && cursor.last.is_some()) {
            return Err(Phase::Truncated);
        }
        if let StoredHeader::Current(batch) = header
            && (batch.base_offset().0 > cursor.end || batch.record_count() <= batch.last_offset_delta())
        {
            if self.is_stale {
                return Err(Phase::MissedTombstones);
            }
            self.is_raised |= watermark > self.target;
            self.target = self.target.max(watermark);
        }
        if let (StoredHeader::Current(batch), Some(watch)) = (header, &mut self.watch) {
            watch.observe(batch, bytes);
        }
        if self.is_compacted && cursor.role.is_none() {
            cursor.role = Role::of_batch(bytes);
        }
        cursor.end = header.next_offset().0;
        cursor.last = Some(fingerprint(header));
        cursor.bytes += bytes.len() as u64;
        Ok(())
    }
}

fn fingerprint(header: &StoredHeader<'_>) -> Fingerprint {
    let crc = match header {
        StoredHeader::Current(batch) => (batch.record_count() > batch.last_offset_delta()
            && batch.delete_horizon_ms().is_none())
        .then(|| batch.crc()),
        StoredHeader::Legacy(_) => None,
    };
    Fingerprint { epoch: header.leader_epoch().0, crc }
}

#[cfg(test)]
mod tests {
    use super::{Fetched, Phase, Task};
    use ottla_wire::batch::{BatchBuilder, NewRecord};
    use ottla_wire::ids::Offset;

    /// Returns a response of a log that ends at 10. Each word, such as `3a`, is a batch with its offset and its value.
    fn response(words: &str) -> Fetched {
        let batch = |word: &str| {
            let mut batch = BatchBuilder::new(Offset(word[..1].parse().unwrap()));
            batch.append(&NewRecord { timestamp: 1, key: None, value: Some(word.as_bytes()), headers: &[] }).unwrap();
            batch.finish()
        };
        Fetched { batches: words.split_whitespace().flat_map(batch).collect(), watermark: 10, is_final: true }
    }

    fn after(mut task: Task, words: &str) -> Task {
        task.begin();
        task.fetched(&response(words));
        task
    }

    fn two_copied() -> Task {
        after(Task { target: 2, is_compacted: true, ..Task::default() }, "0a 1b 2c")
    }

    #[test]
    fn copy_ends_at_its_target() {
        assert_eq!(two_copied().cursor.end, 2);
        assert_eq!(two_copied().phase, Phase::Done);
    }

    #[test]
    fn new_leader_must_have_the_last_batch() {
        let phase = |words| after(Task { epoch: 1, ..two_copied() }, words).phase;
        assert_eq!(["1b", "1x", "5f"].map(phase), [Phase::Copying, Phase::Truncated, Phase::Copying]);
    }

    #[test]
    fn record_that_compaction_has_removed_brings_its_successor_into_the_point() {
        let task = after(Task { target: 4, ..two_copied() }, "3d 4e");
        assert!(task.is_raised && task.is_open());
        assert_eq!(task.target, 10);
    }

    #[test]
    fn stale_copy_begins_anew_only_if_compaction_has_removed_something() {
        let phase = |words| after(Task { target: 4, is_stale: true, ..two_copied() }, words).phase;
        assert_eq!(["2c 3d", "3d", ""].map(phase), [Phase::Done, Phase::MissedTombstones, Phase::MissedTombstones]);
    }

    #[test]
    fn empty_response_skips_no_offset() {
        let task = after(Task { target: 4, ..two_copied() }, "");
        assert_eq!(task.phase, Phase::Done);
        assert_eq!(task.cursor.end, 2);
        assert!(matches!(after(Task { is_compacted: false, ..task }, "").phase, Phase::Failed(_)));
    }
}
