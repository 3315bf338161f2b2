//! A request in flight on a connection.

use crate::api::call::Outcome;
use crate::api::table::Traffic;
use crate::timings::Stopwatch;
use ottla_host::{BoxFuture, Clock, Monotonic};
use std::sync::Arc;
use std::task::{Context, Poll};

/// A request that is still running, or whose response waits for earlier ones.
pub(super) struct Flight {
    pub(super) state: State,
    pub(super) slot: usize,
    /// Length of its frame; 0 once the frame is freed.
    pub(super) bytes: usize,
    pub(super) traffic: Traffic,
    /// Row of the API table; None for a rejected request.
    pub(super) row: Option<usize>,
    /// When its last bytes were read.
    pub(super) arrived: Monotonic,
    /// None unless the request is timed.
    pub(super) stopwatch: Option<Arc<Stopwatch>>,
}

impl Flight {
    /// Polls a running request, and notes when a timed one first waits and when it ends.
    pub(super) fn poll(&mut self, task: &mut Context<'_>, clock: &dyn Clock) {
        let State::Running(future) = &mut self.state else { return };
        let mut polled = future.as_mut().poll(task);
        while let Poll::Ready(Outcome::Detached(rest)) = polled {
            *future = rest;
            self.bytes = 0;
            polled = future.as_mut().poll(task);
        }
        if let Some(stopwatch) = &self.stopwatch {
            let mut timeline = stopwatch.lock();
            if polled.is_ready() {
                timeline.ended = clock.monotonic();
            } else {
                timeline.waits.get_or_insert_with(|| clock.monotonic());
            }
        }
        if let Poll::Ready(outcome) = polled {
            self.state = State::Ended(outcome);
        }
    }
}

pub(super) enum State {
    Running(BoxFuture<'static, Outcome>),
    Ended(Outcome),
}
