//! The expected content of the log: its batches, the state of its producers, the aborted transactions and the last
//! stable offset.

use crate::log::Log;
use ottla_wire::batch::{BatchHeader, ControlKind, ValidBatch};
use ottla_wire::ids::{LeaderEpoch, Offset};
use std::collections::BTreeMap;

/// A batch that was written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Batch {
    /// Number of its first record, -1 for a marker.
    pub(super) number: i64,
    pub(super) count: i64,
    /// Producer, -1 for none.
    pub(super) id: i64,
    pub(super) epoch: i16,
    /// Sequence number of its first record.
    pub(super) first: i32,
    pub(super) transactional: bool,
    /// Whether the transaction that it ends is aborted.
    pub(super) ends: Option<bool>,
    pub(super) leader_epoch: LeaderEpoch,
}

impl Batch {
    /// Returns a batch without a producer.
    pub(super) fn plain(number: i64, count: i64) -> Batch {
        let leader_epoch = LeaderEpoch::UNKNOWN;
        Batch { number, count, id: -1, epoch: -1, first: -1, transactional: false, ends: None, leader_epoch }
    }

    /// Reads a batch of the log.
    pub(super) fn read(bytes: &[u8]) -> Batch {
        let batch = ValidBatch::trusted(bytes).unwrap();
        let header = BatchHeader::read(bytes).unwrap();
        let mut scratch = Vec::new();
        let record = batch.records(&mut scratch, 1 << 20).unwrap().next().unwrap().unwrap();
        let is_control = header.is_control();
        let number = || String::from_utf8_lossy(record.value.unwrap()).split(' ').nth(1).unwrap().parse().unwrap();
        Batch {
            number: if is_control { -1 } else { number() },
            count: i64::from(header.last_offset_delta()) + 1,
            id: header.producer_id().0,
            epoch: header.producer_epoch().0,
            first: header.base_sequence(),
            transactional: header.is_transactional() && !is_control,
            ends: is_control.then(|| matches!(ControlKind::parse(record.key), Ok(ControlKind::Abort))),
            leader_epoch: header.leader_epoch(),
        }
    }
}

/// Expected outcome of appending a producer's batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Expected {
    Written,
    /// It was written at this offset.
    Duplicate(i64),
    /// It was written at this offset, but its segment is deleted, so the producer state may have lost that at a restart.
    DuplicateOrGap(i64),
    Gap,
    /// The state of the producer was removed together with old records.
    Anything,
}

/// A transaction: producer and first offset.
type Open = BTreeMap<i64, i64>;

/// The expected state of the log.
pub(super) struct Model {
    pub(super) start: i64,
    pub(super) end: i64,
    /// Batches by base offset, including those before the log start.
    pub(super) batches: BTreeMap<i64, Batch>,
    pub(super) next_number: i64,
    pub(super) synced: i64,
    pub(super) checkpointed_start: i64,
    pub(super) epoch: LeaderEpoch,
    /// Whether all records survive a power loss.
    pub(super) is_durable: bool,
    /// Added to the ids of producers.
    pub(super) generation: i64,
    /// False after a power loss, which may restore leader epochs that a truncation had removed.
    knows_terms: bool,
    /// False after a power loss that may have changed records before the log start, because these cannot be read.
    knows_transactions: bool,
}

impl Model {
    pub(super) fn new(is_durable: bool) -> Model {
        Model {
            start: 0,
            end: 0,
            batches: BTreeMap::new(),
            next_number: 0,
            synced: 0,
            checkpointed_start: 0,
            epoch: LeaderEpoch(1),
            is_durable,
            generation: 0,
            knows_terms: true,
            knows_transactions: true,
        }
    }

    /// Adds a batch that was written at `base`.
    pub(super) fn push(&mut self, base: Offset, batch: Batch) {
        assert!(base.0 >= self.end, "{base} is before {}", self.end);
        self.end = base.0 + batch.count;
        self.batches.insert(base.0, Batch { leader_epoch: self.epoch, ..batch });
    }

    /// Removes the batches that extend past `at`. The log ends at `end` then.
    pub(super) fn truncate(&mut self, at: i64, end: i64) {
        self.batches.retain(|base, batch| base + batch.count <= at);
        let least = self.batches.last_key_value().map_or(0, |(base, batch)| base + batch.count);
        assert!(end >= least, "{end} is before {least}");
        self.end = end;
        self.synced = self.synced.min(end);
        self.start = self.start.min(end);
    }

    /// Adopts the content of the log after a power loss. Synced records are still there. As in Kafka, any earlier
    /// records may follow them, including records whose truncation was not synced.
    pub(super) fn take_found(&mut self, start: i64, end: i64, found: Vec<(i64, Batch)>) {
        self.batches.split_off(&self.synced);
        if start > self.synced {
            // The producers of the records before the log start are unknown.
            self.generation += 10;
            self.knows_transactions = false;
        }
        self.batches.extend(found);
        self.end = end;
        self.synced = self.synced.min(end);
        self.knows_terms = false;
    }

    fn of(&self, id: i64) -> impl DoubleEndedIterator<Item = (i64, &Batch)> {
        self.batches.iter().filter(move |(_, batch)| batch.id == id).map(|(base, batch)| (*base, batch))
    }

    /// Epoch and last sequence number of a producer.
    pub(super) fn last_of(&self, id: i64) -> (i16, i32) {
        let mut known = (0, -1);
        for (_, batch) in self.of(id) {
            if batch.epoch != known.0 {
                known = (batch.epoch, -1);
            }
            if batch.ends.is_none() {
                known.1 = batch.first + batch.count as i32 - 1;
            }
        }
        known
    }

    /// Returns whether the log must know the complete state of a producer: the producer is new, or its last records
    /// still exist.
    pub(super) fn is_certain(&self, log: &Log, id: i64) -> bool {
        let last = self.of(id).rfind(|(_, batch)| batch.ends.is_none());
        last.or(self.of(id).next_back()).is_none_or(|(base, batch)| base + batch.count > first_base(log))
    }

    /// Returns the expected outcome of appending three records with sequence numbers from `first` on.
    pub(super) fn expect(&self, log: &Log, id: i64, epoch: i16, first: i32) -> Expected {
        if !self.is_certain(log, id) {
            return Expected::Anything;
        }
        let (known, last) = self.last_of(id);
        let data: Vec<_> = self.of(id).filter(|(_, batch)| batch.ends.is_none() && batch.epoch == known).collect();
        if self.of(id).next().is_none() || (epoch != known && first == 0) || (epoch == known && first == last + 1) {
            return Expected::Written;
        }
        let repeated = |(_, batch): &&(i64, &Batch)| epoch == known && (batch.first, batch.count) == (first, 3);
        match data.iter().rev().take(5).find(repeated) {
            Some((base, batch)) if batch.first + 2 == last || *base >= first_base(log) => Expected::Duplicate(*base),
            Some((base, _)) => Expected::DuplicateOrGap(*base),
            None => Expected::Gap,
        }
    }

    /// Returns the open transactions, and the aborted ones as producer, first offset and offset of the marker.
    fn transactions(&self) -> (Open, Vec<(i64, i64, i64)>) {
        let (mut open, mut aborted) = (Open::new(), Vec::new());
        for (base, batch) in &self.batches {
            if batch.transactional {
                open.entry(batch.id).or_insert(*base);
            }
            if let Some(aborts) = batch.ends
                && let Some(first) = open.remove(&batch.id)
                && aborts
            {
                aborted.push((batch.id, first, *base));
            }
        }
        (open, aborted)
    }

    /// Asserts that the log has the expected state. `found` are its batches from the log start on.
    pub(super) fn check(&self, log: &Log, found: &[(i64, Batch)]) {
        let view = log.view();
        assert_eq!((view.start().0, view.end().0), (self.start, self.end));
        let readable = self.batches.iter().filter(|(base, batch)| *base + batch.count > self.start);
        let expected: Vec<_> = readable.map(|(base, batch)| (*base, *batch)).collect();
        assert!(found == expected, "found {found:?} and not {expected:?}");
        if self.is_durable {
            assert_eq!(view.journalled_end(), view.end());
        }
        for (base, batch) in expected.iter().filter(|_| self.knows_terms) {
            let known = view.epoch_of(Offset(*base).max(view.start()));
            assert_eq!(known, Some(batch.leader_epoch), "at {base} of {:?}", view.epochs());
        }
        if self.knows_transactions {
            self.check_transactions(log);
        }
    }

    fn check_transactions(&self, log: &Log) {
        let (view, first_base) = (log.view(), first_base(log));
        let (open, aborted) = self.transactions();
        if open.values().all(|first| *first >= first_base) {
            let stable = open.values().copied().min().unwrap_or(self.end).max(self.start);
            assert_eq!(view.stable(view.end()).0, stable, "{open:?}");
        }
        let listed = view.aborted_transactions(view.start(), view.end()).unwrap();
        let mut listed = listed.iter().map(|entry| (entry.producer_id.0, entry.first_offset.0, entry.last_offset.0));
        let mut next = listed.next();
        for known in aborted.iter().filter(|(_, _, marker)| *marker >= self.start) {
            // The beginning of the transaction may have been removed, and with it the state of its producer.
            let is_whole = known.1 >= first_base;
            match next {
                Some(entry) if entry == *known || (!is_whole && (entry.0, entry.2) == (known.0, known.2)) => {
                    next = listed.next();
                }
                _ => assert!(!is_whole, "{known:?} is not listed, {next:?} is"),
            }
        }
        assert_eq!(next, None, "of {aborted:?}");
    }
}

/// Returns the base offset of the first segment.
fn first_base(log: &Log) -> i64 {
    log.view().segments().first().map_or(log.view().start().0, |first| first.base())
}
