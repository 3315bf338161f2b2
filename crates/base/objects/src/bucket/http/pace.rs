//! The number of requests in flight. A 503 halves it, and each quiet second adds one.

use ottla_host::{Host, Monotonic};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::sync::Notify;

/// Requests in flight while the store is content.
const IN_FLIGHT_MAX: u64 = 64;
const SECOND: Duration = Duration::from_secs(1);

/// Lets requests wait for their turn.
#[derive(Default)]
pub(crate) struct Pace {
    /// Lock order: a leaf.
    window: Mutex<Window>,
    freed: Notify,
    /// Serves the waiting requests in their order, so that uploads and downloads cannot starve each other.
    queue: tokio::sync::Mutex<()>,
}

/// The right to have one request in flight.
pub(crate) struct Turn<'a> {
    pace: &'a Pace,
    began: Monotonic,
}

#[derive(Default)]
struct Window {
    in_flight: u64,
    halved: Option<Halving>,
}

#[derive(Clone, Copy)]
struct Halving {
    at: Monotonic,
    limit: u64,
}

impl Window {
    fn limit(&self, now: Monotonic) -> u64 {
        self.halved.map_or(IN_FLIGHT_MAX, |last| (last.limit + now.since(last.at).as_secs()).min(IN_FLIGHT_MAX))
    }

    fn admit(&mut self, now: Monotonic) -> bool {
        let has_room = self.in_flight < self.limit(now);
        self.in_flight += u64::from(has_room);
        has_room
    }

    /// Requests that began before the last halving belong to the same overload, and do not halve again.
    fn halve(&mut self, now: Monotonic, began: Monotonic) {
        if self.halved.is_none_or(|last| began > last.at) {
            self.halved = Some(Halving { at: now, limit: (self.in_flight.min(self.limit(now)) / 2).max(1) });
        }
    }
}

impl Pace {
    pub(crate) async fn turn(&self, host: &Host) -> Turn<'_> {
        let _first = self.queue.lock().await;
        loop {
            let began = host.clock.monotonic();
            if self.window.lock().admit(began) {
                return Turn { pace: self, began };
            }
            host.within(SECOND, self.freed.notified()).await;
        }
    }
}

impl Turn<'_> {
    /// Records that the store has refused the request as one too many.
    pub(crate) fn was_busy(&self, now: Monotonic) {
        self.pace.window.lock().halve(now, self.began);
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.pace.window.lock().in_flight -= 1;
        self.pace.freed.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::{Monotonic, SECOND, Window};

    #[test]
    fn overload_halves_once_and_each_quiet_second_adds_one() {
        let at = |seconds| Monotonic(0) + SECOND * seconds;
        let mut window = Window { in_flight: 16, halved: None };
        window.halve(at(2), at(1));
        window.halve(at(2), at(1));
        assert_eq!([2, 5, 900].map(|seconds| window.limit(at(seconds))), [8, 11, 64]);
        assert!(!window.admit(at(5)));
        window.halve(at(4), at(3));
        assert_eq!(window.limit(at(4)), 5);
    }
}
