//! Tasks with a name, timers, and threads for long work.

use crate::clock::Monotonic;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

/// A future that owns all it needs.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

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

    /// Returns how long a thread that runs tasks has been busy since the start, on average. A thread adds its time
    /// whenever it pauses. None if the host has no such threads.
    fn busy_time(&self) -> Option<Duration> {
        None
    }

    /// Ends at `deadline`.
    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()>;

    /// Runs long or blocking `work` on the named thread `lane` (`"log-dir-0"`), made on first use; the work of one lane
    /// runs in order. The future ends when the work has; dropping it does not stop the work.
    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()>;
}
