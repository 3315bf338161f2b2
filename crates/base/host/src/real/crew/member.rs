//! A task of a crew: its states, and its turns.

use super::client::{ClientTurn, ClientWork};
use super::{Crew, Crews};
use crate::tasks::{BoxFuture, TaskHandle};
use parking_lot::Mutex;
use std::fmt;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use std::time::{Duration, Instant};
use tokio::task::coop::unconstrained;

/// A turn beside whose length the price of waking a thread is small. With a third of it, replicating batches of 16 KB costs a
/// tenth more, because a turn after a pause finds cold caches. With three times as much, large fetches cost a third more.
const LONG: Duration = Duration::from_micros(300);
/// What a long turn adds to the weight of a member; a short one takes 1 away.
const LONG_WEIGHS: u8 = 2;
/// From here on a member has its own task. One long turn is not enough: it may have lost the processor to another process.
const OWN_TASK_WEIGHT: u8 = 3;
/// After so many short turns it is back in the crew, however long its turns were.
const WEIGHT_MAX: u8 = 8;
/// After about so many turns without a rest, other members overtake it.
const RESTLESS_TURNS: u8 = 8;

/// Waits for something that will wake it.
const RESTING: u8 = 0;
/// In the queue.
const READY: u8 = 1;
/// Has its turn.
const RUNNING: u8 = 2;
/// Has its turn and was woken meanwhile: gets another.
const WOKEN: u8 = 3;
/// Ready too, but its own task gives it the turn, since its turns are long.
const READY_ALONE: u8 = 4;
/// Ready too, in the queue of the threads for heavy work.
const READY_HEAVY: u8 = 5;

/// A task of a crew. Whoever moves `state` to READY or READY_HEAVY puts it into that queue, and whoever moves it to
/// READY_ALONE wakes its own task; so one of the three gives it a turn, once.
pub(super) struct Member {
    crews: Arc<Crews>,
    /// It decides the shard.
    pub(super) number: u64,
    /// None unless it serves a client.
    client: Option<ClientWork>,
    /// The virtual time of the heavy queue at which its last turn there ended.
    virtual_end_ns: AtomicU64,
    /// None once it has ended. Locked by its runner alone, but for a look from outside.
    task: Mutex<Option<BoxFuture<'static, ()>>>,
    state: AtomicU8,
    is_aborted: AtomicBool,
    has_ended: AtomicBool,
    /// How long its last turns were; changed within turns alone.
    weight: AtomicU8,
    /// Rises with each turn after which it is ready again, and is halved by a rest.
    unrested_turns: AtomicU8,
    /// Of its own task, once it has had one.
    own: OnceLock<Waker>,
}

impl Member {
    pub(super) fn join(
        crews: Arc<Crews>,
        number: u64,
        client: Option<ClientWork>,
        task: BoxFuture<'static, ()>,
    ) -> Arc<dyn TaskHandle> {
        let member = Arc::new(Member {
            crews,
            number,
            client,
            virtual_end_ns: AtomicU64::new(0),
            task: Mutex::new(Some(task)),
            state: AtomicU8::new(RESTING),
            is_aborted: AtomicBool::new(false),
            has_ended: AtomicBool::new(false),
            weight: AtomicU8::new(0),
            unrested_turns: AtomicU8::new(0),
            own: OnceLock::new(),
        });
        member.wake_by_ref();
        Arc::new(Joined(member))
    }

    /// The state in which it waits for a turn.
    fn ready(&self) -> u8 {
        let is_long = self.weight.load(Ordering::SeqCst) >= OWN_TASK_WEIGHT;
        match &self.client {
            Some(client) if client.is_heavy() && client.may_move() => READY_HEAVY,
            // Its turns may be long only because the kernel preempts them, so it must not wait behind heavy work.
            Some(client) if is_long && self.crews.are_workers_full() && client.may_move() => READY,
            Some(_) | None if is_long => READY_ALONE,
            Some(_) | None => READY,
        }
    }

    /// Asks for a turn, after `state` was moved to what `ready` says. `runner_of` is the caller's crew if it is a runner.
    fn ask(self: &Arc<Self>, ready: u8, runner_of: Option<&Crew>) {
        if ready == READY {
            let crew = self.crews.of(self.number);
            match runner_of.is_some_and(|own| std::ptr::eq(own, crew)) {
                true => crew.push_quietly(Arc::clone(self)),
                false => crew.push(Arc::clone(self)),
            }
        } else if ready == READY_ALONE {
            self.wake_own_task();
        } else if !self.client.as_ref().is_some_and(|client| client.heavy.push(self)) {
            // The system has no further thread, so a worker takes the turn.
            let member = Arc::clone(self);
            self.crews.main.runtime.spawn(async move { member.heavy_turn(0).inspect(|again| again.ask(ready, None)) });
        }
    }

    fn wake_own_task(self: &Arc<Self>) {
        self.crews.on_workers.fetch_add(1, Ordering::Relaxed);
        if let Some(own) = self.own.get() {
            own.wake_by_ref();
        } else {
            let member = Arc::clone(self);
            self.crews.main.runtime.spawn(poll_fn(move |context| member.alone(context)));
        }
    }

    /// A poll of its own task, which ends with the member.
    fn alone(self: &Arc<Self>, context: &mut Context<'_>) -> Poll<()> {
        self.own.get_or_init(|| context.waker().clone());
        if self.state.load(Ordering::SeqCst) == READY_ALONE {
            // Its sockets and timers find their shard by the runtime's context.
            let _inside = self.crews.of(self.number).runtime.enter();
            let (_, again) = self.timed_turn(&self.crews.main);
            if again == Some(READY_ALONE) {
                // The runtime looks at the sockets before it resumes a task that yields, but rarely for one that wakes itself.
                return pin!(tokio::task::yield_now()).poll(context);
            }
            self.crews.on_workers.fetch_sub(1, Ordering::Relaxed);
            again.into_iter().for_each(|ready| self.ask(ready, None));
        }
        if self.has_ended.load(Ordering::SeqCst) { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Has a turn from a runner of this crew, and returns when it ended.
    pub(super) fn turn(self: &Arc<Self>, crew: &Crew) -> Instant {
        let (ended, again) = self.timed_turn(crew);
        again.into_iter().for_each(|ready| self.ask(ready, Some(crew)));
        ended
    }

    /// Has a live turn that the watch sees as one of `crew`. Returns when it ended, and the result of [`Member::end_turn`].
    fn timed_turn(self: &Arc<Self>, crew: &Crew) -> (Instant, Option<u8>) {
        crew.turns.begin();
        self.crews.watch.wake();
        let (took, ended) = self.run(self.client.as_ref().map(ClientWork::begin_live_turn));
        crew.turns.end(took);
        (ended, self.end_turn())
    }

    /// Has a heavy turn that starts at this virtual time. Returns the member if the caller must queue it for another one.
    pub(super) fn heavy_turn(self: Arc<Self>, virtual_start_ns: u64) -> Option<Arc<Member>> {
        let runtime = self.crews.of(self.number).runtime.clone();
        let _inside = runtime.enter();
        let (took, _) = self.run(self.client.as_ref().map(ClientWork::begin_heavy_turn));
        self.virtual_end_ns.store(virtual_start_ns + took.as_nanos() as u64, Ordering::Relaxed);
        let ready = self.end_turn()?;
        if ready == READY_HEAVY {
            return Some(self);
        }
        self.ask(ready, None);
        None
    }

    pub(super) fn is_restless(&self) -> bool {
        self.unrested_turns.load(Ordering::Relaxed) >= RESTLESS_TURNS
    }

    pub(super) fn virtual_end_ns(&self) -> u64 {
        self.virtual_end_ns.load(Ordering::Relaxed)
    }

    /// Polls the task once. Returns how long that took, and when it ended.
    #[inline]
    fn run(self: &Arc<Self>, of_client: Option<ClientTurn<'_>>) -> (Duration, Instant) {
        self.state.store(RUNNING, Ordering::SeqCst);
        let begun = Instant::now();
        if !self.goes_on() {
            self.has_ended.store(true, Ordering::SeqCst);
        }
        let ended = Instant::now();
        let took = ended.duration_since(begun);
        self.weigh(took);
        of_client.into_iter().for_each(|turn| turn.end(took));
        (took, ended)
    }

    /// Lets the member rest. If it was woken in its turn, this returns its new state, for which the caller must ask.
    fn end_turn(&self) -> Option<u8> {
        if self.has_ended.load(Ordering::SeqCst) {
            self.own.get().inspect(|own| own.wake_by_ref());
            return None;
        }
        let unrested = self.unrested_turns.load(Ordering::Relaxed);
        self.unrested_turns.store(unrested / 2, Ordering::Relaxed);
        self.state.compare_exchange(RUNNING, RESTING, Ordering::SeqCst, Ordering::SeqCst).err()?;
        self.unrested_turns.store((unrested + 1).min(4 * RESTLESS_TURNS), Ordering::Relaxed);
        let ready = self.ready();
        self.state.store(ready, Ordering::SeqCst);
        Some(ready)
    }

    fn weigh(&self, took: Duration) {
        let weight = self.weight.load(Ordering::SeqCst);
        let weight = if took > LONG { (weight + LONG_WEIGHS).min(WEIGHT_MAX) } else { weight.saturating_sub(1) };
        self.weight.store(weight, Ordering::SeqCst);
    }

    /// Polls the task; false once it has ended. A panic ends it alone.
    fn goes_on(self: &Arc<Self>) -> bool {
        let mut task = self.task.lock();
        let Some(future) = task.as_mut().filter(|_| !self.is_aborted.load(Ordering::SeqCst)) else {
            *task = None;
            return false;
        };
        let waker = Waker::from(Arc::clone(self));
        // The runtime's budget is for one task, and the runner has many turns to give.
        let future = pin!(unconstrained(future));
        let polled = catch_unwind(AssertUnwindSafe(|| future.poll(&mut Context::from_waker(&waker)).is_pending()));
        let goes_on = polled.unwrap_or(false);
        if !goes_on {
            *task = None;
        }
        goes_on
    }
}

impl Wake for Member {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let mut ready = READY;
        let before = self.state.try_update(Ordering::SeqCst, Ordering::SeqCst, |state| match state {
            RESTING => {
                ready = self.ready();
                Some(ready)
            }
            RUNNING => Some(WOKEN),
            _ => None,
        });
        if before == Ok(RESTING) {
            self.ask(ready, None);
        }
    }
}

impl fmt::Debug for Member {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Member").field("state", &self.state).finish_non_exhaustive()
    }
}

struct Joined(Arc<Member>);

impl TaskHandle for Joined {
    fn abort(&self) {
        self.0.is_aborted.store(true, Ordering::SeqCst);
        self.0.wake_by_ref();
    }

    fn is_finished(&self) -> bool {
        self.0.has_ended.load(Ordering::SeqCst)
    }
}
