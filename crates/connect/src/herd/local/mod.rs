//! The connectors and tasks that are assigned to this worker. Each has a task of its own, so that a slow stop delays no other.

mod java;
mod job;
mod offsets;
mod state;

pub(super) use state::{KeyLocators, TaskFlows};

use super::{Herd, Outcome, Refusal};
use crate::store::Job;
use crate::store::config::Configs;
use crate::store::status::{FlowProblems, JobState};
use job::{Duty, Order};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::watch;

/// The channel of each job. It closes when the job has stopped.
pub(super) type Jobs = Mutex<BTreeMap<Job, watch::Sender<Order>>>;

impl Herd {
    /// Starts those of the assigned jobs that do not run yet. A job whose config has not arrived waits for it.
    pub(super) fn acquire(self: &Arc<Self>, mut assigned: BTreeSet<Job>) {
        assigned.retain(|job| !self.jobs.lock().contains_key(job));
        for job in assigned {
            tracing::info!("{job} is assigned to this worker");
            self.report(&job, JobState::Unassigned, None, FlowProblems::default());
            let configs = self.configs.image();
            let (sender, orders) =
                watch::channel(Order { duty: Duty::of(&job, &configs), restarts: 0, is_released: false });
            self.jobs.lock().insert(job.clone(), sender);
            self.host.tasks.spawn("connect job", Box::pin(job::run(self.clone(), job, orders)));
        }
        self.view.send_if_modified(|view| !std::mem::replace(&mut view.is_ready, true));
    }

    /// Stops the selected jobs side by side and waits for their end.
    pub(super) async fn release(&self, is_selected: impl Fn(&Job) -> bool) {
        let mut released = Vec::new();
        for (job, orders) in self.jobs.lock().iter().filter(|(job, _)| is_selected(job)) {
            orders.send_modify(|order| order.is_released = true);
            released.push((job.clone(), orders.clone()));
        }
        for (job, orders) in released {
            orders.closed().await;
            self.jobs.lock().remove(&job);
            self.reports.send_modify(|reported| drop(reported.jobs.remove(&job)));
            tracing::info!("{job} has left this worker");
        }
    }

    /// Passes each change of the config topic on to the jobs.
    pub(super) async fn follow_configs(&self) -> Infallible {
        self.ready().await;
        let mut configs = self.configs.changes();
        // Requests from before the start are void.
        let mut handled = self.configs.image().end;
        loop {
            let ((), rest) = self.paced(|| {
                let configs = configs.borrow_and_update();
                self.give_orders(&configs, handled);
                for (logger, (_, level)) in configs.levels.iter().filter(|(_, (revision, _))| *revision >= handled) {
                    self.loggers.set(logger, level);
                }
                handled = configs.end;
            });
            self.host.sleep(rest).await;
            drop(configs.changed().await);
        }
    }

    fn give_orders(&self, configs: &Configs, handled: i64) {
        for (job, orders) in self.jobs.lock().iter() {
            let duty = Duty::of(job, configs);
            if orders.borrow().duty != duty {
                orders.send_modify(|order| order.duty = duty);
            }
            let has_failed = || self.status(job).is_some_and(|status| status.state == JobState::Failed);
            let mut restarts =
                configs.connectors.get(&job.connector).into_iter().flat_map(|connector| &connector.restarts);
            if restarts.any(|(restart, revision)| *revision >= handled && restart.covers(job, has_failed())) {
                self.order_restart(job, orders);
            }
        }
    }

    /// Restarts one connector or task. Only the leader knows which worker has a job that is not here.
    pub(crate) async fn restart(&self, job: &Job) -> Outcome {
        let exists = self.configs.image().has(job);
        if exists && let Some(orders) = self.jobs.lock().get(job) {
            self.order_restart(job, orders);
            return Ok(());
        }
        let (plan, name) = (self.lead().await?, &job.connector);
        self.connector(name).map_err(|_| Refusal::NotFound(format!("Unknown connector: {name}")))?;
        Err(match job.task {
            Some(task) if !exists => Refusal::NotFound(format!("Unknown task: {name}-{task}")),
            Some(_) | None => plan.holders.get(job).cloned().map_or(Refusal::Stale, Refusal::Elsewhere),
        })
    }

    /// The state changes before the request returns, so that its sender does not take the old state for the result.
    fn order_restart(&self, job: &Job, orders: &watch::Sender<Order>) {
        self.reports.send_modify(|reported| {
            reported.jobs.entry(job.clone()).and_modify(|status| *status = status.in_state(JobState::Restarting));
        });
        orders.send_modify(|order| order.restarts += 1);
    }
}
