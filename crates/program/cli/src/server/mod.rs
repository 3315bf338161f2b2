//! `ottla` and `ottla server`: a broker in the foreground until a signal stops it.

mod backup;
mod balancer;
mod banner;
mod beside;
pub(crate) mod connect;
pub(crate) mod console;
mod daemon;
#[cfg_attr(not(feature = "demo"), path = "demo/absent.rs")]
mod demo;
mod health;
mod holder;
#[cfg_attr(not(feature = "lake"), path = "lake/absent.rs")]
pub(crate) mod lake;
mod logging;
mod logins;
mod nodes;
mod outages;
mod peer_names;
mod processes;
mod quick;
pub(crate) mod registry;
pub(crate) mod rest;
mod serve;
mod service;
mod stop;
mod systemd;

pub(crate) use daemon::command as own_command;
pub(crate) use logging::{LogFormat, start as start_logging};
pub(crate) use processes::{OwnProcess, own_processes};
pub(crate) use serve::OnReady;
pub(crate) use service::ServiceArguments;
pub(crate) use stop::{StopArguments, stop};

use crate::configuration;
use crate::failure::{Failure, While};
use ottla_broker::broker::StartProgress;
use ottla_host::Loggers;
use ottla_host::real::platform::terminate_with_parent;
use rustix::process::{Pid, getppid};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Instant;

/// Start a broker, a schema registry, a Connect worker, a REST proxy and the console for this machine.
#[derive(clap::Args, Debug)]
pub(crate) struct QuickStart {
    /// Address that clients connect to.
    #[arg(long, default_value = "127.0.0.1:9092")]
    pub(crate) listen: String,
    /// Directory of the data; formatted when it is new.
    #[arg(long, default_value = "./ottla-data")]
    pub(crate) data: PathBuf,
    /// Acknowledge a record once it is on the device.
    #[arg(long)]
    pub(crate) durable: bool,
    /// A setting of server.properties, `key=value`; may be repeated.
    #[arg(long = "override")]
    pub(crate) overrides: Vec<String>,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t)]
    pub(crate) log_format: LogFormat,
    /// Start a cluster of this many nodes, each with its own ports and directory.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..=nodes::NODES_MAX))]
    pub(crate) nodes: u8,
    /// Also run a small shop: orders in Avro, a stream processor, a group that lags and a queue with a dead letter.
    #[arg(long)]
    pub(crate) demo: bool,
    /// For tests: take free ports and a temporary directory, print the addresses as one line of JSON, and clean up when
    /// standard input closes.
    #[arg(long, conflicts_with_all = ["listen", "data", "demo"])]
    pub(crate) temporary: bool,
}

/// Start a broker or controller from a Kafka server.properties.
#[derive(clap::Args, Debug, Default)]
pub(crate) struct ServerArguments {
    /// The properties file.
    #[arg(long, short)]
    config: Option<PathBuf>,
    /// The properties file, as `kafka-server-start` takes it.
    #[arg(conflicts_with = "config", required_unless_present = "config")]
    file: Option<PathBuf>,
    /// A setting that replaces the file's, `key=value`; may be repeated.
    #[arg(long = "override")]
    overrides: Vec<String>,
    /// Format the log directories if all of them are empty. Without it an empty directory stops the start, because
    /// an unmounted disk must not become an empty cluster.
    #[arg(long)]
    format_if_empty: bool,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t)]
    log_format: LogFormat,
    /// Run in the background, with the output in kafkaServer.out in LOG_DIR. The start script takes it as -daemon.
    #[arg(long)]
    daemon: bool,
    /// Stop cleanly when this process, which started the broker, ends.
    #[arg(long, hide = true)]
    parent: Option<i32>,
}

impl ServerArguments {
    /// Returns the arguments of a start from this file alone.
    pub(crate) fn of_file(file: &Path, log_format: LogFormat) -> ServerArguments {
        ServerArguments { config: Some(file.to_owned()), log_format, ..ServerArguments::default() }
    }

    fn file(&self) -> Result<&Path, Failure> {
        let file = self.config.as_ref().or(self.file.as_ref());
        file.map(PathBuf::as_path).ok_or_else(|| Failure::new("--config names the properties file"))
    }
}

/// How a command line starts a broker.
pub(crate) enum Started {
    /// Without a file.
    Quickly(QuickStart),
    /// From a properties file.
    FromFile(ServerArguments),
}

impl Started {
    /// Returns the settings of a broker that was started in a directory.
    pub(crate) fn settings(&self, directory: &Path) -> Result<service::Settings, Failure> {
        match self {
            Started::Quickly(quick) => quick::settings(quick),
            Started::FromFile(server) => configuration::settings(&directory.join(server.file()?), &server.overrides),
        }
    }
}

/// Runs the broker that needs no configuration.
pub(crate) fn quick_start(arguments: &QuickStart) -> Result<(), Failure> {
    let since = Instant::now();
    if arguments.temporary {
        return nodes::temporary::run(arguments);
    }
    if arguments.nodes > 1 {
        return nodes::run(arguments, since);
    }
    let loggers = logging::start(arguments.log_format, "warn");
    let (config, beside) = beside::split(quick::settings(arguments)?)?;
    let data = Some(arguments.data.clone());
    let start = serve::Start {
        since,
        loggers,
        format_if_empty: true,
        data,
        beside,
        on_ready: None,
        progress: StartProgress::default(),
    };
    serve::serve(config, &start)
}

/// Runs a broker as its file says.
pub(crate) fn from_file(arguments: &ServerArguments) -> Result<(), Failure> {
    from_file_with(arguments, "info", None)
}

/// Like [`from_file`], with log levels in the syntax of `OTTLA_LOG`.
pub(crate) fn from_file_with(
    arguments: &ServerArguments,
    levels: &str,
    on_ready: Option<OnReady>,
) -> Result<(), Failure> {
    let since = Instant::now();
    if let Some(parent) = arguments.parent {
        stop_with(parent)?;
    }
    let (config, beside) = beside::split(configuration::settings(arguments.file()?, &arguments.overrides)?)?;
    if arguments.daemon {
        return daemon::start(arguments);
    }
    let loggers = logging::start(arguments.log_format, levels);
    let format_if_empty = arguments.format_if_empty;
    let progress = StartProgress::default();
    serve::serve(config, &serve::Start { since, loggers, format_if_empty, data: None, beside, on_ready, progress })
}

/// Runs a broker on formatted directories, for a caller that has started the log and watches the start.
pub(crate) fn from_settings(
    settings: service::Settings,
    loggers: Arc<dyn Loggers>,
    progress: StartProgress,
) -> Result<(), Failure> {
    let since = Instant::now();
    let (config, beside) = beside::split(settings)?;
    serve::serve(
        config,
        &serve::Start { since, loggers, format_if_empty: false, data: None, beside, on_ready: None, progress },
    )
}

/// Asks the system for a SIGTERM when the parent process ends, however it ends.
fn stop_with(parent: i32) -> Result<(), Failure> {
    terminate_with_parent().during(|| "watch the parent process".to_owned())?;
    // A parent that ended before the call above sends nothing.
    match getppid().map(Pid::as_raw_nonzero) {
        Some(id) if id.get() == parent => Ok(()),
        Some(_) | None => Err(Failure::new("the process that started this broker has ended")),
    }
}
