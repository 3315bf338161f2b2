//! The REST proxy: `ottla kafka-rest` as a process of its own, or inside a broker.

use super::service::{Embedded, Service, ServiceArguments, Settings, admit_advertised};
use super::{logins, registry};
use crate::configuration;
use crate::failure::Failure;
use ottla_broker::Broker;
use ottla_host::{Host, Tasks};
use ottla_metadata::settings::BrokerConfig;
use ottla_proxy::{POSTGRES_LISTENER, PostgresListener, RestConfig, RestProxy};
use ottla_web::login::StoredUsers;
use std::time::Duration;

/// Begins the proxy's settings in a broker's file.
const PREFIX: &str = "ottla.rest.";
pub(super) const EMBEDDED_LISTENERS: &str = "ottla.rest.listeners";
pub(super) const REGISTRY_URL: &str = "schema.registry.url";
/// Begins the TLS settings of the proxy's listeners alone. Those without it also apply to its client of the registry.
const HTTPS: &str = "listener.name.https.";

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
        self.postgres_url().iter().for_each(|url| tracing::info!("PostgreSQL's clients connect to {url}"));
        tracing::info!("REST proxy ready on {}", self.url());
    }

    async fn stop(self) {
        RestProxy::stop(self).await;
    }
}

impl Service for PostgresListener {
    const TITLE: &str = "listener for PostgreSQL's clients";
    type Config = RestConfig;
    type Error = String;

    fn parse(settings: &Settings) -> Result<RestConfig, String> {
        RestConfig::parse(settings)
    }

    fn warnings(config: &RestConfig) -> Vec<String> {
        config.warnings()
    }

    async fn start(
        waiting: &dyn Tasks,
        host: Host,
        config: &RestConfig,
        users: Option<StoredUsers>,
    ) -> Result<PostgresListener, String> {
        PostgresListener::start(waiting, &host, config, users).await
    }

    fn announce(&self, _: Duration) {
        tracing::info!("PostgreSQL's clients connect to {}", self.url());
    }

    async fn stop(self) {}
}

/// Serves until SIGTERM or Ctrl-C.
pub(crate) fn run(arguments: &ServiceArguments) -> Result<(), Failure> {
    arguments.run::<RestProxy>("kafka-rest")
}

/// Takes the proxy's settings out of those of a broker. Returns None if they turn it off.
pub(super) fn take(all: &mut Settings, registry: Option<&Embedded>) -> Result<Option<Embedded>, Failure> {
    let is_off = all.get(EMBEDDED_LISTENERS).is_some_and(|listeners| listeners.trim().is_empty());
    let embedded = (!is_off).then(|| embedded(all, registry)).transpose();
    all.retain(|name, _| !name.starts_with(PREFIX));
    embedded
}

/// Takes the setting of the listener for PostgreSQL's clients, which shares the other ones with the proxy. Returns None if it is empty.
pub(super) fn take_postgres(all: &mut Settings, registry: Option<&Embedded>) -> Result<Option<Embedded>, Failure> {
    let address = all.remove(POSTGRES_LISTENER);
    if address.as_ref().is_some_and(|address| address.trim().is_empty()) {
        return Ok(None);
    }
    let mut embedded = embedded(all, registry)?;
    embedded.settings.extend(address.map(|address| (POSTGRES_LISTENER.to_owned(), address)));
    Ok(Some(embedded))
}

fn embedded(all: &Settings, registry: Option<&Embedded>) -> Result<Embedded, Failure> {
    let source = configuration::resolved(all)?;
    let mut settings = logins::shared(&source.values);
    for (name, value) in &source.values {
        let shared = (name == "ottla.console.editors").then_some(name.as_str());
        settings.extend(name.strip_prefix(PREFIX).or(shared).map(|name| (name.to_owned(), value.clone())));
    }
    registry::introduce(registry, "schema.registry.", &mut settings);
    Ok(Embedded { source, settings })
}

pub(super) fn warnings(proxy: &Embedded) -> Result<Vec<String>, Failure> {
    proxy.check::<RestProxy>("bootstrap.servers")
}

/// Returns the settings with what only the running broker knows, or None on a node that is no broker.
pub(super) fn completed(proxy: &Embedded, own: &BrokerConfig, broker: &Broker) -> Option<Settings> {
    let Some(client) = broker.own_client_settings() else {
        tracing::warn!("a node without the broker role has no REST proxy; set {EMBEDDED_LISTENERS} on a broker");
        return None;
    };
    let mut settings: Settings = client.into_iter().map(|(name, value)| (format!("client.{name}"), value)).collect();
    settings.extend(proxy.settings.clone());
    logins::complete(&mut settings, own, broker);
    share_key(&mut settings);
    admit_advertised(&mut settings, ottla_web::ALLOWED_HOSTS.name, own);
    Some(settings)
}

/// Lets `https` use the broker's key, which the logins have put under the console's names, unless the proxy has its own.
fn share_key(settings: &mut Settings) {
    let is_own = |name: &String| {
        name.starts_with("ssl.key") || (name.starts_with("listener.name.") && name.contains(".ssl.key"))
    };
    if !settings.keys().any(is_own) {
        let shared = settings.iter().filter_map(|(name, value)| {
            let name = name.strip_prefix("ottla.console.").filter(|name| name.starts_with("ssl.key"))?;
            Some((format!("{HTTPS}{name}"), value.clone()))
        });
        let mut shared: Settings = shared.collect();
        settings.append(&mut shared);
    }
}

#[cfg(test)]
mod tests {
    use super::{share_key, take};
    use ottla_host::properties::parse;
    use ottla_web::confluent::tls_setting;

    #[test]
    fn proxy_shares_the_logins_of_the_console() {
        let mut all = parse("ottla.console.editors=alice\nottla.console.mask=a:b\nottla.rest.id=x").unwrap();
        let own = take(&mut all, None).unwrap().unwrap().settings;
        assert_eq!(own, parse("ottla.console.editors=alice\nid=x").unwrap());
        assert_eq!(all.len(), 2);
    }

    #[test]
    fn https_has_the_key_of_the_broker_unless_the_proxy_has_its_own() {
        for (own, expected) in [("", "/broker"), ("ssl.keystore.location=/own", "/own")] {
            let mut settings = parse(&format!("ottla.console.ssl.keystore.location=/broker\n{own}")).unwrap();
            share_key(&mut settings);
            assert_eq!(tls_setting(&settings, "https", "ssl.keystore.location").unwrap(), expected);
        }
    }
}
