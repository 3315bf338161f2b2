//! Chooses the requests that are timed: all of them on a quiet broker, and about 1,000 a second on a busy one.
//!
//! Each request has the same chance, so a timed request stands for a known number of requests. A request that is not
//! chosen costs two loads of values that rarely change, and one multiplication.

use ottla_host::Monotonic;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Timed requests after which the chance is set anew.
const ROUND: u64 = 100;
/// Time that a round should take.
const ROUND_TIME: Duration = Duration::from_millis(100);
/// Time after which a chance expires, because the load has fallen so far that its round does not end.
const EXPIRY: Duration = Duration::from_secs(1);
/// At least one of so many requests is timed.
const WEIGHT_MAX: u64 = 1 << 12;

/// The current chance of a request to be timed.
#[derive(Default)]
pub(super) struct Sampler {
    /// One of so many requests is timed. It is a power of two, and holds until `expires`.
    weight: AtomicU64,
    expires: AtomicU64,
    /// Lock order: a leaf.
    round: Mutex<Round>,
}

/// The requests since the chance was last set. It has a cache line of its own, because every timed request writes it.
#[derive(Default)]
#[repr(align(64))]
struct Round {
    began: Monotonic,
    timed: u64,
    /// Estimate of all requests.
    requests: u64,
}

/// A connection's own sequence of pseudo-random numbers. A plain counter would follow a client's rhythm.
pub(crate) struct Dice(pub(crate) u64);

impl Sampler {
    /// Returns for how many requests this one stands, or None if it is not timed.
    pub(super) fn choose(&self, dice: &mut Dice, now: Monotonic) -> Option<u64> {
        let holds = now.0 < self.expires.load(Ordering::Relaxed);
        let weight = if holds { self.weight.load(Ordering::Relaxed).max(1) } else { 1 };
        dice.0 = dice.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        if (dice.0 >> 40) & (weight - 1) != 0 {
            return None;
        }
        self.count(weight, now);
        Some(weight)
    }

    fn count(&self, weight: u64, now: Monotonic) {
        let mut round = self.round.lock();
        if round.timed == 0 || now.since(round.began) >= EXPIRY {
            *round = Round { began: now, ..Round::default() };
        }
        round.timed += 1;
        round.requests += weight;
        if round.timed < ROUND {
            return;
        }
        // A burst may arrive in one read, at one moment. The weight then grows step by step.
        let took = now.since(round.began).max(ROUND_TIME / 8);
        let in_round_time = round.requests as f64 * ROUND_TIME.as_secs_f64() / took.as_secs_f64();
        let wanted = (in_round_time as u64).div_ceil(ROUND).clamp(1, WEIGHT_MAX);
        self.weight.store(wanted.next_power_of_two(), Ordering::Relaxed);
        self.expires.store((now + EXPIRY).0, Ordering::Relaxed);
        *round = Round::default();
    }
}

#[cfg(test)]
mod tests {
    use super::{Dice, Sampler};
    use ottla_host::Monotonic;

    /// Returns the number of timed requests and the sum of their weights.
    fn run(sampler: &Sampler, seconds: std::ops::Range<u64>, per_second: u64) -> (u64, u64) {
        let mut dice = Dice(7);
        let times = (seconds.start * per_second..seconds.end * per_second).map(|at| at * 1_000_000_000 / per_second);
        let weights = times.filter_map(|at| sampler.choose(&mut dice, Monotonic(at)));
        weights.fold((0, 0), |(timed, sum), weight| (timed + 1, sum + weight))
    }

    #[test]
    fn busy_broker_times_few_requests_that_stand_for_all() {
        let (timed, sum) = run(&Sampler::default(), 0..5, 200_000);
        assert!((2_000..=6_000).contains(&timed), "{timed}");
        assert!((930_000..=1_070_000).contains(&sum), "{sum}");
    }

    #[test]
    fn every_request_is_timed_a_second_after_the_load_has_fallen() {
        let sampler = Sampler::default();
        run(&sampler, 0..1, 200_000);
        assert_eq!(run(&sampler, 2..12, 300), (3_000, 3_000));
    }
}
