//! A running application, as the program around it sees it.

mod control;
mod lag;
mod standing;
mod thread;

pub use control::Uncaught;
pub(super) use control::{Control, Hooks};
pub use lag::StoreLag;
pub use standing::State;

use super::StreamsError;
use super::hosting::RuntimeLease;
use super::query::{Inbox, LocalStore, QueryError, WORKERS_MAX};
use super::worker::Shared;
use crate::chain::Data;
use crate::stores::StoreSpec;
use ottla_client::{Closing, Encoded, Place};
use ottla_host::real::stop_signal;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::JoinHandle;
use thread::{Role, Thread};

/// The instance that has a key.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeyHost {
    /// Its `application.server`. Empty if it was started without one.
    pub server: String,
    /// Whether it is this one.
    pub is_this: bool,
    /// Partition of the key.
    pub partition: i32,
}

/// A running application. Dropping it stops it.
pub struct Running {
    pub(super) shared: Arc<Shared>,
    /// Address of the HTTP port.
    pub(super) http: Option<SocketAddr>,
    /// Workers by their numbers. The lock is held while some of them start or end.
    workers: Mutex<Vec<JoinHandle<()>>>,
    lease: RuntimeLease,
}

impl Running {
    /// Starts the threads of an application.
    pub(super) fn start(
        shared: Arc<Shared>,
        http: Option<SocketAddr>,
        lease: RuntimeLease,
    ) -> Result<Running, StreamsError> {
        let running = Running { shared, http, workers: Mutex::default(), lease };
        running.shared.control.standing.enter(State::Rebalancing);
        running.workers(running.shared.control.workers())?;
        Ok(running)
    }

    fn thread(&self, role: Role) -> Thread {
        Thread { shared: self.shared.clone(), runtime: self.lease.runtime().clone(), role }
    }

    /// Has SIGTERM and Ctrl-C end the application.
    pub(super) fn heed_signals(&self) -> Result<(), StreamsError> {
        let signal = self.lease.runtime().block_on(async { stop_signal() }).map_err(StreamsError::Thread)?;
        let shared = self.shared.clone();
        let wait = async move {
            signal.await;
            shared.control.end(None);
        };
        self.shared.host.tasks.spawn("stop signal", Box::pin(wait));
        Ok(())
    }

    /// Returns what this instance does.
    pub fn state(&self) -> State {
        self.shared.control.standing.state()
    }

    /// Has tasks rest. This instance keeps them, and still commits what is processed.
    pub fn pause(&self) {
        self.shared.control.set_paused(true);
    }

    /// Has tasks go on after [`pause`](Running::pause).
    pub fn resume(&self) {
        self.shared.control.set_paused(false);
    }

    /// Has so many workers process records instead of `num.stream.threads`: at least 1, at most 256. New ones get tasks of the others.
    /// Those that are too many commit and give their tasks up before this returns. Each has the memory that one had at the start.
    ///
    /// # Errors
    /// The system starts no thread.
    pub fn workers(&self, count: usize) -> Result<(), StreamsError> {
        let count = count.clamp(1, WORKERS_MAX);
        let mut workers = self.workers.lock();
        self.shared.control.set_workers(count);
        for number in workers.len()..count {
            workers.push(self.thread(Role::Worker(number)).start()?);
        }
        workers.drain(count..).for_each(join);
        Ok(())
    }

    /// Returns the rows of a store that are on this instance. The types are those of its table: `Windowed<K>` and `Session<K>` are
    /// keys of windows.
    ///
    /// # Errors
    /// The topology has no such store.
    pub fn store<K: Data, V: Data>(&self, name: &str) -> Result<LocalStore<K, V>, QueryError> {
        let Shared { common, queries, options, .. } = &*self.shared;
        let spec = self.spec(name)?;
        let store = LocalStore::new(queries.clone(), spec.clone(), spec.changelog(&common.application));
        Ok(if options.queries_committed { store.committed() } else { store })
    }

    fn spec(&self, name: &str) -> Result<&StoreSpec, QueryError> {
        let stores = &self.shared.common.topology.0.stores;
        stores.iter().find(|spec| spec.name == name).ok_or_else(|| {
            let known: Vec<&str> = stores.iter().map(|spec| spec.name.as_str()).collect();
            QueryError::NoStore { store: name.to_owned(), known: known.join(", ") }
        })
    }

    /// Returns which instance has a key of a store, so that a request can be forwarded to it. Of a window, it is the key without
    /// its times. None as long as the task of the key moves.
    ///
    /// # Errors
    /// The topology has no such store, or the key cannot be encoded.
    pub fn host_of<K: Data>(&self, store: &str, key: &K) -> Result<Option<KeyHost>, QueryError> {
        let spec = self.spec(store)?;
        let mut bytes = Vec::new();
        let _: Encoded = key.encode(&Place::key(store), &mut bytes)?;
        Ok(self.shared.host_of(spec, &bytes))
    }

    /// Waits until the application has failed or was stopped by a signal.
    pub(super) fn wait(self) -> Result<(), StreamsError> {
        self.shared.control.wait();
        self.close()
    }

    /// Commits what is processed, and stops.
    ///
    /// # Errors
    /// The application has failed before, or the last commit has.
    pub fn close(mut self) -> Result<(), StreamsError> {
        self.stop();
        self.shared.control.failure().map_or(Ok(()), Err)
    }

    /// Like [`close`](Self::close), and chooses whether the instance leaves its group. If it does, others get its tasks at once. If it
    /// stays, they wait for it until its session ends. Without a choice, only an instance with a `group.instance.id` stays.
    ///
    /// # Errors
    /// As [`close`](Self::close).
    pub fn close_with(self, closing: Closing) -> Result<(), StreamsError> {
        self.shared.closing.get_or_init(|| closing);
        self.close()
    }

    fn stop(&mut self) {
        let Shared { control, stop, state, queries, .. } = &*self.shared;
        control.standing.enter(State::PendingShutdown);
        stop.store(true, Ordering::Release);
        queries.inboxes.iter().for_each(Inbox::ring);
        self.workers.get_mut().drain(..).for_each(join);
        std::mem::take(&mut *control.followers.lock()).into_values().for_each(join);
        if let Some(Err(error)) = state.as_ref().map(|state| state.write()) {
            tracing::warn!(%error, "the next start reads the newest state from the changelog topics");
        }
        control.standing.enter(State::NotRunning);
    }
}

fn join(thread: JoinHandle<()>) {
    // Panics were caught, and are errors of the application.
    drop(thread.join());
}

impl Drop for Running {
    fn drop(&mut self) {
        self.stop();
    }
}
