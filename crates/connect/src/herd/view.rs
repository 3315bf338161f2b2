//! What a worker knows of its group.

use super::{Herd, Outcome, Refusal};
use crate::store::Job;
use ottla_connector::waits;
use ottla_host::{CollectTree, Monotonic};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

/// Time for which a request waits for a leader.
const LEADER_WAIT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct View {
    pub(super) leader: Leader,
    pub(super) generation: i32,
    /// The ids of all workers of that generation.
    pub(super) workers: BTreeSet<String>,
    pub(super) is_rebalancing: bool,
    pub(super) rebalances: u64,
    /// Whether the worker has had an assignment and has read its stores.
    pub(super) is_ready: bool,
}

#[derive(Clone, Default)]
pub(super) enum Leader {
    #[default]
    Unknown,
    At(String),
    This(Arc<Plan>),
}

/// The leader's last decision.
pub(super) struct Plan {
    /// The jobs that existed, with their classes.
    pub(super) jobs: BTreeMap<Job, String>,
    /// The URL of the worker that runs a job, or that has not yet confirmed its stop.
    pub(super) holders: BTreeMap<Job, String>,
    /// When another rebalance is needed although no config changes.
    pub(super) due: Option<Monotonic>,
}

impl View {
    pub(super) fn plan(&self) -> Outcome<Arc<Plan>> {
        match &self.leader {
            Leader::Unknown => Err(Refusal::NoLeader),
            Leader::At(url) => Err(Refusal::Elsewhere(url.clone())),
            Leader::This(plan) => Ok(plan.clone()),
        }
    }
}

impl Herd {
    pub(super) async fn until(&self, holds: impl FnMut(&View) -> bool) {
        drop(self.view.subscribe().wait_for(holds).await);
    }

    pub(crate) async fn ready(&self) {
        self.until(|view| view.is_ready).await;
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.view.borrow().is_ready
    }

    /// Waits until the worker is ready and a member of a group that has a leader.
    pub(crate) async fn healthy(&self) {
        self.until(|view| view.is_ready && !matches!(view.leader, Leader::Unknown)).await;
    }

    /// Logs each long time in which the group has no leader or does not finish a rebalance.
    pub(super) async fn report_long_rebalances(&self) -> Infallible {
        const SUBJECT: &str =
            "the group of workers to finish a rebalance; check the brokers and the other workers' logs";
        let is_settled = |view: &View| view.is_ready && !view.is_rebalancing && !matches!(view.leader, Leader::Unknown);
        loop {
            waits::logged(&self.host, SUBJECT, Box::pin(self.until(is_settled))).await;
            self.until(|view| !is_settled(view)).await;
        }
    }

    /// Succeeds only in the leader.
    pub(super) async fn lead(&self) -> Outcome<Arc<Plan>> {
        self.host.within(LEADER_WAIT, self.healthy()).await;
        self.view.borrow().plan()
    }

    /// Forgets the leader. If this worker leads again, it first fences other writers and reads the config topic.
    pub(super) fn resign(&self) {
        self.view.send_modify(|view| view.leader = Leader::Unknown);
    }

    /// Returns all jobs with what a worker must offer to run them.
    pub(super) fn jobs_with_classes(&self) -> BTreeMap<Job, String> {
        let mut jobs = Vec::new();
        for (name, connector) in &self.configs.image().connectors {
            let class = self.runner.need(&connector.config);
            jobs.extend(connector.jobs(name).map(|job| (job, class.clone())));
        }
        jobs.into_iter().collect_tree()
    }
}
