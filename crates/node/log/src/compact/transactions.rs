//! Which transactions a compaction passes: their aborted records go at once, their markers when nothing else is left.
//!
//! A marker must outlive the records of its transaction. A consumer that reads an aborted record without its marker would
//! take the next transaction of that producer for aborted too.

use crate::segment::aborted::AbortedTransaction;
use std::collections::{BTreeMap, BTreeSet};

/// A transaction that was aborted and whose marker is still to come.
#[derive(Debug)]
struct Aborted {
    transaction: AbortedTransaction,
    /// Whether the log still has batches of it.
    has_batches: bool,
}

/// What has become of a marker's transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Ended {
    /// The log has no batch of it: the marker may go after its delete horizon.
    Empty,
    /// It was committed, and the log has batches of it.
    Committed,
    /// It was aborted, and the log had batches of it until now. The new segment's index has to name it once more.
    Aborted(AbortedTransaction),
}

/// The transactions at a point of a log that is read from front to back.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    /// Aborted ones that have not begun yet, by first offset and producer.
    ahead: BTreeMap<(i64, i64), AbortedTransaction>,
    /// Aborted ones that have begun, by producer.
    aborted: BTreeMap<i64, Aborted>,
    /// Producers with an open transaction that was committed.
    committed: BTreeSet<i64>,
}

impl Transactions {
    /// Adds aborted transactions that reach into the part that is read next. One may be added several times.
    pub(crate) fn expect(&mut self, aborted: impl IntoIterator<Item = AbortedTransaction>) {
        for transaction in aborted {
            self.ahead.insert((transaction.first_offset.0, transaction.producer_id.0), transaction);
        }
    }

    /// A transaction ends at its last offset even if no marker passes, because a repair cannot read a damaged one.
    fn pass(&mut self, producer_id: i64, offset: i64) {
        let has_ended = |aborted: &Aborted| aborted.transaction.last_offset.0 < offset;
        while let Some(entry) = self.ahead.first_entry().filter(|entry| entry.key().0 <= offset) {
            let transaction = entry.remove();
            if self.aborted.get(&transaction.producer_id.0).is_none_or(has_ended) {
                self.aborted.insert(transaction.producer_id.0, Aborted { transaction, has_batches: false });
            }
        }
        if self.aborted.get(&producer_id).is_some_and(has_ended) {
            self.aborted.remove(&producer_id);
        }
    }

    /// Takes in a batch of records that ends at `last_offset`. True if it belongs to an aborted transaction.
    pub(crate) fn pass_records(&mut self, producer_id: i64, is_transactional: bool, last_offset: i64) -> bool {
        self.pass(producer_id, last_offset);
        if !is_transactional {
            return false;
        }
        if let Some(aborted) = self.aborted.get_mut(&producer_id) {
            aborted.has_batches = true;
            return true;
        }
        self.committed.insert(producer_id);
        false
    }

    /// Takes in the marker at `offset` that ends a producer's transaction.
    pub(crate) fn pass_marker(&mut self, producer_id: i64, aborts: bool, offset: i64) -> Ended {
        self.pass(producer_id, offset);
        if !aborts {
            return if self.committed.remove(&producer_id) { Ended::Committed } else { Ended::Empty };
        }
        match self.aborted.remove(&producer_id) {
            Some(Aborted { transaction, has_batches: true }) => Ended::Aborted(transaction),
            Some(_) | None => Ended::Empty,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Ended, Transactions};
    use crate::segment::aborted::AbortedTransaction;
    use ottla_wire::ids::{Offset, ProducerId};

    fn aborted(producer: i64, first: i64, last: i64) -> AbortedTransaction {
        AbortedTransaction {
            producer_id: ProducerId(producer),
            first_offset: Offset(first),
            last_offset: Offset(last),
            last_stable_offset: Offset(last + 1),
        }
    }

    #[test]
    fn records_of_aborted_transactions_go_and_their_index_entry_stays_with_the_marker() {
        let mut transactions = Transactions::default();
        transactions.expect([aborted(1, 10, 20), aborted(1, 10, 20)]);
        assert!(!transactions.pass_records(1, true, 5), "an earlier transaction of the producer");
        assert_eq!(transactions.pass_marker(1, false, 6), Ended::Committed);
        assert!(transactions.pass_records(1, true, 11));
        assert!(!transactions.pass_records(2, true, 12) && !transactions.pass_records(3, false, 13));
        assert_eq!(transactions.pass_marker(1, true, 20), Ended::Aborted(aborted(1, 10, 20)));
        assert_eq!(transactions.pass_marker(2, false, 21), Ended::Committed);
        assert!(!transactions.pass_records(1, true, 22), "the next transaction of the producer");
    }

    #[test]
    fn a_marker_without_records_is_empty() {
        let mut transactions = Transactions::default();
        transactions.expect([aborted(1, 10, 20)]);
        assert_eq!(transactions.pass_marker(1, true, 20), Ended::Empty);
        assert_eq!(transactions.pass_marker(2, false, 21), Ended::Empty);
        assert_eq!(transactions.pass_marker(3, true, 22), Ended::Empty);
    }
}
