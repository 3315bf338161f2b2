//! Pauses between attempts: each is twice as long as the one before, up to a limit.

use crate::chance::Chance;
use std::time::Duration;

/// The first and the longest pause. If `longest` is below `first`, every pause is `first`, as in Kafka's clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Backoff {
    /// The pause after the first failure.
    pub first: Duration,
    /// The limit of the doubling.
    pub longest: Duration,
}

/// The pauses of one loop, which counts its failures here.
#[derive(Clone, Copy, Debug)]
pub struct Pauses {
    backoff: Backoff,
    failures: u32,
}

impl Backoff {
    /// Returns a backoff whose pauses never exceed `longest`, not even the first.
    #[must_use]
    pub const fn up_to(first: Duration, longest: Duration) -> Backoff {
        Backoff { first: if first.as_nanos() < longest.as_nanos() { first } else { longest }, longest }
    }

    /// Returns the pause after `failures` failures in a row, the first of which is number 1.
    #[must_use]
    pub fn after(self, failures: u32) -> Duration {
        let factor = 2_u32.saturating_pow(failures.saturating_sub(1));
        self.first.saturating_mul(factor).min(self.longest.max(self.first))
    }

    /// Returns 80 % to 120 % of that pause, as in Kafka, so that clients do not all retry at once.
    pub fn jittered(self, failures: u32, chance: &dyn Chance) -> Duration {
        self.after(failures).saturating_mul(800 + u32::try_from(chance.below("backoff", 401)).unwrap_or(0)) / 1000
    }

    /// Starts a series of pauses.
    #[must_use]
    pub fn pauses(self) -> Pauses {
        Pauses { backoff: self, failures: 0 }
    }
}

impl Pauses {
    /// Counts a failure and returns the pause after it.
    pub fn next_pause(&mut self) -> Duration {
        self.failures = self.failures.saturating_add(1);
        self.backoff.after(self.failures)
    }
}

#[cfg(test)]
mod tests {
    use super::Backoff;
    use crate::Chance;
    use std::time::Duration;

    struct Middle;

    impl Chance for Middle {
        fn fill(&self, _: &'static str, bytes: &mut [u8]) {
            bytes.fill(0);
            bytes[0] = 200;
        }
    }

    #[test]
    fn pauses_double_up_to_the_longest() {
        let backoff = Backoff { first: Duration::from_millis(100), longest: Duration::from_millis(1000) };
        let pauses = [1, 2, 3, 4, 5, 99].map(|failures| backoff.jittered(failures, &Middle).as_millis());
        assert_eq!(pauses, [100, 200, 400, 800, 1000, 1000]);
    }

    #[test]
    fn series_counts_its_failures_and_never_exceeds_its_limit() {
        let series = |longest| {
            let mut pauses = Backoff::up_to(Duration::from_secs(2), Duration::from_secs(longest)).pauses();
            [(); 3].map(|()| pauses.next_pause().as_secs())
        };
        assert_eq!([series(5), series(1)], [[2, 4, 5], [1, 1, 1]]);
    }
}
