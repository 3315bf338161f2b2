//! A broker from its start to its stop, as Kafka's `BrokerLifecycleManager` has it: when it registers, what its heartbeats
//! say, and when it serves and leaves. Nothing here sends anything.
//!
//! ```text
//! Starting ──► Recovering ──► Running ──► Leaving ──► Gone
//!    │ the metadata has its own registration   │          │ nothing is left that others could lead
//!              │ logs are open, and the controller has lifted the fence
//! ```

use std::time::Duration;

use ottla_host::Monotonic;
use ottla_wire::ids::LeaderEpoch;

/// Pause before the second heartbeat of a start, which often lifts the fence already.
const START_PAUSE: Duration = Duration::from_millis(10);
/// Pause after a registration that had no success: the session of a former process may have ended by then.
const REGISTER_PAUSE: Duration = Duration::from_millis(500);
/// Pause between the heartbeats of a broker that waits to end.
const LEAVE_PAUSE: Duration = Duration::from_millis(100);

/// How far the broker has come.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Phase {
    /// Its metadata does not have its own registration yet.
    Starting,
    /// It is fenced while its logs are being opened.
    Recovering,
    /// It serves.
    Running,
    /// Others take over what it leads.
    Leaving,
    /// It may end.
    Gone,
}

/// What a heartbeat says.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Beat {
    /// Epoch of the registration.
    pub epoch: i64,
    /// The broker is not ready to serve.
    pub wants_fence: bool,
    /// The broker wants to stop.
    pub wants_to_leave: bool,
}

/// What the controller answers to a heartbeat.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Beaten {
    /// The metadata offset of the heartbeat has reached the broker's registration.
    pub is_caught_up: bool,
    /// The broker is fenced.
    pub is_fenced: bool,
    /// The broker may end.
    pub may_leave: bool,
}

/// What the broker does next.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Next {
    /// It registers now.
    Register,
    /// It sends a heartbeat now.
    Beat(Beat),
    /// Nothing before this time, unless something changes.
    Wait(Monotonic),
    /// Nothing any more.
    End,
}

/// The state of one process. One request is under way at a time.
#[derive(Clone, Debug)]
pub struct Lifecycle {
    interval: Duration,
    phase: Phase,
    /// Epoch of the registration; None while there is none.
    epoch: Option<i64>,
    /// Epoch of the quorum whose leader last knew the registration.
    known_in: LeaderEpoch,
    is_ready: bool,
    /// When the next request is due.
    due: Monotonic,
    /// The broker wants something that the request under way does not say: the next one follows at once.
    is_urgent: bool,
}

impl Lifecycle {
    /// A broker that starts `now` and sends heartbeats at this interval.
    #[must_use]
    pub fn new(now: Monotonic, interval: Duration) -> Lifecycle {
        Lifecycle {
            interval,
            phase: Phase::Starting,
            epoch: None,
            known_in: LeaderEpoch::default(),
            is_ready: false,
            due: now,
            is_urgent: false,
        }
    }

    /// How far the broker has come.
    #[must_use]
    pub fn phase(&self) -> Phase {
        self.phase
    }

    /// What to do at `now`. The outcome of a request has to be told before the next call.
    #[must_use]
    pub fn next(&mut self, now: Monotonic) -> Next {
        if self.phase == Phase::Gone {
            return Next::End;
        }
        if self.due > now && !self.is_urgent {
            return Next::Wait(self.due);
        }
        self.is_urgent = false;
        match self.epoch {
            None => Next::Register,
            Some(epoch) => {
                Next::Beat(Beat { epoch, wants_fence: !self.is_ready, wants_to_leave: self.phase == Phase::Leaving })
            }
        }
    }

    /// The controller of the quorum's epoch `known_in` has registered the broker.
    pub fn registered(&mut self, now: Monotonic, epoch: i64, known_in: LeaderEpoch) {
        self.epoch = Some(epoch);
        self.known_in = known_in;
        self.due = now;
    }

    /// The controller of the quorum's epoch `known_in` has answered a heartbeat.
    pub fn beaten(&mut self, now: Monotonic, answer: Beaten, known_in: LeaderEpoch) {
        self.known_in = known_in;
        let mut pause = self.interval;
        match self.phase {
            Phase::Starting => {
                if answer.is_caught_up {
                    self.phase = Phase::Recovering;
                }
                if self.is_ready && answer.is_caught_up && !answer.is_fenced {
                    self.phase = Phase::Running;
                } else {
                    pause = START_PAUSE;
                }
            }
            Phase::Recovering if self.is_ready && !answer.is_fenced => self.phase = Phase::Running,
            Phase::Leaving if answer.may_leave => self.phase = Phase::Gone,
            Phase::Leaving => pause = LEAVE_PAUSE,
            Phase::Recovering | Phase::Running | Phase::Gone => {}
        }
        self.due = now + pause;
    }

    /// A request has failed, or the controller has refused it. Nothing is so urgent that it follows at once.
    pub fn failed(&mut self, now: Monotonic) {
        self.is_urgent = false;
        let pause = match (self.epoch, self.phase) {
            (None, _) => REGISTER_PAUSE,
            (Some(_), Phase::Leaving) => LEAVE_PAUSE,
            (Some(_), Phase::Starting | Phase::Recovering | Phase::Running | Phase::Gone) => self.interval,
        };
        self.due = now + pause.min(self.interval);
    }

    /// The controller of the quorum's epoch `known_in` does not know the registration. If it is a new controller, the broker
    /// registers again; if the registration was known to this one, it was taken away or another process has it.
    pub fn unknown(&mut self, now: Monotonic, known_in: LeaderEpoch) {
        if known_in > self.known_in {
            self.epoch = None;
            self.due = now;
        } else {
            self.failed(now);
        }
    }

    /// The logs are open: the fence may be lifted.
    pub fn set_ready(&mut self) {
        self.is_ready = true;
        self.is_urgent = true;
    }

    /// Has the next heartbeat sent at once.
    pub fn report(&mut self) {
        self.is_urgent = true;
    }

    /// Begins a controlled shutdown. A broker that does not serve has nothing to hand over.
    pub fn leave(&mut self) {
        match self.phase {
            Phase::Running => {
                self.phase = Phase::Leaving;
                self.is_urgent = true;
            }
            Phase::Starting | Phase::Recovering => self.phase = Phase::Gone,
            Phase::Leaving | Phase::Gone => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Beat, Beaten, Lifecycle, Next, Phase, START_PAUSE};
    use ottla_host::Monotonic;
    use ottla_wire::ids::LeaderEpoch;
    use std::time::Duration;

    const INTERVAL: Duration = Duration::from_secs(2);
    const TERM: LeaderEpoch = LeaderEpoch(3);
    const FENCED: Beaten = Beaten { is_caught_up: true, is_fenced: true, may_leave: false };
    const SERVING: Beaten = Beaten { is_caught_up: true, is_fenced: false, may_leave: false };

    fn beat(epoch: i64, wants_fence: bool, wants_to_leave: bool) -> Next {
        Next::Beat(Beat { epoch, wants_fence, wants_to_leave })
    }

    fn running() -> (Lifecycle, Monotonic) {
        let now = Monotonic::default();
        let mut broker = Lifecycle::new(now, INTERVAL);
        broker.registered(now, 7, TERM);
        broker.set_ready();
        assert_eq!(broker.next(now), beat(7, false, false));
        broker.beaten(now, SERVING, TERM);
        assert_eq!(broker.phase(), Phase::Running);
        (broker, now)
    }

    #[test]
    fn broker_wants_its_fence_until_its_logs_are_open() {
        let now = Monotonic::default();
        let mut broker = Lifecycle::new(now, INTERVAL);
        assert_eq!(broker.next(now), Next::Register);
        broker.registered(now, 7, TERM);
        assert_eq!(broker.next(now), beat(7, true, false));
        broker.beaten(now, Beaten { is_caught_up: false, ..FENCED }, TERM);
        assert_eq!((broker.phase(), broker.next(now)), (Phase::Starting, Next::Wait(now + START_PAUSE)));
        broker.beaten(now, FENCED, TERM);
        assert_eq!(broker.phase(), Phase::Recovering);
        broker.set_ready();
        assert_eq!(broker.next(now), beat(7, false, false));
        broker.beaten(now, FENCED, TERM);
        assert_eq!(broker.phase(), Phase::Recovering);
        broker.beaten(now, SERVING, TERM);
        assert_eq!((broker.phase(), broker.next(now)), (Phase::Running, Next::Wait(now + INTERVAL)));
    }

    #[test]
    fn leaving_broker_waits_until_the_controller_lets_it_go() {
        let (mut broker, now) = running();
        broker.leave();
        assert_eq!(broker.next(now), beat(7, false, true));
        broker.beaten(now, SERVING, TERM);
        assert_eq!(broker.phase(), Phase::Leaving);
        broker.beaten(now, Beaten { may_leave: true, ..SERVING }, TERM);
        assert_eq!(broker.next(now), Next::End);
    }

    #[test]
    fn only_a_new_controller_gets_a_new_registration() {
        let (mut broker, now) = running();
        broker.unknown(now, TERM);
        assert_eq!(broker.next(now), Next::Wait(now + INTERVAL));
        broker.unknown(now, LeaderEpoch(4));
        assert_eq!(broker.next(now), Next::Register);
        broker.registered(now, 20, LeaderEpoch(4));
        assert_eq!((broker.phase(), broker.next(now)), (Phase::Running, beat(20, false, false)));
    }

    #[test]
    fn wish_during_a_request_is_told_right_after_it() {
        let (mut broker, now) = running();
        assert_eq!(broker.next(now + INTERVAL), beat(7, false, false));
        broker.leave();
        broker.beaten(now + INTERVAL, SERVING, TERM);
        assert_eq!(broker.next(now + INTERVAL), beat(7, false, true));
    }

    #[test]
    fn failed_request_is_repeated_after_the_interval() {
        let (mut broker, now) = running();
        broker.failed(now);
        assert_eq!(broker.next(now), Next::Wait(now + INTERVAL));
        assert_eq!(broker.next(now + INTERVAL), beat(7, false, false));
    }
}
