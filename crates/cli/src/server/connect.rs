//! `connect-distributed.sh` and `connect-standalone.sh`.

use super::daemon;
use super::logging::LogFormat;
use crate::failure::Failure;
use ottla_connect::{LOGGERS, Mode, Worker};
use std::path::PathBuf;

/// Start a Connect worker from Kafka's properties file.
#[derive(clap::Args, Debug)]
pub(crate) struct WorkerArguments {
    /// The worker's properties file.
    file: PathBuf,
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
    worker: WorkerArguments,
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
    let worker = Worker::new().with(ottla_databases::connectors());
    worker.run(mode, &arguments.file, connectors, loggers).map_err(|error| Failure::new(error.to_string()))
}
