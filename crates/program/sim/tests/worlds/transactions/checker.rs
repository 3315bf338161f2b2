//! What must hold of transactions: all or nothing, once, in order, and never the records of an aborted one.

use std::collections::{BTreeMap, BTreeSet};

/// A partition of a topic.
pub(super) type Place = (&'static str, i32);

/// A record: the transaction that wrote it, and its number there.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Value {
    pub(super) transaction: u32,
    pub(super) number: u32,
}

impl Value {
    pub(super) fn bytes(self) -> [u8; 8] {
        ((u64::from(self.transaction) << 32) | u64::from(self.number)).to_be_bytes()
    }

    pub(super) fn parse(bytes: &[u8]) -> Value {
        let word = u64::from_be_bytes(bytes.try_into().unwrap());
        Value { transaction: (word >> 32) as u32, number: word as u32 }
    }
}

/// What a client knows of the end of its transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum End {
    /// The client has not asked for a commit: nothing of it may ever be seen.
    Aborted,
    /// The client has asked for a commit and was told nothing definite: all or nothing may be seen.
    Unknown,
    /// The client was told that it is committed.
    Committed,
}

struct Transaction {
    writer: u32,
    end: End,
    /// Records that were acknowledged, in order.
    written: Vec<(Place, Value)>,
}

/// What the clients were told, and what readers have seen.
#[derive(Default)]
pub(super) struct Checker {
    transactions: Vec<Transaction>,
    /// By partition: what `read_committed` readers were shown, by offset, and how far they have come.
    seen: BTreeMap<Place, (BTreeMap<i64, Value>, i64)>,
    pub(super) committed: u64,
    pub(super) aborted: u64,
}

impl Checker {
    /// A client begins a transaction; its number.
    pub(super) fn begin(&mut self, writer: u32) -> u32 {
        self.transactions.push(Transaction { writer, end: End::Aborted, written: Vec::new() });
        self.transactions.len() as u32 - 1
    }

    /// These records of a transaction were acknowledged.
    pub(super) fn wrote(&mut self, place: Place, values: &[Value]) {
        for value in values {
            self.transactions[value.transaction as usize].written.push((place, *value));
        }
    }

    /// The client asks for a commit.
    pub(super) fn commits(&mut self, transaction: u32) {
        self.transactions[transaction as usize].end = End::Unknown;
    }

    /// The client was told that the transaction is committed.
    pub(super) fn is_committed(&mut self, transaction: u32) {
        self.transactions[transaction as usize].end = End::Committed;
        self.committed += 1;
    }

    /// A reader was shown these records, and goes on at `next`.
    pub(super) fn saw(&mut self, place: Place, records: &[(i64, Value)], next: i64) {
        let (seen, upto) = self.seen.entry(place).or_default();
        for (offset, value) in records {
            let before = seen.insert(*offset, *value);
            assert!(before.is_none_or(|before| before == *value), "{place:?} at {offset}: {before:?} became {value:?}");
            let end = self.transactions[value.transaction as usize].end;
            assert_ne!(end, End::Aborted, "{place:?} at {offset}: {value:?} is shown, and was never to be committed");
        }
        *upto = next.max(*upto);
    }

    /// Compares what the partitions hold in the end with all that was told and shown.
    pub(super) fn check(&mut self, partitions: &BTreeMap<Place, Vec<(i64, Value)>>) {
        for (place, (seen, upto)) in &self.seen {
            let shown = partitions[place].iter().filter(|(offset, _)| offset < upto);
            let missed = shown.filter(|(offset, value)| seen.get(offset) != Some(value)).collect::<Vec<_>>();
            assert!(missed.is_empty(), "{place:?}: a reader at {upto} was not shown {missed:?}");
            let held: BTreeSet<i64> = partitions[place].iter().map(|(offset, _)| *offset).collect();
            let gone: Vec<_> = seen.iter().filter(|(offset, _)| !held.contains(offset)).collect();
            assert!(gone.is_empty(), "{place:?}: a reader was shown {gone:?}, which is gone");
        }
        let mut visible: BTreeMap<u32, Vec<(Place, Value)>> = BTreeMap::new();
        for (place, records) in partitions {
            let mut last: BTreeMap<u32, Value> = BTreeMap::new();
            for (offset, value) in records {
                let writer = self.transactions[value.transaction as usize].writer;
                let before = last.insert(writer, *value);
                assert!(
                    before.is_none_or(|before| before < *value),
                    "{place:?} at {offset}: {value:?} after {before:?}"
                );
                visible.entry(value.transaction).or_default().push((*place, *value));
            }
        }
        for (number, transaction) in (0..).zip(&self.transactions) {
            let mut seen = visible.remove(&number).unwrap_or_default();
            let mut written = transaction.written.clone();
            seen.sort_unstable();
            written.sort_unstable();
            match transaction.end {
                End::Committed => assert_eq!(seen, written, "transaction {number} is committed"),
                End::Aborted => {
                    assert_eq!(seen, [], "transaction {number} was never to be committed");
                    self.aborted += 1;
                }
                End::Unknown => assert!(seen.is_empty() || seen == written, "half of transaction {number}: {seen:?}"),
            }
        }
    }
}
