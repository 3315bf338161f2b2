//! One connector or task on this worker: starts, pauses and stops it as the config topic demands.

use super::offsets::TaskOffsets;
use crate::Properties;
use crate::herd::{Herd, RETRY_PAUSE};
use crate::store::Job;
use crate::store::config::{Configs, TargetState};
use crate::store::status::JobState;
use crate::task::{Handle, Reports, State, Target, TaskStart};
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::watch;

/// After this many failures in a row, a connector whose tasks cannot be stored is shown as FAILED.
const SILENT_FAILURES_MAX: u32 = 15;

#[derive(Clone)]
pub(crate) struct Order {
    pub(super) duty: Duty,
    /// Counts requests for a restart.
    pub(super) restarts: u64,
    pub(super) is_released: bool,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Duty {
    /// Nothing runs, and the status shows this state.
    Rest(JobState),
    /// A connector compares its tasks with the stored ones again when `tasks_revision` changes.
    Run { instance: Instance, target: Target, tasks_revision: i64 },
}

/// What a job is started with. If any of it changes, the job is stopped and started again.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Instance {
    pub(super) revision: i64,
    pub(super) connector: Arc<Properties>,
    task: Option<(u32, Arc<Properties>)>,
}

/// Receives the reports of one instance.
struct Reporter {
    herd: Arc<Herd>,
    job: Job,
    state: watch::Sender<Option<State>>,
    /// Why it waits while it runs.
    waits: watch::Sender<Option<String>>,
    /// The tasks that a connector has asked for.
    tasks: watch::Sender<Option<Vec<Properties>>>,
}

impl Duty {
    pub(super) fn of(job: &Job, configs: &Configs) -> Duty {
        let unassigned = Duty::Rest(JobState::Unassigned);
        let Some(connector) = configs.connectors.get(&job.connector) else { return unassigned };
        let target = match configs.target(&job.connector) {
            TargetState::Started => Target::Started,
            TargetState::Paused => Target::Paused,
            TargetState::Stopped if job.task.is_none() => return Duty::Rest(JobState::Stopped),
            TargetState::Stopped => return unassigned,
        };
        let tasks = &connector.tasks;
        let (revision, task) = match job.task.map(|id| (id, tasks.configs.get(id as usize))) {
            None => (connector.revision, None),
            Some((id, Some(config))) if tasks.is_current => (tasks.revision, Some((id, config.clone()))),
            Some(_) => return unassigned,
        };
        let instance = Instance { revision, connector: connector.config.clone(), task };
        Duty::Run { instance, target, tasks_revision: tasks.revision }
    }
}

/// Follows the orders until the job is released.
pub(super) async fn run(herd: Arc<Herd>, job: Job, mut orders: watch::Receiver<Order>) {
    loop {
        let order = orders.borrow_and_update().clone();
        match order.duty {
            _ if order.is_released => return,
            Duty::Rest(state) => {
                herd.report(&job, state, None);
                drop(orders.changed().await);
            }
            Duty::Run { instance, target, .. } => {
                let (state, tasks) = Default::default();
                let reporter = Arc::new(Reporter {
                    herd: herd.clone(),
                    job: job.clone(),
                    state,
                    waits: Default::default(),
                    tasks,
                });
                let handle = reporter.start(&instance, target);
                reporter.steer(&handle, &instance, &mut orders, order.restarts).await;
                handle.stop().await;
            }
        }
    }
}

impl Reporter {
    fn start(self: &Arc<Self>, instance: &Instance, target: Target) -> Handle {
        let (runner, connector, reports) = (&self.herd.runner, (*instance.connector).clone(), self.clone());
        let Some((id, task)) = &instance.task else { return runner.start_connector(connector, target, reports) };
        let offsets = Arc::new(TaskOffsets::new(&self.herd, &self.job, instance));
        runner.start_task(TaskStart { id: *id, connector, task: (**task).clone(), target, reports, offsets })
    }

    /// Returns when the instance has to stop.
    async fn steer(&self, handle: &Handle, running: &Instance, orders: &mut watch::Receiver<Order>, mut restarts: u64) {
        let mut store_tasks = Box::pin(self.store_tasks(running, orders.clone()));
        loop {
            tokio::select! {
                biased;
                _ = orders.changed() => {}
                never = &mut store_tasks => match never {},
            }
            let order = orders.borrow_and_update().clone();
            match order.duty {
                Duty::Run { instance, target, .. } if instance == *running && !order.is_released => {
                    handle.set_target(target)
                }
                Duty::Run { .. } | Duty::Rest(_) => return,
            }
            if std::mem::replace(&mut restarts, order.restarts) != order.restarts {
                handle.restart();
            }
        }
    }

    /// Keeps the stored tasks equal to those that the connector asks for.
    async fn store_tasks(&self, running: &Instance, mut orders: watch::Receiver<Order>) -> Infallible {
        let mut wanted = self.tasks.subscribe();
        loop {
            tokio::select! {
                biased;
                _ = wanted.changed() => {}
                _ = orders.changed() => {}
            }
            let mut failures = 0;
            while let Some(tasks) = self.unstored_tasks(running) {
                let Err(error) = Box::pin(self.herd.request_tasks(&self.job.connector, &tasks)).await else { break };
                failures += 1;
                if failures == SILENT_FAILURES_MAX {
                    tracing::error!(%error, "the tasks of {} cannot be stored; the worker keeps trying", self.job);
                    self.herd.report(
                        &self.job,
                        JobState::Failed,
                        Some(&format!("Its tasks cannot be stored: {error}")),
                    );
                }
                self.herd.host.sleep(RETRY_PAUSE).await;
            }
            if failures >= SILENT_FAILURES_MAX {
                self.state.borrow().iter().for_each(|state| self.show(state));
            }
        }
    }

    /// As in Kafka, a connector gets its first tasks only when it is not paused.
    fn unstored_tasks(&self, running: &Instance) -> Option<Vec<Properties>> {
        let (wanted, name) = (self.tasks.borrow().clone()?, &self.job.connector);
        let configs = self.herd.configs.image();
        let stored = &configs.connectors.get(name).filter(|connector| connector.revision == running.revision)?.tasks;
        let needs_tasks = configs.target(name) == TargetState::Started || stored.count() > 0;
        (needs_tasks && !stored.is(&wanted)).then_some(wanted)
    }

    fn show(&self, state: &State) {
        let waits = self.waits.borrow().clone();
        let (state, trace) = match state {
            State::Running => (JobState::Running, waits.as_deref()),
            State::Paused => (JobState::Paused, None),
            State::Restarting => (JobState::Restarting, None),
            State::Failed(trace) => (JobState::Failed, Some(trace.as_str())),
        };
        self.herd.report(&self.job, state, trace);
    }
}

impl Reports for Reporter {
    fn state(&self, state: State) {
        self.state.send_modify(|last| self.show(last.insert(state)));
    }

    fn waits(&self, reasons: Option<String>) {
        if self.waits.send_replace(reasons.clone()) != reasons {
            self.state.borrow().iter().for_each(|state| self.show(state));
        }
    }

    fn topic(&self, topic: &str) {
        self.herd.report_topic(&self.job, topic);
    }

    fn tasks(&self, configs: Vec<Properties>) {
        self.tasks.send_replace(Some(configs));
    }
}
