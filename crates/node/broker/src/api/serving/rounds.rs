//! Lets dense produce requests share a round of replication, by holding the followers' fetches for a moment.
//!
//! A round costs the same for one small batch as for several. A hold usually ends with a later request, which then waits for
//! nothing and shows that the producers were not blocked. If no request ends it, the producers may have waited for their
//! responses, so holds pause for a time that grows with each such case. A hold only delays a fetch, so no promise depends on it.

use ottla_host::striped::Padded;
use ottla_host::{Host, Monotonic};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::Notify;

/// The first request after this time ends a round.
const ROUND: Duration = Duration::from_millis(2);
/// The time after which a round ends without a request.
const ROUND_MAX: Duration = Duration::from_millis(4);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// So many bytes are worth a round of their own.
pub(crate) const ROUND_BYTES: usize = 96 << 10;

/// How long the producer of a request can wait for its response.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Urgency {
    /// It may send nothing before the response comes.
    Blocked,
    /// It goes on sending meanwhile.
    Pipelined,
}

/// The rounds of one broker. All followers share them, so that their acknowledgements come together.
#[derive(Default)]
pub(crate) struct ReplicationRounds {
    /// A leaf of the lock order.
    pace: Mutex<RoundPace>,
    /// A copy of `pace.is_held`, which spares other requests the lock.
    is_held: AtomicBool,
    /// A copy of [`RoundPace::steady_until`], in nanoseconds.
    steady_until: AtomicU64,
    /// The bytes of this round. A race may count a request for the wrong round, which `ROUND_MAX` still ends.
    bytes: Padded<AtomicUsize>,
    released: Notify,
}

#[derive(Default, Debug)]
struct RoundPace {
    /// When the last round ended.
    since: Monotonic,
    is_held: bool,
    pause: Duration,
    paused_until: Monotonic,
}

impl ReplicationRounds {
    /// Notes a produce request whose batches are in their logs. Only a request that begins or ends a round takes the lock.
    pub(crate) fn note_request(&self, now: impl FnOnce() -> Monotonic, bytes: usize, urgency: Urgency) {
        if urgency == Urgency::Blocked && !self.is_held() {
            return;
        }
        let now = now();
        let bytes = self.bytes.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if urgency == Urgency::Blocked || bytes >= ROUND_BYTES || now.0 >= self.steady_until.load(Ordering::Relaxed) {
            self.change(|pace| pace.note_request(now, bytes, urgency));
        }
    }

    /// Returns whether a follower's fetch should wait for further requests.
    pub(crate) fn is_held(&self) -> bool {
        self.is_held.load(Ordering::SeqCst)
    }

    /// Waits until the round that is held now has ended, which takes at most `ROUND_MAX`.
    pub(crate) async fn until_released(&self, host: &Host) {
        if !self.is_held() {
            return;
        }
        let released = self.released.notified();
        let Some(deadline) = self.pace.lock().deadline() else { return };
        tokio::select! {
            biased;
            () = released => {}
            () = host.tasks.sleep_until(deadline) => self.change(|pace| pace.expire(deadline)),
        }
    }

    fn change(&self, change: impl FnOnce(&mut RoundPace)) {
        let mut pace = self.pace.lock();
        change(&mut pace);
        self.steady_until.store(pace.steady_until().0, Ordering::Relaxed);
        if !pace.is_held {
            self.bytes.store(0, Ordering::Relaxed);
        }
        let has_ended = self.is_held.swap(pace.is_held, Ordering::SeqCst) && !pace.is_held;
        drop(pace);
        if has_ended {
            self.released.notify_waiters();
        }
    }
}

impl RoundPace {
    fn deadline(&self) -> Option<Monotonic> {
        self.is_held.then(|| self.since + ROUND_MAX)
    }

    /// Returns the time before which a small pipelined request neither begins nor ends a hold.
    fn steady_until(&self) -> Monotonic {
        if self.is_held { self.since + ROUND } else { self.paused_until }
    }

    fn note_request(&mut self, now: Monotonic, round_bytes: usize, urgency: Urgency) {
        let is_due = now.since(self.since) >= ROUND || round_bytes >= ROUND_BYTES;
        if !is_due && urgency == Urgency::Pipelined && now >= self.paused_until {
            self.is_held = true;
            return;
        }
        if self.is_held && is_due {
            self.pause /= 2;
        }
        self.end_round(now);
    }

    /// Ends the round with this deadline, unless a request or another follower has ended it.
    fn expire(&mut self, deadline: Monotonic) {
        if self.deadline() == Some(deadline) {
            self.pause = (self.pause * 4 + ROUND).min(PAUSE_MAX);
            self.paused_until = deadline + self.pause;
            self.end_round(deadline);
        }
    }

    fn end_round(&mut self, now: Monotonic) {
        self.since = now;
        self.is_held = false;
    }
}

#[cfg(test)]
mod tests {
    use super::{Monotonic, ROUND_BYTES, ReplicationRounds, RoundPace, Urgency};
    use std::time::Duration;

    fn at(micros: u64) -> Monotonic {
        Monotonic(1_000_000_000 + micros * 1_000)
    }

    /// Returns for requests at these times whether each is held.
    fn holds<const N: usize>(micros: [u64; N], bytes: usize, urgency: Urgency) -> [bool; N] {
        let rounds = ReplicationRounds::default();
        micros.map(|micros| {
            rounds.note_request(|| at(micros), bytes, urgency);
            rounds.is_held()
        })
    }

    #[test]
    fn dense_requests_share_a_round_that_a_later_request_ends() {
        let held = holds([0, 700, 1400, 2100, 2800, 4200], 1000, Urgency::Pipelined);
        assert_eq!(held, [false, true, true, false, true, false]);
    }

    #[test]
    fn requests_inside_a_round_take_no_lock_and_their_bytes_end_it() {
        let rounds = ReplicationRounds::default();
        let note = |micros| rounds.note_request(|| at(micros), ROUND_BYTES / 4, Urgency::Pipelined);
        [0, 1].into_iter().for_each(note);
        let locked = rounds.pace.lock();
        [2, 3].into_iter().for_each(note);
        drop(locked);
        assert!(rounds.is_held());
        note(4);
        assert!(!rounds.is_held());
    }

    #[test]
    fn sparse_large_and_blocked_requests_are_never_held() {
        assert_eq!(holds([0, 2000, 7000], 1000, Urgency::Pipelined), [false; 3]);
        assert_eq!(holds([0, 100, 200], ROUND_BYTES, Urgency::Pipelined), [false; 3]);
        assert_eq!(holds([0, 100, 200], 1000, Urgency::Blocked), [false; 3]);
    }

    #[test]
    fn blocked_request_ends_the_round_of_others() {
        let mut pace = RoundPace::default();
        [0, 100].into_iter().for_each(|micros| pace.note_request(at(micros), 1000, Urgency::Pipelined));
        pace.note_request(at(200), 1000, Urgency::Blocked);
        assert!(!pace.is_held);
    }

    #[test]
    fn producer_that_waits_for_its_two_requests_loses_under_a_hundredth_of_its_rate() {
        let (mut pace, mut now, mut rounds) = (RoundPace::default(), at(0), 0);
        while now < at(10_000_000) {
            (0..2).for_each(|_| pace.note_request(now, 1000, Urgency::Pipelined));
            if let Some(deadline) = pace.deadline() {
                pace.expire(deadline);
                now = deadline;
            }
            (now, rounds) = (now + Duration::from_micros(500), rounds + 1);
        }
        assert!(rounds > 19_800, "{rounds} of 20,000 rounds");
    }
}
