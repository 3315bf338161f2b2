//! Numbers that only grow, counted from many threads.

use crate::striped::Striped;
use std::sync::atomic::{AtomicU64, Ordering};

/// A counter of eight bytes, for what one task counts at a time: a partition, a topic, a connection.
#[derive(Debug, Default)]
pub struct Counter {
    count: AtomicU64,
}

impl Counter {
    /// A counter at zero.
    #[must_use]
    pub const fn new() -> Counter {
        Counter { count: AtomicU64::new(0) }
    }

    /// Counts `more`.
    pub fn add(&self, more: u64) {
        self.count.fetch_add(more, Ordering::Relaxed);
    }

    /// The count.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }
}

/// A counter of a kilobyte, for what every worker counts with each request: the workers do not meet in one cache line.
#[derive(Debug, Default)]
pub struct SharedCounter {
    stripes: Striped<Counter>,
}

impl SharedCounter {
    /// A counter at zero.
    #[must_use]
    pub fn new() -> SharedCounter {
        SharedCounter::default()
    }

    /// Counts `more`.
    pub fn add(&self, more: u64) {
        self.stripes.local().add(more);
    }

    /// The count.
    #[must_use]
    pub fn get(&self) -> u64 {
        self.stripes.all().map(Counter::get).sum()
    }
}
