//! Keeps a loop at a number of rounds per second.

use std::time::{Duration, Instant};

/// The least time that is worth a pause: a shorter sleep takes longer than it says.
const PAUSE_MIN: Duration = Duration::from_millis(2);

/// A rate that is kept on average since the start.
pub(super) struct Pace {
    per_second: f64,
    since: Instant,
}

impl Pace {
    /// So many rounds a second; as many as there can be if the rate is negative.
    pub(super) fn new(per_second: f64) -> Pace {
        Pace { per_second, since: Instant::now() }
    }

    /// Sleeps if `rounds` are more than the time since the start allows.
    pub(super) fn keep(&self, rounds: u64) {
        if let Some(ahead) = self.ahead(rounds, self.since.elapsed()) {
            std::thread::sleep(ahead);
        }
    }

    fn ahead(&self, rounds: u64, elapsed: Duration) -> Option<Duration> {
        if self.per_second <= 0.0 {
            return None;
        }
        let wanted = Duration::try_from_secs_f64(rounds as f64 / self.per_second).unwrap_or(Duration::MAX);
        Some(wanted.saturating_sub(elapsed)).filter(|ahead| *ahead >= PAUSE_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::Pace;
    use std::time::Duration;

    #[test]
    fn a_pause_makes_up_for_what_was_too_fast() {
        let second = Duration::from_secs(1);
        assert_eq!(Pace::new(100.0).ahead(150, second), Some(Duration::from_millis(500)));
        assert_eq!(Pace::new(100.0).ahead(100, second), None);
        assert_eq!(Pace::new(-1.0).ahead(1_000_000, second), None);
    }
}
