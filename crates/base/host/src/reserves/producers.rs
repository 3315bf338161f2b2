//! The count of the producer states in all logs of a process, and whether a leader may add one.

use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The memory of one producer in one partition, with its last five batches.
pub const PRODUCER_STATE_BYTES: usize = 256;
/// A producer is barred anew before each attempt, so the list only has to cover the batches in flight.
const BARRED_MAX: usize = 256;

/// The producer states of a process.
#[derive(Debug, Default)]
pub struct ProducerStates {
    count: AtomicUsize,
    /// In bytes; 0 for none.
    limit: AtomicUsize,
    /// Producer ids that get no further state. Lock order: a leaf.
    barred: Mutex<VecDeque<i64>>,
}

/// The part of one log in the count. Dropping it takes the part out.
#[derive(Debug)]
pub struct ProducerCount {
    all: Arc<ProducerStates>,
    count: usize,
}

impl ProducerStates {
    /// Returns the memory of all states.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.count.load(Ordering::Relaxed) * PRODUCER_STATE_BYTES
    }

    /// Sets the memory from which on leaders add no state.
    pub fn set_limit(&self, bytes: usize) {
        self.limit.store(bytes, Ordering::Relaxed);
    }

    /// Sets whether a producer gets no further state, once half of the limit is used.
    pub fn set_barred(&self, producer_id: i64, is_barred: bool) {
        let mut barred = self.barred.lock();
        barred.retain(|id| *id != producer_id);
        if is_barred {
            barred.push_front(producer_id);
            barred.truncate(BARRED_MAX);
        }
    }

    /// Returns the part of a log without producers.
    #[must_use]
    pub fn add_log(self: &Arc<Self>) -> ProducerCount {
        ProducerCount { all: self.clone(), count: 0 }
    }
}

impl ProducerCount {
    /// Sets the number of the log's producers. An unchanged number writes no shared memory.
    pub fn set(&mut self, count: usize) {
        if count != self.count {
            self.all.count.fetch_add(count.wrapping_sub(self.count), Ordering::Relaxed);
            self.count = count;
        }
    }

    /// Returns whether the process uses half of its limit.
    #[must_use]
    pub fn is_scarce(&self) -> bool {
        (1..=2 * self.all.bytes()).contains(&self.all.limit.load(Ordering::Relaxed))
    }

    /// Returns whether a leader may add a state for this producer.
    #[must_use]
    pub fn admits(&self, producer_id: i64) -> bool {
        let all = &self.all;
        !self.is_scarce()
            || (all.bytes() < all.limit.load(Ordering::Relaxed) && !all.barred.lock().contains(&producer_id))
    }
}

impl Drop for ProducerCount {
    fn drop(&mut self) {
        self.set(0);
    }
}
