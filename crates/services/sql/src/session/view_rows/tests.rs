use super::ViewPartition;
use crate::bare::FetchedRecord;
use crate::budget::QueryBudget;
use crate::finite::{EarlyEnd, Flow, ReadEvent};
use ottla_streams::Headers;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::ops::Range;

/// Memory that no test exceeds. `usize::MAX` would overflow the count that all queries of the process share.
const AMPLE_BYTES: usize = 1 << 30;

/// A partition in memory. A record without a value is a deletion.
#[derive(Default)]
struct ViewLog {
    records: BTreeMap<i64, (u32, Option<Vec<u8>>)>,
    records_read: Cell<usize>,
}

impl ViewLog {
    /// Changes and deletes `keys` keys in a scattered order. Offsets have gaps, as after compaction.
    fn of(records: u32, keys: u32, value_bytes: usize) -> ViewLog {
        let record =
            |at: u32| (at.wrapping_mul(2_654_435_761) % keys, (!at.is_multiple_of(7)).then(|| vec![0; value_bytes]));
        ViewLog { records: (0..records).map(|at| (3 * i64::from(at), record(at))).collect(), ..ViewLog::default() }
    }

    fn read(&self, offsets: Range<i64>, take: &mut dyn FnMut(FetchedRecord<'_>)) -> Flow {
        for (offset, (key, value)) in self.records.range(offsets) {
            self.records_read.set(self.records_read.get() + 1);
            let (key, value) = (&Some(&key.to_be_bytes()[..]), &value.as_deref());
            take(FetchedRecord {
                topic: "v",
                partition: 0,
                offset: *offset,
                timestamp: 0,
                key,
                value,
                headers: &Headers::default(),
            });
        }
        Ok(())
    }

    /// Returns the offsets of at most `limit` rows, sorted.
    fn rows(&self, memory_bytes: usize, limit: usize) -> Vec<i64> {
        let (budget, mut rows) = (QueryBudget::new(memory_bytes, None), Vec::new());
        let offsets = 0..self.records.last_key_value().map_or(0, |(last, _)| last + 1);
        let partition = ViewPartition {
            topic: "v",
            partition: 0,
            offsets,
            read: &|range, take| self.read(range, take),
            budget: &budget,
        };
        let flow = partition.run(&mut |event| {
            if let ReadEvent::Record(record) = event {
                rows.push(record.offset);
            }
            if rows.len() == limit { Err(EarlyEnd::Enough) } else { Ok(()) }
        });
        assert!(matches!(flow, Ok(()) | Err(EarlyEnd::Enough)));
        assert!(budget.admit(memory_bytes).is_ok(), "all memory is released");
        rows.sort_unstable();
        rows
    }

    fn wanted(&self) -> Vec<i64> {
        let last = BTreeMap::from_iter(
            self.records.iter().map(|(offset, (key, value))| (key, value.as_ref().map(|_| *offset))),
        );
        let mut rows = Vec::from_iter(last.into_values().flatten());
        rows.sort_unstable();
        rows
    }
}

#[test]
fn each_key_has_its_last_record_unless_that_is_a_deletion() {
    for log in [ViewLog::default(), ViewLog::of(30_000, 500, 4), ViewLog::of(40, 30, 1 << 20)] {
        assert_eq!(log.rows(AMPLE_BYTES, usize::MAX), log.wanted());
    }
}

#[test]
fn keys_beyond_the_memory_are_read_by_further_passes() {
    let log = ViewLog::of(200_000, 150_001, 4);
    assert_eq!(log.rows(2 << 20, usize::MAX), log.wanted());
    assert!(log.records_read.get() > 2 * log.records.len());
}

#[test]
fn limit_reads_only_the_end_of_the_topic() {
    let log = ViewLog::of(100_000, 100_000, 4);
    assert_eq!(log.rows(AMPLE_BYTES, 10).len(), 10);
    assert!(log.records_read.get() < 10_000);
}
