//! A bound on the log lines that clients can cause without a login.

use ottla_host::Monotonic;
use std::time::Duration;

/// Time over which lines are counted.
const WINDOW: Duration = Duration::from_secs(10);
/// Maximum lines within that time.
const LINES_MAX: u64 = 20;

/// Recently rejected clients.
#[derive(Default)]
pub(super) struct Refusals {
    begun: Monotonic,
    count: u64,
}

impl Refusals {
    /// Counts a rejection. Returns None if it must not be logged, else the number of lines suppressed in the previous
    /// window.
    pub(super) fn note(&mut self, now: Monotonic) -> Option<u64> {
        if now.since(self.begun) >= WINDOW {
            let untold = self.count.saturating_sub(LINES_MAX);
            *self = Refusals { begun: now, count: 1 };
            return Some(untold);
        }
        self.count += 1;
        (self.count <= LINES_MAX).then_some(0)
    }
}

#[cfg(test)]
mod tests {
    use super::{LINES_MAX, Refusals, WINDOW};
    use ottla_host::Monotonic;

    #[test]
    fn a_flood_has_few_lines_and_its_size_in_the_next_one() {
        let begin = Monotonic::default() + WINDOW;
        let mut refusals = Refusals::default();
        let lines = (0..10_000).filter(|_| refusals.note(begin).is_some()).count();
        assert_eq!(lines as u64, LINES_MAX);
        assert_eq!(refusals.note(begin + WINDOW), Some(10_000 - LINES_MAX));
        assert_eq!(refusals.note(begin + WINDOW), Some(0));
    }
}
