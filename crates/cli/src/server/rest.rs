//! The REST proxy: `ottla kafka-rest` as a process of its own, or inside a broker.

use super::console::{own_registry, threads_on_first_use};
use super::{ServiceArguments, logging, logins};
use crate::configuration;
use crate::failure::{Failure, While};
use ottla_broker::Broker;
use ottla_host::Host;
use ottla_host::properties::providers::Resolved;
use ottla_host::real::{Runtime, raise_file_limit, stop_signal};
use ottla_metadata::settings::BrokerConfig;
use ottla_proxy::{RestConfig, RestProxy};
use std::collections::BTreeMap;

/// Begins the proxy's settings in a broker's file.
const PREFIX: &str = "ottla.rest.";
/// The console's settings that decide who may log in, here too.
const SHARED: [&str; 3] = ["ottla.console.login.", "ottla.console.oidc.", "ottla.console.editors"];
const LISTENERS: &str = "listeners";
pub(super) const EMBEDDED_LISTENERS: &str = "ottla.rest.listeners";
/// What a quick start tries in turn. The port behind 8082 is that of Connect, so the second one is any free port.
const QUICK_LISTENERS: [&str; 2] = ["http://localhost:8082", "http://localhost:0"];

type Settings = BTreeMap<String, String>;

/// The proxy of a broker, before the broker has its ports.
pub(super) struct Embedded {
    /// The broker's whole file.
    source: Resolved,
    /// With the names of kafka-rest.properties.
    settings: Settings,
    warnings: Vec<String>,
}

/// Serves until SIGTERM or Ctrl-C.
pub(crate) fn run(arguments: &ServiceArguments) -> Result<(), Failure> {
    let source = arguments.settings()?;
    let config = checked(&source.values, &source)?;
    if arguments.daemon {
        return arguments.detach("kafka-rest", "REST proxy");
    }
    let loggers = logging::start(arguments.log_format, "info");
    config.warnings().iter().for_each(|warning| tracing::warn!("{warning}"));
    raise_file_limit();
    let runtime = Runtime::start(0).during(|| "start threads".to_owned())?;
    let served = runtime.block_on(async {
        let signal = stop_signal().during(|| "listen for signals".to_owned())?;
        let proxy = Box::pin(RestProxy::start(&Host { loggers, ..runtime.host() }, &config)).await;
        let proxy = proxy.map_err(|error| Failure::new(source.hide(&error)))?;
        tracing::info!("REST proxy ready on {}", proxy.url());
        let name = signal.await;
        Box::pin(proxy.stop()).await;
        tracing::info!("{name}: stopped");
        Ok(())
    });
    runtime.abandon();
    served
}

/// Checks the proxy's settings. An error shows no secret of `source`.
fn checked(settings: &Settings, source: &Resolved) -> Result<RestConfig, Failure> {
    RestConfig::parse(settings).map_err(|error| Failure::new(source.hide(&format!("REST proxy: {error}"))))
}

/// Takes the proxy's settings out of those of a broker. Returns None if they turn it off.
pub(super) fn take(all: &mut Settings) -> Result<Option<Embedded>, Failure> {
    let is_off = all.get(EMBEDDED_LISTENERS).is_some_and(|listeners| listeners.trim().is_empty());
    let source = (!is_off).then(|| configuration::resolved(all)).transpose()?;
    all.retain(|name, _| !name.starts_with(PREFIX));
    let Some(source) = source else { return Ok(None) };
    let mut settings =
        Settings::from([("schema.registry.url".to_owned(), own_registry(&source.values).unwrap_or_default())]);
    for (name, value) in &source.values {
        let shared = SHARED.iter().any(|start| name.starts_with(start)).then_some(name.as_str());
        settings.extend(name.strip_prefix(PREFIX).or(shared).map(|name| (name.to_owned(), value.clone())));
    }
    // A wrong setting stops the start before the broker opens its data.
    let mut early = settings.clone();
    early.insert("bootstrap.servers".to_owned(), "localhost:9092".to_owned());
    let warnings = checked(&early, &source)?.warnings();
    Ok(Some(Embedded { source, settings, warnings }))
}

impl Embedded {
    /// Opens the proxy's port. Only an address that the user has named is a reason to end the broker.
    pub(super) async fn start(
        &self,
        config: &BrokerConfig,
        broker: &Broker,
        host: &Host,
    ) -> Result<Option<RestProxy>, Failure> {
        self.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        let Some(own) = broker.own_client_settings() else {
            tracing::warn!("a node without the broker role has no REST proxy; set {EMBEDDED_LISTENERS} on a broker");
            return Ok(None);
        };
        let mut settings: Settings = own.into_iter().map(|(name, value)| (format!("client.{name}"), value)).collect();
        settings.extend(self.settings.clone());
        logins::complete(&mut settings, config, broker);
        if settings.contains_key(LISTENERS) {
            return self.open(&settings, broker, host).await.map(Some);
        }
        let mut last = None;
        for listener in QUICK_LISTENERS {
            settings.insert(LISTENERS.to_owned(), listener.to_owned());
            match self.open(&settings, broker, host).await {
                Ok(proxy) => return Ok(Some(proxy)),
                Err(failure) => last = Some(failure),
            }
        }
        last.inspect(|failure| tracing::warn!("{failure}; the broker runs without it"));
        Ok(None)
    }

    async fn open(&self, settings: &Settings, broker: &Broker, host: &Host) -> Result<RestProxy, Failure> {
        let (config, own) = (checked(settings, &self.source)?, threads_on_first_use(host));
        let started =
            Box::pin(RestProxy::start_beside(&*host.tasks, &own, &config, Some(logins::stored_users(broker))));
        started.await.map_err(|error| Failure::new(self.source.hide(&error)))
    }
}

#[cfg(test)]
mod tests {
    use super::take;
    use ottla_host::properties::parse;

    #[test]
    fn proxy_shares_the_logins_of_the_console_and_has_no_registry_by_default() {
        let mut all = parse("ottla.console.editors=alice\nottla.console.mask=a:b\nottla.rest.id=x").unwrap();
        let own = take(&mut all).unwrap().unwrap().settings;
        assert_eq!(own, parse("ottla.console.editors=alice\nid=x\nschema.registry.url=").unwrap());
        assert_eq!(all.len(), 2);
    }
}
