//! One run of a connector or task, from its opening to its fault or stop.

use super::job::Job;
use super::metrics::Counts;
use super::reports::{OffsetStore, Reports, State};
use super::restarts::Recovery;
use crate::Properties;
use ottla_host::Monotonic;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use tokio::sync::watch;

/// What the attempts run.
pub(super) enum Work {
    Connector,
    Task { id: u32, task: Properties, offsets: Arc<dyn OffsetStore> },
}

/// What outlives the attempts.
pub(super) struct Status {
    pub(super) reports: Arc<dyn Reports>,
    pub(super) counts: Arc<Counts>,
    /// The last reported state. Lock order: a leaf.
    pub(super) state: Mutex<Option<State>>,
}

impl Status {
    /// Reports a state if it is new.
    pub(super) fn show(&self, state: State) {
        let last = self.state.lock().replace(state.clone());
        if last.as_ref() != Some(&state) {
            self.reports.state(state);
        }
    }
}

pub(super) struct Attempt<'a> {
    pub(super) job: &'a Job,
    pub(super) status: &'a Status,
    /// When it has opened. Before that, it has nothing to commit and may be dropped.
    pub(super) running_since: OnceLock<Monotonic>,
    /// Is set if its fault is not one of the usual kind.
    pub(super) recovery: OnceLock<Recovery>,
    /// Only a Java job pauses within an attempt.
    pub(super) is_paused: watch::Sender<bool>,
    pub(super) is_stopping: watch::Sender<bool>,
}

impl Attempt<'_> {
    pub(super) fn become_running(&self) {
        self.running_since.get_or_init(|| self.now());
        self.status.show(State::Running);
    }

    /// Ends when the attempt should commit and return.
    pub(super) async fn stopping(&self) {
        drop(self.is_stopping.subscribe().wait_for(|is_stopping| *is_stopping).await);
    }

    pub(super) fn counts(&self) -> &Counts {
        &self.status.counts
    }

    pub(super) fn now(&self) -> Monotonic {
        self.job.host().clock.monotonic()
    }
}
