//! The tokio runtime of a process and the host made on it.

use super::clock::{RealChance, RealClock};
use super::control;
use super::crew::{Crews, HeavyPool, SHARD_THREADS, shards_for};
use super::disk::RealDisk;
use super::limits::process_reserves;
use super::net::RealNet;
use super::sleepers::RuntimeThreads;
use super::tasks::{RealTasks, ServerThreads};
use crate::Host;
use crate::loggers::NoLoggers;
use std::env;
use std::ffi::OsStr;
use std::future::poll_fn;
use std::io;
use std::num::NonZero;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::runtime::{Builder, Handle};
use tokio::signal::unix::{SignalKind, signal};

/// Threads for what libraries hand to tokio's `spawn_blocking`.
const BLOCKING_THREADS_MAX: usize = 8;
/// The environment variable for the number of workers, and its largest value.
pub(super) const THREADS: &str = "TOKIO_WORKER_THREADS";
const THREADS_MAX: usize = 4096;

/// Worker threads and the host whose tasks run on them. Drop it outside of tasks.
#[derive(Debug)]
pub struct Runtime {
    /// These two end first, because their tasks use the timers of the others.
    heavy: Option<HeavyPool>,
    control: Option<tokio::runtime::Runtime>,
    runtime: tokio::runtime::Runtime,
    /// They end after `runtime`, whose workers poll their timers for members with long turns. A timer panics once its runtime has ended.
    shard_runtimes: Vec<tokio::runtime::Runtime>,
    pub(super) shards: Option<Arc<Crews>>,
    clock: RealClock,
}

impl Runtime {
    /// Starts `workers` threads named `ottla-worker`; 0 means one for each processor.
    pub fn start(workers: usize) -> io::Result<Runtime> {
        let runtime = start_threads("ottla-worker", workers)?;
        Ok(Runtime {
            heavy: None,
            control: None,
            runtime,
            shard_runtimes: Vec::new(),
            shards: None,
            clock: RealClock::start(),
        })
    }

    /// Like [`Runtime::start`], for a server with many connections. With four or more workers, brief tasks are divided
    /// between shards, which have further threads named `ottla-shard`. Control tasks run on threads named `ottla-control`, and
    /// the heavy work of clients on threads named `ottla-heavy`.
    pub fn start_sharded(workers: usize) -> io::Result<Runtime> {
        let mut started = Runtime::start(workers)?;
        let workers = started.runtime.metrics().num_workers();
        started.heavy = Some(HeavyPool::new(usable_processors(workers)));
        started.control = Some(control::start(builder("ottla-control"))?);
        for _ in 0..shards_for(workers) {
            started.shard_runtimes.push(start_threads("ottla-shard", SHARD_THREADS)?);
        }
        if !started.shard_runtimes.is_empty() {
            started.shards = Some(Crews::start(started.runtime.handle(), &started.shard_runtimes));
        }
        Ok(started)
    }

    /// A host on this runtime: the machine's clocks, disks, network and chance.
    #[must_use]
    pub fn host(&self) -> Host {
        let server = ServerThreads {
            shards: self.shards.clone(),
            heavy: self.heavy.as_ref().map(HeavyPool::queue),
            control: self.control.as_ref().map(|control| control.handle().clone()),
        };
        host_on(self.runtime.handle(), server, self.clock)
    }

    /// Returns the threads of the workers and of the shards.
    #[must_use]
    pub fn threads(&self) -> RuntimeThreads {
        RuntimeThreads(self.shard_runtimes.iter().chain([&self.runtime]).map(|one| one.handle().clone()).collect())
    }

    /// Runs `main` on the calling thread, and what it spawns on the workers.
    pub fn block_on<T>(&self, main: impl Future<Output = T>) -> T {
        self.runtime.block_on(main)
    }

    /// Ends all tasks at their next await, waiting at most `patience`.
    pub fn stop(self, patience: Duration) {
        let begun = Instant::now();
        self.heavy.iter().for_each(|heavy| heavy.stop(patience));
        for runtime in self.control.into_iter().chain([self.runtime]).chain(self.shard_runtimes) {
            runtime.shutdown_timeout(patience.saturating_sub(begun.elapsed()));
        }
    }

    /// Ends all tasks at their next await and returns at once. Tasks may call it too.
    pub fn abandon(self) {
        self.stop(Duration::ZERO);
    }
}

/// Starts `count` threads; 0 means one for each processor, or as many as `TOKIO_WORKER_THREADS` says.
fn start_threads(name: &str, count: usize) -> io::Result<tokio::runtime::Runtime> {
    let count = if count > 0 { count } else { default_threads(&env::var_os(THREADS).unwrap_or_default())? };
    builder(name).worker_threads(count).build()
}

fn builder(name: &str) -> Builder {
    let mut builder = Builder::new_multi_thread();
    builder.thread_name(name).max_blocking_threads(BLOCKING_THREADS_MAX).enable_all();
    builder
}

/// Returns how many processors so many threads can keep busy.
pub(super) fn usable_processors(threads: usize) -> usize {
    std::thread::available_parallelism().map_or(threads, |processors| threads.min(processors.get()))
}

/// Reads the value of the variable here, because tokio panics on a wrong one. An empty value counts as none.
pub(super) fn default_threads(value: &OsStr) -> io::Result<usize> {
    let text = value.to_string_lossy();
    if text.trim().is_empty() {
        return Ok(std::thread::available_parallelism().map_or(1, NonZero::get));
    }
    text.trim().parse().ok().filter(|count| (1..=THREADS_MAX).contains(count)).ok_or_else(|| {
        let text = format!("{THREADS} is {text:?}: set it to a number from 1 to {THREADS_MAX}, or remove it");
        io::Error::new(io::ErrorKind::InvalidInput, text)
    })
}

/// Returns a host on the tokio runtime that runs the caller, None outside of one.
#[must_use]
pub fn host_of_caller() -> Option<Host> {
    Handle::try_current().ok().map(|runtime| host_on(&runtime, ServerThreads::default(), RealClock::start()))
}

fn host_on(runtime: &Handle, server: ServerThreads, clock: RealClock) -> Host {
    Host {
        clock: Arc::new(clock),
        clock_watch: Arc::default(),
        disk: Arc::new(RealDisk::new()),
        net: Arc::new(RealNet::new(runtime.clone(), server.shards.clone())),
        tasks: Arc::new(RealTasks::new(runtime.clone(), server, clock)),
        chance: Arc::new(RealChance),
        loggers: Arc::new(NoLoggers),
        reserves: process_reserves(),
    }
}

/// Ends with `future`, which is polled inside of `runtime`, so that threads without a runtime can wait for it too.
pub(super) async fn inside<T>(runtime: Handle, future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    poll_fn(|cx| {
        let _inside = runtime.enter();
        future.as_mut().poll(cx)
    })
    .await
}

/// Ends at the first SIGTERM or SIGINT (Ctrl-C), and names it. Call it inside of the runtime, before the first signal.
pub fn stop_signal() -> io::Result<impl Future<Output = &'static str> + Send> {
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    Ok(async move {
        tokio::select! {
            biased;
            _ = terminate.recv() => "SIGTERM",
            _ = interrupt.recv() => "SIGINT",
        }
    })
}
