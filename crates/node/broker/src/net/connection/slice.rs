//! Limits how long a connection holds its thread. Requests differ in cost by a factor of millions, so their number is no limit.

use super::Connection;
use crate::api::table;
use crate::net::inbox::Front;
use ottla_host::Monotonic;
use ottla_host::tasks::TIME_SLICE;
use std::task::Context;

/// From this size on, a request has so many elements that even decoding it is heavy work.
const HEAVY_REQUEST: usize = 64 << 10;
/// That size for a produce request, whose records cost little for each byte.
const HEAVY_PRODUCE_REQUEST: usize = 2 << 20;

/// The time of one poll of a connection.
#[derive(Default)]
pub(super) struct TimeSlice {
    end: Option<Monotonic>,
    /// The time of the last read, until a request begins. It saves a look at the clock.
    now: Option<Monotonic>,
}

impl TimeSlice {
    pub(super) fn note_time(&mut self, now: Monotonic) {
        self.now = Some(now);
    }

    /// The first call starts the slice and returns false, so each poll can begin one request.
    fn is_over(&mut self, clock: impl FnOnce() -> Monotonic) -> bool {
        let now = self.now.take().unwrap_or_else(clock);
        now >= *self.end.get_or_insert_with(|| now + TIME_SLICE)
    }
}

impl Connection {
    /// Lets the host know whether a whole request waits in the inbox. A connection with a lasting backlog leaves the workers.
    pub(super) fn note_backlog(&self) {
        self.work.set_backlog(matches!(self.inbox.front(usize::MAX), Ok(Front::Whole { .. })));
    }

    /// Returns whether a request may begin in this poll. Otherwise the request stays first in the inbox, and `task` is woken.
    pub(super) fn has_time_for(&mut self, key: i16, length: usize, task: &mut Context<'_>) -> bool {
        let host = &self.server.host;
        if self.slice.is_over(|| host.clock.monotonic()) {
            task.waker().wake_by_ref();
            return false;
        }
        let heavy_length = if table::is_produce(key) { HEAVY_PRODUCE_REQUEST } else { HEAVY_REQUEST };
        length < heavy_length || host.tasks.poll_heavy(task).is_ready()
    }
}

#[cfg(test)]
mod tests {
    use super::{Monotonic, TIME_SLICE, TimeSlice};

    #[test]
    fn slice_ends_by_time_and_not_by_the_number_of_requests() {
        let mut slice = TimeSlice::default();
        let start = Monotonic(0) + 7 * TIME_SLICE;
        assert!((0..1_000).all(|_| !slice.is_over(|| start)));
        assert!(slice.is_over(|| start + TIME_SLICE));
    }
}
