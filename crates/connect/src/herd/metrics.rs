//! The metrics of a worker, named as the JMX exporter names Kafka's. Each worker shows the jobs that it runs.

use super::Herd;
use crate::store::Job;
use crate::store::status::{JobState, Status};
use ottla_host::metric::{Metric, Scrape, Unit};
use std::collections::BTreeMap;

const CONNECTORS: Metric =
    Metric::gauge("kafka_connect_worker_connector_count", Unit::Count, "Connectors on this worker");
const TASKS: Metric = Metric::gauge("kafka_connect_worker_task_count", Unit::Count, "Tasks on this worker");
const ASSIGNED_CONNECTORS: Metric = Metric { name: "kafka_connect_coordinator_assigned_connectors", ..CONNECTORS };
const ASSIGNED_TASKS: Metric = Metric { name: "kafka_connect_coordinator_assigned_tasks", ..TASKS };
const REBALANCING: Metric =
    Metric::gauge("kafka_connect_worker_rebalance_rebalancing", Unit::State, "1 during a rebalance");
const EPOCH: Metric = Metric::gauge("kafka_connect_worker_rebalance_epoch", Unit::Count, "Generation of the group");
const REBALANCES: Metric = Metric::counter(
    "kafka_connect_worker_rebalance_completed_rebalances_total",
    Unit::Count,
    "Rebalances of this worker",
);
const CONNECTOR_STATUS: Metric = fact("kafka_connect_connector_status", &["connector", "status"]);
const CLASS: Metric = fact("kafka_connect_connector_connector_class", &["connector", "connector_class"]);
const TYPE: Metric = fact("kafka_connect_connector_connector_type", &["connector", "connector_type"]);
const VERSION: Metric = fact("kafka_connect_connector_connector_version", &["connector", "connector_version"]);
const TASK_STATUS: Metric = fact("kafka_connect_connector_task_status", &["connector", "task", "status"]);
const TOTAL: Metric = tasks("kafka_connect_worker_connector_total_task_count", "Tasks of a connector on this worker");
const RUNNING: Metric = tasks("kafka_connect_worker_connector_running_task_count", "Tasks that run");
const PAUSED: Metric = tasks("kafka_connect_worker_connector_paused_task_count", "Tasks that are paused");
const FAILED: Metric = tasks("kafka_connect_worker_connector_failed_task_count", "Tasks that have failed");
const RESTARTING: Metric = tasks("kafka_connect_worker_connector_restarting_task_count", "Tasks that restart");
const UNASSIGNED: Metric = tasks("kafka_connect_worker_connector_unassigned_task_count", "Tasks that have not started");

const BY_STATE: [(Metric, JobState); 5] = [
    (RUNNING, JobState::Running),
    (PAUSED, JobState::Paused),
    (FAILED, JobState::Failed),
    (RESTARTING, JobState::Restarting),
    (UNASSIGNED, JobState::Unassigned),
];

const fn fact(name: &'static str, labels: &'static [&'static str]) -> Metric {
    Metric::gauge(name, Unit::State, "Always 1; the last label has the value").with_labels(labels)
}

const fn tasks(name: &'static str, doc: &'static str) -> Metric {
    Metric::gauge(name, Unit::Count, doc).with_labels(&["connector"])
}

impl Herd {
    pub(crate) fn scrape(&self, scrape: &mut Scrape<'_>) {
        let jobs = self.reports.borrow().jobs.clone();
        let mut tasks: BTreeMap<&str, Vec<JobState>> = BTreeMap::new();
        for (job, status) in &jobs {
            self.scrape_job(scrape, job, status);
            tasks.entry(&job.connector).or_default().extend(job.task.map(|_| status.state));
        }
        for (name, states) in &tasks {
            scrape.put(&TOTAL, &[name], states.len() as f64);
            for (metric, counted) in &BY_STATE {
                scrape.put(metric, &[name], states.iter().filter(|state| *state == counted).count() as f64);
            }
        }
        let tasks: usize = tasks.values().map(Vec::len).sum();
        let connectors = jobs.len() - tasks;
        for (metric, count) in
            [(CONNECTORS, connectors), (ASSIGNED_CONNECTORS, connectors), (TASKS, tasks), (ASSIGNED_TASKS, tasks)]
        {
            scrape.put(&metric, &[], count as f64);
        }
        self.runner.scrape(scrape);
        let view = self.view.borrow();
        scrape.put(&REBALANCING, &[], view.is_rebalancing.into());
        scrape.put(&EPOCH, &[], view.generation.into());
        scrape.put(&REBALANCES, &[], view.rebalances as f64);
    }

    fn scrape_job(&self, scrape: &mut Scrape<'_>, job: &Job, status: &Status) {
        let (name, state) = (&job.connector, format!("{:?}", status.state).to_lowercase());
        if let Some(task) = job.task {
            return scrape.put(&TASK_STATUS, &[name, &task.to_string(), &state], 1.0);
        }
        scrape.put(&CONNECTOR_STATUS, &[name, &state], 1.0);
        if let Some(plugin) = self.connector(name).ok().and_then(|connector| self.plugin(&connector)) {
            scrape.put(&CLASS, &[name, &plugin.class], 1.0);
            scrape.put(&TYPE, &[name, &format!("{:?}", plugin.kind).to_lowercase()], 1.0);
            scrape.put(&VERSION, &[name, &plugin.version], 1.0);
        }
    }
}
