//! What an application shows of itself. Each worker makes a report once a second, so that nothing is counted twice and readers
//! disturb no worker.

use super::stores::StoreReport;
use crate::plan::Plan;
use crate::runtime::topics::TaskId;
use crate::runtime::worker::Shared;
use crate::serve::{Age, Found, Shown};
use ottla_host::metric::{Metric, Registry, Scrape, Unit};
use serde_json::{Value, json};
use std::sync::Arc;

/// A worker at one moment.
#[derive(Default)]
pub(in crate::runtime) struct ThreadReport {
    /// Whether it runs all tasks that it has been assigned.
    pub(in crate::runtime) is_ready: bool,
    pub(in crate::runtime) commits: u64,
    pub(in crate::runtime) counts: Counts,
    pub(in crate::runtime) tasks: Vec<TaskReport>,
}

/// What the tasks of a worker have done since its start.
#[derive(Clone, Copy, Default, Debug)]
pub(in crate::runtime) struct Counts {
    pub(in crate::runtime) processed: u64,
    /// Those of `processed` that came from repartition topics.
    pub(in crate::runtime) repartitioned: u64,
    pub(in crate::runtime) dropped: u64,
    pub(in crate::runtime) behind_watermark: u64,
    pub(in crate::runtime) opened: u64,
    pub(in crate::runtime) closed: u64,
}

/// A task at one moment.
pub(in crate::runtime) struct TaskReport {
    pub(in crate::runtime) id: TaskId,
    pub(in crate::runtime) dropped: u64,
    pub(in crate::runtime) inputs: Vec<InputReport>,
    pub(in crate::runtime) stores: Vec<StoreReport>,
}

/// A partition that a task reads.
pub(in crate::runtime) struct InputReport {
    pub(in crate::runtime) topic: Arc<str>,
    pub(in crate::runtime) partition: i32,
    /// Records that the task has processed.
    pub(in crate::runtime) processed: u64,
    /// Offset of the next one.
    pub(in crate::runtime) position: Option<i64>,
    /// Records that were not read yet.
    pub(in crate::runtime) lag: Option<i64>,
}

impl TaskReport {
    fn processed(&self) -> u64 {
        self.inputs.iter().map(|input| input.processed).sum()
    }

    /// Returns the sources of the task with the records that each has processed.
    fn sources<'a>(&'a self, plan: &'a Plan, application: &'a str) -> impl Iterator<Item = (&'a str, u64)> {
        let sources = plan.groups[self.id.group].iter().filter(|id| !plan.topics(**id).is_empty());
        sources.map(move |id| {
            let reads = |topic: &str| plan.topics(*id).iter().any(|read| read.full_name(application) == topic);
            let inputs = self.inputs.iter().filter(|input| reads(&input.topic));
            (&*plan.processors[*id].name, inputs.map(|input| input.processed).sum())
        })
    }
}

const THREADS: Metric =
    Metric::gauge("kafka_streams_stream_metrics_alive_stream_threads", Unit::Count, "Threads that process records")
        .with_labels(&["client_id"]);
const THREAD_PROCESSED: Metric = of_thread(
    "kafka_streams_stream_thread_metrics_process_total",
    Unit::Records,
    "Records that the thread has processed",
);
const THREAD_COMMITS: Metric =
    of_thread("kafka_streams_stream_thread_metrics_commit_total", Unit::Count, "Commits of the thread");
const THREAD_OPENED: Metric =
    of_thread("kafka_streams_stream_thread_metrics_task_created_total", Unit::Count, "Tasks that the thread has begun");
const THREAD_CLOSED: Metric =
    of_thread("kafka_streams_stream_thread_metrics_task_closed_total", Unit::Count, "Tasks that the thread has ended");
const TASK_PROCESSED: Metric = Metric::counter(
    "kafka_streams_stream_task_metrics_process_total",
    Unit::Records,
    "Records that the task has processed since it came to this instance",
)
.with_labels(&["thread_id", "task_id"]);
const TASK_DROPPED: Metric = Metric::counter(
    "kafka_streams_stream_task_metrics_dropped_records_total",
    Unit::Records,
    "Records that operators have dropped: without a key, too late, or as the error handler decided",
)
.with_labels(&["thread_id", "task_id"]);
const TASK_RESTORING: Metric = Metric::gauge(
    "kafka_streams_stream_task_metrics_restore_remaining_records_total",
    Unit::Records,
    "Changes that are missing before the task can go on here",
)
.with_labels(&["thread_id", "task_id"]);
const NODE_PROCESSED: Metric = Metric::counter(
    "kafka_streams_stream_processor_node_metrics_process_total",
    Unit::Records,
    "Records that a source has processed",
)
.with_labels(&["thread_id", "task_id", "processor_node_id"]);

const fn of_thread(name: &'static str, unit: Unit, doc: &'static str) -> Metric {
    Metric::counter(name, unit, doc).with_labels(&["thread_id"])
}

impl Shared {
    fn client_id(&self) -> String {
        format!("{}-{}", self.common.application, self.process)
    }

    fn collect(&self, scrape: &mut Scrape<'_>) {
        let (client, reports) = (self.client_id(), self.reports.lock());
        scrape.put(&THREADS, &[&client], reports.len() as f64);
        for (task, lag) in self.moves.restoring() {
            let name = format!("{client}-StateUpdater-{}", self.options.follower_of(task) + 1);
            scrape.put(&TASK_RESTORING, &[&name, &task.to_string()], lag as f64);
        }
        for (number, thread) in &*reports {
            let name = format!("{client}-StreamThread-{}", number + 1);
            let counts = thread.counts;
            scrape.put(&THREAD_PROCESSED, &[&name], counts.processed as f64);
            scrape.put(&THREAD_COMMITS, &[&name], thread.commits as f64);
            scrape.put(&THREAD_OPENED, &[&name], counts.opened as f64);
            scrape.put(&THREAD_CLOSED, &[&name], counts.closed as f64);
            for task in &thread.tasks {
                let id = task.id.to_string();
                scrape.put(&TASK_PROCESSED, &[&name, &id], task.processed() as f64);
                scrape.put(&TASK_DROPPED, &[&name, &id], task.dropped as f64);
                task.stores.iter().for_each(|store| store.collect(&name, &id, scrape));
                for (source, processed) in task.sources(&self.common.topology.0, &self.common.application) {
                    scrape.put(&NODE_PROCESSED, &[&name, &id, source], processed as f64);
                }
            }
        }
    }
}

/// What readers outside the workers see.
pub(in crate::runtime) struct View(pub(in crate::runtime) Arc<Shared>);

impl Shown for View {
    fn is_ready(&self) -> bool {
        let (reports, workers) = (self.0.reports.lock(), self.0.control.workers());
        reports.len() == workers && reports.values().all(|thread| thread.is_ready)
    }

    fn metrics(&self) -> String {
        let (registry, shared) = (Registry::new(), self.0.clone());
        registry.register(Box::new(move |scrape: &mut Scrape<'_>| shared.collect(scrape)));
        registry.text(self.0.host.clock.monotonic())
    }

    fn tasks(&self) -> String {
        let reports = self.0.reports.lock();
        let input = |input: &InputReport| {
            let InputReport { topic, partition, processed, position, lag } = input;
            json!({ "topic": **topic, "partition": partition, "processed": processed, "position": position, "lag": lag })
        };
        let tasks = reports.iter().flat_map(|(number, thread)| thread.tasks.iter().map(move |task| (number, task)));
        let tasks = tasks.map(|(number, task)| {
            let inputs: Vec<Value> = task.inputs.iter().map(input).collect();
            let (processed, dropped) = (task.processed(), task.dropped);
            json!({
                "task": task.id.to_string(), "thread": number + 1, "processed": processed, "dropped": dropped, "inputs": inputs
            })
        });
        let tasks: Vec<Value> = tasks.collect();
        let shown = json!({ "application": self.0.common.application, "process": self.0.process, "tasks": tasks });
        format!("{shown:#}\n")
    }

    fn topology(&self) -> String {
        self.0.common.topology.svg()
    }

    fn stores(&self) -> String {
        self.names()
    }

    fn key(&self, store: &str, key: &[u8], age: Age) -> Found {
        self.row(store, key, age)
    }

    fn page(&self, store: &str, after: Option<Vec<u8>>, age: Age) -> Found {
        self.rows(store, after, age)
    }
}
