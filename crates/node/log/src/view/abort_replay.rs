//! Checks the entries of a transaction index against the batches and markers of a log, and replaces the wrong ones.
//!
//! An entry stays if it gives readers the same result as the batches do. It may begin earlier than its first batch, which
//! compaction or retention may have removed. It may also name a lower last stable offset, which only prolongs a search.

use crate::producers::Facts;
use crate::segment::aborted::AbortedTransaction;
use ottla_wire::ids::{Offset, ProducerId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// What is known of a producer's current transaction.
#[derive(Clone, Copy)]
struct TransactionSpan {
    /// The transaction cannot have begun before this offset.
    earliest: i64,
    /// The offset of its first known batch.
    first: Option<i64>,
}

/// The transactions at a point of a log that is read from front to back.
pub(super) struct AbortReplay {
    /// The offset from which on the markers are checked.
    base: i64,
    /// The stored entries by their markers.
    stored: BTreeMap<i64, AbortedTransaction>,
    spans: BTreeMap<i64, TransactionSpan>,
    /// [`TransactionSpan::earliest`] of the producers that are not in `spans`.
    earliest: i64,
    /// The first offsets of the open transactions.
    open: BTreeSet<i64>,
    entries: Vec<AbortedTransaction>,
}

impl AbortReplay {
    /// Begins a replay that checks the entries for the markers from `base` on.
    pub(super) fn new(base: i64, stored: &[AbortedTransaction]) -> AbortReplay {
        let stored = stored.iter().map(|entry| (entry.last_offset.0, *entry)).collect();
        AbortReplay { base, stored, spans: BTreeMap::new(), earliest: 0, open: BTreeSet::new(), entries: Vec::new() }
    }

    /// Takes the offset of a producer snapshot. Earlier batches count only for the transactions that are open there.
    pub(super) fn resume(&mut self, offset: i64) {
        self.earliest = offset;
    }

    /// Takes a transaction that is open in the snapshot, and whose first batch is in the log.
    pub(super) fn add_open(&mut self, producer: i64, first: i64) {
        self.spans.insert(producer, TransactionSpan { earliest: first, first: Some(first) });
        self.open.insert(first);
    }

    /// Takes a transaction that is open in the snapshot, but has lost its first batch. Compaction may also have removed its other
    /// batches, its entry and its marker. So it is open only if the replay passes a batch from `first` on.
    pub(super) fn add_cleaned(&mut self, producer: i64, first: i64) {
        self.spans.insert(producer, TransactionSpan { earliest: first, first: None });
    }

    /// Takes the transactional batch or the marker at `offset`.
    pub(super) fn pass_batch(&mut self, facts: &Facts, offset: i64) {
        if offset < self.spans.get(&facts.producer_id).map_or(self.earliest, |span| span.earliest) {
            return;
        }
        if let Some(marker) = facts.marker {
            let span = self.close(facts.producer_id, offset);
            if marker.aborted && offset >= self.base {
                self.push(facts.producer_id, span, offset);
            }
        } else if !facts.is_control {
            let unknown = TransactionSpan { earliest: self.earliest, first: None };
            let first = *self.spans.entry(facts.producer_id).or_insert(unknown).first.get_or_insert(offset);
            self.open.insert(first);
        }
    }

    /// Takes offsets without a batch. An operator may have given up a marker there, and its transaction stays aborted.
    pub(super) fn pass_gap(&mut self, gap: Range<i64>) {
        if gap.is_empty() || gap.end <= self.base {
            return;
        }
        let orphans: Vec<_> = self.stored.range(gap).map(|(_, entry)| *entry).collect();
        for entry in orphans {
            let (producer, marker) = (entry.producer_id.0, entry.last_offset.0);
            if self.spans.get(&producer).is_some_and(|span| span.first.is_some() && span.allows(&entry)) {
                let span = self.close(producer, marker);
                self.push(producer, span, marker);
            }
        }
    }

    /// Returns the right entries.
    pub(super) fn finish(self) -> Vec<AbortedTransaction> {
        self.entries
    }

    fn close(&mut self, producer: i64, marker: i64) -> TransactionSpan {
        let former = self.spans.insert(producer, TransactionSpan { earliest: marker + 1, first: None });
        let span = former.unwrap_or(TransactionSpan { earliest: self.earliest, first: None });
        if let Some(first) = span.first {
            self.open.remove(&first);
        }
        span
    }

    fn push(&mut self, producer: i64, span: TransactionSpan, marker: i64) {
        let stable = Offset(self.open.first().copied().unwrap_or(marker + 1));
        let is_right = |entry: &AbortedTransaction| {
            entry.producer_id.0 == producer && span.allows(entry) && entry.last_stable_offset <= stable
        };
        let built = span.first.map(|first| AbortedTransaction {
            producer_id: ProducerId(producer),
            first_offset: Offset(first),
            last_offset: Offset(marker),
            last_stable_offset: stable,
        });
        self.entries.extend(self.stored.get(&marker).copied().filter(is_right).or(built));
    }
}

impl TransactionSpan {
    /// Returns whether the entry covers all batches of this transaction, and none of an earlier one.
    fn allows(&self, entry: &AbortedTransaction) -> bool {
        (self.earliest..=self.first.unwrap_or(entry.last_offset.0)).contains(&entry.first_offset.0)
    }
}
