//! What must hold of records, groups and transactions.

use std::collections::{BTreeMap, BTreeSet};

/// A record: whose it is, and which of theirs.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Value {
    pub(super) key: String,
    pub(super) number: u32,
}

/// What the clients were told, and what members have done.
#[derive(Default)]
pub(super) struct Checker {
    acknowledged: BTreeSet<Value>,
    done: BTreeSet<Value>,
    pub(super) failures: u64,
}

impl Checker {
    /// A producer was told that the record is written.
    pub(super) fn acknowledged(&mut self, value: Value) {
        self.acknowledged.insert(value);
    }

    /// A member has finished its work on the record.
    pub(super) fn done(&mut self, value: Value) {
        self.done.insert(value);
    }

    pub(super) fn acknowledgements(&self) -> u64 {
        self.acknowledged.len() as u64
    }

    /// Whether the work on all of these is finished.
    pub(super) fn are_done(&self, records: &[Value]) -> bool {
        records.iter().all(|value| self.done.contains(value))
    }

    /// Compares what a topic holds, each partition in its order, with what was told.
    pub(super) fn check_written(&self, records: &[Value]) {
        let mut last: BTreeMap<&str, u32> = BTreeMap::new();
        for value in records {
            let before = last.insert(&value.key, value.number);
            assert!(before.is_none_or(|before| before < value.number), "{value:?} comes after {before:?}");
        }
        let held: BTreeSet<&Value> = records.iter().collect();
        let lost: Vec<_> = self.acknowledged.iter().filter(|value| !held.contains(value)).collect();
        assert!(lost.is_empty(), "acknowledged and lost: {lost:?}");
    }

    /// Whatever was read has to be handled, because the group does not go back.
    pub(super) fn check_done(&self, records: &[Value]) {
        let skipped: Vec<_> = records.iter().filter(|value| !self.done.contains(value)).collect();
        assert!(skipped.is_empty(), "committed before its work was done: {skipped:?}");
    }
}

/// The records of each key, in their order.
fn by_key(records: &[Value]) -> BTreeMap<&str, Vec<u32>> {
    let mut keys: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
    records.iter().for_each(|value| keys.entry(&value.key).or_default().push(value.number));
    keys
}

/// Copies are what was copied: each record once, in the order of its key, and nothing of an aborted transaction.
pub(super) fn check_copies(records: &[Value], copies: &[Value]) {
    assert_eq!(by_key(copies), by_key(records), "copies differ from what was copied");
}
