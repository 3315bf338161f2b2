//! The REST proxy: `ottla kafka-rest` as a process of its own, or inside a broker.

use super::service::{Embedded, Service, ServiceArguments, Settings, admit_advertised, checked};
use super::{logins, registry};
use crate::configuration;
use crate::failure::Failure;
use ottla_broker::Broker;
use ottla_host::{Host, Tasks};
use ottla_metadata::settings::BrokerConfig;
use ottla_proxy::{RestConfig, RestProxy};
use ottla_web::login::StoredUsers;
use std::time::Duration;

/// Begins the proxy's settings in a broker's file.
const PREFIX: &str = "ottla.rest.";
const LISTENERS: &str = "listeners";
pub(super) const EMBEDDED_LISTENERS: &str = "ottla.rest.listeners";
/// What a quick start tries in turn. The port behind 8082 is that of Connect, so the second one is any free port.
const QUICK_LISTENERS: [&str; 2] = ["http://localhost:8082", "http://localhost:0"];

impl Service for RestProxy {
    const TITLE: &str = "REST proxy";
    type Config = RestConfig;
    type Error = String;

    fn parse(settings: &Settings) -> Result<RestConfig, String> {
        RestConfig::parse(settings).map_err(|error| format!("REST proxy: {error}"))
    }

    fn warnings(config: &RestConfig) -> Vec<String> {
        config.warnings()
    }

    async fn start(
        waiting: &dyn Tasks,
        host: Host,
        config: &RestConfig,
        users: Option<StoredUsers>,
    ) -> Result<RestProxy, String> {
        RestProxy::start_beside(waiting, &host, config, users).await
    }

    fn announce(&self, _: Duration) {
        tracing::info!("REST proxy ready on {}", self.url());
    }

    async fn stop(self) {
        RestProxy::stop(self).await;
    }
}

/// Serves until SIGTERM or Ctrl-C.
pub(crate) fn run(arguments: &ServiceArguments) -> Result<(), Failure> {
    arguments.run::<RestProxy>("kafka-rest")
}

/// Takes the proxy's settings out of those of a broker. Returns None if they turn it off.
pub(super) fn take(all: &mut Settings, registry: Option<&Embedded>) -> Result<Option<Embedded>, Failure> {
    let is_off = all.get(EMBEDDED_LISTENERS).is_some_and(|listeners| listeners.trim().is_empty());
    let source = (!is_off).then(|| configuration::resolved(all)).transpose()?;
    all.retain(|name, _| !name.starts_with(PREFIX));
    let Some(source) = source else { return Ok(None) };
    let mut settings = logins::shared(&source.values);
    for (name, value) in &source.values {
        let shared = (name == "ottla.console.editors").then_some(name.as_str());
        settings.extend(name.strip_prefix(PREFIX).or(shared).map(|name| (name.to_owned(), value.clone())));
    }
    registry::introduce(registry, "schema.registry.", &mut settings);
    settings.entry("schema.registry.url".to_owned()).or_default();
    Ok(Some(Embedded { source, settings }))
}

pub(super) fn warnings(proxy: &Embedded) -> Result<Vec<String>, Failure> {
    proxy.check::<RestProxy>("bootstrap.servers")
}

/// Opens the proxy's port. Only an address that the user has named is a reason to end the broker.
pub(super) async fn start(
    proxy: &Embedded,
    own: &BrokerConfig,
    broker: &Broker,
    host: &Host,
) -> Result<Option<RestProxy>, Failure> {
    let Some(client) = broker.own_client_settings() else {
        tracing::warn!("a node without the broker role has no REST proxy; set {EMBEDDED_LISTENERS} on a broker");
        return Ok(None);
    };
    let mut settings: Settings = client.into_iter().map(|(name, value)| (format!("client.{name}"), value)).collect();
    settings.extend(proxy.settings.clone());
    logins::complete(&mut settings, own, broker);
    admit_advertised(&mut settings, ottla_web::ALLOWED_HOSTS.name, own);
    let open =
        async |settings: &Settings| proxy.open(&checked::<RestProxy>(settings, &proxy.source)?, broker, host).await;
    if settings.contains_key(LISTENERS) {
        return open(&settings).await.map(Some);
    }
    let mut last = None;
    for listener in QUICK_LISTENERS {
        settings.insert(LISTENERS.to_owned(), listener.to_owned());
        match open(&settings).await {
            Ok(proxy) => return Ok(Some(proxy)),
            Err(failure) => last = Some(failure),
        }
    }
    last.inspect(|failure| tracing::warn!("{failure}; the broker runs without it"));
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::take;
    use ottla_host::properties::parse;

    #[test]
    fn proxy_shares_the_logins_of_the_console_and_has_no_registry_by_default() {
        let mut all = parse("ottla.console.editors=alice\nottla.console.mask=a:b\nottla.rest.id=x").unwrap();
        let own = take(&mut all, None).unwrap().unwrap().settings;
        assert_eq!(own, parse("ottla.console.editors=alice\nid=x\nschema.registry.url=").unwrap());
        assert_eq!(all.len(), 2);
    }
}
