//! Tasks with a name, timers, and threads for long work.

use crate::clock::Monotonic;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

/// A future that owns all it needs.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A task that has more work yields after this time.
pub const TIME_SLICE: Duration = Duration::from_millis(1);

/// The thread time that the task of one connection has used.
#[derive(Debug, Default)]
pub struct WorkAccount {
    worked_ns: AtomicU64,
    stays_live: AtomicBool,
    has_backlog: AtomicBool,
}

impl WorkAccount {
    /// Keeps the task off the threads for heavy work from now on, because other clients wait for it.
    pub fn keep_live(&self) {
        self.stays_live.store(true, Ordering::Relaxed);
    }

    /// Notes at the end of a turn whether the client has sent requests that the task could not begin yet.
    pub fn set_backlog(&self, has_backlog: bool) {
        self.has_backlog.store(has_backlog, Ordering::Relaxed);
    }

    /// Returns the time of the turns that have ended since the last call.
    pub fn take_worked(&self) -> Duration {
        Duration::from_nanos(self.worked_ns.swap(0, Ordering::Relaxed))
    }

    pub(crate) fn add_worked(&self, time: Duration) {
        self.worked_ns.fetch_add(time.as_nanos() as u64, Ordering::Relaxed);
    }

    pub(crate) fn has_backlog(&self) -> bool {
        self.has_backlog.load(Ordering::Relaxed)
    }

    pub(crate) fn stays_live(&self) -> bool {
        self.stays_live.load(Ordering::Relaxed)
    }
}

/// A running task; dropping it lets the task run on.
pub trait TaskHandle: Send + Sync {
    /// Drops the task at its next await.
    fn abort(&self);

    /// Whether the task has ended.
    fn is_finished(&self) -> bool;
}

/// Starts tasks of one node. When a simulated node dies, all of its tasks are dropped.
pub trait Tasks: Send + Sync {
    /// Runs `task` under `name`.
    fn spawn(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle>;

    /// Runs `task`, one of many that are often ready together and have short turns, such as connections. One that wakes
    /// itself goes on behind those that are ready by then.
    fn spawn_brief(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        self.spawn(name, task)
    }

    /// Like [`Tasks::spawn_brief`], for a task whose cost a client decides. Its time is added to `account`. While its turns
    /// are costly, a server runs them on its threads for heavy work.
    fn spawn_client(&self, name: &str, account: Arc<WorkAccount>, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        drop(account);
        self.spawn_brief(name, task)
    }

    /// Runs `task`, on which the node's membership in its cluster depends. A server has threads for such tasks alone. Those
    /// threads also serve the timers that the task sets, and the sockets that it connects or accepts.
    fn spawn_control(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        self.spawn(name, task)
    }

    /// Is ready when the calling task may compute for a long time. A task of [`Tasks::spawn_client`] first moves to a thread
    /// for heavy work, and waits there for its turn.
    fn poll_heavy(&self, task: &mut Context<'_>) -> Poll<()> {
        let _ = task;
        Poll::Ready(())
    }

    /// Ends when a worker has run one more task. It shows a control task that the rest of the node does not hang.
    fn probe_workers(&self) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }

    /// Returns how many processors the workers can keep busy. None if the host has no such threads.
    fn processors(&self) -> Option<usize> {
        None
    }

    /// Returns how long a thread that runs tasks has been busy since the start, on average. A thread adds its time
    /// whenever it pauses. None if the host has no such threads.
    fn busy_time(&self) -> Option<Duration> {
        None
    }

    /// Returns whether time jumps ahead whenever these tasks wait. Work on any other thread would then seem to hang.
    fn has_virtual_time(&self) -> bool {
        false
    }

    /// Ends at `deadline`.
    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()>;

    /// Runs long or blocking `work` on the named thread `lane` (`"log-dir-0"`), made on first use; the work of one lane
    /// runs in order. The future ends when the work has; dropping it does not stop the work.
    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()>;
}
