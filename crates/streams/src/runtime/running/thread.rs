//! The threads of an application, and what happens if one fails.

use super::control::Uncaught;
use crate::runtime::query::WORKERS_MAX;
use crate::runtime::worker::{self, Shared};
use crate::runtime::{StreamsError, state};
use ottla_host::Runtime;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Time until a thread that has failed begins anew.
const PAUSE: Duration = Duration::from_millis(500);

/// What a thread does.
#[derive(Clone, Copy)]
pub(super) enum Role {
    Worker(usize),
    /// It keeps the state of tasks that no worker runs.
    Follower(i64),
}

/// A thread before it starts.
#[derive(Clone)]
pub(super) struct Thread {
    pub(super) shared: Arc<Shared>,
    pub(super) runtime: Arc<Runtime>,
    pub(super) role: Role,
}

impl Thread {
    pub(super) fn start(self) -> Result<JoinHandle<()>, StreamsError> {
        let name = match self.role {
            Role::Worker(number) => format!("ottla-stream-{}", number + 1),
            Role::Follower(number) => format!("ottla-standby-{}", number + 1),
        };
        thread::Builder::new().name(name).spawn(move || self.run()).map_err(StreamsError::Thread)
    }

    /// Works until the application ends, or the user does not want to go on after an error.
    fn run(&self) {
        while let Err(error) = self.work() {
            let is_over = self.shared.stop.load(Ordering::Acquire);
            match if is_over { Uncaught::ShutdownClient } else { self.shared.control.decide(&error) } {
                Uncaught::ReplaceThread => {}
                Uncaught::ShutdownClient => {
                    self.shared.fail(error);
                    break;
                }
                Uncaught::ShutdownApplication => {
                    self.shared.fail(error);
                    self.stop_all();
                    break;
                }
            }
            if let Role::Worker(number) = self.role {
                self.shared.control.standing.note(number, false);
            }
            tracing::warn!(%error, "a thread begins anew, and its tasks go on from the last commit");
            let host = &self.shared.host;
            self.runtime.block_on(host.tasks.sleep_until(host.clock.monotonic() + PAUSE));
        }
        if self.shared.hosts.is_stopping() {
            self.shared.fail(StreamsError::Stopped);
        }
        if let Role::Worker(number) = self.role {
            self.shared.reports.lock().remove(&number);
            self.shared.control.standing.leave(number);
        }
    }

    /// Tells all instances to stop.
    fn stop_all(&self) {
        let number = match self.role {
            Role::Worker(number) => number,
            Role::Follower(_) => WORKERS_MAX,
        };
        if let Err(error) = self.runtime.block_on(worker::stop_all(&self.shared, number)) {
            tracing::warn!(%error, "other instances do not learn that the application has to stop: stop them by hand");
        }
    }

    /// Starts the followers that have tasks and do not run.
    fn start_followers(&self) -> Result<(), StreamsError> {
        for task in state::followed_tasks(&self.shared) {
            let number = self.shared.options.follower_of(task);
            let mut followers = self.shared.control.followers.lock();
            if followers.get(&number).is_none_or(JoinHandle::is_finished) {
                followers.insert(number, Thread { role: Role::Follower(number), ..self.clone() }.start()?);
            }
        }
        Ok(())
    }

    fn work(&self) -> Result<(), StreamsError> {
        let shared = self.shared.clone();
        let own = self.clone();
        let start_followers = Box::new(move || own.start_followers());
        let work = || match self.role {
            Role::Worker(number) => self.runtime.block_on(worker::work(shared, number, start_followers)),
            Role::Follower(number) => self.runtime.block_on(state::follow(shared, number)),
        };
        catch_unwind(AssertUnwindSafe(work)).unwrap_or(Err(StreamsError::Panic))
    }
}
