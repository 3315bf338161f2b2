//! Starts the schema registry, the REST proxy or the console, as a process of its own or inside a broker.

use super::logging::{self, LogFormat};
use super::{daemon, logins, outages};
use crate::configuration;
use crate::failure::{Failure, While};
use ottla_broker::Broker;
use ottla_host::properties::providers::Resolved;
use ottla_host::real::{Runtime, raise_file_limit, stop_signal};
use ottla_host::{BoxFuture, Host, Loggers, Tasks};
use ottla_metadata::BrokerConfig;
use ottla_web::login::StoredUsers;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Threads of a server inside a broker. They are not the broker's, because a survey or a search has long turns.
pub(super) const EMBEDDED_THREADS: usize = 2;

/// The pause before such a server starts again after a fault.
pub(super) const RESTART_PAUSE: Duration = Duration::from_secs(5);

pub(super) type Settings = BTreeMap<String, String>;

/// A running HTTP server.
pub(super) trait Service: Sized {
    /// Its name in messages.
    const TITLE: &str;
    /// The threads of its own process; 0 for one on each processor.
    const THREADS: usize = 0;
    type Config;
    type Error: Display;

    fn parse(settings: &Settings) -> Result<Self::Config, String>;

    /// Returns a sentence for each setting that is ignored.
    fn warnings(config: &Self::Config) -> Vec<String>;

    /// Opens the ports, which wait on `waiting`. `users` are those of the broker in this process.
    async fn start(
        waiting: &dyn Tasks,
        host: Host,
        config: &Self::Config,
        users: Option<StoredUsers>,
    ) -> Result<Self, Self::Error>;

    /// Reports that it serves.
    fn announce(&self, after: Duration);

    /// Waits until it cannot go on.
    async fn failed(&self) -> Self::Error {
        std::future::pending().await
    }

    async fn stop(self);
}

/// Start a server from Confluent's properties file.
#[derive(clap::Args, Debug)]
pub(crate) struct ServiceArguments {
    /// The properties file.
    file: PathBuf,
    /// A setting that replaces the file's, `key=value`; may be repeated.
    #[arg(long = "override")]
    overrides: Vec<String>,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t)]
    log_format: LogFormat,
    /// Run in the background, with the output in LOG_DIR, in a file named after this command. The start script takes it as
    /// -daemon.
    #[arg(long)]
    daemon: bool,
}

/// A server of a broker, before the broker has its ports.
pub(super) struct Embedded {
    /// The broker's whole file.
    pub(super) source: Resolved,
    /// With the names of the server's own file.
    pub(super) settings: Settings,
}

impl ServiceArguments {
    /// Returns the settings of a server that was started in a directory.
    pub(crate) fn settings(&self, directory: &Path) -> Result<Settings, Failure> {
        configuration::settings(&directory.join(&self.file), &self.overrides)
    }

    /// Runs the server of the subcommand `name`, here or in the background.
    pub(super) fn run<S: Service>(&self, name: &str) -> Result<(), Failure> {
        let source = configuration::resolved(&configuration::settings(&self.file, &self.overrides)?)?;
        if !self.daemon {
            return run::<S>(&source, self.log_format);
        }
        checked::<S>(&source.values, &source)?;
        let mut command = daemon::command(name, self.log_format)?;
        command.arg(&self.file).args(self.overrides.iter().flat_map(|setting| ["--override", setting]));
        daemon::detach(&mut command, S::TITLE, &format!("{name}.out"))
    }
}

/// Serves until SIGTERM or Ctrl-C.
pub(super) fn run<S: Service>(source: &Resolved, log_format: LogFormat) -> Result<(), Failure> {
    let config = checked::<S>(&source.values, source)?;
    let loggers = logging::start(log_format, "info");
    S::warnings(&config).iter().for_each(|warning| tracing::warn!("{warning}"));
    let served = as_process(S::THREADS, loggers, async |host, signal| {
        let name = serve::<S, _>(host, &config, signal).await.map_err(Failure::of)?;
        tracing::info!("{name}: stopped");
        Ok(())
    });
    served.map_err(|failure| hidden(source, &failure))
}

/// Runs `work` as all that this process does. It gets the wait for SIGTERM or Ctrl-C, which returns the signal's name.
pub(super) fn as_process(
    threads: usize,
    loggers: Arc<dyn Loggers>,
    work: impl AsyncFnOnce(Host, BoxFuture<'static, &'static str>) -> Result<(), Failure>,
) -> Result<(), Failure> {
    raise_file_limit();
    let runtime = Runtime::start(threads).during(|| "start threads".to_owned())?;
    crate::memory::return_unused(&runtime);
    let served = runtime.block_on(Box::pin(async {
        let signal = stop_signal().during(|| "listen for signals".to_owned())?;
        work(Host { loggers, ..runtime.host() }, Box::pin(signal)).await
    }));
    runtime.abandon();
    served
}

/// Reports that a server inside a broker is down, and waits until it may start again. Returns the result of `stop` if that ends first.
pub(super) async fn pause_after<S: Service, T>(error: String, stop: impl Future<Output = T>) -> Option<T> {
    tracing::error!(error, "the {} is down, and can start again in {RESTART_PAUSE:?}", S::TITLE);
    outages::begin(S::TITLE, format!("{error}. It starts again by itself, at the latest with its next request"));
    tokio::time::timeout(RESTART_PAUSE, stop).await.ok()
}

/// Runs a server until `stop` ends, and returns the result of `stop`.
pub(super) async fn serve<S: Service, T>(
    host: Host,
    config: &S::Config,
    stop: impl Future<Output = T>,
) -> Result<T, S::Error> {
    let mut stop = pin!(stop);
    let since = Instant::now();
    let service = tokio::select! {
        biased;
        reason = &mut stop => return Ok(reason),
        started = Box::pin(S::start(&*host.tasks, host.clone(), config, None)) => started?,
    };
    outages::end(S::TITLE);
    service.announce(since.elapsed());
    let ended = tokio::select! {
        biased;
        reason = stop => Ok(reason),
        error = service.failed() => Err(error),
    };
    Box::pin(service.stop()).await;
    ended
}

/// Checks a server's settings.
pub(super) fn checked<S: Service>(settings: &Settings, source: &Resolved) -> Result<S::Config, Failure> {
    S::parse(settings).map_err(|error| hidden(source, &error))
}

/// Returns a failure that shows no secret of `source`.
pub(super) fn hidden(source: &Resolved, error: &dyn Display) -> Failure {
    Failure::new(source.hide(&error.to_string()))
}

/// Adds the advertised names of the broker to `setting`, the host names that one of its servers admits.
pub(super) fn admit_advertised(settings: &mut Settings, setting: &str, own: &BrokerConfig) {
    let advertised = own.listeners.iter().filter_map(|listener| listener.advertised.as_ref()).map(|it| it.host.clone());
    let names: Vec<_> =
        settings.remove(setting).into_iter().chain(advertised).filter(|it| !it.trim().is_empty()).collect();
    settings.insert(setting.to_owned(), names.join(","));
}

impl Embedded {
    /// Checks the settings before the broker opens its data, and returns their warnings.
    pub(super) fn check<S: Service>(&self, bootstrap: &str) -> Result<Vec<String>, Failure> {
        let mut early = self.settings.clone();
        early.entry(bootstrap.to_owned()).or_insert_with(|| "localhost:9092".to_owned());
        Ok(S::warnings(&checked::<S>(&early, &self.source)?))
    }

    /// Opens the ports. The server's threads start with its first request.
    pub(super) async fn open<S: Service>(
        &self,
        config: &S::Config,
        broker: &Broker,
        host: &Host,
    ) -> Result<S, Failure> {
        let own = ottla_web::threads_on_first_use(host, EMBEDDED_THREADS);
        let started = Box::pin(S::start(&*host.tasks, own, config, Some(logins::stored_users(broker))));
        started.await.map_err(|error| hidden(&self.source, &error))
    }
}
