//! The schema registry: `ottla schema-registry` as a process of its own, or inside a broker.

use super::{ServiceArguments, logging};
use crate::configuration;
use crate::failure::{Failure, While};
use ottla_broker::Broker;
use ottla_host::Host;
use ottla_host::properties::providers::Resolved;
use ottla_host::real::{Runtime, raise_file_limit, stop_signal};
use ottla_metadata::settings::{BrokerConfig, SecurityProtocol};
use ottla_registry::{Registry, RegistryConfig, RegistryError};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::pin;
use std::time::{Duration, Instant};

/// Begins the registry's settings in a broker's file.
const PREFIX: &str = "schema.registry.";
pub(super) const LISTENERS: &str = "schema.registry.listeners";
/// This name has the prefix in the registry's own file too.
const GROUP: &str = "schema.registry.group.id";
const BOOTSTRAP: &str = "kafkastore.bootstrap.servers";
const RESTART_PAUSE: Duration = Duration::from_secs(5);
/// Threads of a registry inside a broker. They are not the broker's, because they may wait while a large schema is parsed.
const EMBEDDED_THREADS: usize = 2;

type Settings = BTreeMap<String, String>;

/// The registry of a broker, before the broker has its ports.
pub(super) struct Embedded {
    /// The broker's whole file.
    source: Resolved,
    settings: Settings,
    /// The broker's listener that the registry connects to, unless its settings name brokers.
    listener: Option<String>,
    /// `offsets.topic.replication.factor`.
    replicas: i64,
}

/// Serves until SIGTERM or Ctrl-C.
pub(crate) fn run(arguments: &ServiceArguments) -> Result<(), Failure> {
    let source = arguments.settings()?;
    let config = checked(&source.values, &source)?;
    if arguments.daemon {
        return arguments.detach("schema-registry", "schema registry");
    }
    let loggers = logging::start(arguments.log_format, "info");
    config.warnings().iter().for_each(|warning| tracing::warn!("{warning}"));
    raise_file_limit();
    let runtime = Runtime::start(0).during(|| "start threads".to_owned())?;
    let served = runtime.block_on(async {
        let signal = stop_signal().during(|| "listen for signals".to_owned())?;
        let served = serve(Host { loggers, ..runtime.host() }, &config, signal).await;
        served
            .map(|name| tracing::info!("{name}: stopped"))
            .map_err(|error| Failure::new(source.hide(&error.to_string())))
    });
    runtime.abandon();
    served
}

/// Runs a node until `stop` ends, and returns its result.
async fn serve<T>(host: Host, config: &RegistryConfig, stop: impl Future<Output = T>) -> Result<T, RegistryError> {
    let (mut stop, since) = (pin!(stop), Instant::now());
    let registry = tokio::select! {
        biased;
        reason = &mut stop => return Ok(reason),
        started = Box::pin(Registry::start(host, config)) => started?,
    };
    tracing::info!("schema registry ready in {} ms on {}", since.elapsed().as_millis(), registry.url());
    let ended = tokio::select! {
        biased;
        reason = stop => Ok(reason),
        error = registry.failed() => Err(error),
    };
    registry.stop().await;
    ended
}

/// Checks the registry's settings. An error shows no secret of `source`.
fn checked(settings: &Settings, source: &Resolved) -> Result<RegistryConfig, Failure> {
    RegistryConfig::parse(settings).map_err(|error| Failure::new(source.hide(&format!("schema registry: {error}"))))
}

/// Checks the settings of a broker, and those of its registry if `schema.registry.listeners` is set.
pub(super) fn split(mut settings: Settings) -> Result<(BrokerConfig, Option<Embedded>), Failure> {
    if settings.get(LISTENERS).is_none_or(|listeners| listeners.trim().is_empty()) {
        return Ok((configuration::checked(&settings)?, None));
    }
    let source = configuration::resolved(&settings)?;
    settings.retain(|name, _| !name.starts_with(PREFIX));
    let mut broker = configuration::checked(&settings)?;
    let strip = |(name, value): (String, String)| {
        Some((if name == GROUP { GROUP } else { name.strip_prefix(PREFIX)? }.to_owned(), value))
    };
    let mut settings: Settings = source.values.clone().into_iter().filter_map(strip).collect();
    let mut listener = None;
    if !settings.contains_key(BOOTSTRAP) {
        let plain = broker.listeners.iter().find(|one| !one.controller && one.protocol == SecurityProtocol::Plaintext);
        let missing = || {
            Failure::new(format!(
                "this node has no PLAINTEXT listener for its schema registry: set {PREFIX}{BOOTSTRAP}"
            ))
        };
        let plain = plain.ok_or_else(missing)?;
        settings.insert(BOOTSTRAP.to_owned(), plain.bind.to_string());
        listener = Some(plain.name.clone());
    }
    broker.warnings.extend(checked(&settings, &source)?.warnings());
    let replicas = broker.number("offsets.topic.replication.factor");
    Ok((broker, Some(Embedded { source, settings, listener, replicas })))
}

impl Embedded {
    /// Serves until `stop` ends. Only a wrong setting ends the broker: after other faults the registry starts again.
    pub(super) async fn serve(
        &self,
        broker: &Broker,
        stop: impl Future<Output = Result<(), Failure>>,
    ) -> Result<(), Failure> {
        let (config, mut stop) = (self.config(broker)?, pin!(stop));
        let runtime = Runtime::start(EMBEDDED_THREADS).during(|| "start threads".to_owned())?;
        let ended = loop {
            match serve(runtime.host(), &config, &mut stop).await {
                Ok(ended) => break ended,
                Err(RegistryError::Setting(text)) => break Err(Failure::new(self.source.hide(&text))),
                Err(error) => {
                    tracing::error!(%error, "the schema registry is down and starts again in {RESTART_PAUSE:?}")
                }
            }
            if let Ok(ended) = tokio::time::timeout(RESTART_PAUSE, &mut stop).await {
                break ended;
            }
        };
        runtime.abandon();
        ended
    }

    fn config(&self, broker: &Broker) -> Result<RegistryConfig, Failure> {
        let mut settings = self.settings.clone();
        if let Some((_, address)) =
            broker.addresses().iter().find(|(name, _)| self.listener.as_deref() == Some(&**name))
        {
            let ip = if address.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { address.ip() };
            settings.insert(BOOTSTRAP.to_owned(), SocketAddr::new(ip, address.port()).to_string());
        }
        if !broker.is_alone() {
            // The first broker of a new cluster must not create the topic with itself as the only replica.
            settings
                .entry("ottla.topic.replication.factor.min".to_owned())
                .or_insert_with(|| self.replicas.to_string());
        }
        checked(&settings, &self.source)
    }
}
