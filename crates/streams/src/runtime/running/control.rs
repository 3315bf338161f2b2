//! What the handle of an application and its threads tell each other.

use super::standing::{Listener, Standing, State};
use crate::runtime::state::{Restore, RestoreListener};
use crate::runtime::worker::{Shared, TICK};
use crate::runtime::{Streams, StreamsError};
use parking_lot::{Condvar, Mutex};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;

/// What happens when an error has ended a thread, as Kafka's `StreamThreadExceptionResponse` names it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Uncaught {
    /// The thread begins anew. Its tasks go on from the last commit.
    ReplaceThread,
    /// This instance stops, and others take over its tasks.
    ShutdownClient,
    /// All instances of the application stop.
    ShutdownApplication,
}

type Decide = Box<dyn Fn(&StreamsError) -> Uncaught + Send + Sync>;

/// The user's closures around the topology.
#[derive(Default)]
pub(in crate::runtime) struct Hooks {
    listener: Option<Listener>,
    restores: Option<RestoreListener>,
    uncaught: Option<Decide>,
}

impl Streams {
    /// Calls a closure with each new state and the one before.
    pub fn on_state(mut self, listener: impl Fn(State, State) + Send + Sync + 'static) -> Streams {
        self.hooks.listener = Some(Box::new(listener));
        self
    }

    /// Calls a closure while the stores of tasks are restored from their changelog topics, like Kafka's `StateRestoreListener`. It runs
    /// on the thread that restores. Stores that lack nothing, standbys and global tables are not reported.
    pub fn on_restore(mut self, listener: impl Fn(&Restore) + Send + Sync + 'static) -> Streams {
        self.hooks.restores = Some(Arc::new(listener));
        self
    }

    /// Sets who decides about errors that end a thread. Without it, they end this instance.
    pub fn on_uncaught(mut self, decide: impl Fn(&StreamsError) -> Uncaught + Send + Sync + 'static) -> Streams {
        self.hooks.uncaught = Some(Box::new(decide));
        self
    }
}

/// What the handle and the threads know of each other.
pub(in crate::runtime) struct Control {
    pub(in crate::runtime) standing: Standing,
    pub(in crate::runtime) restores: Option<RestoreListener>,
    uncaught: Option<Decide>,
    /// How many workers there should be. One with this number, or a higher one, ends.
    workers: AtomicUsize,
    /// The threads that follow changelogs, by their numbers. Each ends when it has no task. Lock order: a leaf.
    pub(super) followers: Mutex<BTreeMap<i64, JoinHandle<()>>>,
    is_paused: AtomicBool,
    /// No other lock is taken under it.
    end: Mutex<End>,
    ended: Condvar,
}

/// Whether the application has to end, and why.
#[derive(Default)]
struct End {
    is_due: bool,
    failure: Option<StreamsError>,
}

impl Control {
    pub(in crate::runtime) fn new(hooks: Hooks, workers: usize) -> Control {
        Control {
            standing: Standing::new(hooks.listener),
            uncaught: hooks.uncaught,
            restores: hooks.restores,
            workers: workers.into(),
            followers: Mutex::default(),
            is_paused: false.into(),
            end: Mutex::default(),
            ended: Condvar::new(),
        }
    }

    pub(in crate::runtime) fn workers(&self) -> usize {
        self.workers.load(Ordering::Acquire)
    }

    pub(super) fn set_workers(&self, count: usize) {
        self.workers.store(count, Ordering::Release);
    }

    /// Whether tasks rest.
    pub(in crate::runtime) fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::Acquire)
    }

    pub(super) fn set_paused(&self, is_paused: bool) {
        self.is_paused.store(is_paused, Ordering::Release);
    }

    pub(super) fn decide(&self, error: &StreamsError) -> Uncaught {
        self.uncaught.as_ref().map_or(Uncaught::ShutdownClient, |decide| decide(error))
    }

    /// Has [`Control::wait`] return. The first error is the one to report.
    pub(super) fn end(&self, failure: Option<StreamsError>) {
        let mut end = self.end.lock();
        end.is_due = true;
        end.failure = end.failure.take().or(failure);
        self.ended.notify_all();
    }

    /// Waits until the application has to end.
    pub(super) fn wait(&self) {
        let mut end = self.end.lock();
        while !end.is_due {
            self.ended.wait(&mut end);
        }
    }

    /// Returns why the application has failed.
    pub(super) fn failure(&self) -> Option<StreamsError> {
        self.end.lock().failure.take()
    }
}

impl Shared {
    /// Whether a worker has to end.
    pub(in crate::runtime) fn ends(&self, worker: usize) -> bool {
        self.stop.load(Ordering::Acquire) || worker >= self.control.workers() || self.hosts.is_stopping()
    }

    /// Runs a future that may wait for brokers without end. Returns None if the worker has to end first.
    pub(in crate::runtime) async fn unless_ended<T>(
        &self,
        worker: usize,
        future: impl Future<Output = T>,
    ) -> Option<T> {
        let ended = async {
            while !self.ends(worker) {
                self.host.tasks.sleep_until(self.host.clock.monotonic() + TICK).await;
            }
        };
        tokio::select! {
            biased;
            done = future => Some(done),
            () = ended => None,
        }
    }

    /// Ends this instance because of an error.
    pub(super) fn fail(&self, error: StreamsError) {
        self.control.standing.enter(State::PendingError);
        self.stop.store(true, Ordering::Release);
        self.control.end(Some(error));
    }
}
