//! Runs one task of a stored query as an instance of a Streams application.
//!
//! The instance commits its offsets, its state and its results in one transaction, so a record counts once whenever it is killed.
//! Its start and its stop block, so a thread of its own does both.

use super::follower::{CATALOG_TOPIC, CatalogFollower};
use super::gaps::await_gaps;
use super::indexer::start_index;
use super::note::TaskNote;
use super::present::{TableWriter, await_tables};
use super::query::{StoredQuery, VERSION_WITH_PROGRESS};
use crate::error::Checked;
use crate::formats::{RemoteSchemas, SchemaStore};
use crate::plan::HistoryGaps;
use crate::settings::{CACHE, COMMIT_INTERVAL, DEAD_LETTERS, GUARANTEE, IDLE, TOLERANCE};
use crate::topology::{EarlyRows, TaskAdditions, record_failure};
use ottla_connector::plugin::{Application, ApplicationTask, RecordCounts, TaskObserver};
use ottla_connector::{Done, Fault, begin_wait, host};
use ottla_host::BoxFuture;
use ottla_schema::client::RegistryClient;
use ottla_streams::{Closing, Decision, State, Streams, StreamsError, TimeReport, Topology};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use tokio::sync::{oneshot, watch};

const REGISTRY_URL: &str = "schema.registry.url";

/// The wait for brokers at the start. The worker then reports the fault, and starts the task again.
const START_TIMEOUT_MS: u32 = 15_000;

/// The time between two commits of a query that is far behind.
const BACKLOG_COMMIT_MS: u32 = 1000;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct QueryApplication {
    pub(super) query: StoredQuery,
    pub(super) registry_url: Option<String>,
}

/// What the thread of an instance reports.
#[derive(Clone, Default, PartialEq)]
struct InstanceProgress {
    has_run: bool,
    /// Since the start of the instance.
    counts: RecordCounts,
    time: TimeReport,
    deleted_unread: u64,
}

impl Application for QueryApplication {
    fn run<'a>(&'a self, task: ApplicationTask, observer: &'a dyn TaskObserver) -> BoxFuture<'a, Done> {
        Box::pin(async move {
            let mut catalog = tokio::select! {
                biased;
                () = observer.stopping() => return Ok(()),
                catalog = Box::pin(self.follow_catalog(&task)) => catalog?,
            };
            let index = start_index(&self.query.target, &task, observer)?;
            let mut ran = Ok(ControlFlow::Continue(()));
            while matches!(ran, Ok(ControlFlow::Continue(()))) {
                ran = Box::pin(self.run_until_changed(&task, &mut catalog, observer)).await;
            }
            if let Some(index) = index {
                index.stop().await;
            }
            ran.map(drop)
        })
    }
}

impl QueryApplication {
    async fn follow_catalog(&self, task: &ApplicationTask) -> Done<CatalogFollower> {
        let mut catalog = CatalogFollower::start(task).await?;
        self.query.check_offsets_remain(&catalog.client, &task.group).await?;
        catalog.has_history = self.query.has_promised_history(&catalog.client, &self.schemas(task)?).await?;
        Ok(catalog)
    }

    /// Runs one instance. It is started anew if the query gets another place in its chain.
    async fn run_until_changed(
        &self,
        task: &ApplicationTask,
        catalog: &mut CatalogFollower,
        observer: &dyn TaskObserver,
    ) -> Done<ControlFlow<()>> {
        let skipped = Arc::new(AtomicU64::new(0));
        let schemas = self.schemas(task)?;
        let tables = self.await_joined_tables(catalog, &schemas, observer).map_err(Fault::stuck)?;
        let gaps = tokio::select! {
            biased;
            () = observer.stopping() => return Ok(ControlFlow::Break(())),
            gaps = tables => gaps,
            () = Box::pin(catalog.until_changed(&self.query)) => return Ok(ControlFlow::Continue(())),
        };
        let additions = catalog.chains().additions(&self.query).map_err(Fault::stuck)?;
        let early_rows = additions.early_rows.clone();
        let result_style = self.query.target.style(&catalog.client).await;
        if let Some(doubt) = &result_style.doubt {
            tracing::warn!("{doubt}");
        }
        let additions = TaskAdditions { result_style, ..additions };
        let topology = self.query.task_topology(schemas.clone(), additions, gaps).map_err(Fault::stuck)?;
        let _denial = catalog.is_denied.then(|| begin_wait(&format!(
                "The worker may not read {CATALOG_TOPIC}, so the query does not wait for queries that write its sources. Give the worker's login the right Read on that topic."
            )));
        let streams =
            self.streams(task, topology, skipped.clone())?.set("ottla.state.memory.bytes", observer.memory_bytes());
        let streams = self.with_time(streams, catalog, &schemas)?;
        let (progress, reports) = watch::channel(InstanceProgress::default());
        let (wake, wakes) = mpsc::channel();
        let (end, mut ended) = oneshot::channel();
        // The thread also stops if this future is dropped.
        let stop = StopOnDrop(wake.clone());
        let streams = streams.on_state(move |_, _| _ = wake.send(Wake::Changed));
        let span = tracing::Span::current();
        let group = task.group.clone();
        let remedy = self.query.failure_remedy();
        let fault = move |error| fault(error, &group, &remedy);
        let work = move || drop(end.send(span.in_scope(|| run_instance(streams, &fault, &skipped, &wakes, &progress))));
        std::thread::Builder::new().name("sql-query".to_owned()).spawn(work)?;
        tokio::select! {
            biased;
            result = &mut ended => return result?.map(ControlFlow::Break),
            () = observer.stopping() => drop(stop),
            () = self.report(reports, &early_rows, observer) => {}
            () = Box::pin(catalog.until_changed(&self.query)) => {
                drop(stop);
                return ended.await?.map(ControlFlow::Continue);
            }
        }
        ended.await?.map(ControlFlow::Break)
    }

    /// The future returns the gaps of the tables when the instance may start.
    fn await_joined_tables(
        &self,
        catalog: &CatalogFollower,
        schemas: &Arc<dyn SchemaStore>,
        observer: &dyn TaskObserver,
    ) -> Checked<BoxFuture<'static, HistoryGaps>> {
        let writers = catalog.chains().present_writers(&self.query).into_iter().map(|it| TableWriter::of(it, schemas));
        let writers: Vec<TableWriter> = writers.collect::<Checked<_>>()?;
        let tables = catalog.chains().checked_tables(&self.query, schemas)?;
        if !writers.is_empty() || !tables.is_empty() {
            observer.running(&self.query.topics());
        }
        let (client, rule) = (catalog.client.clone(), self.query.gap_rule());
        Ok(Box::pin(async move {
            await_tables(&client, &writers).await;
            await_gaps(&client, &tables, rule).await
        }))
    }
}

enum Wake {
    Changed,
    Stop,
}

struct StopOnDrop(mpsc::Sender<Wake>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        _ = self.0.send(Wake::Stop);
    }
}

impl QueryApplication {
    fn schemas(&self, task: &ApplicationTask) -> Done<Arc<dyn SchemaStore>> {
        let mut registry = task.registry.clone();
        registry.retain(|name, _| name.starts_with("schema.registry.") || name.contains("auth."));
        if let Some(url) = &self.registry_url {
            registry.entry(REGISTRY_URL.to_owned()).or_insert_with(|| url.clone());
        }
        let client = registry.contains_key(REGISTRY_URL).then(|| RegistryClient::new(&registry)).transpose();
        Ok(Arc::new(RemoteSchemas { host: host(), client: client.map_err(Fault::stuck)?.map(Arc::new) }))
    }

    fn with_time(
        &self,
        streams: Streams,
        catalog: &mut CatalogFollower,
        schemas: &Arc<dyn SchemaStore>,
    ) -> Done<Streams> {
        let needs_history = catalog.keeps_history(&self.query);
        let is_ordered = needs_history || self.query.plan().map_err(Fault::stuck)?.needs_order();
        let streams = streams
            .lineage(catalog.chains().lineage(&self.query, schemas).map_err(Fault::stuck)?)
            .set("ottla.time.model", if is_ordered { "ordered" } else { "watermarks" })
            .set("ottla.time.table.lead.ms", self.query.table_lead_ms())
            .set("ottla.time.idle.ms", self.query.settings.text(&IDLE));
        Ok(if needs_history { streams.set(CACHE.name, 0) } else { streams })
    }

    fn streams(&self, task: &ApplicationTask, topology: Topology, skipped: Arc<AtomicU64>) -> Done<Streams> {
        let settings = &self.query.settings;
        let decision = self.query.on_error();
        let mut streams = Streams::new(&task.group, topology)
            .dead_letters(settings.text(&DEAD_LETTERS))
            .set("client.id", format!("connector-{}-{}", self.query.name, task.id))
            // After a kill, the same name takes the partitions over at once. Another one would wait for the end of the session.
            .set("group.instance.id", format!("task-{}", task.id))
            .set("allow.auto.create.topics", false)
            .set("state.dir", &task.state_dir)
            .set("ottla.topics.check", if settings.is(&TOLERANCE, "all") { "topics" } else { "records" })
            .set(
                "ottla.progress.topic",
                if self.query.version < VERSION_WITH_PROGRESS { "optional" } else { "required" },
            )
            .set("ottla.commit.backlog.ms", if settings.is_set(&COMMIT_INTERVAL) { 0 } else { BACKLOG_COMMIT_MS })
            .set("isolation.level", "read_committed")
            .set("ottla.start.timeout.ms", START_TIMEOUT_MS)
            .on_error(move |_| {
                skipped.fetch_add(u64::from(decision != Decision::Fail), Ordering::Relaxed);
                decision
            });
        let own = [GUARANTEE, COMMIT_INTERVAL, CACHE].map(|row| (row.name, settings.text(&row)));
        for (name, value) in own.into_iter().chain(task.clients.iter().map(|(name, value)| (&**name, &**value))) {
            streams = streams.set(name, value);
        }
        Ok(streams)
    }

    /// Passes the progress on to the worker, until the thread has ended.
    async fn report(
        &self,
        mut reports: watch::Receiver<InstanceProgress>,
        early_rows: &EarlyRows,
        observer: &dyn TaskObserver,
    ) {
        let clock = host().clock;
        let mut last = InstanceProgress::default();
        let mut note = TaskNote::default();
        while reports.changed().await.is_ok() {
            let now = reports.borrow_and_update().clone();
            if now.has_run && !last.has_run {
                observer.running(&self.query.topics());
            }
            let RecordCounts { read, skipped, dropped } = now.counts;
            observer.count(RecordCounts {
                read: read.saturating_sub(last.counts.read),
                skipped: skipped.saturating_sub(last.counts.skipped),
                dropped: dropped.saturating_sub(last.counts.dropped),
            });
            let mut warnings = early_rows.warnings(false);
            if now.deleted_unread > 0 {
                warnings.push(format!("Offsets were deleted before they were processed: {}.", now.deleted_unread));
            }
            note.update(now.counts, &now.time, warnings, clock.monotonic());
            last = now;
        }
    }
}

fn run_instance(
    streams: Streams,
    fault: &dyn Fn(StreamsError) -> Fault,
    skipped: &AtomicU64,
    wakes: &mpsc::Receiver<Wake>,
    progress: &watch::Sender<InstanceProgress>,
) -> Done {
    let running = streams.start().map_err(fault)?;
    while !matches!(running.state(), State::PendingError | State::Error) {
        let skipped = skipped.load(Ordering::Relaxed);
        let counts =
            RecordCounts { read: running.processed(), skipped, dropped: running.dropped().saturating_sub(skipped) };
        progress.send_modify(|it| {
            *it = InstanceProgress {
                has_run: it.has_run || running.state() == State::Running,
                counts,
                time: running.time_report(),
                deleted_unread: running.deleted_unread(),
            }
        });
        if let Ok(Wake::Stop) = wakes.recv_timeout(POLL_INTERVAL) {
            break;
        }
    }
    running.close_with(Closing::Leave).map_err(fault)
}

fn fault(error: StreamsError, group: &str, remedy: &str) -> Fault {
    match error {
        StreamsError::Integrity(error) => Fault::Stuck(super::remedy::of_lost_data(&error, group)),
        StreamsError::Process(error) => Fault::Stuck(format!("{}. {remedy}", record_failure(&error))),
        StreamsError::Partitions { topic, .. } => Fault::stuck(format!(
            "a source has got more partitions, which the state in {topic} does not fit; DROP the query, and create it anew"
        )),
        StreamsError::Shape(_) | StreamsError::Setting(_) | StreamsError::Create { .. } => Fault::stuck(error),
        other => other.into(),
    }
}
