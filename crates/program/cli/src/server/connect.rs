//! A Connect worker: `connect-distributed.sh`, `connect-standalone.sh`, or the one of a quick start.

use super::logging::LogFormat;
use super::service::{Service, Settings};
use super::{daemon, registry};
use crate::failure::Failure;
use ottla_broker::Broker;
use ottla_connect::{LOGGERS, Mode, RunningWorker, Worker};
use ottla_host::{Host, Tasks};
use ottla_metadata::BrokerConfig;
use ottla_web::login::StoredUsers;
use std::path::PathBuf;
use std::time::Duration;

/// Begins the worker's settings among those of a quick start.
const PREFIX: &str = "ottla.connect.";
pub(super) const LISTENERS: &str = "ottla.connect.listeners";
const CONFIG_TOPIC: &str = "config.storage.topic";
const JSON: &str = "org.apache.kafka.connect.json.JsonConverter";

/// The settings of a quick start's worker. Its group and its topics differ from those in Kafka's sample file, so that it
/// never takes the connectors of a separate worker, which may have other plugins and converters.
const QUICK: [(&str, &str); 8] = [
    ("group.id", "ottla-connect"),
    (CONFIG_TOPIC, "__ottla_connect_configs"),
    ("offset.storage.topic", "__ottla_connect_offsets"),
    ("status.storage.topic", "__ottla_connect_status"),
    ("offset.storage.partitions", "1"),
    ("status.storage.partitions", "1"),
    ("key.converter", JSON),
    ("value.converter", JSON),
];

/// Start a Connect worker from Kafka's properties file.
#[derive(clap::Args, Debug)]
pub(crate) struct WorkerArguments {
    /// The worker's properties file.
    pub(crate) file: PathBuf,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t)]
    log_format: LogFormat,
    /// Run in the background, with the output in a file in LOG_DIR. Kafka's scripts take it as -daemon.
    #[arg(long)]
    daemon: bool,
}

/// Start a single Connect worker with its connectors.
#[derive(clap::Args, Debug)]
pub(crate) struct StandaloneArguments {
    #[command(flatten)]
    pub(crate) worker: WorkerArguments,
    /// A file for each connector: properties or JSON.
    connectors: Vec<PathBuf>,
}

pub(crate) fn distributed(arguments: &WorkerArguments) -> Result<(), Failure> {
    run(Mode::Distributed, arguments, &[])
}

pub(crate) fn standalone(arguments: &StandaloneArguments) -> Result<(), Failure> {
    run(Mode::Standalone, &arguments.worker, &arguments.connectors)
}

fn run(mode: Mode, arguments: &WorkerArguments, connectors: &[PathBuf]) -> Result<(), Failure> {
    if arguments.daemon {
        let (name, output) = match mode {
            Mode::Distributed => ("connect-distributed", "connectDistributed.out"),
            Mode::Standalone => ("connect-standalone", "connectStandalone.out"),
        };
        return daemon::detach(
            daemon::command(name, arguments.log_format)?.arg(&arguments.file).args(connectors),
            "worker",
            output,
        );
    }
    let loggers = ottla_logging::start(arguments.log_format.into(), "info", LOGGERS);
    worker().run(mode, &arguments.file, connectors, loggers).map_err(|error| Failure::new(error.to_string()))
}

fn worker() -> Worker {
    let worker = Worker::new();
    #[cfg(feature = "databases")]
    let worker = worker.with(ottla_databases::connectors());
    let worker = worker.with(ottla_http_sinks::connectors()).with([ottla_mqtt::connector(), ottla_sql::connector()]);
    #[cfg(feature = "mongodb")]
    let worker = worker.with(ottla_mongodb::connectors());
    #[cfg(feature = "lake")]
    let worker = worker.with([ottla_lake::s3_sink()]);
    worker
}

/// Takes the worker's settings out of those of a quick start. Returns None if they turn it off.
pub(super) fn take(all: &mut Settings) -> Option<Settings> {
    let is_off = all.get(LISTENERS).is_some_and(|listeners| listeners.trim().is_empty());
    let own = all.iter().filter_map(|(name, value)| Some((name.strip_prefix(PREFIX)?, value.as_str())));
    let own = QUICK.into_iter().chain(own).map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    all.retain(|name, _| !name.starts_with(PREFIX));
    (!is_off).then_some(own)
}

/// Returns the settings with what only the running broker knows.
pub(super) fn completed(given: &Settings, own: &BrokerConfig, broker: &Broker, registry: Option<String>) -> Settings {
    let replicas = own.number("offsets.topic.replication.factor");
    let stores = ["config", "offset", "status"];
    let mut settings =
        Settings::from(stores.map(|it| (format!("{it}.storage.replication.factor"), replicas.to_string())));
    settings.extend(registry::plain_address(own, broker).map(|at| ("bootstrap.servers".to_owned(), at.to_string())));
    settings.extend(registry.map(|url| ("ottla.schema.registry.url".to_owned(), url)));
    settings.extend(given.clone());
    settings
}

/// Returns the name of the topic with the connectors.
pub(super) fn config_topic(settings: &Settings) -> &str {
    settings.get(CONFIG_TOPIC).map_or("", |topic| topic.trim())
}

impl Service for RunningWorker {
    const TITLE: &str = "Connect worker";
    type Config = Settings;
    type Error = String;

    /// A worker checks its settings when it starts.
    fn parse(settings: &Settings) -> Result<Settings, String> {
        Ok(settings.clone())
    }

    fn warnings(_: &Settings) -> Vec<String> {
        Vec::new()
    }

    async fn start(
        _: &dyn Tasks,
        host: Host,
        settings: &Settings,
        _: Option<StoredUsers>,
    ) -> Result<RunningWorker, String> {
        worker().start(host, Mode::Distributed, settings.clone()).await.map_err(|error| error.to_string())
    }

    fn announce(&self, after: Duration) {
        tracing::info!("Connect worker ready in {} ms", after.as_millis());
    }

    async fn failed(&self) -> String {
        self.ended().await;
        "it has ended for the reason above".to_owned()
    }

    async fn stop(self) {
        if let Err(error) = RunningWorker::stop(self).await {
            tracing::error!("{error}");
        }
    }
}
