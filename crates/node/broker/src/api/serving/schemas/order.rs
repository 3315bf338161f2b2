//! Keeps an idempotent producer's batches behind one whose schema could not be checked.
//!
//! Its later batches may name known schemas. A log defers such a batch only once, but an outage lasts for many retries.

use ottla_host::Monotonic;
use ottla_wire::Uuid;
use ottla_wire::ids::{PartitionIndex, ProducerEpoch, ProducerId};
use std::collections::BTreeMap;
use std::time::Duration;

const PRODUCERS_MAX: usize = 100_000;
/// A producer that has not repeated a batch for this time has given it up.
const KEPT: Duration = Duration::from_secs(60);

/// One producer on one partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Writer {
    pub(crate) topic: Uuid,
    pub(crate) partition: PartitionIndex,
    pub(crate) producer: ProducerId,
    pub(crate) epoch: ProducerEpoch,
}

/// The place of a batch among those of its producer.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    pub(crate) writer: Writer,
    pub(crate) sequence: i32,
}

/// The first batch of each producer that has got a retriable error.
#[derive(Default)]
pub(super) struct Postponed(BTreeMap<Writer, FirstBatch>);

struct FirstBatch {
    sequence: i32,
    at: Monotonic,
}

impl Postponed {
    pub(super) fn has(&self, writer: &Writer) -> bool {
        self.0.contains_key(writer)
    }

    /// Returns whether the batch comes after a postponed one. Sequences wrap from `i32::MAX` to 0.
    pub(super) fn is_behind(&self, position: Position) -> bool {
        let distance = |first: &FirstBatch| position.sequence.wrapping_sub(first.sequence) & i32::MAX;
        self.0.get(&position.writer).is_some_and(|first| (1..i32::MAX / 2).contains(&distance(first)))
    }

    pub(super) fn insert(&mut self, position: Position, now: Monotonic) {
        if self.0.len() >= PRODUCERS_MAX {
            self.0.pop_first();
        }
        self.0.insert(position.writer, FirstBatch { sequence: position.sequence, at: now });
    }

    pub(super) fn remove(&mut self, position: Position) {
        if self.0.get(&position.writer).is_some_and(|first| first.sequence == position.sequence) {
            self.0.remove(&position.writer);
        }
    }

    pub(super) fn expire(&mut self, now: Monotonic) {
        self.0.retain(|_, first| now.since(first.at) < KEPT);
    }
}
