//! What lies outside of the program: two clocks, disk, network, chance, tasks. Everything else reaches them through here.

mod backoff;
pub mod chance;
pub mod clock;
mod clock_watch;
pub mod cold;
pub mod disk;
pub mod java;
pub mod loggers;
pub mod metric;
pub mod net;
pub mod panics;
pub mod planted;
pub mod properties;
pub mod real;
pub mod reserves;
pub mod secrets;
pub mod setting;
pub mod skips;
pub mod striped;
pub mod tasks;
pub mod text;
mod trees;
mod watched;

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

pub use backoff::{Backoff, Pauses};
pub use chance::Chance;
pub use clock::{Clock, Monotonic, WallClock};
pub use clock_watch::{ClockDoubt, ClockWatch};
pub use disk::{Disk, File};
pub use loggers::Loggers;
pub use net::Net;
pub use real::Runtime;
pub use tasks::{BoxFuture, Tasks};
pub use trees::CollectTree;
pub use watched::Watched;

/// All seams of one node. Cloning is cheap; every clone reaches the same outside.
#[derive(Clone)]
pub struct Host {
    /// Both clocks.
    pub clock: Arc<dyn Clock>,
    /// Whether the wall clock is trusted.
    pub clock_watch: Arc<ClockWatch>,
    /// Files and directories.
    pub disk: Arc<dyn Disk>,
    /// Sockets.
    pub net: Arc<dyn Net>,
    /// Tasks, timers and threads.
    pub tasks: Arc<dyn Tasks>,
    /// Random bits.
    pub chance: Arc<dyn Chance>,
    /// Levels of the log.
    pub loggers: Arc<dyn Loggers>,
    /// The budgets for disk space, descriptors and memory.
    pub reserves: Arc<reserves::Reserves>,
}

impl Host {
    /// Waits for `time`.
    pub async fn sleep(&self, time: Duration) {
        self.tasks.sleep_until(self.clock.monotonic() + time).await;
    }

    /// Waits until the calling task may compute for a long time: see [`Tasks::poll_heavy`].
    pub async fn before_heavy_work(&self) {
        poll_fn(|task| self.tasks.poll_heavy(task)).await;
    }

    /// Returns None if `work` takes longer than `time`. Work that is ready at once needs no timer.
    pub async fn within<T>(&self, time: Duration, work: impl Future<Output = T>) -> Option<T> {
        let mut work = pin!(work);
        let mut timer = None;
        poll_fn(|cx| match work.as_mut().poll(cx) {
            Poll::Ready(result) => Poll::Ready(Some(result)),
            Poll::Pending if self.has_passed(time, &mut timer, cx) => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
        })
        .await
    }

    /// Polls a timer that starts with the first call. It is apart from `within`, which is compiled for each caller.
    fn has_passed(&self, time: Duration, timer: &mut Option<BoxFuture<'static, ()>>, cx: &mut Context<'_>) -> bool {
        timer.get_or_insert_with(|| self.tasks.sleep_until(self.clock.monotonic() + time)).as_mut().poll(cx).is_ready()
    }
}
