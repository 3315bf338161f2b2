//! A worker: in a program of its own, or inside of another.

mod files;
mod process;

pub use process::LOGGERS;

use crate::catalogue::Catalogue;
use crate::herd::{Failing, Herd, Outcome, Refusal};
use crate::options::{Mode, Options, SESSION_TIMEOUT};
use crate::plugin::java::{Resolver, is_file_plugin};
use crate::rest::Listeners;
use crate::task::{Runner, Setup};
use crate::{Connector, Done, Properties, Sink, Source};
use ottla_host::Host;
use ottla_host::properties::providers::Resolved;
use ottla_net::http::Origin;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{oneshot, watch};

/// A worker with the built-in connectors and any of your own.
///
/// ```no_run
/// # fn with<Mine: ottla_connect::Source>() -> std::process::ExitCode {
/// ottla_connect::Worker::new().source::<Mine>().main()
/// # }
/// ```
#[derive(Default)]
#[must_use = "a worker runs in main(), run() or start()"]
pub struct Worker {
    catalogue: Catalogue,
}

/// A worker that runs in the background. Dropping it stops the worker without waiting.
pub struct RunningWorker {
    herd: Arc<Herd>,
    origins: Vec<Origin>,
    stop: oneshot::Sender<()>,
    outcome: watch::Receiver<Option<Outcome>>,
}

/// Why a worker does not start or cannot go on. The text names the cause and the remedy.
#[derive(Clone, Debug, thiserror::Error)]
#[error(transparent)]
pub struct WorkerError(Refusal);

impl Worker {
    /// Returns a worker with the built-in connectors.
    pub fn new() -> Worker {
        Worker::default()
    }

    /// Adds a source connector.
    pub fn source<S: Source>(mut self) -> Worker {
        self.catalogue.add_source::<S>();
        self
    }

    /// Adds a sink connector.
    pub fn sink<S: Sink>(mut self) -> Worker {
        self.catalogue.add_sink::<S>();
        self
    }

    /// Adds the connectors that a library offers.
    pub fn with(mut self, connectors: impl IntoIterator<Item = Connector>) -> Worker {
        connectors.into_iter().for_each(|connector| self.catalogue.add(connector));
        self
    }

    /// Starts the worker with the settings of Kafka's `connect-distributed.properties` or `connect-standalone.properties`.
    /// Returns when the REST interface responds.
    ///
    /// # Errors
    /// A setting is wrong, a port is taken, or the brokers or the worker's topics cannot be used.
    pub async fn start(self, host: Host, mode: Mode, settings: Properties) -> Result<RunningWorker, WorkerError> {
        let (providers, resolved) =
            resolve(&host, mode, &settings).await.failed_to("read the worker's settings").map_err(WorkerError)?;
        let java = providers.java.clone();
        let hide = |text: String| WorkerError(Refusal::Failed(resolved.hide(&text)));
        let options = Options::read(mode, resolved.values.clone()).map_err(|fault| hide(fault.0))?;
        let opened = Box::pin(self.open(host, options, settings, providers)).await;
        opened.inspect_err(|_| java.close()).map_err(|refusal| hide(refusal.to_string()))
    }

    /// Returns the method and the path of each route of the REST interface.
    #[doc(hidden)]
    #[must_use]
    pub fn routes() -> Vec<(&'static str, String)> {
        crate::rest::routes()
    }

    async fn open(
        self,
        host: Host,
        options: Options,
        settings: Properties,
        providers: Resolver,
    ) -> Outcome<RunningWorker> {
        let runner = self.into_runner(&host, &options, settings, providers).await?;
        let listeners = Listeners::open(&host, &options).await?;
        let origins = listeners.origins();
        let advertised = listeners.advertised.clone();
        let herd = Arc::new(Box::pin(Herd::open(host, options, runner, &advertised)).await?);
        herd.serve_offsets();
        let audit = listeners.audit.clone();
        let ports = listeners.serve(&herd).await;
        tracing::info!("the REST interface is at {advertised}");
        let ((stop, stopped), (sender, outcome), running) = (oneshot::channel(), watch::channel(None), herd.clone());
        let work = async move {
            let outcome = running.run(async { stopped.await.unwrap_or_default() }).await;
            ports.close();
            audit.close().await;
            sender.send_replace(Some(outcome));
        };
        herd.host.tasks.spawn("connect worker", Box::pin(work));
        Ok(RunningWorker { herd, origins, stop, outcome })
    }

    async fn into_runner(
        self,
        host: &Host,
        options: &Options,
        mut settings: Properties,
        providers: Resolver,
    ) -> Outcome<Runner> {
        let (mut catalogue, plugin_path) = (self.catalogue, &options.worker.plugin_path);
        // With the file connectors, every user of the REST interface can read and write the worker's files.
        if options.group().is_none() || plugin_path.iter().any(|path| names_file_plugin(host, path)) {
            catalogue.add_files();
        }
        catalogue.discover(host, plugin_path).await;
        settings.retain(|name, _| !name.starts_with("admin.listeners"));
        let group = options.group().map(|group| group.id.clone()).unwrap_or_default();
        let exactly_once = options.exactly_once();
        Ok(Runner::start(Setup { host: host.clone(), catalogue, worker: settings, group, exactly_once }, providers)
            .await?)
    }
}

/// Returns the worker's providers, and its settings with their values.
async fn resolve(host: &Host, mode: Mode, settings: &Properties) -> Done<(Resolver, Resolved)> {
    // The JVM may be needed to resolve the settings, so a session timeout that is a reference counts as the default.
    let session = SESSION_TIMEOUT.field(settings).or_else(|_| SESSION_TIMEOUT.field(&Properties::new()))?;
    let providers = Resolver::new(host, settings, if mode == Mode::Distributed { session } else { Duration::ZERO })?;
    providers.fetch(settings).await?;
    let resolved = providers.resolve(settings)?;
    Ok((providers, resolved))
}

impl RunningWorker {
    /// Returns the URLs of `listeners`, then those of `admin.listeners`. A port 0 is replaced by the one in use.
    #[must_use]
    pub fn urls(&self) -> Vec<String> {
        self.origins.iter().map(Origin::to_string).collect()
    }

    /// Waits until the worker ends by itself, for example because its group refuses it. [`RunningWorker::stop`] has the reason.
    pub async fn ended(&self) {
        drop(self.outcome.clone().wait_for(Option::is_some).await);
    }

    /// Stops all tasks, commits their offsets and leaves the group.
    ///
    /// # Errors
    /// The worker had ended before.
    pub async fn stop(mut self) -> Result<(), WorkerError> {
        drop(self.stop);
        let outcome = self.outcome.wait_for(Option::is_some).await.failed_to("stop the worker");
        outcome.and_then(|outcome| outcome.clone().unwrap_or(Ok(()))).map_err(WorkerError)
    }
}

/// Whether Kafka would find its jar with the file connectors at this path, or in a directory of it.
fn names_file_plugin(host: &Host, path: &str) -> bool {
    let list = |path: &Path| host.disk.list(path).unwrap_or_default();
    let outer = list(Path::new(path));
    let inner: Vec<_> = outer.iter().flat_map(|entry| list(&Path::new(path).join(&entry.name))).collect();
    let names = outer.iter().chain(&inner).map(|entry| entry.name.as_str());
    names.chain(path.trim_end_matches('/').rsplit('/').next()).any(is_file_plugin)
}
