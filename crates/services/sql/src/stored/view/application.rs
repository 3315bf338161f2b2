//! Runs the task of a view on a thread of its own, and passes its reports on to the worker.

use super::cluster::{REQUEST_BYTES_MAX, StopSignal, ViewCluster};
use super::definition::ViewDefinition;
use super::recovery::ViewRecovery;
use super::store::{DurableStore, close};
use super::task::{ViewReport, ViewTask};
use crate::formats::SchemaStore;
use crate::settings::COMMIT_INTERVAL;
use crate::stored::indexer::start_index;
use crate::stored::query::StoredQuery;
use crate::stored::registry::task_schemas;
use ottla_client::Renewing;
use ottla_connector::context::Context;
use ottla_connector::plugin::{Application, ApplicationTask, RecordCounts, TaskObserver};
use ottla_connector::waits::PATIENCE;
use ottla_connector::{Done, Fault, Wait, begin_notice, begin_omission, begin_wait, host};
use ottla_host::{BoxFuture, Host};
use ottla_streams::KeptRows;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};

/// A change recurses through all operators behind its source.
const STACK_BYTES: usize = 8 << 20;

/// The status of a task is a record in a topic, so it changes at most this often.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

/// The time between two checks of a task that does not commit.
const SILENT_INTERVAL: Duration = Duration::from_secs(5);

/// A step that takes longer is reported.
const STEP_MAX: Duration = Duration::from_secs(30);

/// The worker's settings replace these. The next task aborts an open transaction at once, so a long timeout delays no reader.
const PRODUCER_SETTINGS: [(&str, u32); 4] = [
    ("transaction.timeout.ms", 600_000),
    ("linger.ms", 100),
    ("batch.size", 256 << 10),
    ("max.request.size", REQUEST_BYTES_MAX),
];

const CATCHING_UP: &str =
    "It reads the records that its sources had at its start. Its rows change once it has reached their ends.";

const LONG_STEP: &str = "One step has taken more than 30 s, so its rows do not change. A join may give a record too many partners. \
                         If the brokers are healthy, PAUSE the view, and replace its query.";
const CLOCK_HELD: &str = "NOW() stands still, because the view has not read all records of its sources. \
                          Check them for an open transaction, and for a partition without a leader.";

pub(in crate::stored) struct ViewApplication {
    pub(in crate::stored) query: StoredQuery,
    pub(in crate::stored) registry_url: Option<String>,
}

struct ViewThread {
    query: StoredQuery,
    task: ApplicationTask,
    host: Host,
    schemas: Arc<dyn SchemaStore>,
    memory_bytes: usize,
    stop: StopSignal,
    reports: watch::Sender<ViewReport>,
}

impl Application for ViewApplication {
    fn run<'a>(&'a self, task: ApplicationTask, observer: &'a dyn TaskObserver) -> BoxFuture<'a, Done> {
        Box::pin(async move {
            if task.id > 0 {
                observer.running(&[]);
                let _notice = begin_notice("A view has one task, so this one does nothing.");
                observer.stopping().await;
                return Ok(());
            }
            let schemas = task_schemas(&task, self.registry_url.as_deref())?;
            let index = start_index(&self.query.target, schemas.clone(), &task, observer)?;
            let ran = self.supervise(task, schemas, observer).await;
            if let Some(index) = index {
                index.stop().await;
            }
            ran
        })
    }
}

impl ViewApplication {
    async fn supervise(
        &self,
        task: ApplicationTask,
        schemas: Arc<dyn SchemaStore>,
        observer: &dyn TaskObserver,
    ) -> Done {
        let (stop, stopped) = watch::channel(());
        let (reports, reported) = watch::channel(ViewReport::default());
        let thread = ViewThread {
            query: self.query.clone(),
            schemas,
            task,
            host: host(),
            memory_bytes: observer.memory_bytes(),
            stop: StopSignal(stopped),
            reports,
        };
        let (end, ended) = oneshot::channel();
        let span = tracing::Span::current();
        let builder = std::thread::Builder::new().name("sql-view".to_owned()).stack_size(STACK_BYTES);
        builder.spawn(move || drop(end.send(span.in_scope(|| thread.run()))))?;
        tokio::select! {
            biased;
            () = observer.stopping() => {}
            () = self.report(reported, observer) => {}
        }
        drop(stop);
        ended.await?
    }

    /// Returns when the thread has ended.
    async fn report(&self, mut reports: watch::Receiver<ViewReport>, observer: &dyn TaskObserver) {
        let mut last = ViewReport::default();
        let mut notes: [Option<Wait>; 4] = Default::default();
        let host = host();
        let began = host.clock.monotonic();
        while !matches!(host.within(SILENT_INTERVAL, reports.changed()).await, Some(Err(_))) {
            let new = reports.borrow_and_update().clone();
            if new.is_running && !last.is_running {
                observer.running(&self.query.topics());
            }
            if let Some(reason) = new.last_skip.clone().filter(|_| new.skipped > last.skipped) {
                Context::current().waits.explain_skip(reason);
            }
            observer.count(RecordCounts {
                read: new.read - last.read,
                skipped: new.skipped - last.skipped,
                dropped: 0,
            });
            let now_ms = host.clock.wall().0;
            let age = |since_ms: Option<i64>| {
                Duration::from_millis(since_ms.map_or(0, |it| now_ms - it).max(0).cast_unsigned())
            };
            let [busy, behind, overdue] = [new.busy_since_ms, new.behind_since_ms, new.status.due_ms].map(age);
            observer.behind(busy.max(behind).max(overdue));
            let [catching_up, failing, long_step, clock_held] = &mut notes;
            *long_step = (busy >= STEP_MAX).then(|| long_step.take().unwrap_or_else(|| begin_wait(LONG_STEP)));
            let is_held = overdue >= PATIENCE + self.commit_interval() && busy < PATIENCE && !new.is_catching_up;
            *clock_held = is_held.then(|| clock_held.take().unwrap_or_else(|| begin_wait(CLOCK_HELD)));
            let is_slow = new.is_catching_up && host.clock.monotonic().since(began) >= PATIENCE;
            *catching_up = is_slow.then(|| catching_up.take().unwrap_or_else(|| begin_notice(CATCHING_UP)));
            let reason = &new.status.failed.reason;
            if *reason != last.status.failed.reason {
                *failing = (!reason.is_empty()).then(|| {
                    begin_omission(&format!(
                        "Some rows fail, and are left out until they are corrected or deleted: {reason}."
                    ))
                });
            }
            last = new;
            host.sleep(REPORT_INTERVAL).await;
        }
    }

    fn commit_interval(&self) -> Duration {
        Duration::from_millis(self.query.settings.number(&COMMIT_INTERVAL).cast_unsigned())
    }
}

impl ViewThread {
    fn run(self) -> Done {
        let Some(view) = &self.query.view else { return Err(Fault::stuck("the query is no view")) };
        let ran = self.run_view(view);
        let is_stopped = matches!(ran, Err(Fault::Retry(_))) && self.stop.has_fired();
        if is_stopped { Ok(()) } else { ran }
    }

    fn run_view(&self, view: &ViewDefinition) -> Done {
        let ApplicationTask { group, clients, state_dir, .. } = &self.task;
        let cluster =
            ViewCluster::connect(&self.host, &format!("connector-{}-0", self.query.name), clients, self.stop.clone())?;
        let local = KeptRows::open(self.host.clone(), &Path::new(state_dir).join("view"), self.memory_bytes)?;
        let defaults =
            PRODUCER_SETTINGS.into_iter().filter(|(name, _)| !clients.contains_key(&format!("producer.{name}")));
        let config = defaults
            .fold(cluster.producing.transactional(&format!("{group}-view")), |it, (name, value)| it.set(name, value));
        let store =
            DurableStore::new(cluster.clone(), local, self.stop.wait(Renewing::start(config))?, group, &view.target);
        let (engine, progress) =
            ViewRecovery { cluster: &cluster, query: &self.query, view, group }.run(store, self.schemas.clone())?;
        let mut task = ViewTask::start(&cluster, &self.query, engine, progress)?;
        let ran = task.run(&self.reports);
        close(&mut task.engine.rows).and(ran)
    }
}
