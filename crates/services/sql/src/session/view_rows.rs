//! Reads the present rows of a view from its topic, within a fixed memory.
//!
//! A partition is read backwards, so the first record of each key is its row, and `LIMIT` ends the read early. Only a digest of each
//! key is kept. If those exceed their memory, some are dropped, and a further pass reads the keys that have such digests.
//!
//! Only the view writes its topic. So equal keys have equal bytes and the same partition, as compaction demands too.

use crate::bare::FetchedRecord;
use crate::budget::QueryBudget;
use crate::error::SqlError;
use crate::finite::{EarlyEnd, Flow, ReadEvent};
use ottla_streams::Headers;
use std::collections::{HashSet, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::ops::Range;

/// The digests are divided by their first bits. A pass gives up one such shard at a time.
const SHARDS: usize = 256;
/// The memory of a slot of a hash set, and of the empty slots that belong to it.
const SLOT_BYTES: usize = 20;
/// The records of a range wait in memory until the range has been read. Ranges grow and shrink to about this size.
const RANGE_BYTES: usize = 2 << 20;
const FIRST_RANGE_OFFSETS: i64 = 16_384;

/// Passes the records of some offsets to its argument, in the order of the log.
type RangeReader<'a> = &'a dyn Fn(Range<i64>, &mut dyn FnMut(FetchedRecord<'_>)) -> Flow;

/// The read of one partition.
pub(super) struct ViewPartition<'a> {
    pub(super) topic: &'a str,
    pub(super) partition: i32,
    pub(super) offsets: Range<i64>,
    pub(super) read: RangeReader<'a>,
    pub(super) budget: &'a QueryBudget,
}

/// The keys that the present pass has met.
struct SeenKeys {
    /// Two random keys give a digest of 128 bits, which no producer can make collide.
    hashers: [RandomState; 2],
    /// The shards of this pass, from `first` on.
    shards: Vec<HashSet<u128, foldhash::fast::RandomState>>,
    first: usize,
    /// For each shard, the offset from which on an earlier pass has returned its rows.
    returned_from: [i64; SHARDS],
    bytes: usize,
}

struct WaitingRecord {
    digest: u128,
    offset: i64,
    timestamp: i64,
    /// The key, and then the value.
    bytes: Vec<u8>,
    key_bytes: usize,
    is_deletion: bool,
    headers: Headers,
}

impl ViewPartition<'_> {
    /// Passes the last record of each key to `take`, unless that is a deletion.
    pub(super) fn run(&self, take: &mut dyn FnMut(ReadEvent<'_>) -> Flow) -> Flow {
        let mut seen = SeenKeys::new();
        while seen.first < SHARDS {
            seen.shards.resize_with(SHARDS - seen.first, HashSet::default);
            let flow = self.pass(&mut seen, take);
            self.budget.release(seen.end_pass());
            flow?;
        }
        Ok(())
    }

    fn pass(&self, seen: &mut SeenKeys, take: &mut dyn FnMut(ReadEvent<'_>) -> Flow) -> Flow {
        let Range { start, mut end } = self.offsets;
        let mut count = FIRST_RANGE_OFFSETS;
        while start < end {
            take(ReadEvent::Fetching(self.share(seen, end)))?;
            let range = start.max(end - count)..end;
            let (records, covered, bytes) = self.last_records(range, seen)?;
            for record in records.iter().rev() {
                if self.is_row(record, seen)? {
                    take(ReadEvent::Record(record.view(self, &mut [None; 2])))?;
                }
            }
            count = (end - covered).saturating_mul(if bytes < RANGE_BYTES { 2 } else { 1 });
            end = covered;
        }
        Ok(())
    }

    /// Returns the records of unseen keys at the end of a range, the offset from which on they are complete, and the bytes of the range.
    fn last_records(
        &self,
        range: Range<i64>,
        seen: &SeenKeys,
    ) -> Result<(VecDeque<WaitingRecord>, i64, usize), EarlyEnd> {
        let mut records = VecDeque::new();
        let mut covered = range.start;
        let mut held_bytes = 0;
        let mut read_bytes = 0;
        let held_bytes_max = (4 * RANGE_BYTES).min(self.budget.bytes_max() / 8);
        (self.read)(range, &mut |record| {
            let Some(key) = record.key else { return };
            read_bytes += key.len() + record.value.map_or(0, <[u8]>::len);
            let Some(digest) = seen.digest_if_new(key) else { return };
            let waiting = WaitingRecord::of(record, digest);
            held_bytes += waiting.memory();
            records.push_back(waiting);
            while held_bytes > held_bytes_max
                && records.len() > 1
                && let Some(dropped) = records.pop_front()
            {
                held_bytes -= dropped.memory();
                covered = dropped.offset + 1;
            }
        })?;
        self.budget.admit(held_bytes)?;
        Ok((records, covered, read_bytes.max(held_bytes / 2)))
    }

    /// Notes the key of a record, and returns whether the record is a row that has not been returned yet.
    fn is_row(&self, record: &WaitingRecord, seen: &mut SeenKeys) -> Result<bool, SqlError> {
        let before = seen.bytes;
        let is_row = seen.insert(record.digest, record.offset) && !record.is_deletion;
        if seen.bytes > before {
            // The other operators of the query get the rest.
            seen.shrink_to(self.budget.bytes_max() / 2, record.offset);
            self.budget.release(before);
            self.budget.hold(seen.bytes)?;
        }
        Ok(is_row)
    }

    fn share(&self, seen: &SeenKeys, end: i64) -> f64 {
        let of_pass = (self.offsets.end - end) as f64 / (self.offsets.end - self.offsets.start) as f64;
        (seen.first as f64 + of_pass * seen.shards.len() as f64) / SHARDS as f64
    }
}

fn shard_of(digest: u128) -> usize {
    usize::from(digest.to_be_bytes()[0])
}

impl SeenKeys {
    fn new() -> SeenKeys {
        let hashers = [RandomState::new(), RandomState::new()];
        SeenKeys { hashers, shards: Vec::new(), first: 0, returned_from: [i64::MAX; SHARDS], bytes: 0 }
    }

    /// Returns None if the key has been seen, or belongs to another pass.
    fn digest_if_new(&self, key: &[u8]) -> Option<u128> {
        let high = u128::from(self.hashers[0].hash_one(key)) << 64;
        let shard = self.shards.get(shard_of(high).checked_sub(self.first)?)?;
        Some(high | u128::from(self.hashers[1].hash_one(key))).filter(|digest| !shard.contains(digest))
    }

    /// Returns whether this pass has to return the record.
    fn insert(&mut self, digest: u128, offset: i64) -> bool {
        let Some(shard) = self.shards.get_mut(shard_of(digest) - self.first) else { return false };
        let capacity = shard.capacity();
        let is_new = shard.insert(digest);
        self.bytes += (shard.capacity() - capacity) * SLOT_BYTES;
        is_new && offset < self.returned_from[shard_of(digest)]
    }

    /// Leaves shards to a later pass. Their records from `offset` on have been handled.
    fn shrink_to(&mut self, bytes_max: usize, offset: i64) {
        while self.bytes > bytes_max
            && self.shards.len() > 1
            && let Some(shard) = self.shards.pop()
        {
            self.bytes -= shard.capacity() * SLOT_BYTES;
            let returned_from = &mut self.returned_from[self.first + self.shards.len()];
            *returned_from = offset.min(*returned_from);
        }
    }

    /// Returns the bytes that it frees.
    fn end_pass(&mut self) -> usize {
        self.first += std::mem::take(&mut self.shards).len();
        std::mem::take(&mut self.bytes)
    }
}

impl WaitingRecord {
    fn of(record: FetchedRecord<'_>, digest: u128) -> WaitingRecord {
        let key = record.key.unwrap_or_default();
        WaitingRecord {
            digest,
            offset: record.offset,
            timestamp: record.timestamp,
            bytes: [key, record.value.unwrap_or_default()].concat(),
            key_bytes: key.len(),
            is_deletion: record.value.is_none(),
            headers: record.headers.clone(),
        }
    }

    fn memory(&self) -> usize {
        size_of::<WaitingRecord>() + self.bytes.len()
    }

    /// `parts` is the room for its key and its value.
    fn view<'a>(&'a self, of: &'a ViewPartition<'_>, parts: &'a mut [Option<&'a [u8]>; 2]) -> FetchedRecord<'a> {
        *parts = <[&[u8]; 2]>::from(self.bytes.split_at(self.key_bytes)).map(Some);
        let [key, value] = parts;
        let WaitingRecord { offset, timestamp, ref headers, .. } = *self;
        FetchedRecord { topic: of.topic, partition: of.partition, offset, timestamp, key, value, headers }
    }
}

#[cfg(test)]
mod tests;
