//! How long a follower's fetch waits at its leader.
//!
//! A partition cannot join a fetch that is waiting, and its writes with `acks=all` wait until it is fetched. So a follower
//! interrupts a long wait for a new partition. Partitions arrive in bursts as their logs open, so the next waits are short.
//! A wait is also short while a partition is left out for a slow append or a rest.

use ottla_host::Monotonic;
use std::time::Duration;

/// Shortest time that a fetch lets the leader wait for records. A busy leader responds within it anyway.
const WAIT_MIN: Duration = Duration::from_millis(10);

/// The waits of one fetcher.
pub(super) struct Wait {
    /// `replica.fetch.wait.max.ms`.
    longest: Duration,
    /// When the latest partition was added.
    added_at: Monotonic,
    /// Whether a fetch with a long wait is under way, and has not been interrupted.
    is_long: bool,
}

impl Wait {
    pub(super) fn new(longest: Duration) -> Wait {
        Wait { longest, added_at: Monotonic::default(), is_long: false }
    }

    /// Returns how long the leader may hold the next fetch. After a new partition, the time doubles with each empty response.
    /// `rejoins_at` is the earliest time at which a partition that the request leaves out may be ready again.
    pub(super) fn begin(&mut self, now: Monotonic, rejoins_at: Option<Monotonic>) -> Duration {
        let until_rejoin = rejoins_at.map_or(Duration::MAX, |at| at.since(now));
        let wait = now.since(self.added_at).min(until_rejoin).max(WAIT_MIN).min(self.longest);
        self.is_long = wait > WAIT_MIN;
        wait
    }

    /// Records that the fetch has ended, or is to be interrupted. Returns whether it could still have waited for long.
    pub(super) fn end(&mut self) -> bool {
        std::mem::take(&mut self.is_long)
    }

    /// Records that a partition is to be fetched, or fetched in a new leader epoch.
    pub(super) fn partition_added(&mut self, now: Monotonic) {
        self.added_at = now;
    }
}

#[cfg(test)]
mod tests {
    use super::Wait;
    use ottla_host::Monotonic;
    use std::time::Duration;

    fn ms(count: u64) -> Monotonic {
        Monotonic(count * 1_000_000)
    }

    #[test]
    fn long_wait_is_interrupted_once_and_the_next_one_is_short() {
        let mut wait = Wait::new(Duration::from_millis(500));
        wait.begin(ms(1_000), None);
        wait.partition_added(ms(1_100));
        assert_eq!([wait.end(), wait.end()], [true, false]);
        assert_eq!(wait.begin(ms(1_101), None).as_millis(), 10);
        assert!(!wait.end());
    }

    #[test]
    fn wait_ends_when_a_partition_may_rejoin() {
        let mut wait = Wait::new(Duration::from_millis(500));
        let waits = [1_000, 1_200, 9_000].map(|at| wait.begin(ms(1_000), Some(ms(at))).as_millis());
        assert_eq!(waits, [10, 200, 500]);
    }
}
