//! Tasks and timers of tokio, and lanes of named threads.

use super::clock::RealClock;
use super::crew::Crews;
use super::lane::Lane;
use super::runtime::inside;
use crate::clock::Monotonic;
use crate::tasks::{BoxFuture, TaskHandle, Tasks};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

/// Tasks on a tokio runtime. Lock order: `lanes` is a leaf.
#[derive(Debug)]
pub(super) struct RealTasks {
    runtime: Handle,
    clock: RealClock,
    shards: Option<Arc<Crews>>,
    /// Made for the first brief task, unless there are shards.
    crew: OnceLock<Arc<Crews>>,
    lanes: Mutex<BTreeMap<String, Lane>>,
}

impl RealTasks {
    pub(super) fn new(runtime: Handle, shards: Option<Arc<Crews>>, clock: RealClock) -> RealTasks {
        RealTasks { runtime, clock, shards, crew: OnceLock::new(), lanes: Mutex::default() }
    }

    fn lane(&self, name: &str) -> Lane {
        let mut lanes = self.lanes.lock();
        if let Some(lane) = lanes.get(name) {
            return lane.clone();
        }
        let lane = Lane::start(name).expect("the machine lets a broker have a thread for each log directory");
        lanes.insert(name.to_owned(), lane.clone());
        lane
    }
}

impl Tasks for RealTasks {
    fn spawn(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        tracing::trace!(name, "task starts");
        Arc::new(Spawned(self.runtime.spawn(task).abort_handle()))
    }

    fn spawn_brief(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        tracing::trace!(name, "task starts");
        match &self.shards {
            Some(shards) => shards.join(task),
            None => self.crew.get_or_init(|| Crews::start(&self.runtime, &[])).join(task),
        }
    }

    fn busy_time(&self) -> Option<Duration> {
        // The threads of shards use the same processors as the workers, so they add to the time and not to the divisor.
        let of_shards: Duration = self.shards.iter().flat_map(|shards| shards.runtimes()).map(busy_time_of).sum();
        (busy_time_of(&self.runtime) + of_shards).checked_div(u32::try_from(self.runtime.metrics().num_workers()).ok()?)
    }

    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        let deadline = self.clock.instant(deadline);
        if let Some(shard) = self.shards.as_deref().and_then(Crews::current) {
            return Box::pin(sleep_in_shards(shard, deadline));
        }
        // The timer is made at the first poll, which is inside of the runtime.
        Box::pin(inside(self.runtime.clone(), async move { tokio::time::sleep_until(deadline.into()).await }))
    }

    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        Box::pin(self.lane(lane).run(work))
    }
}

/// Sets the timer again when its member has moved to another shard. The former shard may end first, and its timers then panic.
async fn sleep_in_shards(mut shard: Handle, deadline: Instant) {
    let timer_of = |shard: &Handle| {
        let _inside = shard.enter();
        tokio::time::sleep_until(deadline.into())
    };
    let mut timer = pin!(timer_of(&shard));
    poll_fn(|context| {
        if let Some(current) = Handle::try_current().ok().filter(|current| current.id() != shard.id()) {
            shard = current;
            timer.set(timer_of(&shard));
        }
        timer.as_mut().poll(context)
    })
    .await;
}

/// Returns the sum over all threads of `runtime`.
fn busy_time_of(runtime: &Handle) -> Duration {
    let metrics = runtime.metrics();
    (0..metrics.num_workers()).map(|worker| metrics.worker_total_busy_duration(worker)).sum()
}

struct Spawned(AbortHandle);

impl TaskHandle for Spawned {
    fn abort(&self) {
        self.0.abort();
    }

    fn is_finished(&self) -> bool {
        self.0.is_finished()
    }
}
