//! Decides how many shards are in use. Each further one is woken by itself and combines fewer writes, so a light load gets few.

use std::time::Duration;

/// The time over which the load of a shard is measured.
pub(super) const WINDOW: Duration = Duration::from_millis(20);
/// The shards in use are doubled when one of them gives turns for this share of a window.
const BUSY: f64 = 0.75;
/// They are halved when the busiest has had less than this share of `CALM_FOR`. Two such shards together are not busy.
const CALM: f64 = 0.3;
const CALM_FOR: Duration = Duration::from_secs(2);

/// The shards in use, among `shards`.
pub(super) struct Load {
    shards: usize,
    in_use: usize,
    /// The time since the last change or decision, and the sum of the busiest shard's turns in its windows.
    watched: Duration,
    worked: Duration,
}

impl Load {
    pub(super) fn new(shards: usize) -> Load {
        Load { shards, in_use: 1, watched: Duration::ZERO, worked: Duration::ZERO }
    }

    /// Returns the shards to use after a `window` in which the busiest one has given turns for the time `worked`.
    pub(super) fn step(&mut self, window: Duration, worked: Duration) -> usize {
        self.watched += window;
        self.worked += worked;
        let in_use = if worked >= window.mul_f64(BUSY) {
            (self.in_use * 2).min(self.shards)
        } else if self.watched < CALM_FOR {
            return self.in_use;
        } else if self.worked < self.watched.mul_f64(CALM) {
            self.in_use.next_power_of_two().div_ceil(2)
        } else {
            self.in_use
        };
        *self = Load { in_use, ..Load::new(self.shards) };
        in_use
    }
}

#[cfg(test)]
mod tests {
    use super::{CALM_FOR, Load, WINDOW};
    use std::time::Duration;

    #[test]
    fn busy_shards_double_in_each_window_and_calm_ones_halve_slowly() {
        let mut load = Load::new(12);
        assert_eq!([(); 5].map(|()| load.step(WINDOW, WINDOW)), [2, 4, 8, 12, 12]);
        assert_eq!(load.step(CALM_FOR / 2, Duration::ZERO), 12);
        assert_eq!([(); 5].map(|()| load.step(CALM_FOR, Duration::ZERO)), [8, 4, 2, 1, 1]);
    }

    #[test]
    fn steady_load_settles_at_one_number_of_shards() {
        for tenths in 1..100 {
            let mut load = Load::new(16);
            let mut in_use = vec![1];
            for window in 0..1000 {
                in_use.push(load.step(WINDOW, WINDOW * tenths / 10 / in_use[window] as u32));
            }
            assert!(in_use.is_sorted(), "{tenths} tenths of a processor");
        }
    }
}
