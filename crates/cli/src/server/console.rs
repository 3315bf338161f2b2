//! The web console: `ottla console` as a process of its own, or inside a broker.

use super::logging::{self, LogFormat};
use super::logins;
use crate::failure::{Failure, While};
use crate::{configuration, connection, output};
use ottla_broker::Broker;
use ottla_console::{Console, ConsoleConfig};
use ottla_host::properties::providers::Resolved;
use ottla_host::real::{Runtime, raise_file_limit, stop_signal};
use ottla_host::tasks::TaskHandle;
use ottla_host::{BoxFuture, Host, Monotonic, Tasks};
use ottla_metadata::BrokerConfig;
use ottla_net::http::Origin;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

pub(super) const LISTENERS: &str = "ottla.console.listeners";
const BOOTSTRAP: &str = "bootstrap.servers";
const LOCAL: &str = "localhost:9092";
/// Threads of a console. Inside a broker they are not the broker's, because a survey or a search has long turns.
const THREADS: usize = 2;

type Settings = BTreeMap<String, String>;

/// Show a Kafka cluster from 3.0 on in the browser.
#[derive(clap::Args, Debug)]
pub(crate) struct ConsoleArguments {
    /// Brokers to connect to, `host:port,…`; localhost:9092 if the file names none.
    #[arg(long, short = 'b')]
    bootstrap_server: Option<String>,
    /// Properties of the connection, and the settings `ottla.console.*`.
    #[arg(long, short = 'c', visible_alias = "config")]
    command_config: Option<String>,
    /// A setting that replaces the file's, `key=value`; may be repeated.
    #[arg(long = "override")]
    overrides: Vec<String>,
    /// How log lines look.
    #[arg(long, value_enum, default_value_t)]
    log_format: LogFormat,
}

/// The console of a broker, before the broker has its ports.
pub(super) struct Embedded {
    /// The broker's whole file.
    source: Resolved,
    /// The settings `ottla.console.*`.
    settings: Settings,
}

/// Tasks on threads that start with the first task. Timers are those of the broker.
struct OnFirstUse {
    broker: Arc<dyn Tasks>,
    own: OnceLock<Option<(Runtime, Arc<dyn Tasks>)>>,
}

/// Serves until SIGTERM or Ctrl-C.
pub(crate) fn run(arguments: &ConsoleArguments) -> Result<(), Failure> {
    let mut settings = connection::properties(arguments.command_config.as_deref())?;
    configuration::add(&mut settings, &arguments.overrides)?;
    settings.extend(arguments.bootstrap_server.clone().map(|brokers| (BOOTSTRAP.to_owned(), brokers)));
    if !settings.keys().any(|name| name.ends_with(BOOTSTRAP)) {
        settings.insert(BOOTSTRAP.to_owned(), LOCAL.to_owned());
    }
    if is_off(&settings) {
        return Err(Failure::new(format!("{LISTENERS} is empty; name a URL such as http://localhost:8080")));
    }
    let source = configuration::resolved(&settings)?;
    let config = checked(&source.values, &source)?;
    let loggers = logging::start(arguments.log_format, "info");
    raise_file_limit();
    let runtime = Runtime::start(THREADS).during(|| "start threads".to_owned())?;
    let served = runtime.block_on(async {
        let signal = stop_signal().during(|| "listen for signals".to_owned())?;
        let console = Box::pin(Console::start(Host { loggers, ..runtime.host() }, &config)).await;
        let console = console.map_err(|error| Failure::new(source.hide(&error.to_string())))?;
        output::line(format_args!(
            "ottla {} · console at {}\nCtrl-C stops it",
            env!("CARGO_PKG_VERSION"),
            console.url()
        ));
        signal.await;
        console.stop().await;
        Ok(())
    });
    runtime.abandon();
    served
}

/// Checks the console's settings. An error shows no secret of `source`.
fn checked(settings: &Settings, source: &Resolved) -> Result<ConsoleConfig, Failure> {
    ConsoleConfig::parse(settings).map_err(|error| Failure::new(source.hide(&error.to_string())))
}

fn is_off(settings: &Settings) -> bool {
    settings.get(LISTENERS).is_some_and(|listeners| listeners.trim().is_empty())
}

/// Takes the console's settings out of those of a broker. Returns None if they turn it off.
pub(super) fn take(settings: &mut Settings) -> Result<Option<Embedded>, Failure> {
    let (source, is_off) = (configuration::resolved(settings)?, is_off(settings));
    settings.retain(|name, _| !name.starts_with(ConsoleConfig::PREFIX));
    let mut own = source.values.clone();
    own.retain(|name, _| name.starts_with(ConsoleConfig::PREFIX));
    if let Some(registry) = own_registry(&source.values) {
        own.entry("ottla.console.schema.registry.url".to_owned()).or_insert(registry);
    }
    // A wrong setting stops the start before the broker opens its data.
    let mut early = own.clone();
    early.insert(BOOTSTRAP.to_owned(), LOCAL.to_owned());
    checked(&early, &source)?;
    Ok((!is_off).then_some(Embedded { source, settings: own }))
}

/// Returns the URL of the schema registry in the same process.
pub(super) fn own_registry(settings: &Settings) -> Option<String> {
    let origin = Origin::parse(settings.get("schema.registry.listeners")?.split(',').next()?)?;
    let is_everywhere = matches!(origin.host.as_str(), "" | "0.0.0.0" | "::");
    let host = if is_everywhere { "localhost".to_owned() } else { origin.host };
    (origin.port != 0).then(|| Origin { host, ..origin }.to_string())
}

/// Returns a host with threads of its own, which start with its first task.
pub(super) fn threads_on_first_use(broker: &Host) -> Host {
    Host { tasks: Arc::new(OnFirstUse { broker: broker.tasks.clone(), own: OnceLock::new() }), ..broker.clone() }
}

impl Embedded {
    /// Opens the console's port. Only an address that the user has named is a reason to end the broker.
    pub(super) async fn start(
        &self,
        broker: &Broker,
        own: &BrokerConfig,
        host: &Host,
    ) -> Result<Option<Console>, Failure> {
        let Some(mut settings) = broker.own_client_settings() else {
            tracing::warn!("a node without the broker role has no console; set {LISTENERS} on a broker");
            return Ok(None);
        };
        settings.extend(self.settings.clone());
        logins::complete(&mut settings, own, broker);
        let config = checked(&settings, &self.source)?.with_users(logins::stored_users(broker));
        match Box::pin(Console::start_beside(&*host.tasks, threads_on_first_use(host), &config)).await {
            Ok(console) => Ok(Some(console)),
            Err(error) if self.settings.contains_key(LISTENERS) => {
                Err(Failure::new(self.source.hide(&error.to_string())))
            }
            Err(error) => {
                tracing::warn!("{}; the broker runs without it", self.source.hide(&error.to_string()));
                Ok(None)
            }
        }
    }
}

impl Tasks for OnFirstUse {
    fn spawn(&self, name: &str, task: BoxFuture<'static, ()>) -> Arc<dyn TaskHandle> {
        let own = self.own.get_or_init(|| {
            let runtime = Runtime::start(THREADS).ok()?;
            let tasks = runtime.host().tasks;
            Some((runtime, tasks))
        });
        own.as_ref().map_or(&self.broker, |(_, tasks)| tasks).spawn(name, task)
    }

    fn sleep_until(&self, deadline: Monotonic) -> BoxFuture<'static, ()> {
        self.broker.sleep_until(deadline)
    }

    fn offload(&self, lane: &str, work: Box<dyn FnOnce() + Send>) -> BoxFuture<'static, ()> {
        self.broker.offload(lane, work)
    }
}

impl Drop for OnFirstUse {
    fn drop(&mut self) {
        if let Some((runtime, _)) = self.own.take().flatten() {
            runtime.abandon();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Settings, take};

    fn settings(text: &str) -> Settings {
        ottla_host::properties::parse(text).unwrap()
    }

    #[test]
    fn console_finds_the_registry_of_its_broker() {
        let console = take(&mut settings("schema.registry.listeners=http://0.0.0.0:8081")).unwrap().unwrap();
        assert_eq!(console.settings["ottla.console.schema.registry.url"], "http://localhost:8081");
    }
}
