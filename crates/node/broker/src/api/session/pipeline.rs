//! The stage of each request of a connection.

use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};

/// Maximum requests in flight on a connection. At this limit the connection is not read.
pub(crate) const REQUESTS_MAX: usize = 16;

/// Progress of a request, which determines when the connection's next request may start.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[repr(u8)]
pub(crate) enum Stage {
    /// May still append or change something: the next request waits.
    Working,
    /// Its batches are in their partitions' queues: a produce request may follow.
    Submitted,
    /// Its appends are done, it waits for replication, flush or data: anything may follow.
    Settled,
}

/// The stages of a connection's unanswered requests, each in a slot of its own.
#[derive(Default)]
pub(crate) struct Pipeline {
    stages: [AtomicU8; REQUESTS_MAX],
    is_short_of_memory: AtomicBool,
}

impl Pipeline {
    pub(crate) fn set_short_of_memory(&self, is_short: bool) {
        self.is_short_of_memory.store(is_short, Ordering::Relaxed);
    }

    /// Returns whether half of the connection's budget was in use at its last read.
    pub(crate) fn is_short_of_memory(&self) -> bool {
        self.is_short_of_memory.load(Ordering::Relaxed)
    }

    /// Sets the stage of the request in `slot`.
    pub(crate) fn set_stage(&self, slot: usize, stage: Stage) {
        self.stages[slot % REQUESTS_MAX].store(stage as u8, Ordering::Relaxed);
    }

    /// Returns the stage of the request in `slot`.
    pub(crate) fn stage(&self, slot: usize) -> Stage {
        match self.stages[slot % REQUESTS_MAX].load(Ordering::Relaxed) {
            0 => Stage::Working,
            1 => Stage::Submitted,
            _ => Stage::Settled,
        }
    }
}
