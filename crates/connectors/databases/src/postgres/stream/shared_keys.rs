//! Publishes a row again when another row has left its key.
//!
//! With a `DEFERRABLE` key, two rows can have one key until their transaction ends. `SET id = id + 1` logs that the row 1
//! gets the key 2, and only then that the row 2 leaves that key. Whoever applies these changes by key loses the first row.
//! So each change is published as it is, and a create for the row that still has the key follows it.
//! The log must have whole old rows, which tell two rows with one key apart. It never shows a row that stays unchanged.
//!
//! A restart reads the interrupted transaction from its start, so it finds the same rows again.

use crate::changes::{Change, Operation, Row, Table, TableId};
use ottla_connector::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Beyond so many bytes the oldest rows are forgotten, because a transaction can be larger than the memory.
const BYTES_MAX: usize = 64 << 20;
/// The memory of a remembered row, beside its values.
const ENTRY_BYTES: usize = 256;

/// The rows that the open transaction has written, in tables whose rows can share a key.
#[derive(Default)]
pub(super) struct WrittenRows {
    /// The creates for the rows, by the number of their write.
    creates: BTreeMap<u64, Change>,
    /// The key and the number of each row.
    keys: BTreeSet<(String, u64)>,
    writes: u64,
    bytes: usize,
    has_overflowed: bool,
}

impl WrittenRows {
    /// Notes a change. Returns the create that must follow it.
    pub(super) fn note(&mut self, change: &Change) -> Option<Change> {
        let table = &change.table;
        let old = change.before.as_ref().map(|row| key(table, row));
        let new = change.after.as_ref().map(|row| key(table, row));
        // As text, a NaN equals itself.
        let is_old = |number: &u64| format!("{:?}", self.creates[number].after) == format!("{:?}", change.before);
        let outdated = old.as_deref().and_then(|key| self.numbers(key).find(is_old));
        outdated.into_iter().for_each(|number| self.forget(number));
        let staying = old.filter(|old| Some(old) != new.as_ref()).and_then(|key| self.numbers(&key).next_back());
        let repair = staying.map(|number| create(&self.creates[&number]));
        new.into_iter().for_each(|key| self.remember(key, create(change)));
        repair
    }

    /// Forgets the rows of a table that is truncated or altered. Its keys are unique then.
    pub(super) fn forget_table(&mut self, table: &TableId) {
        let creates = self.creates.iter().filter(|(_, create)| create.table.id == *table);
        Vec::from_iter(creates.map(|(number, _)| *number)).into_iter().for_each(|number| self.forget(number));
    }

    fn numbers(&self, key: &str) -> impl DoubleEndedIterator<Item = u64> + use<'_> {
        self.keys.range((key.to_owned(), 0)..=(key.to_owned(), u64::MAX)).map(|(_, number)| *number)
    }

    fn remember(&mut self, key: String, create: Change) {
        self.writes += 1;
        self.bytes += bytes(&create);
        self.keys.insert((key, self.writes));
        self.creates.insert(self.writes, create);
        while self.bytes > BYTES_MAX
            && let Some((&oldest, create)) = self.creates.first_key_value()
        {
            if !std::mem::replace(&mut self.has_overflowed, true) {
                tracing::warn!(
                    table = %create.table.id,
                    "a transaction writes more than 64 MiB of rows with deferrable keys; if two rows had one key \
                     meanwhile, the topic can lack one of them until a snapshot copies the table"
                );
            }
            self.forget(oldest);
        }
    }

    fn forget(&mut self, number: u64) {
        let Some(create) = self.creates.remove(&number) else { return };
        self.bytes -= bytes(&create);
        if let Some(row) = &create.after {
            self.keys.remove(&(key(&create.table, row), number));
        }
    }
}

/// Returns the create for the new row of a change.
fn create(change: &Change) -> Change {
    let Change { table, after, unavailable, .. } = change;
    Change {
        table: table.clone(),
        operation: Operation::Create,
        before: None,
        after: after.clone(),
        unavailable: unavailable.clone(),
    }
}

/// Returns a text that is equal for the rows of one table with one key.
fn key(table: &Table, row: &Row) -> String {
    let values = Vec::from_iter(table.key.iter().chain(&table.message_key).map(|at| &row[*at]));
    format!("{:?}{values:?}", table.id)
}

fn bytes(create: &Change) -> usize {
    ENTRY_BYTES + create.after.iter().flatten().map(Value::size).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    /// A row is its key and its value. No two rows have one value.
    type Pair = [i32; 2];

    fn apply(topic: &mut BTreeMap<i64, i64>, change: &Change) {
        let pair = |row: &Row| [0, 1].map(|at| row[at].as_i64().unwrap());
        change.before.iter().map(pair).for_each(|[key, _]| _ = topic.remove(&key));
        topic.extend(change.after.iter().map(pair).map(|[key, value]| (key, value)));
    }

    /// Runs a transaction on the rows 0 and 1. Each step deletes, inserts or updates one of three rows.
    fn check(table: &Arc<Table>, steps: [usize; 4]) {
        let mut rows: [Option<Pair>; 3] = [Some([0, 0]), Some([1, 2]), None];
        let (mut written, mut topic) = (WrittenRows::default(), BTreeMap::from([(0, 0), (1, 2)]));
        for step in steps {
            let (at, key) = (step % 3, (step / 3) as i32);
            let after = (key < 3).then(|| [key, rows[at].map_or(2 * at as i32, |[_, value]| value ^ 1)]);
            let before = std::mem::replace(&mut rows[at], after);
            let [before, after] = [before, after].map(|row| row.map(|row| row.map(Value::Int32).to_vec()));
            let change =
                Change { table: table.clone(), operation: Operation::Update, before, after, unavailable: vec![] };
            apply(&mut topic, &change);
            written.note(&change).iter().for_each(|create| apply(&mut topic, create));
        }
        let mut expected = BTreeMap::new();
        if rows.iter().flatten().all(|[key, value]| expected.insert(i64::from(*key), i64::from(*value)).is_none()) {
            assert_eq!(topic, expected, "{steps:?}");
        }
    }

    #[test]
    fn topic_ends_with_the_rows_of_the_table_after_every_short_transaction_that_changes_them_all() {
        let table = Arc::new(Table { id: TableId::new("s", "t"), columns: vec![], key: vec![0], message_key: vec![] });
        let histories = (0..12_usize.pow(4)).map(|number| [0, 1, 2, 3].map(|at| number / 12_usize.pow(at) % 12));
        for steps in histories.filter(|steps| [0, 1].iter().all(|row| steps.iter().any(|step| step % 3 == *row))) {
            check(&table, steps);
        }
    }
}
