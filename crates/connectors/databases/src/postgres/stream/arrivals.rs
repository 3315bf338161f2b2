//! Keeps each key unique in the topic of a table whose key is `DEFERRABLE`.
//!
//! Two rows of such a table can have one key until their transaction ends. `SET id = id + 1` logs that the row 1 gets the
//! key 2, and only then that the row 2 leaves that key. Whoever applies these changes by key loses a row.
//! So a row that gets a key is held until the commit, and a held row that leaves its key again is never published there.
//! The log must have whole old rows, which tell two rows with one key apart.
//!
//! A restart reads the interrupted transaction from its start, so it holds and releases the same rows in the same order.

use crate::changes::{Change, Operation, Row, TableId};
use ottla_connector::Value;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// Beyond so many bytes the oldest rows are released early, because a transaction can be larger than the memory.
const HELD_BYTES_MAX: usize = 64 << 20;
/// The memory of a held row, beside its values.
const ENTRY_BYTES: usize = 256;

type RowDigest = [u8; 32];

#[derive(Default)]
pub(super) struct HeldArrivals {
    /// The inserts of the held rows, by the number of their arrival.
    rows: BTreeMap<u64, (RowDigest, Change)>,
    numbers: BTreeSet<(RowDigest, u64)>,
    arrivals: u64,
    bytes: usize,
    has_overflowed: bool,
    released: VecDeque<Change>,
}

impl HeldArrivals {
    /// Returns the part of a change that can be published at once.
    pub(super) fn admit(&mut self, mut change: Change) -> Option<Change> {
        let table = change.table.clone();
        let is_held = change.before.as_ref().is_some_and(|row| self.forget(digest(&table.id, row)));
        let mut key = table.key.iter().chain(&table.message_key);
        if let (false, Some(before), Some(after)) = (is_held, &change.before, &change.after)
            && key.all(|at| before[*at] == after[*at])
        {
            return Some(change);
        }
        if let Some(row) = change.after.take() {
            let digest = digest(&table.id, &row);
            let unavailable = std::mem::take(&mut change.unavailable);
            let insert = Change { table, operation: Operation::Create, before: None, after: Some(row), unavailable };
            self.hold(digest, insert);
        }
        (!is_held && change.before.is_some()).then_some(Change { operation: Operation::Delete, ..change })
    }

    /// Returns the next row whose key is its own.
    pub(super) fn next_released(&mut self) -> Option<Change> {
        self.released.pop_front()
    }

    /// Releases all rows at the end of their transaction.
    pub(super) fn release_all(&mut self) {
        let held = std::mem::take(self);
        self.released = held.released.into_iter().chain(held.rows.into_values().map(|(_, insert)| insert)).collect();
    }

    /// Releases the rows of an altered table. PostgreSQL alters no table with a pending check of its key.
    pub(super) fn release_table(&mut self, table: &TableId) {
        let inserts = self.take_table(table);
        self.released.extend(inserts);
    }

    /// Removes the rows of a table.
    pub(super) fn take_table(&mut self, table: &TableId) -> Vec<Change> {
        let rows = self.rows.iter().filter(|(_, (_, insert))| insert.table.id == *table);
        let numbers = Vec::from_iter(rows.map(|(number, _)| *number));
        numbers.into_iter().filter_map(|number| self.take(number)).collect()
    }

    fn hold(&mut self, digest: RowDigest, insert: Change) {
        self.arrivals += 1;
        self.bytes += bytes(&insert);
        self.numbers.insert((digest, self.arrivals));
        self.rows.insert(self.arrivals, (digest, insert));
        while self.bytes > HELD_BYTES_MAX
            && let Some(oldest) = self.rows.keys().next().copied().and_then(|number| self.take(number))
        {
            if !std::mem::replace(&mut self.has_overflowed, true) {
                tracing::warn!(
                    table = %oldest.table.id,
                    "a transaction gives deferrable keys to more than 64 MiB of rows; if two rows had one key meanwhile, \
                     the topic can lack one of them until a snapshot copies the table"
                );
            }
            self.released.push_back(oldest);
        }
    }

    /// Returns whether a row with these values was held.
    fn forget(&mut self, digest: RowDigest) -> bool {
        let found = self.numbers.range((digest, 0)..=(digest, u64::MAX)).next().copied();
        found.and_then(|(_, number)| self.take(number)).is_some()
    }

    fn take(&mut self, number: u64) -> Option<Change> {
        let (digest, insert) = self.rows.remove(&number)?;
        self.numbers.remove(&(digest, number));
        self.bytes -= bytes(&insert);
        Some(insert)
    }
}

/// As text, a NaN equals itself.
fn digest(table: &TableId, row: &Row) -> RowDigest {
    Sha256::digest(format!("{table:?}{row:?}")).into()
}

fn bytes(insert: &Change) -> usize {
    ENTRY_BYTES + insert.after.iter().flatten().map(Value::size).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::Table;
    use std::sync::Arc;

    /// A row is its key and its value.
    type Pair = [i32; 2];

    fn apply(topic: &mut BTreeMap<i64, i64>, change: Change) {
        let pair = |row: Row| [0, 1].map(|at| row[at].as_i64().unwrap());
        if let Some([key, value]) = change.before.map(pair) {
            assert_eq!(topic.remove(&key), Some(value), "the change removes another row");
        }
        if let Some([key, value]) = change.after.map(pair) {
            assert_eq!(topic.insert(key, value), None, "the change overwrites another row");
        }
    }

    /// Runs a transaction on the rows 0 and 1. Each step deletes, inserts or updates one of three rows.
    fn check(table: &Arc<Table>, steps: [usize; 4]) {
        let mut rows: [Option<Pair>; 3] = [Some([0, 0]), Some([1, 1]), None];
        let (mut held, mut published) = (HeldArrivals::default(), Vec::new());
        for step in steps {
            let (at, key) = (step % 3, (step / 3) as i32);
            let after = (key < 3).then(|| [key, rows[at].map_or(0, |[_, value]| 1 - value)]);
            let [before, after] = [std::mem::replace(&mut rows[at], after), after];
            let [before, after] = [before, after].map(|row| row.map(|row| row.map(Value::Int32).to_vec()));
            let change =
                Change { table: table.clone(), operation: Operation::Update, before, after, unavailable: vec![] };
            published.extend(held.admit(change));
        }
        let mut expected = BTreeMap::new();
        if rows.iter().flatten().all(|[key, value]| expected.insert(i64::from(*key), i64::from(*value)).is_none()) {
            held.release_all();
            let mut topic = BTreeMap::from([(0, 0), (1, 1)]);
            published.into_iter().chain(held.released).for_each(|change| apply(&mut topic, change));
            assert_eq!(topic, expected, "{steps:?}");
        }
    }

    #[test]
    fn every_short_transaction_keeps_keys_unique_and_ends_with_the_rows_of_the_table() {
        let table = Arc::new(Table { id: TableId::new("s", "t"), columns: vec![], key: vec![0], message_key: vec![] });
        for number in 0..12_usize.pow(4) {
            check(&table, [0, 1, 2, 3].map(|at| number / 12_usize.pow(at) % 12));
        }
    }
}
