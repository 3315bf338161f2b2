//! The stage of each request of a connection.

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::task::Poll;

/// Maximum requests in flight on a connection. At this limit the connection is not read.
pub(crate) const REQUESTS_MAX: usize = 16;
/// Most producers have five requests in flight, so one that finds this many before it may be their last.
const EARLIER_MAX: usize = 4;
/// A connection counts as pipelined for so many requests after one that has found another in flight.
const PIPELINED_REQUESTS: u8 = 8;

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
    /// The slot of the request that has begun last.
    newest: AtomicUsize,
    is_short_of_memory: AtomicBool,
    /// What is left of `PIPELINED_REQUESTS`.
    pipelined_for: AtomicU8,
    /// The most requests that one has ever found in flight. The client may have no room for more.
    deepest: AtomicUsize,
}

impl Pipeline {
    pub(crate) fn set_short_of_memory(&self, is_short: bool) {
        self.is_short_of_memory.store(is_short, Ordering::Relaxed);
    }

    /// Returns whether half of the connection's budget was in use at its last read.
    pub(crate) fn is_short_of_memory(&self) -> bool {
        self.is_short_of_memory.load(Ordering::Relaxed)
    }

    /// Notes that a request begins while `earlier` ones have no response yet.
    pub(crate) fn note_request(&self, earlier: usize) {
        let deepest = self.deepest.load(Ordering::Relaxed).max(earlier).min(EARLIER_MAX);
        self.deepest.store(deepest, Ordering::Relaxed);
        let left = match earlier {
            _ if earlier >= deepest => 0,
            0 => self.pipelined_for.load(Ordering::Relaxed).saturating_sub(1),
            _ => PIPELINED_REQUESTS,
        };
        self.pipelined_for.store(left, Ordering::Relaxed);
    }

    /// Returns whether the client has lately sent requests without waiting for responses, and has room for further ones.
    pub(crate) fn is_pipelined(&self) -> bool {
        self.pipelined_for.load(Ordering::Relaxed) > 0
    }

    /// Gives `slot` to a request that begins.
    pub(crate) fn begin(&self, slot: usize) {
        self.newest.store(slot, Ordering::Relaxed);
        self.set_stage(slot, Stage::Working);
    }

    /// Waits until a later request has begun, whose response the request in `slot` delays. This needs no waker, because the
    /// connection polls all its requests after it has begun one.
    pub(crate) async fn until_followed(&self, slot: usize) {
        let is_followed = || self.newest.load(Ordering::Relaxed) != slot;
        std::future::poll_fn(|_| if is_followed() { Poll::Ready(()) } else { Poll::Pending }).await;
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

#[cfg(test)]
mod tests {
    use super::Pipeline;

    fn pipelined<const N: usize>(earlier: [usize; N]) -> [bool; N] {
        let pipeline = Pipeline::default();
        earlier.map(|earlier| {
            pipeline.note_request(earlier);
            pipeline.is_pipelined()
        })
    }

    #[test]
    fn request_that_fills_the_window_of_its_client_is_not_pipelined() {
        assert_eq!(pipelined([0, 0, 0]), [false; 3]);
        assert_eq!(pipelined([0, 1, 0, 1]), [false; 4]);
        assert_eq!(pipelined([2, 1, 2]), [false, true, false]);
        assert_eq!(pipelined([9, 3, 0, 4]), [false, true, true, false]);
    }
}
