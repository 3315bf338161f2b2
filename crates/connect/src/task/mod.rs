//! Runs connectors and their tasks. A worker decides what runs where, and stores states and offsets.

mod application;
mod attempt;
mod flow;
mod java;
mod job;
mod metrics;
mod offset_copy;
mod partitions;
mod pipeline;
mod reports;
mod restarts;
mod sink;
mod source;
mod state_root;
mod supervise;
mod validate;

pub use crate::config::rows::TaskDefaults;
pub use job::{ExactlyOnce, Setup};
pub use metrics::METRICS;
pub use reports::{OffsetRecord, OffsetStore, Reports, State, TaskFlow};
pub(crate) use state_root::{TaskWhereabouts, directory_stem};
pub use supervise::{Handle, Target};

use crate::catalogue::{Catalogue, ConfigInfos, PluginInfo, PluginType};
use crate::config::clients::Role;
use crate::plugin::java::{Java, Resolver};
use crate::{Done, Properties};
use attempt::Work;
use job::{Job, Shared};
use ottla_client::Client;
use ottla_connector::Departure;
use ottla_host::CollectTree;
use ottla_host::metric::Scrape;
use ottla_host::panics;
use ottla_host::properties::providers::Resolved;
use serde_json::Value as Json;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use supervise::Supervisor;

/// Runs the connectors and tasks of one worker. No text that it returns or reports holds a value of a config provider.
#[derive(Clone)]
pub struct Runner(Arc<Shared>);

/// What a task is started with.
pub struct TaskStart {
    /// Its number.
    pub id: u32,
    /// The config of its connector, from which it takes its settings.
    pub connector: Properties,
    /// Its own config, from which a source takes its partitions.
    pub task: Properties,
    /// Whether it runs at first.
    pub target: Target,
    /// Receives its states and topics.
    pub reports: Arc<dyn Reports>,
    /// Holds the cursors of a source.
    pub offsets: Arc<dyn OffsetStore>,
}

impl Runner {
    /// Checks the settings of the worker that concern tasks.
    ///
    /// # Errors
    /// A converter, a provider or the override policy cannot be used.
    pub fn new(setup: Setup) -> Done<Runner> {
        let providers = Resolver::new(&setup.host, &setup.worker, Duration::ZERO)?;
        let shared = Shared::new(setup, providers)?;
        shared.check_converters()?;
        Ok(Runner(Arc::new(shared)))
    }

    /// Like [`Runner::new`] for a worker whose own settings may need Java. It waits for Java only if they do.
    pub(crate) async fn start(setup: Setup, providers: Resolver) -> Done<Runner> {
        let shared = Shared::new(setup, providers)?;
        if !shared.java_steps(&Properties::new()).is_empty() {
            shared.list_java().await?;
        }
        shared.check_converters()?;
        shared.java().discover();
        Ok(Runner(Arc::new(shared)))
    }

    /// Names the cluster, before any task starts. Tasks of another cluster never share a directory with those of this one.
    pub(crate) fn set_cluster(&self, cluster_id: &str) {
        self.0.state_root_of(cluster_id);
    }

    pub(crate) fn state_root(&self) -> &state_root::StateRoot {
        self.0.state_root()
    }

    pub(crate) fn java(&self) -> &Arc<Java> {
        self.0.java()
    }

    /// Returns the class of a connector on the side that its config selects, or why there is none.
    pub(crate) fn plugin(&self, config: &Properties) -> Result<PluginInfo, String> {
        self.0.plugin(config).map(|plugin| plugin.info())
    }

    /// Returns what a worker must have among its [`Runner::offers`] to run a connector.
    pub(crate) fn need(&self, config: &Properties) -> String {
        self.0.need(config)
    }

    /// Returns the needs of connectors that this worker meets.
    pub(crate) fn offers(&self) -> BTreeSet<String> {
        let plugins = self.catalogue().plugins().into_iter();
        let connectors = plugins.filter(|plugin| matches!(plugin.kind, PluginType::Source | PluginType::Sink));
        connectors.map(|plugin| plugin.class).chain(self.0.java_offers()).collect_tree()
    }

    /// Returns the plugins.
    #[must_use]
    pub fn catalogue(&self) -> &Catalogue {
        &self.0.catalogue
    }

    /// Checks each setting. If all are right, it opens the connector, so that a wrong password shows, too.
    ///
    /// # Errors
    /// `connector.class` is missing or unknown, or the JVM has failed.
    pub async fn validate(&self, config: &Properties) -> Result<ConfigInfos, String> {
        self.check(config).await.map_err(|fault| fault.to_string())
    }

    /// Like [`Runner::validate`]. Only a fault that is `Stuck` says that the config is wrong.
    pub(crate) async fn check(&self, config: &Properties) -> Done<ConfigInfos> {
        validate::validate(&self.0, config).await
    }

    /// Starts a connector, which reports the configs of its tasks.
    pub fn start_connector(&self, config: Properties, target: Target, reports: Arc<dyn Reports>) -> Handle {
        Supervisor::start(&self.0, config, Work::Connector, target, reports)
    }

    /// Starts a task.
    pub fn start_task(&self, start: TaskStart) -> Handle {
        let TaskStart { id, connector, task, target, reports, offsets } = start;
        Supervisor::start(&self.0, connector, Work::Task { id, task, offsets }, target, reports)
    }

    /// Checks offsets that an operator gives to a source. Returns them with the partitions in the connector's field order.
    ///
    /// # Errors
    /// The connector could not start from one of them.
    pub fn check_offsets(
        &self,
        config: &Properties,
        offsets: Vec<(Json, Option<Json>)>,
    ) -> Done<Vec<(Json, Option<Json>)>> {
        let job = Job::new(&self.0, config)?;
        let code = &job.built_in()?.code;
        let check = |(partition, cursor): (Json, Option<Json>)| -> Done<_> {
            Ok((panics::catch(|| code.check_offset(job.config(), partition, cursor.as_ref()))??, cursor))
        };
        offsets.into_iter().map(check).collect::<Done<_>>().map_err(|fault| job.context.conceal(fault))
    }

    /// Deletes the offsets that a sink's target stores for these partitions, or for all.
    ///
    /// # Errors
    /// The target cannot be reached.
    pub async fn forget_offsets(&self, config: &Properties, partitions: Option<&[crate::TopicPartition]>) -> Done {
        let job = Job::new(&self.0, config)?;
        job.context.run(job.call("forget", job.built_in()?.code.forget(job.config(), partitions))).await
    }

    /// Returns whether a source keeps something at its server that [`Runner::leave`] gives up.
    pub(crate) fn leaves(&self, config: &Properties) -> bool {
        matches!(self.0.plugin(config), Ok(java::Plugin::BuiltIn(connector)) if connector.code.leaves())
    }

    /// Gives up what the cursor of a source stands for at its server.
    pub(crate) async fn leave(&self, config: &Properties, cursor: &Json, why: Departure) -> Done {
        let job = Job::new(&self.0, config)?;
        job.context.run(job.call("leave", job.built_in()?.code.leave(job.config(), cursor, why))).await
    }

    /// Returns a config with the values of providers, which the caller must not show.
    ///
    /// # Errors
    /// A provider lacks a value.
    pub fn resolve(&self, config: &Properties) -> Done<Resolved> {
        Ok(self.0.providers.resolve(config)?)
    }

    /// Returns the consumer group of a sink.
    ///
    /// # Errors
    /// The config cannot be used.
    pub fn sink_group(&self, config: &Properties) -> Done<String> {
        Ok(self.0.sink_group(Job::new(&self.0, config)?.config()))
    }

    /// Returns the consumer group of a sink if a setting of the connector or of the worker names it.
    pub(crate) fn configured_group(&self, config: &Properties) -> Option<String> {
        self.0.configured_group(Job::new(&self.0, config).ok()?.config())
    }

    /// Connects with the connector's admin settings.
    ///
    /// # Errors
    /// The config cannot be used, or the cluster cannot be reached.
    pub async fn admin_client(&self, config: &Properties) -> Done<Client> {
        self.client(config, Role::Admin).await
    }

    /// Connects with the connector's producer settings.
    ///
    /// # Errors
    /// As [`Runner::admin_client`].
    pub async fn producer_client(&self, config: &Properties) -> Done<Client> {
        self.client(config, Role::Producer).await
    }

    async fn client(&self, config: &Properties, role: Role) -> Done<Client> {
        self.0.providers.fetch(config).await?;
        let job = Job::new(&self.0, config)?;
        job.client(role, &[]).await.map_err(|fault| job.context.conceal(fault))
    }

    /// Returns the transactional id of a source task.
    #[must_use]
    pub fn transactional_id(&self, connector: &str, task: u32) -> String {
        self.0.transactional_id(connector, task)
    }

    /// Writes the metrics of all tasks.
    pub fn scrape(&self, scrape: &mut Scrape<'_>) {
        self.0.tasks.scrape(scrape);
    }
}
