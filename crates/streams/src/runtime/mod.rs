//! Runs topologies on a cluster.
//!
//! ```text
//! worker: consumer ─► engine (tasks, pure) ─► writer ─► producer
//!            ▲            ▲ restore: changelogs      │
//!            └────── positions, once all is written ─┘
//! ```

#[cfg(test)]
mod chains;
mod engine;
mod error;
mod group;
mod hosting;
mod in_memory;
mod outage;
mod port;
mod progress;
mod query;
mod running;
mod settings;
mod state;
mod time;
mod topics;
mod worker;
mod writer;

pub use error::StreamsError;
pub use hosting::Hosting;
pub use in_memory::{MemoryApplication, MemoryCluster};
pub use progress::{ApplicationProgress, ProgressEditor, ProgressReader, progress_topic};
pub use query::{LocalRows, LocalStore, QueryError};
pub use running::{KeyHost, Running, State, StoreLag, Uncaught};
pub use state::{KeptRows, KeyIndex, KeyOffsets, Restore, RestoreStage};
pub use time::{Lineage, TimeReport, TopicWriter};
pub use topics::ShapeError;
pub use topics::integrity::IntegrityError;

use crate::chain::Handler;
use crate::stores::{MemoryBudget, StateDir};
use crate::{Decision, ProcessError, Topology};
use engine::Common;
use group::Hosts;
use hosting::RuntimeLease;
use ottla_host::Host;
use outage::Outage;
use query::Queries;
use running::{Control, Hooks};
use settings::{Clients, Given, Options, Role};
use std::fmt::Display;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use time::{StageGraph, TimeModel, TimeRules};
use topics::{ByStore, Shape};
use worker::Shared;
use writer::Limits;

/// An application that runs a topology on a cluster.
///
/// ```no_run
/// # fn topology() -> Result<ottla_streams::Topology, ottla_streams::TopologyError> { unimplemented!() }
/// # fn main() -> Result<(), ottla_streams::StreamsError> {
/// ottla_streams::Streams::new("word-count", topology()?).bootstrap("localhost:9092").run()
/// # }
/// ```
#[must_use = "an application runs when run() or start() is called"]
pub struct Streams {
    application: String,
    topology: Topology,
    files: Vec<PathBuf>,
    given: Given,
    changelogs: ByStore,
    handler: Option<Handler>,
    hooks: Hooks,
    lineage: Lineage,
    hosting: Hosting,
    /// Whether the state directory is emptied first.
    is_clean: bool,
}

impl Streams {
    /// Names an application (`application.id`): instances of one name share the work, and the name is the prefix of their topics.
    pub fn new(application: &str, topology: Topology) -> Streams {
        let (application, files, given) = (application.to_owned(), Vec::new(), Given::default());
        Streams {
            application,
            topology,
            files,
            given,
            changelogs: ByStore::new(),
            handler: None,
            hooks: Hooks::default(),
            lineage: Lineage::default(),
            hosting: Hosting::default(),
            is_clean: false,
        }
    }

    /// Names brokers to begin with: `host:port,host:port`.
    pub fn bootstrap(self, servers: &str) -> Streams {
        self.set("bootstrap.servers", servers)
    }

    /// Reads settings from a Java properties file. Values of `set` replace them.
    pub fn config(mut self, path: impl AsRef<Path>) -> Streams {
        self.files.push(path.as_ref().to_owned());
        self
    }

    /// Sets a value by the name that Kafka Streams has for it. Its prefixes, such as `consumer.` and `topic.`, are understood.
    pub fn set(mut self, name: &str, value: impl Display) -> Streams {
        self.given.0.insert(name.to_owned(), value.to_string());
        self
    }

    /// Sets a value of one store's changelog topic, like Kafka's `withLoggingEnabled(config)`. It applies when the topic is created.
    pub fn set_changelog(mut self, store: &str, name: &str, value: impl Display) -> Streams {
        self.changelogs.entry(store.to_owned()).or_default().insert(name.to_owned(), value.to_string());
        self
    }

    /// Has each record count once, also if instances fail: `processing.guarantee=exactly_once_v2`.
    pub fn exactly_once(self) -> Streams {
        self.set("processing.guarantee", settings::EXACTLY_ONCE)
    }

    /// Writes records that cannot be processed to a topic, and goes on. Their headers say why (KIP-1034).
    pub fn dead_letters(self, topic: &str) -> Streams {
        self.set("errors.dead.letter.queue.topic.name", topic)
    }

    /// Sets who decides about records that cannot be processed. Without it, they go to the dead letters if there is a topic for
    /// them, and otherwise stop the application.
    pub fn on_error(mut self, handler: impl Fn(&ProcessError) -> Decision + Send + Sync + 'static) -> Streams {
        self.handler = Some(Arc::new(handler));
        self
    }

    /// Says which applications write the inputs. It has no effect with `ottla.time.model=kafka`.
    pub fn lineage(mut self, lineage: Lineage) -> Streams {
        self.lineage = lineage;
        self
    }

    /// Says what only the program around the application knows.
    #[doc(hidden)]
    pub fn hosted(mut self, hosting: Hosting) -> Streams {
        self.hosting = hosting;
        self
    }

    /// Deletes the state directory of the application before the start. All state is restored from the changelog topics then.
    pub fn clean_up(mut self) -> Streams {
        self.is_clean = true;
        self
    }

    /// Runs until SIGTERM or Ctrl-C, or until the application fails. Positions are committed at the end.
    ///
    /// # Errors
    /// The application cannot start, or has failed.
    pub fn run(self) -> Result<(), StreamsError> {
        let running = self.start()?;
        running.heed_signals()?;
        running.wait()
    }

    /// Starts the application, makes its internal topics, and returns a handle. It waits for brokers that are not up yet, without end
    /// unless `ottla.start.timeout.ms` is set.
    ///
    /// # Errors
    /// A setting is wrong, the login is refused, or the topology does not fit its topics.
    pub fn start(mut self) -> Result<Running, StreamsError> {
        let mut options = self.options()?;
        let time = self.time_rules(&options)?;
        let handler = match self.handler.take() {
            Some(handler) => handler,
            None => self.given.handler(&self.topology.0, options.dead_letters.is_some())?,
        };
        let lease = RuntimeLease::start(&self.hosting).map_err(StreamsError::Thread)?;
        let runtime = lease.runtime();
        let host = Host { tasks: lease.tasks.clone(), ..runtime.host() };
        let mut name = [0; 16];
        host.chance.fill("streams process", &mut name);
        let mut process = format!("{:032x}", u128::from_be_bytes(name));
        let budget = self.given.budget(&host)?;
        let state = self.state(&host, &options, &budget)?.map(Arc::new);
        if let Some(state) = &state {
            process = state.process(&process)?;
        }
        let clients = runtime.block_on(Clients::connect(&self.given, &host, options.start_timeout))?;
        let mut outage = Outage::new(&host, options.start_timeout);
        let (shape, limits) = runtime.block_on(outage.retry(async || self.prepare(&clients, &host, &options).await))?;
        let progress = async || topics::prepare_progress(clients.of(Role::Admin), &self.application, &options).await;
        options.topics.progress = runtime.block_on(outage.retry(progress))?;
        let socket = port::Socket::open(&host, &mut options)?;
        let common = Arc::new(Common {
            topology: self.topology,
            application: self.application,
            shape,
            cache_bytes_max: options.cache_bytes_max,
            idling: options.idling,
            skew_max_ms: options.skew_max_ms,
            emit_interval_ms: options.emit_interval_ms,
            extractor: options.extractor,
            handler,
            dead_letters: options.dead_letters.as_deref().map(Arc::from),
            limits,
            time,
        });
        let threads = usize::try_from(options.threads).unwrap_or(1);
        let hosts: Arc<Hosts> = Arc::default();
        let queries = Arc::new(Queries::new(hosts.clone(), process.clone()));
        let (given, stop, restored) = (self.given, false.into(), 0.into());
        let reports = Default::default();
        let control = Control::new(self.hooks, threads);
        let shared = Arc::new(Shared {
            control,
            clients,
            host,
            common,
            options,
            given,
            state,
            budget,
            queries,
            hosts,
            moves: Arc::default(),
            restored,
            unread: 0.into(),
            reports,
            time_reports: Default::default(),
            process,
            stop,
            closing: OnceLock::new(),
        });
        let http = socket.map(|socket| socket.serve(&shared));
        Running::start(shared, http, lease)
    }
}

impl Streams {
    /// Reads and checks the settings.
    fn options(&mut self) -> Result<Options, StreamsError> {
        let set = std::mem::take(&mut self.given);
        for path in &self.files {
            self.given.read(path)?;
        }
        self.given.0.extend(set.0);
        self.given.check_against(&self.application, &self.topology.0)?;
        let mut options = self.given.check()?;
        options.topics.by_store = std::mem::take(&mut self.changelogs);
        options.topics.added_stores.clone_from(&self.lineage.added_stores);
        options.topics.check(&self.topology.0)?;
        for (name, reason) in self.given.ignored() {
            tracing::warn!(name, reason, "the setting has no effect");
        }
        Ok(options)
    }

    /// Returns the rules for tasks with stamps, or None with Kafka Streams' notion of time.
    fn time_rules(&self, options: &Options) -> Result<Option<TimeRules>, StreamsError> {
        let plan = &self.topology.0;
        if options.time_model == TimeModel::Kafka {
            return Ok(None);
        }
        if plan.patterns().next().is_some() || plan.optimized.reuse_source_topics {
            let text = "ottla.time.model must be kafka for a topology that reads topics by a pattern, or reuses them as changelogs";
            return Err(ottla_host::setting::Fault(text.to_owned()).into());
        }
        Ok(Some(TimeRules {
            orders_all: options.time_model == TimeModel::Ordered,
            idle_ms: options.time_idle_ms,
            table_lead_ms: options.table_lead_ms,
            stages: StageGraph::new(plan, &self.application, &self.lineage),
            spill_dir: options.state_dir.clone(),
            hosting: self.hosting.clone(),
        }))
    }

    /// Checks the cluster and creates the internal topics.
    async fn prepare(
        &self,
        clients: &Clients,
        host: &Host,
        options: &Options,
    ) -> Result<(Shape, Limits), StreamsError> {
        let (admin, plan) = (clients.of(Role::Admin), &self.topology.0);
        if options.is_exactly_once {
            writer::check(admin).await?;
        }
        let shape = topics::prepare(admin, host, plan, &self.application, options).await?;
        if options.time_model != TimeModel::Kafka {
            time::compact_changelogs(admin, &shape).await?;
        }
        let outputs =
            plan.outputs().map(|topic| topic.full_name(&self.application)).chain(options.dead_letters.clone());
        let limits = Limits::of(admin, outputs, &shape, &self.given).await;
        Ok((shape, limits))
    }

    /// Opens the state directory, if a store needs it.
    fn state(
        &self,
        host: &Host,
        options: &Options,
        budget: &Arc<MemoryBudget>,
    ) -> Result<Option<StateDir>, StreamsError> {
        if self.topology.0.stores.iter().all(|store| store.in_memory) {
            return Ok(None);
        }
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
        if matches!(&*self.application, "" | "." | "..") || !self.application.chars().all(is_plain) {
            return Err(StreamsError::Application { application: self.application.clone() });
        }
        let path = options.state_dir.join(&self.application);
        if self.is_clean {
            StateDir::remove(&*host.disk, &path)?;
        }
        let state = StateDir::open(host.disk.clone(), &path, budget)?;
        if let Err(error) = restrict(&path, options) {
            tracing::warn!(path = %path.display(), %error, "other users may read the state directory: restrict it with chmod 750");
        }
        Ok(Some(state))
    }
}

/// Closes a state directory to all but its owner and its group. Stricter permissions stay.
fn restrict(path: &Path, options: &Options) -> std::io::Result<()> {
    let mode = std::fs::metadata(path)?.permissions().mode();
    let wanted = (mode & !0o027) | if options.is_group_writable { 0o070 } else { 0 };
    if wanted == mode { Ok(()) } else { std::fs::set_permissions(path, Permissions::from_mode(wanted)) }
}

#[cfg(test)]
mod tests;
