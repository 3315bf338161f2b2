//! One connector or task on this worker: starts, pauses and stops it as the config topic demands.

use super::offsets::TaskOffsets;
use crate::Properties;
use crate::herd::{Herd, Outcome, RETRY_PAUSE, Refusal};
use crate::store::Job;
use crate::store::config::{Configs, TargetState};
use crate::store::status::{FlowProblems, JobState};
use crate::task::{Handle, Reports, State, Target, TaskFlow, TaskStart};
use ottla_connector::plugin::KeyLocator;
use ottla_connector::waits::{self, PATIENCE};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;

/// Time after which tasks that were too large are offered again, because an operator may have raised the limit.
const TOO_LARGE_PAUSE: Duration = Duration::from_secs(60);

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
    /// Lock order: before the locks of the herd.
    condition: Mutex<Condition>,
    /// The tasks that a connector has asked for.
    tasks: watch::Sender<Option<Vec<Properties>>>,
}

#[derive(Default)]
struct Condition {
    /// The last state that the instance has reported.
    state: Option<State>,
    /// Why the tasks of a connector are not stored. It shows FAILED meanwhile.
    obstacle: Option<String>,
    /// Why it waits while it starts or runs.
    waits: Option<String>,
    problems: FlowProblems,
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
            // A paused Java connector makes no tasks for its new config until it is resumed.
            Some((_, Some(_))) if target == Target::Paused => return Duty::Rest(JobState::Paused),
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
                herd.report(&job, state, None, FlowProblems::default());
                drop(orders.changed().await);
            }
            Duty::Run { instance, target, .. } => {
                let (condition, tasks) = Default::default();
                let reporter = Arc::new(Reporter { herd: herd.clone(), job: job.clone(), condition, tasks });
                let handle = reporter.start(&instance, target);
                reporter.steer(&handle, &instance, &mut orders, order.restarts).await;
                handle.stop().await;
                herd.flows.lock().remove(&job);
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
        // The connector may have asked for its tasks before this subscription.
        wanted.mark_changed();
        loop {
            tokio::select! {
                biased;
                _ = wanted.changed() => {}
                _ = orders.changed() => {}
            }
            let began = self.herd.host.clock.monotonic();
            while let Some(tasks) = self.unstored_tasks(running) {
                let Err(refusal) = self.request(&tasks).await else { break };
                let is_too_large = matches!(refusal, Refusal::TooLarge(_));
                if is_too_large || self.herd.host.clock.monotonic().since(began) >= PATIENCE {
                    self.set_obstacle(Some(refusal.to_string()));
                }
                wanted.mark_unchanged();
                self.herd.host.within(if is_too_large { TOO_LARGE_PAUSE } else { RETRY_PAUSE }, wanted.changed()).await;
            }
            self.set_obstacle(None);
        }
    }

    async fn request(&self, tasks: &[Properties]) -> Outcome {
        let request = Box::pin(self.herd.request_tasks(&self.job.connector, tasks));
        let announce =
            |_| self.set_obstacle(Some("The leader has not completed the write to the config topic".to_owned()));
        waits::announced(&self.herd.host, request, announce).await
    }

    fn set_obstacle(&self, obstacle: Option<String>) {
        let mut condition = self.condition.lock();
        if condition.obstacle == obstacle {
            return;
        }
        match &obstacle {
            Some(error) => {
                tracing::error!(error, "the tasks of {} cannot be stored; the worker keeps trying", self.job)
            }
            None => tracing::info!("the tasks of {} are no longer held up", self.job),
        }
        condition.obstacle = obstacle;
        self.show(&condition);
    }

    /// As in Kafka, a connector gets its first tasks only when it is not paused.
    fn unstored_tasks(&self, running: &Instance) -> Option<Vec<Properties>> {
        let (wanted, name) = (self.tasks.borrow().clone()?, &self.job.connector);
        let configs = self.herd.configs.image();
        let stored = &configs.connectors.get(name).filter(|connector| connector.revision == running.revision)?.tasks;
        let needs_tasks = configs.target(name) == TargetState::Started || stored.count() > 0;
        (needs_tasks && !stored.is(&wanted)).then_some(wanted)
    }

    fn show(&self, condition: &Condition) {
        let obstacle = condition.obstacle.as_ref().map(|why| format!("Its tasks cannot be stored: {why}"));
        let (state, trace) = match (&condition.state, &obstacle) {
            (Some(State::Failed(trace)), _) | (_, Some(trace)) => (JobState::Failed, Some(trace.as_str())),
            (Some(State::Running), None) => (JobState::Running, condition.waits.as_deref()),
            (Some(State::Paused), None) => (JobState::Paused, None),
            (Some(State::Restarting), None) => (JobState::Restarting, condition.waits.as_deref()),
            (None, None) => (JobState::Unassigned, condition.waits.as_deref()),
        };
        self.herd.report(&self.job, state, trace, condition.problems.clone());
    }
}

impl Reports for Reporter {
    fn state(&self, state: State) {
        let mut condition = self.condition.lock();
        if state != State::Running {
            condition.problems = FlowProblems::default();
            self.herd.flows.lock().entry(self.job.clone()).or_default().records_per_second = Some(0.0);
        }
        condition.state = Some(state);
        self.show(&condition);
    }

    fn waits(&self, reasons: Option<String>) {
        let mut condition = self.condition.lock();
        if condition.waits != reasons {
            condition.waits = reasons;
            self.show(&condition);
        }
    }

    fn flow(&self, flow: &TaskFlow) {
        self.herd.flows.lock().insert(self.job.clone(), flow.clone());
        let mut condition = self.condition.lock();
        if condition.problems != flow.problems {
            condition.problems = flow.problems.clone();
            self.show(&condition);
        }
    }

    fn topic(&self, topic: &str) {
        self.herd.report_topic(&self.job, topic);
    }

    fn locator(&self, locator: Weak<dyn KeyLocator>) {
        self.herd.add_locator(&self.job, locator);
    }

    fn tasks(&self, configs: Vec<Properties>) {
        self.tasks.send_replace(Some(configs));
    }
}
