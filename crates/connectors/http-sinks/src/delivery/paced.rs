//! A writer that sends one request at a time, and repeats it after growing pauses.
//!
//! It returns to the runtime after each turn with the records that are left. So a slow or absent server causes no restart,
//! the progress within a batch is committed, and the task can stop during a pause.

use super::{Pending, Setback};
use ottla_connector::{Batch, Done, Fault, Wait, Writer, begin_wait, host};
use ottla_host::{Backoff, Monotonic};
use std::time::Duration;

/// No request begins later than this after the call of `put`.
const TURN: Duration = Duration::from_millis(500);
const PAUSE_MIN: Duration = Duration::from_millis(1);
/// The limit of the doubling, unless the first pause is longer.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Takes records to a target.
pub(crate) trait Courier: Send + 'static {
    /// Sends a request for the first records, of which there is at least one, and removes those that are done.
    fn send(&mut self, pending: &mut Pending<'_>) -> impl Future<Output = Result<(), Setback>> + Send;

    /// Notes that the partition has had no records for a while.
    fn rest(&mut self) {}

    /// Completes what must precede a commit of the removed records.
    fn flush(&mut self) -> impl Future<Output = Done> + Send {
        async { Ok(()) }
    }
}

pub(crate) struct Paced<C> {
    courier: C,
    backoff: Backoff,
    state: State,
    has_ignored: bool,
}

enum State {
    Flowing,
    Pausing(Pause),
    /// The next `put` returns the fault, after the runtime has noted the progress before it.
    Stuck(String),
}

struct Pause {
    failures: u32,
    until: Monotonic,
    why: String,
    wait: Wait,
}

impl<C: Courier> Paced<C> {
    pub(crate) fn new(courier: C, first_pause: Duration) -> Paced<C> {
        let backoff = Backoff { first: first_pause.max(PAUSE_MIN), longest: PAUSE_MAX };
        Paced { courier, backoff, state: State::Flowing, has_ignored: false }
    }

    fn become_pausing(&mut self, why: String, after: Duration) {
        let show = || begin_wait(&format!("The task waits and tries again, because {why}"));
        let (failures, wait) = match std::mem::replace(&mut self.state, State::Flowing) {
            State::Pausing(last) if last.why == why => (last.failures.saturating_add(1), last.wait),
            State::Pausing(last) => (last.failures.saturating_add(1), show()),
            State::Flowing | State::Stuck(_) => (1, show()),
        };
        let host = host();
        let until = host.clock.monotonic() + self.backoff.jittered(failures, &*host.chance).max(after);
        self.state = State::Pausing(Pause { failures, until, why, wait });
    }
}

impl<C: Courier> Writer for Paced<C> {
    async fn put(&mut self, batch: &mut Batch) -> Done<i64> {
        if let State::Stuck(why) = &self.state {
            return Err(Fault::stuck(why));
        }
        let host = host();
        let end = host.clock.monotonic() + TURN;
        if batch.records.is_empty() {
            self.courier.rest();
        }
        let mut pending = Pending::new(batch, self.has_ignored);
        while !pending.records.is_empty() {
            match &self.state {
                State::Flowing => {}
                State::Pausing(pause) => host.tasks.sleep_until(pause.until.min(end)).await,
                State::Stuck(_) => break,
            }
            if host.clock.monotonic() >= end {
                break;
            }
            match Box::pin(self.courier.send(&mut pending)).await {
                Ok(()) => self.state = State::Flowing,
                Err(Setback::Later { why, after }) => self.become_pausing(why, after),
                Err(Setback::Stuck(why)) => self.state = State::Stuck(why),
            }
        }
        self.has_ignored = pending.has_ignored;
        self.courier.flush().await?;
        Ok(pending.put_off())
    }
}
