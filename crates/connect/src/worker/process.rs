//! A worker as a whole process: its arguments, threads and signals.

use super::files::{read_connector, read_settings};
use super::{RunningWorker, Worker, WorkerError};
use crate::Properties;
use crate::herd::{Failing, Outcome};
use crate::options::Mode;
use crate::rest::NewConnector;
use ottla_host::real::{Runtime, raise_file_limit, stop_signal};
use ottla_host::{Host, Loggers};
use ottla_logging::Format;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

/// The parts of a worker that log.
pub const LOGGERS: &[&str] = &["ottla_client", "ottla_connect", "ottla_host"];
/// Time for background tasks to end after the worker has stopped.
const LAST_TASKS: Duration = Duration::from_millis(500);

impl Worker {
    /// Runs as the whole program, with the arguments `WORKER.properties [CONNECTOR…]`, and logs to standard error. The worker
    /// is standalone if connectors are given or its file has no `group.id`.
    pub fn main(self) -> ExitCode {
        let arguments: Vec<PathBuf> = std::env::args_os().skip(1).map(PathBuf::from).collect();
        let Some((file, connectors)) = arguments.split_first().filter(|(file, _)| *file != Path::new("--help")) else {
            eprintln!("Arguments: WORKER.properties [CONNECTOR.properties or CONNECTOR.json ...]");
            return ExitCode::FAILURE;
        };
        ottla_host::panics::abort_on_panic();
        let loggers = ottla_logging::start(Format::Human, "info", LOGGERS);
        let outcome = read_settings(file).and_then(|settings| {
            let is_distributed = connectors.is_empty() && settings.contains_key("group.id");
            self.block_on(
                if is_distributed { Mode::Distributed } else { Mode::Standalone },
                settings,
                connectors,
                loggers,
            )
        });
        outcome.inspect_err(|error| tracing::error!("{error}")).map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS)
    }

    /// Runs on threads of its own until SIGTERM or Ctrl-C. It first creates a connector from each file in `connectors`.
    ///
    /// # Errors
    /// The worker does not start or cannot go on, or a connector cannot be created.
    pub fn run(
        self,
        mode: Mode,
        file: &Path,
        connectors: &[PathBuf],
        loggers: Arc<dyn Loggers>,
    ) -> Result<(), WorkerError> {
        read_settings(file).and_then(|settings| self.block_on(mode, settings, connectors, loggers)).map_err(WorkerError)
    }

    fn block_on(self, mode: Mode, settings: Properties, files: &[PathBuf], loggers: Arc<dyn Loggers>) -> Outcome {
        let connectors =
            files.iter().map(|file| Ok((file.as_path(), read_connector(file)?))).collect::<Outcome<_>>()?;
        raise_file_limit();
        let runtime = Runtime::start(0).failed_to("start threads")?;
        let host = Host { loggers, ..runtime.host() };
        let outcome = runtime.block_on(async {
            let mut signal = pin!(stop_signal().failed_to("listen for signals")?);
            let worker = tokio::select! {
                biased;
                _ = &mut signal => return Ok(()),
                started = self.start(host, mode, settings) => started.map_err(|error| error.0)?,
            };
            let served = tokio::select! {
                biased;
                name = signal => {
                    tracing::info!("{name}: stopping");
                    Ok(())
                }
                served = Box::pin(worker.serve(connectors)) => served,
            };
            worker.stop().await.map_err(|error| error.0).and(served)
        });
        runtime.stop(LAST_TASKS);
        outcome
    }
}

impl RunningWorker {
    async fn serve(&self, connectors: Vec<(&Path, NewConnector)>) -> Outcome {
        for (file, connector) in connectors {
            connector.create(&self.herd).await.failed_to(format!("create connector for {}", file.display()))?;
        }
        self.ended().await;
        Ok(())
    }
}
