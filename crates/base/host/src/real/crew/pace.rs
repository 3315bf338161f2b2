//! Decides how often the watch looks. At a light load, its looks would be half of all context switches.

use std::time::Duration;

/// Time between two looks. When a turn is under way and none has begun since the last one, it takes long.
pub(super) const LOOK: Duration = Duration::from_millis(4);
/// That time while turns are short and rare. The first long turn can hold up the others for so long.
const CALM_LOOK: Duration = Duration::from_millis(100);
/// Turns are rare if they take less than `CALM_SHARE` of this time.
const JUDGED_OVER: Duration = Duration::from_secs(1);
const CALM_SHARE: f64 = 0.1;

#[derive(Default)]
pub(super) struct LookPace {
    is_calm: bool,
    /// The time since the last decision, and the time of the turns in it.
    watched: Duration,
    worked: Duration,
}

impl LookPace {
    /// Notes a time in which crews have given turns for the time `worked`.
    pub(super) fn note_window(&mut self, window: Duration, worked: Duration) {
        self.watched += window;
        self.worked += worked;
        if self.worked >= JUDGED_OVER.mul_f64(CALM_SHARE) {
            *self = LookPace::default();
        } else if self.watched >= JUDGED_OVER {
            *self = LookPace { is_calm: true, ..LookPace::default() };
        }
    }

    /// A disk that has blocked one turn is likely to block the next.
    pub(super) fn note_long_turn(&mut self) {
        *self = LookPace::default();
    }

    /// Returns the time until the next look. Only that look can show whether a turn that is under way takes long.
    pub(super) fn pause(&self, is_under_way: bool) -> Duration {
        if self.is_calm && !is_under_way { CALM_LOOK } else { LOOK }
    }
}

#[cfg(test)]
mod tests {
    use super::{CALM_LOOK, JUDGED_OVER, LOOK, LookPace};

    #[test]
    fn looks_are_seldom_only_after_a_second_of_short_and_rare_turns() {
        let mut pace = LookPace::default();
        pace.note_window(JUDGED_OVER / 2, LOOK);
        assert_eq!(pace.pause(false), LOOK);
        pace.note_window(JUDGED_OVER / 2, LOOK);
        assert_eq!([pace.pause(false), pace.pause(true)], [CALM_LOOK, LOOK]);
        pace.note_long_turn();
        assert_eq!(pace.pause(false), LOOK);
        pace.note_window(JUDGED_OVER, LOOK);
        pace.note_window(CALM_LOOK, CALM_LOOK);
        assert_eq!(pace.pause(false), LOOK);
    }
}
