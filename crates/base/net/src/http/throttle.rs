//! Waiting for a service that limits the rate of requests with status 429.
//!
//! Calls that run side by side exceed the limit together, so one refusal pauses all calls to the service. A call gives up only if
//! the service has served no call for a while, because under a low limit a single call can lose its turn many times.

use super::Response;
use hyper::header::RETRY_AFTER;
use ottla_host::{Backoff, Chance, Monotonic};
use std::time::Duration;

/// The least pauses of a call. `Retry-After` can demand longer ones.
const PAUSES: Backoff = Backoff::up_to(Duration::from_millis(250), Duration::from_secs(4));
/// The longest wait while no call is served.
const STALL_MAX: Duration = Duration::from_secs(30);
/// The longest wait while other calls are served.
const WAIT_MAX: Duration = Duration::from_secs(300);

/// What all calls to one service know about its limit.
#[derive(Default)]
pub(super) struct RateLimit {
    /// The end of the latest pause.
    resume_at: Monotonic,
    served_at: Monotonic,
}

/// The waits of one call.
pub(super) struct ThrottledCall {
    begun: Monotonic,
    stall_max: Duration,
    refusals: u32,
}

/// Returns the pause that a response with status 429 demands. It is zero unless the header has a number of seconds.
pub(super) fn retry_after(response: &Response) -> Duration {
    let seconds = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.trim().parse::<u32>().ok());
    Duration::from_secs(seconds.unwrap_or(0).into())
}

impl RateLimit {
    pub(super) fn note_served(&mut self, now: Monotonic) {
        self.served_at = now;
    }

    /// Returns whether some call waits, or has just been sent again.
    pub(super) fn is_reached(&self, now: Monotonic) -> bool {
        self.resume_at > Monotonic::default() && now < self.resume_at + PAUSES.longest
    }
}

impl ThrottledCall {
    /// `timeout` is that of one request. A caller that expects a quick response does not wait long here either.
    pub(super) fn new(now: Monotonic, timeout: Duration) -> ThrottledCall {
        ThrottledCall { begun: now, stall_max: timeout.saturating_mul(3).min(STALL_MAX), refusals: 0 }
    }

    /// Returns how long the call waits before its first request.
    pub(super) fn first_pause(&self, limit: &RateLimit) -> Duration {
        if limit.resume_at > self.begun { (limit.resume_at - self.begun).min(self.stall_max) } else { Duration::ZERO }
    }

    /// Counts a refusal. Returns the pause before the next request, or None if the call gives up.
    pub(super) fn next_pause(
        &mut self,
        limit: &mut RateLimit,
        now: Monotonic,
        demanded: Duration,
        chance: &dyn Chance,
    ) -> Option<Duration> {
        self.refusals += 1;
        let pause = PAUSES.jittered(self.refusals, chance).max(demanded);
        let deadline = (self.begun.max(limit.served_at) + self.stall_max).min(self.begun + WAIT_MAX);
        if now + pause > deadline {
            return None;
        }
        limit.resume_at = limit.resume_at.max(now + demanded.max(PAUSES.first));
        Some(pause)
    }
}

#[cfg(test)]
mod tests {
    use super::{Chance, Duration, Monotonic, RateLimit, ThrottledCall};

    struct Lowest;

    impl Chance for Lowest {
        fn fill(&self, _: &'static str, bytes: &mut [u8]) {
            bytes.fill(0);
        }
    }

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn refusal_pauses_other_calls_and_a_call_waits_on_while_others_are_served() {
        let at = |seconds| Monotonic::default() + SECOND * seconds;
        let mut limit = RateLimit::default();
        let mut call = ThrottledCall::new(at(0), 15 * SECOND);
        assert_eq!(call.next_pause(&mut limit, at(0), 2 * SECOND, &Lowest), Some(2 * SECOND));
        assert_eq!(ThrottledCall::new(at(1), 15 * SECOND).first_pause(&limit), SECOND);
        assert_eq!(call.next_pause(&mut limit, at(40), SECOND, &Lowest), None);
        limit.note_served(at(39));
        assert!(call.next_pause(&mut limit, at(40), SECOND, &Lowest).is_some());
        limit.note_served(at(299));
        assert_eq!(call.next_pause(&mut limit, at(300), SECOND, &Lowest), None);
    }
}
