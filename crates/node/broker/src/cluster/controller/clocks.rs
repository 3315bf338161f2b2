//! Detects clock skew against the active controller, which timestamps every metadata batch.

use ottla_host::{Monotonic, WallClock};
use std::time::Duration;

/// Tolerated skew in ms. It also covers the transit time of batches.
const HARMLESS_MS: u64 = 30_000;
/// Time that skew must persist. Old batches replayed at startup look skewed too, but their replay takes less time.
const PATIENCE: Duration = Duration::from_secs(60);

/// Observed skew between the two clocks.
#[derive(Debug, Default)]
pub(super) struct Clocks {
    /// Since when they have differed without a break.
    since: Option<Monotonic>,
    is_told: bool,
}

impl Clocks {
    /// Records a batch's append time. Returns how many ms this clock is ahead, once per period of skew.
    pub(super) fn note(&mut self, now: Monotonic, wall: WallClock, appended_ms: i64) -> Option<i64> {
        let ahead = wall.0.saturating_sub(appended_ms);
        if ahead.unsigned_abs() < HARMLESS_MS {
            *self = Clocks::default();
            return None;
        }
        let since = *self.since.get_or_insert(now);
        let is_news = !self.is_told && now.since(since) >= PATIENCE;
        self.is_told |= is_news;
        is_news.then_some(ahead)
    }
}

#[cfg(test)]
mod tests {
    use super::{Clocks, Monotonic, WallClock};
    use std::time::Duration;

    #[test]
    fn a_clock_that_goes_wrong_for_a_minute_is_told_once() {
        let at = |seconds| Monotonic::default() + Duration::from_secs(seconds);
        let mut clocks = Clocks::default();
        assert_eq!(clocks.note(at(0), WallClock(90_000), 1_000), None, "it may be an old batch");
        assert_eq!(clocks.note(at(1), WallClock(91_000), 90_900), None);
        assert_eq!(clocks.note(at(2), WallClock(92_000), 192_000), None);
        assert_eq!(clocks.note(at(61), WallClock(151_000), 251_000), None, "it has gone right in between");
        assert_eq!(clocks.note(at(62), WallClock(152_000), 252_000), Some(-100_000));
        assert_eq!(clocks.note(at(63), WallClock(153_000), 253_000), None);
    }
}
