//! Tasks and timers of tokio, and lanes of named threads.

use super::clock::RealClock;
use super::control;
use super::crew::{ClientWork, Crews, HeavyQueue, poll_heavy};
use super::lane::Lane;
use super::runtime::{inside, usable_processors};
use crate::clock::Monotonic;
use crate::tasks::{BoxFuture, TaskHandle, Tasks, WorkAccount};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::task::AbortHandle;

/// The threads that only a server has beside its workers.
#[derive(Debug, Default)]
pub(super) struct ServerThreads {
    pub(super) shards: Option<Arc<Crews>>,
    pub(super) heavy: Option<Arc<HeavyQueue>>,
    pub(super) control: Option<Handle>,
}

/// Tasks on a tokio runtime. Lock order: `lanes` is a leaf.
#[derive(Debug)]
pub(super) struct RealTasks {
    runtime: Handle,
    clock: RealClock,
    server: ServerThreads,
    /// Made for the first brief task, unless there are shards.
    crew: OnceLock<Arc<Crews>>,
    lanes: Mutex<BTreeMap<String, Lane>>,
}

impl RealTasks {
    pub(super) fn new(runtime: Handle, server: ServerThreads, clock: RealClock) -> RealTasks {
        RealTasks { runtime, clock, server, crew: OnceLock::new(), lanes: Mutex::default() }
    }

    fn crews(&self) -> &Arc<Crews> {
        self.server.shards.as_ref().unwrap_or_else(|| self.crew.get_or_init(|| Crews::start(&self.runtime, &[])))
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
        self.crews().join(None, task)
    }

    fn spawn_client(&self, name: &str, account: Arc<WorkAccount>, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        tracing::trace!(name, "task starts");
        self.crews().join(self.server.heavy.clone().map(|heavy| ClientWork::new(account, heavy)), task)
    }

    fn spawn_control(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        tracing::trace!(name, "task starts");
        Arc::new(Spawned(self.server.control.as_ref().unwrap_or(&self.runtime).spawn(task).abort_handle()))
    }

    fn poll_heavy(&self, task: &mut Context<'_>) -> Poll<()> {
        poll_heavy(task)
    }

    fn probe_workers(&self) -> BoxFuture<'static, ()> {
        let probe = self.runtime.spawn(async {});
        // The probe fails only when the runtime ends.
        Box::pin(async move { drop(probe.await) })
    }

    fn processors(&self) -> Option<usize> {
        Some(usable_processors(self.runtime.metrics().num_workers()))
    }

    fn busy_time(&self) -> Option<Duration> {
        // The other threads use the same processors as the workers, so they add to the time and not to the divisor.
        let ServerThreads { shards, heavy, control } = &self.server;
        let runtimes = shards.iter().flat_map(|shards| shards.runtimes()).chain(control).chain([&self.runtime]);
        let busy: Duration = runtimes.map(busy_time_of).chain(heavy.as_ref().map(|heavy| heavy.busy_time())).sum();
        busy.checked_div(u32::try_from(self.runtime.metrics().num_workers()).ok()?)
    }

    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        let deadline = self.clock.instant(deadline);
        if let Some(shard) = self.server.shards.as_deref().and_then(Crews::current) {
            return Box::pin(sleep_in_shards(shard, deadline));
        }
        // The timer is made at the first poll, which is inside of the runtime.
        Box::pin(inside(
            control::runtime_or(&self.runtime),
            async move { tokio::time::sleep_until(deadline.into()).await },
        ))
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
