//! Admits the statements that a server runs for its clients, and owns their queue, threads, memory, deadline and cancellation.

use super::dispatch::SqlSession;
use crate::budget::MemoryLimits;
use ottla_host::reserves::MemoryUse;
use ottla_host::{Host, Monotonic};
use parking_lot::Mutex;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore, SemaphorePermit, oneshot};

/// The memory of one statement.
const MEMORY_MAX_BYTES: usize = 64 << 20;
const QUEUE_MAX: usize = 64;
/// The time behind the deadline in which a sink can still end its result in its own way.
const GRACE: Duration = Duration::from_secs(1);

/// The threads of one server. Each server has its own, so that the endless queries of one cannot starve another.
pub struct QueryGate {
    /// A permit for each statement that runs or waits.
    admitted: Semaphore,
    /// A permit of `threads` or `spares` for each name in `idle`.
    threads: Semaphore,
    /// A statement whose client has stalled exchanges its permit for one of these.
    spares: Semaphore,
    /// A leaf lock.
    idle: Mutex<Vec<String>>,
    wait_max: Duration,
}

/// Why a gate has not run a statement.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum GateError {
    /// The queue is full, or no thread became free in time.
    #[error("The server runs as many queries as it can. Try again later.")]
    Busy,
    /// The client has left the queue.
    #[error("The client has closed the connection.")]
    Abandoned,
    /// The thread is gone.
    #[error("The server is stopping.")]
    Stopping,
}

/// How long a `SELECT` may run, from the moment at which it gets its thread.
#[derive(Clone, Copy)]
pub struct QueryTimeout {
    /// That time.
    pub time_max: Duration,
    /// The end of the error behind it.
    pub advice: &'static str,
}

/// The deadline of a statement that runs.
pub struct QueryDeadline {
    host: Host,
    timeout: QueryTimeout,
    /// A leaf lock.
    end: Mutex<Monotonic>,
    is_cancelled: AtomicBool,
    stalled: Notify,
}

/// Cancels the statement and frees its thread. The work of a thread runs in order, so the next statement waits for this one.
struct BusyThread<'a> {
    gate: &'a QueryGate,
    name: String,
    deadline: Arc<QueryDeadline>,
}

impl QueryGate {
    /// Returns a gate that runs so many statements at once. A further one waits for at most `wait_max`.
    pub fn new(name: &str, threads: usize, wait_max: Duration) -> QueryGate {
        QueryGate::with_spares(name, threads, 0, wait_max)
    }

    /// Like [`QueryGate::new`], with further threads for statements that have called [`QueryDeadline::note_stall`].
    pub fn with_spares(name: &str, threads: usize, spares: usize, wait_max: Duration) -> QueryGate {
        QueryGate {
            admitted: Semaphore::new(threads + spares + QUEUE_MAX),
            spares: Semaphore::new(spares),
            threads: Semaphore::new(threads),
            idle: Mutex::new((0..threads + spares).rev().map(|number| format!("{name}-{number}")).collect()),
            wait_max,
        }
    }

    /// Runs blocking work on a thread. Once `abandoned` has ended, each `SELECT` of the work fails. Other statements are
    /// never interrupted, so the result of work that has begun is always returned.
    pub async fn run<T: Send + 'static>(
        &self,
        mut session: SqlSession,
        timeout: QueryTimeout,
        abandoned: impl Future<Output = ()>,
        work: impl FnOnce(SqlSession, Arc<QueryDeadline>) -> T + Send + 'static,
    ) -> Result<T, GateError> {
        let host = session.topics.client.host().clone();
        let mut abandoned = pin!(abandoned);
        let _admitted = self.admitted.try_acquire().map_err(|_| GateError::Busy)?;
        let mut permit = tokio::select! {
            biased;
            permit = host.within(self.wait_max, self.threads.acquire()) => permit.and_then(Result::ok).ok_or(GateError::Busy)?,
            () = &mut abandoned => return Err(GateError::Abandoned),
        };
        let name = self.idle.lock().pop().expect("each permit stands for an idle thread");
        let end = Mutex::new(host.clock.monotonic() + timeout.time_max);
        let deadline = Arc::new(QueryDeadline {
            host: host.clone(),
            timeout,
            end,
            is_cancelled: false.into(),
            stalled: Notify::new(),
        });
        let thread = BusyThread { gate: self, name, deadline: deadline.clone() };
        let process_bytes = host.reserves.memory_for(MemoryUse::ServedQueries);
        session.memory = MemoryLimits { query_bytes: MEMORY_MAX_BYTES, process_bytes };
        let watched = deadline.clone();
        session.topics.stop = Some(Arc::new(move || watched.stop_reason()));
        let (sender, mut result) = oneshot::channel();
        let mut running =
            host.tasks.offload(&thread.name, Box::new(move || drop(sender.send(work(session, deadline)))));
        tokio::select! {
            biased;
            () = &mut running => {}
            () = async {
                tokio::select! {
                    biased;
                    () = abandoned => {}
                    () = self.displaced(&thread.deadline, &mut permit) => {}
                }
            } => {
                thread.deadline.is_cancelled.store(true, Ordering::Relaxed);
                running.await;
            }
        }
        result.try_recv().map_err(|_| GateError::Stopping)
    }

    /// Gives a stalled statement a spare permit. Returns only if none is left and the gate is full, so that the statement must end.
    async fn displaced<'a>(&'a self, deadline: &QueryDeadline, permit: &mut SemaphorePermit<'a>) {
        loop {
            deadline.stalled.notified().await;
            if let Ok(spare) = self.spares.try_acquire() {
                *permit = spare;
                return std::future::pending().await;
            } else if self.threads.available_permits() == 0 {
                return;
            }
        }
    }
}

impl Drop for BusyThread<'_> {
    fn drop(&mut self) {
        self.deadline.is_cancelled.store(true, Ordering::Relaxed);
        self.gate.idle.lock().push(std::mem::take(&mut self.name));
    }
}

impl QueryDeadline {
    /// Returns whether the time is up. A `SELECT` that goes on for another second fails.
    pub fn has_passed(&self) -> bool {
        self.host.clock.monotonic() >= *self.end.lock()
    }

    /// Gives a query that keeps running its whole time again.
    pub fn renew(&self) {
        *self.end.lock() = self.host.clock.monotonic() + self.timeout.time_max;
    }

    /// Reports that the client takes no rows, so that the statement blocks no other. Returns whether it may wait longer.
    pub fn note_stall(&self) -> bool {
        self.stalled.notify_one();
        !self.is_cancelled.load(Ordering::Relaxed)
    }

    fn stop_reason(&self) -> Option<String> {
        if self.is_cancelled.load(Ordering::Relaxed) {
            return Some("the query was stopped, because its client has left".to_owned());
        }
        let QueryTimeout { time_max, advice } = self.timeout;
        let is_late = self.host.clock.monotonic() >= *self.end.lock() + GRACE;
        is_late.then(|| format!("the query was stopped after {time_max:?}. {advice}"))
    }
}
