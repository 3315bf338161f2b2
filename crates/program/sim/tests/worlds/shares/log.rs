//! The partition's log, which all leaders share.

use ottla_share::{BatchFacts, RecordFacts, Source};
use ottla_sim::Random;
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::collections::BTreeMap;
use std::ops::Range;

const KEYS: u64 = 5;

#[derive(Clone, Copy, Debug)]
pub(super) struct Record {
    pub(super) key: Option<u8>,
    pub(super) timestamp: i64,
}

#[derive(Default)]
pub(super) struct Log {
    pub(super) start: Offset,
    pub(super) end: Offset,
    batches: Vec<BatchFacts>,
    /// The records that members may get: neither aborted, nor compacted, nor deleted.
    pub(super) records: BTreeMap<Offset, Record>,
    current: Range<Offset>,
    /// Where each leader epoch begins.
    epochs: BTreeMap<i32, Offset>,
}

/// Returns the offsets of a range.
pub(super) fn each(offsets: &Range<Offset>) -> impl Iterator<Item = Offset> + use<> {
    (offsets.start.0..offsets.end.0).map(Offset)
}

impl Log {
    /// Appends a batch whose timestamps lie around `wall`.
    pub(super) fn append(&mut self, random: &mut Random, wall: i64) {
        let offsets = self.end..self.end.plus(1 + random.below(6) as i64);
        let is_void = random.chance(80_000);
        for offset in each(&offsets).filter(|_| !is_void) {
            let key = Some(random.below(KEYS + 1) as u8).filter(|key| *key > 0);
            self.records.insert(offset, Record { key, timestamp: wall - 200 + random.below(600) as i64 });
        }
        self.end = offsets.end;
        self.batches.push(BatchFacts { offsets, bytes: 100, is_void, is_control: false });
    }

    /// Appends a batch with one record that is due.
    pub(super) fn append_keyed(&mut self, key: u8) {
        let offsets = self.end..self.end.plus(1);
        self.records.insert(self.end, Record { key: Some(key), timestamp: 0 });
        self.end = offsets.end;
        self.batches.push(BatchFacts { offsets, bytes: 100, is_void: false, is_control: false });
    }

    pub(super) fn begin_epoch(&mut self, epoch: i32) {
        self.epochs.insert(epoch, self.end);
    }

    /// Returns where the first later epoch than `newest` begins, or else the end.
    pub(super) fn end_of(&self, newest: Option<LeaderEpoch>) -> Offset {
        newest.and_then(|newest| self.epochs.range(newest.0 + 1..).next()).map_or(self.end, |(_, start)| *start)
    }

    /// Loses some of the last batches, and returns the new end.
    pub(super) fn truncate(&mut self, random: &mut Random) -> Offset {
        for _ in 0..=random.below(15) {
            if self.batches.pop_if(|batch| batch.offsets.start >= self.start).is_some() {
                self.end = self.batches.last().map_or(self.start, |batch| batch.offsets.end.max(self.start));
            }
        }
        self.records.retain(|offset, _| *offset < self.end);
        self.epochs.retain(|_, start| *start < self.end);
        self.end
    }

    /// Removes a batch or one of its records. The last batch stays, as in a log's active segment.
    pub(super) fn compact(&mut self, random: &mut Random) {
        if self.batches.len() < 2 {
            return;
        }
        let index = random.index(self.batches.len() - 1);
        if random.coin() {
            let gone = self.batches.remove(index).offsets;
            self.records.retain(|offset, _| !gone.contains(offset));
        } else {
            self.records.remove(&self.batches[index].offsets.start);
        }
    }

    /// Moves the log start, also into the middle of a batch.
    pub(super) fn trim(&mut self, random: &mut Random) {
        self.start = self.start.plus(random.below(8) as i64).min(self.end);
        self.records = self.records.split_off(&self.start);
    }

    pub(super) fn is_aborted(&self, offset: Offset) -> bool {
        self.batches.iter().any(|batch| batch.is_void && batch.offsets.contains(&offset))
    }
}

impl Source for Log {
    fn start(&self) -> Offset {
        self.start
    }

    fn seek(&mut self, offset: Offset) -> Option<BatchFacts> {
        assert!(offset >= self.start, "offset {offset} is read although it is deleted");
        let batch = self.batches.get(self.batches.partition_point(|batch| batch.offsets.end <= offset))?;
        self.current = batch.offsets.clone();
        Some(batch.clone())
    }

    fn read_records(&mut self, out: &mut Vec<RecordFacts>) -> bool {
        for (offset, record) in self.records.range(self.current.clone()) {
            out.push(RecordFacts::new(*offset, record.key.as_ref().map(std::slice::from_ref), record.timestamp));
        }
        true
    }

    fn keep(&mut self) {}
}
