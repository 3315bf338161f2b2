//! Many tasks with short turns on few threads: one thread serves all that are ready, and others are woken for a backlog.
//!
//! Waking a thread costs as much as a few turns of a connection, and tokio wakes one as soon as two tasks are ready. Here
//! the tasks are members of a crew: those that are ready share a queue, and runners, which are tasks of the runtime, give
//! them their turns. A member that becomes ready wakes the first runner. Another one is woken
//! - by a runner that has been at it for [`ALONE`] while members wait,
//! - by the watch, when a turn takes long (a disk does not answer, much is to be decompressed). Nobody would look at the
//!   sockets either until that turn is over.
//!
//! A member whose turns are long is worth waking a thread for: it has a task of its own for as long as they are. A client's
//! member whose turns would delay the others leaves the workers (`client.rs`), for threads that the kernel preempts (`heavy.rs`).
//!
//! A broker with many processors has several crews (`shards.rs`).
//!
//! Why no member is left behind: it is put into the queue before the first runner is looked at, and a runner looks at the
//! queue once more after it has said that it rests.

mod client;
mod heavy;
mod load;
mod member;
mod pace;
mod ready;
mod shards;
#[cfg(test)]
mod tests;
mod watch;

pub(super) use client::{ClientWork, poll_heavy};
pub(super) use heavy::{HeavyPool, HeavyQueue};
use member::Member;
use parking_lot::Mutex;
use ready::ReadyQueue;
pub(super) use shards::{Crews, SHARD_THREADS, shards_for};
use std::future::poll_fn;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use watch::Turns;

/// How long one runner gives short turns while members wait, until it wakes another.
const ALONE: Duration = Duration::from_millis(1);
/// Turns after which a runner lets other tasks of its thread go on.
const TURNS_MAX: usize = 256;

/// The ready members, and who gives them their turns. `ready` is a leaf of the lock order.
#[derive(Debug)]
struct Crew {
    ready: Mutex<ReadyQueue<Arc<Member>>>,
    runners: Vec<Runner>,
    /// Number of runners that a backlog may wake. Only the watch wakes the others.
    backlog_runners: usize,
    runtime: Handle,
    turns: Turns,
}

/// A task of the runtime that gives turns.
#[derive(Debug)]
struct Runner {
    /// Its task's, from its first poll on.
    waker: OnceLock<Waker>,
    /// It looks at the queue before it rests.
    is_awake: AtomicBool,
}

impl Runner {
    /// Awake, since a task is polled once when it is spawned.
    fn new() -> Runner {
        Runner { waker: OnceLock::new(), is_awake: AtomicBool::new(true) }
    }

    fn wake(&self) {
        if !self.is_awake.swap(true, Ordering::SeqCst)
            && let Some(waker) = self.waker.get()
        {
            waker.wake_by_ref();
        }
    }
}

impl Crew {
    /// A crew with a runner for each thread of `runtime`.
    fn start(runtime: &Handle, backlog_runners: usize) -> Arc<Crew> {
        let crew = Arc::new(Crew {
            ready: Mutex::new(ReadyQueue::new()),
            runners: (0..runtime.metrics().num_workers()).map(|_| Runner::new()).collect(),
            backlog_runners,
            runtime: runtime.clone(),
            turns: Turns::default(),
        });
        for number in 0..crew.runners.len() {
            let crew = Arc::clone(&crew);
            runtime.spawn(poll_fn(move |context| crew.run(number, context)));
        }
        crew
    }

    /// Queues a member and wakes no runner. The caller must be a runner, which looks at the queue again. Tokio would run a
    /// woken runner on the caller's thread, after a turn that may block, and the watch could not move it to another.
    fn push_quietly(&self, member: Arc<Member>) {
        let mut ready = self.ready.lock();
        if member.is_restless() { ready.push_restless(member) } else { ready.push(member) }
    }

    fn push(&self, member: Arc<Member>) {
        self.push_quietly(member);
        if let Some(first) = self.runners.first() {
            first.wake();
        }
    }

    fn has_ready(&self) -> bool {
        !self.ready.lock().is_empty()
    }

    /// Gives turns until nobody is ready.
    fn run(&self, number: usize, context: &mut Context<'_>) -> Poll<()> {
        let runner = &self.runners[number];
        runner.waker.get_or_init(|| context.waker().clone());
        runner.is_awake.store(true, Ordering::SeqCst);
        let since = Instant::now();
        for _ in 0..TURNS_MAX {
            let Some(member) = self.next(runner) else { return Poll::Pending };
            self.turns.taken.fetch_add(1, Ordering::SeqCst);
            let now = member.turn(self);
            if now.duration_since(since) > ALONE && self.has_ready() {
                if !self.call_another(self.backlog_runners) {
                    // No thread may be left to look at the sockets. The runtime does that before it resumes a task that yields.
                    return pin!(tokio::task::yield_now()).poll(context);
                }
                break;
            }
        }
        // The runtime wakes another thread for a task that is ready again beside others.
        context.waker().wake_by_ref();
        Poll::Pending
    }

    /// The next member; None once the runner rests.
    fn next(&self, runner: &Runner) -> Option<Arc<Member>> {
        let next = self.ready.lock().pop();
        if next.is_some() {
            return next;
        }
        runner.is_awake.store(false, Ordering::SeqCst);
        let late = self.ready.lock().pop();
        if late.is_some() {
            runner.is_awake.store(true, Ordering::SeqCst);
        }
        late
    }

    /// Wakes one of the first `runners` that rests. Returns false if there is none.
    fn call_another(&self, runners: usize) -> bool {
        let resting = self.runners.iter().take(runners).find(|runner| !runner.is_awake.load(Ordering::SeqCst));
        resting.inspect(|runner| runner.wake()).is_some()
    }
}
