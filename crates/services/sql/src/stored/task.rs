//! Runs one task of a stored query as an instance of a Streams application.
//!
//! The instance commits its offsets, its state and its results in one transaction, so a record counts once whenever it is killed.

use super::chain::as_writers;
use super::follower::{CATALOG_TOPIC, CatalogFollower, CatalogReaders};
use super::gaps::await_gaps;
use super::indexer::start_index;
use super::instance::QueryInstance;
use super::note::TaskNote;
use super::query::{StoredQuery, VERSION_WITH_PROGRESS};
use super::registry::task_schemas;
use crate::formats::SchemaStore;
use crate::plan::Grouping;
use crate::settings::{CACHE, COMMIT_INTERVAL, DEAD_LETTERS, GUARANTEE, IDLE, TOLERANCE};
use crate::topology::{EarlyRows, NullGroups, TaskAdditions, record_failure};
use ottla_connector::context::Context;
use ottla_connector::plugin::{Application, ApplicationTask, RecordCounts, TaskObserver};
use ottla_connector::{Done, Fault, begin_notice, host};
use ottla_host::BoxFuture;
use ottla_streams::{Decision, Hosting, Running, State, Streams, StreamsError, Topology};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Notify;

/// The wait for brokers at the start. The worker then reports the fault, and starts the task again.
const START_TIMEOUT_MS: u32 = 15_000;

/// The time between two commits of a query that is far behind.
const BACKLOG_COMMIT_MS: u32 = 1000;

/// The longest wait of a batch of results. The commit sends it earlier.
const LINGER_MS: u32 = 100;

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct QueryApplication {
    pub(super) query: StoredQuery,
    pub(super) registry_url: Option<String>,
    pub(super) catalogs: Arc<CatalogReaders>,
}

/// What the closures of an instance note for its task.
struct InstanceSignals {
    skipped: AtomicU64,
    early_rows: Arc<EarlyRows>,
    null_groups: Arc<NullGroups>,
    new_state: Notify,
}

impl Application for QueryApplication {
    fn run<'a>(&'a self, task: ApplicationTask, observer: &'a dyn TaskObserver) -> BoxFuture<'a, Done> {
        Box::pin(async move {
            let mut catalog = tokio::select! {
                biased;
                () = observer.stopping() => return Ok(()),
                catalog = Box::pin(self.follow_catalog(&task)) => catalog?,
            };
            let index = start_index(&self.query.target, self.schemas(&task)?, &task, observer)?;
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
        let mut catalog = self.catalogs.follow(task).await?;
        self.query.check_offsets_remain(catalog.client(), &task.group).await?;
        catalog.has_history = self.query.has_promised_history(catalog.client(), &self.schemas(task)?).await?;
        Ok(catalog)
    }

    /// Runs one instance. It is started anew if the query gets another place in its chain.
    async fn run_until_changed(
        &self,
        task: &ApplicationTask,
        catalog: &mut CatalogFollower,
        observer: &dyn TaskObserver,
    ) -> Done<ControlFlow<()>> {
        let schemas = self.schemas(task)?;
        let tables = catalog.chains().checked_tables(&self.query, &schemas).map_err(Fault::stuck)?;
        if !tables.is_empty() {
            observer.running(&self.query.topics());
        }
        let client = catalog.client().clone();
        let gaps = tokio::select! {
            biased;
            () = observer.stopping() => return Ok(ControlFlow::Break(())),
            gaps = Box::pin(await_gaps(&client, &tables, self.query.gap_rule())) => gaps,
            () = Box::pin(catalog.until_changed(&self.query)) => return Ok(ControlFlow::Continue(())),
        };
        let additions = catalog.chains().additions(&self.query).map_err(Fault::stuck)?;
        let early_rows = additions.early_rows.clone();
        let null_groups = additions.null_groups.clone();
        let signals =
            Arc::new(InstanceSignals { skipped: 0.into(), early_rows, null_groups, new_state: Notify::new() });
        let result_style = self.query.target.style(catalog.client()).await;
        if let Some(doubt) = &result_style.doubt {
            tracing::warn!("{doubt}");
        }
        let additions = TaskAdditions { result_style, ..additions };
        let topology = self.query.task_topology(schemas.clone(), additions, gaps).map_err(Fault::stuck)?;
        let _denial = catalog.is_denied().then(|| begin_notice(&format!(
                "The worker may not read {CATALOG_TOPIC}, so the query does not wait for queries that write its sources. Give the worker's login the right Read on that topic."
            )));
        let streams = self.streams(task, topology, &signals).set("ottla.state.memory.bytes", observer.memory_bytes());
        let streams = self.with_time(streams, catalog, &schemas)?;
        let fault =
            |error, catalog: &CatalogFollower| fault(error, &task.group, &self.query.failure_remedy(&catalog.chains()));
        let instance = QueryInstance::start(streams).await?.map_err(|error| fault(error, catalog))?;
        let next = tokio::select! {
            biased;
            () = observer.stopping() => ControlFlow::Break(()),
            () = self.report(instance.running(), &signals, observer) => ControlFlow::Break(()),
            () = Box::pin(catalog.until_changed(&self.query)) => ControlFlow::Continue(()),
        };
        instance.stop().await?.map_err(|error| fault(error, catalog)).map(|()| next)
    }

    fn schemas(&self, task: &ApplicationTask) -> Done<Arc<dyn SchemaStore>> {
        task_schemas(task, self.registry_url.as_deref())
    }

    fn with_time(
        &self,
        streams: Streams,
        catalog: &mut CatalogFollower,
        schemas: &Arc<dyn SchemaStore>,
    ) -> Done<Streams> {
        let needs_history = catalog.keeps_history(&self.query);
        let plan = self.query.plan().map_err(Fault::stuck)?;
        let is_ordered = needs_history || plan.grouping.as_ref().is_some_and(Grouping::needs_order);
        let hosting = Hosting {
            is_frugal: true,
            joins_present_rows: !is_ordered && self.query.target.time.is_none() && plan.only_looks_up(),
            table_writers: as_writers(&catalog.chains().present_writers(&self.query), schemas).map_err(Fault::stuck)?,
            awaits_writers_once: self.query.version < VERSION_WITH_PROGRESS,
            binary_stamps: catalog.chains().binary_stamps(&self.query, schemas).map_err(Fault::stuck)?,
        };
        let streams = streams
            .hosted(hosting)
            .lineage(catalog.chains().lineage(&self.query, schemas).map_err(Fault::stuck)?)
            .set("ottla.time.model", if is_ordered { "ordered" } else { "watermarks" })
            .set("ottla.time.table.lead.ms", self.query.table_lead_ms())
            .set("ottla.time.idle.ms", self.query.settings.text(&IDLE));
        Ok(if needs_history { streams.set(CACHE.name, 0) } else { streams })
    }

    fn streams(&self, task: &ApplicationTask, topology: Topology, signals: &Arc<InstanceSignals>) -> Streams {
        let [of_errors, of_states] = [signals.clone(), signals.clone()];
        let settings = &self.query.settings;
        let decision = self.query.on_error();
        let waits = Context::current().waits;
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
            .set("linger.ms", LINGER_MS)
            .on_state(move |_, _| of_states.new_state.notify_one())
            .on_error(move |error| {
                waits.explain_skip(record_failure(error));
                of_errors.skipped.fetch_add(u64::from(decision != Decision::Fail), Ordering::Relaxed);
                decision
            });
        let own = [GUARANTEE, COMMIT_INTERVAL, CACHE].map(|row| (row.name, settings.text(&row)));
        for (name, value) in own.into_iter().chain(task.clients.iter().map(|(name, value)| (&**name, &**value))) {
            streams = streams.set(name, value);
        }
        streams
    }

    /// Passes the counts and the waits on to the worker, until the instance fails.
    async fn report(&self, running: &Running, signals: &InstanceSignals, observer: &dyn TaskObserver) {
        let host = host();
        let mut has_run = false;
        let mut last = RecordCounts::default();
        let mut note = TaskNote::default();
        while !matches!(running.state(), State::PendingError | State::Error) {
            if running.state() == State::Running && !std::mem::replace(&mut has_run, true) {
                observer.running(&self.query.topics());
            }
            let skipped = signals.skipped.load(Ordering::Relaxed);
            let now = RecordCounts {
                read: running.processed_from_sources(),
                skipped,
                dropped: running.dropped().saturating_sub(skipped),
            };
            observer.count(RecordCounts {
                read: now.read.saturating_sub(last.read),
                skipped: now.skipped.saturating_sub(last.skipped),
                dropped: now.dropped.saturating_sub(last.dropped),
            });
            let mut warnings = signals.early_rows.warnings(false);
            if let deleted @ 1.. = running.deleted_unread() {
                warnings.push(format!("Offsets were deleted before they were processed: {deleted}."));
            }
            note.update(now, &running.time_report(), warnings, host.clock.monotonic());
            note.show_null_groups(signals.null_groups.has_only_null_groups());
            last = now;
            host.within(POLL_INTERVAL, signals.new_state.notified()).await;
        }
    }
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
