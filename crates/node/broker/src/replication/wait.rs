//! How long a follower's fetch waits at its leader.
//!
//! A partition cannot join a fetch that is waiting, and its writes with `acks=all` wait until it is fetched. So a follower
//! abandons a long wait for a new partition. Partitions arrive in bursts as their logs open, so the next waits are short.
//! A wait is also short while a partition is left out for a slow append or a rest.

use ottla_host::Monotonic;
use ottla_replica::fetch::Request;
use std::time::Duration;

/// Shortest time that a fetch lets the leader wait for records. A busy leader responds within it anyway.
const WAIT_MIN: Duration = Duration::from_millis(10);
/// Least remaining wait that is worth a new connection and a new fetch session.
const SAVED_MIN: Duration = Duration::from_millis(40);

/// The waits of one fetcher.
pub(super) struct Wait {
    /// `replica.fetch.wait.max.ms`.
    longest: Duration,
    /// When the latest partition was added.
    added_at: Monotonic,
    fetch: Fetch,
}

/// The fetch that is under way.
enum Fetch {
    /// There is none, or it is awaited in any case.
    Kept,
    /// The leader responds by this time.
    WaitsUntil(Monotonic),
    /// It is abandoned at this time, unless the leader has responded.
    AbandonedAt(Monotonic),
}

impl Wait {
    pub(super) fn new(longest: Duration) -> Wait {
        Wait { longest, added_at: Monotonic::default(), fetch: Fetch::Kept }
    }

    /// Returns how long the leader may hold `request`. After a new partition, the time doubles with each empty response.
    /// `rejoins_at` is the earliest time at which a partition that the request leaves out may be ready again.
    ///
    /// The first fetch of a session is never abandoned, so a stream of new partitions cannot stop replication.
    pub(super) fn begin(&mut self, now: Monotonic, request: &Request, rejoins_at: Option<Monotonic>) -> Duration {
        let until_rejoin = rejoins_at.map_or(Duration::MAX, |at| at.since(now));
        let wait = now.since(self.added_at).min(until_rejoin).max(WAIT_MIN).min(self.longest);
        self.fetch = if request.session_epoch == 0 { Fetch::Kept } else { Fetch::WaitsUntil(now + wait) };
        wait
    }

    /// Records that the fetch has ended.
    pub(super) fn end(&mut self) {
        self.fetch = Fetch::Kept;
    }

    /// Records that a partition is to be fetched, or fetched in a new leader epoch.
    pub(super) fn partition_added(&mut self, now: Monotonic) {
        self.added_at = now;
        if matches!(self.fetch, Fetch::WaitsUntil(end) if now + WAIT_MIN + SAVED_MIN <= end) {
            self.fetch = Fetch::AbandonedAt(now + WAIT_MIN);
        }
    }

    /// Returns when the fetch under way is to be abandoned.
    pub(super) fn abandoned_at(&self) -> Option<Monotonic> {
        match self.fetch {
            Fetch::AbandonedAt(at) => Some(at),
            Fetch::Kept | Fetch::WaitsUntil(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Wait;
    use ottla_host::Monotonic;
    use ottla_replica::fetch::Request;
    use std::time::Duration;

    fn ms(count: u64) -> Monotonic {
        Monotonic(count * 1_000_000)
    }

    fn request(session_epoch: i32) -> Request {
        Request { session_id: 7, session_epoch, wants: Vec::new(), forgotten: Vec::new() }
    }

    /// Returns when a fetch that began at 1,000 ms is abandoned, if partitions are added at these times.
    fn abandoned_at(session_epoch: i32, added: &[u64]) -> Option<Monotonic> {
        let mut wait = Wait::new(Duration::from_millis(500));
        wait.begin(ms(1_000), &request(session_epoch), None);
        added.iter().for_each(|at| wait.partition_added(ms(*at)));
        wait.abandoned_at()
    }

    #[test]
    fn long_wait_is_abandoned_soon_after_the_first_new_partition() {
        assert_eq!(abandoned_at(3, &[]), None);
        assert_eq!(abandoned_at(3, &[1_100, 1_105]), Some(ms(1_110)));
    }

    #[test]
    fn fetch_is_kept_if_its_wait_is_nearly_over() {
        assert_eq!(abandoned_at(3, &[1_460]), None);
        assert_eq!(abandoned_at(3, &[3_000]), None, "its response is on the way");
    }

    #[test]
    fn wait_ends_when_a_partition_may_rejoin() {
        let mut wait = Wait::new(Duration::from_millis(500));
        let waits = [1_000, 1_200, 9_000].map(|at| wait.begin(ms(1_000), &request(3), Some(ms(at))).as_millis());
        assert_eq!(waits, [10, 200, 500]);
    }

    #[test]
    fn first_fetch_of_a_session_is_kept() {
        assert_eq!(abandoned_at(0, &[1_100]), None);
    }
}
