//! What was written to the log, and what compaction may take from it.

use std::collections::BTreeMap;

/// A record that users wrote. Values are unique, None is a tombstone.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Record {
    pub(super) key: u8,
    pub(super) value: Option<u32>,
}

#[derive(Clone, Debug)]
pub(super) enum Content {
    Records(Vec<Record>),
    /// The marker of a transaction.
    End {
        committed: bool,
    },
}

/// A batch in the log.
#[derive(Clone, Debug)]
pub(super) struct Batch {
    pub(super) base: i64,
    pub(super) producer: Option<i64>,
    /// When it was written, ms since 1970.
    pub(super) at: i64,
    pub(super) content: Content,
    /// As it was sent, so that it can be sent again.
    pub(super) bytes: Vec<u8>,
}

impl Batch {
    pub(super) fn count(&self) -> i64 {
        match &self.content {
            Content::Records(records) => records.len() as i64,
            Content::End { .. } => 1,
        }
    }

    pub(super) fn end(&self) -> i64 {
        self.base + self.count()
    }

    fn records(&self) -> impl Iterator<Item = (i64, Record)> + '_ {
        let records = match &self.content {
            Content::Records(records) => records.as_slice(),
            Content::End { .. } => &[],
        };
        (self.base..).zip(records.iter().copied())
    }
}

/// Producers from this id on write in transactions.
pub(super) const FIRST_TRANSACTIONAL: i64 = 3;

/// What a reader finds in the log.
#[derive(Default)]
pub(super) struct Found {
    pub(super) all: BTreeMap<i64, Record>,
    /// Without the records of aborted transactions.
    pub(super) committed: BTreeMap<i64, Record>,
}

/// Everything that was written, and what compactions have done so far.
#[derive(Default)]
pub(super) struct Model {
    pub(super) batches: Vec<Batch>,
    /// No compaction has changed anything from here on.
    pub(super) reached: i64,
    /// Earliest time at which a compaction may have begun the retention of a tombstone, by offset.
    met: BTreeMap<i64, i64>,
    /// Latest time at which it has begun.
    begun: BTreeMap<i64, i64>,
}

impl Model {
    pub(super) fn end(&self) -> i64 {
        self.batches.last().map_or(0, Batch::end)
    }

    /// Open transactions: the first offset of each producer's.
    pub(super) fn open(&self) -> BTreeMap<i64, i64> {
        let mut open = BTreeMap::new();
        for batch in &self.batches {
            let Some(producer) = batch.producer.filter(|producer| *producer >= FIRST_TRANSACTIONAL) else { continue };
            match batch.content {
                Content::Records(_) => drop(open.entry(producer).or_insert(batch.base)),
                Content::End { .. } => drop(open.remove(&producer)),
            }
        }
        open
    }

    /// The last stable offset.
    pub(super) fn stable(&self) -> i64 {
        self.open().into_values().min().unwrap_or_else(|| self.end())
    }

    /// Last batch of records of a producer.
    pub(super) fn last_of(&self, producer: i64) -> Option<&Batch> {
        let is_last = |batch: &&Batch| batch.producer == Some(producer) && matches!(batch.content, Content::Records(_));
        self.batches.iter().rfind(is_last)
    }

    /// Sequence number of a producer's next record.
    pub(super) fn next_sequence(&self, producer: i64) -> i32 {
        let own = self.batches.iter().filter(|batch| batch.producer == Some(producer));
        own.map(|batch| batch.records().count() as i32).sum()
    }

    /// A crash has taken everything from `end` on.
    pub(super) fn truncate(&mut self, end: i64) {
        self.batches.retain(|batch| batch.base < end);
        assert_eq!(self.end(), end, "a log ends with a whole batch");
        self.met.split_off(&end);
        self.begun.split_off(&end);
    }

    /// A compaction begins that leaves everything from `upto` on as it is.
    pub(super) fn compaction_begins(&mut self, upto: i64, now: i64) {
        self.reached = self.reached.max(upto);
        for offset in self.tombstones() {
            self.met.entry(offset).or_insert(now);
        }
    }

    /// A compaction that began at `now` has come to `cleaned`: tombstones whose retention was over by then must be gone.
    pub(super) fn compaction_ends(&mut self, cleaned: i64, now: i64, retention_ms: i64, found: &Found) {
        for offset in self.tombstones().into_iter().filter(|offset| *offset < cleaned) {
            let begun = *self.begun.entry(offset).or_insert(now);
            let is_over = begun + retention_ms <= now;
            assert!(!is_over || !found.all.contains_key(&offset), "the tombstone at {offset} outlives its retention");
        }
        let mut last: BTreeMap<u8, i64> = BTreeMap::new();
        for (offset, record) in found.committed.range(..cleaned) {
            let before = last.insert(record.key, *offset);
            assert_eq!(before, None, "key {} is there twice, again at {offset}", record.key);
        }
    }

    fn tombstones(&self) -> Vec<i64> {
        let records = self.batches.iter().flat_map(Batch::records);
        records.filter(|(_, record)| record.value.is_none()).map(|(offset, _)| offset).collect()
    }

    /// Compares what a reader finds from `start` on with what was written.
    pub(super) fn check(&self, found: &Found, start: i64, now: i64, retention_ms: i64) {
        let all: BTreeMap<i64, Record> = self.batches.iter().flat_map(Batch::records).collect();
        for (offset, record) in &found.all {
            assert_eq!(all.get(offset), Some(record), "the record at {offset} has changed");
        }
        let (stable, committed) = (self.stable(), self.committed());
        for (offset, record) in all.range(start.max(stable.min(self.reached))..) {
            assert!(found.all.contains_key(offset), "{record:?} at {offset} is gone, and was not to be compacted");
        }
        for (offset, record) in found.committed.range(..stable) {
            assert!(committed.contains_key(offset), "{record:?} at {offset} is of an aborted transaction");
        }
        let newest: BTreeMap<u8, i64> =
            committed.range(start..).map(|(offset, record)| (record.key, *offset)).collect();
        for (key, offset) in newest {
            let is_over = self.met.get(&offset).is_some_and(|met| met + retention_ms <= now);
            if committed[&offset].value.is_none() && is_over && !found.committed.contains_key(&offset) {
                let older = found.committed.range(..offset).find(|(_, record)| record.key == key);
                assert_eq!(older, None, "key {key} was deleted at {offset}");
            } else {
                assert!(found.committed.contains_key(&offset), "the newest record of key {key} at {offset} is gone");
            }
        }
    }

    /// Records below the last stable offset that count.
    fn committed(&self) -> BTreeMap<i64, Record> {
        let (mut committed, mut open) = (BTreeMap::new(), BTreeMap::<i64, Vec<(i64, Record)>>::new());
        for batch in &self.batches {
            match (&batch.content, batch.producer) {
                (Content::End { committed: is_committed }, Some(producer)) => {
                    let ended = open.remove(&producer).unwrap_or_default();
                    committed.extend(ended.into_iter().filter(|_| *is_committed));
                }
                (Content::Records(_), Some(producer)) if producer >= FIRST_TRANSACTIONAL => {
                    open.entry(producer).or_default().extend(batch.records());
                }
                (Content::Records(_) | Content::End { .. }, _) => committed.extend(batch.records()),
            }
        }
        committed.split_off(&self.stable());
        committed
    }
}
