//! The schema registry: `ottla schema-registry` as a process of its own, or inside a broker.

use super::service::{
    self, EMBEDDED_THREADS, Embedded, Service, ServiceArguments, Settings, admit_advertised, checked, hidden,
};
use super::{logins, outages};
use crate::configuration;
use crate::failure::{Failure, While};
use ottla_broker::Broker;
use ottla_host::real::Runtime;
use ottla_host::{Host, Tasks};
use ottla_metadata::settings::{BrokerConfig, Listener, SecurityProtocol};
use ottla_net::http::Origin;
use ottla_registry::{Registry, RegistryConfig, RegistryError};
use ottla_web::login::{StoredUsers, random_text};
use ottla_web::{ALLOWED_HOSTS, KAFKA_LOGINS, NODE_SECRET, NODE_USER};
use std::net::{Ipv4Addr, SocketAddr};
use std::pin::pin;
use std::time::Duration;

/// Begins the registry's settings in a broker's file.
const PREFIX: &str = "schema.registry.";
pub(super) const LISTENERS: &str = "schema.registry.listeners";
/// This name has the prefix in the registry's own file too.
const GROUP: &str = "schema.registry.group.id";
const BOOTSTRAP: &str = "kafkastore.bootstrap.servers";
/// How often a registry is checked for lost schemas. The check sends no request.
const LOSS_INTERVAL: Duration = Duration::from_secs(2);

impl Service for Registry {
    const TITLE: &str = "schema registry";
    type Config = RegistryConfig;
    type Error = RegistryError;

    fn parse(settings: &Settings) -> Result<RegistryConfig, String> {
        RegistryConfig::parse(settings).map_err(|error| format!("schema registry: {error}"))
    }

    fn warnings(config: &RegistryConfig) -> Vec<String> {
        config.warnings()
    }

    async fn start(
        _: &dyn Tasks,
        host: Host,
        config: &RegistryConfig,
        _: Option<StoredUsers>,
    ) -> Result<Registry, RegistryError> {
        Registry::start(host, config).await
    }

    fn announce(&self, after: Duration) {
        tracing::info!("schema registry ready in {} ms on {}", after.as_millis(), self.url());
    }

    async fn failed(&self) -> RegistryError {
        let report_loss = async {
            // A restart would forget the last copy of the schemas, so the node goes on.
            loop {
                match self.lost_schemas() {
                    Some(reason) => {
                        if outages::begin(Registry::TITLE, reason.clone()) {
                            tracing::error!(reason, "the {} is down for writes", Registry::TITLE);
                        }
                    }
                    None => outages::end(Registry::TITLE),
                }
                tokio::time::sleep(LOSS_INTERVAL).await;
            }
        };
        tokio::select! {
            biased;
            error = Registry::failed(self) => error,
            error = report_loss => error,
        }
    }

    async fn stop(self) {
        Registry::stop(self).await;
    }
}

/// Serves until SIGTERM or Ctrl-C.
pub(crate) fn run(arguments: &ServiceArguments) -> Result<(), Failure> {
    arguments.run::<Registry>("schema-registry")
}

/// Takes the registry's settings out of those of a broker. Returns None if they turn it off.
pub(super) fn take(all: &mut Settings) -> Result<Option<Embedded>, Failure> {
    if all.get(LISTENERS).is_some_and(|listeners| listeners.trim().is_empty()) {
        // `ottla secure` writes these for the day on which the registry is turned on.
        all.retain(|name, _| name != LISTENERS && !name.starts_with("schema.registry.ottla.login."));
        return Ok(None);
    }
    let source = configuration::resolved(all)?;
    all.retain(|name, _| !name.starts_with(PREFIX));
    let mut settings = Settings::new();
    for (name, value) in &source.values {
        let own = if name == GROUP { Some(GROUP) } else { name.strip_prefix(PREFIX) };
        settings.extend(own.map(|name| (name.to_owned(), value.clone())));
    }
    if has_logins(&settings) {
        let own = std::mem::replace(&mut settings, logins::shared(&source.values));
        settings.extend(own);
    }
    if has_logins(&settings) && !settings.contains_key(NODE_SECRET.name) {
        let runtime = Runtime::start(1).during(|| "start a thread".to_owned())?;
        settings.insert(NODE_SECRET.name.to_owned(), random_text(&runtime.host()));
    }
    Ok(Some(Embedded { source, settings }))
}

/// Checks the settings before the broker opens its data.
pub(super) fn warnings(registry: &Embedded, own: &BrokerConfig) -> Result<Vec<String>, Failure> {
    if !registry.settings.contains_key(BOOTSTRAP) && !has_logins(&registry.settings) && plain_listener(own).is_none() {
        return Err(Failure::new(format!(
            "this node has no PLAINTEXT listener for its schema registry: set {PREFIX}{}=true, or {PREFIX}{BOOTSTRAP}",
            KAFKA_LOGINS.name
        )));
    }
    registry.check::<Registry>(BOOTSTRAP)
}

pub(super) fn plain_listener(own: &BrokerConfig) -> Option<&Listener> {
    own.listeners.iter().find(|one| !one.controller && one.protocol == SecurityProtocol::Plaintext)
}

fn has_logins(settings: &Settings) -> bool {
    KAFKA_LOGINS.field(settings).unwrap_or(false)
}

/// Returns the name of the topic with the schemas.
pub(super) fn topic(registry: &Embedded) -> &str {
    registry.settings.get("kafkastore.topic").map_or("_schemas", |topic| topic.trim())
}

/// Returns where this process reaches the first listener that the settings name.
pub(super) fn named_origin(registry: &Embedded) -> Option<Origin> {
    first_origin(registry.settings.get("listeners")?)
}

fn first_origin(listeners: &str) -> Option<Origin> {
    let first = Origin::parse(listeners.split(',').next()?)?;
    (first.port != 0).then(|| reachable(first))
}

/// Returns where this machine reaches one of its listeners.
pub(super) fn reachable(origin: Origin) -> Origin {
    if is_everywhere(&origin.host) { Origin { host: "localhost".to_owned(), ..origin } } else { origin }
}

/// Gives the console or the proxy the registry of their process, unless they name one. Their settings begin with `prefix`.
pub(super) fn introduce(registry: Option<&Embedded>, prefix: &str, settings: &mut Settings) {
    let Some(registry @ Embedded { source, settings: own }) = registry else { return };
    let Some(origin) = named_origin(registry).filter(|_| !settings.contains_key(&format!("{prefix}url"))) else {
        return;
    };
    let mut found = vec![("url", origin.to_string())];
    if let Some(secret) = own.get(NODE_SECRET.name).filter(|_| has_logins(own)) {
        found.push(("basic.auth.user.info", format!("{NODE_USER}:{secret}")));
        if !has_own_key(own) {
            found.extend(tls_of_broker(&source.values).filter(|(name, _)| name.starts_with("ssl.truststore.")));
        }
    }
    for (name, value) in found {
        settings.entry(format!("{prefix}{name}")).or_insert(value);
    }
}

/// Lets the broker check schemas against the registry of its process, which has `url`.
pub(super) fn introduce_to_broker(registry: &Embedded, url: Option<String>, broker: &Broker) {
    let mut settings = Settings::new();
    introduce(Some(registry), "schema.registry.", &mut settings);
    settings.extend(url.map(|url| ("schema.registry.url".to_owned(), url)));
    if let Err(fault) = broker.set_own_registry(settings) {
        tracing::warn!("topics with schema validation need confluent.schema.registry.url: {fault}");
    }
}

/// Lets a further node of `--nodes` check schemas. `settings` are still those that all nodes have in common.
pub(super) fn use_that_of_first_node(settings: &mut Settings) {
    let listeners = settings.get(LISTENERS).map_or("http://127.0.0.1:8081", String::as_str);
    if let Some(origin) = first_origin(listeners) {
        settings.entry("confluent.schema.registry.url".to_owned()).or_insert_with(|| origin.to_string());
    }
}

fn is_everywhere(host: &str) -> bool {
    matches!(host, "" | "0.0.0.0" | "::")
}

fn has_own_key(settings: &Settings) -> bool {
    settings
        .keys()
        .any(|name| name.contains("ssl.key") && !name.starts_with("kafkastore.") && !name.starts_with("ottla."))
}

/// Returns the broker's key store and trust store.
fn tls_of_broker(all: &Settings) -> impl Iterator<Item = (&str, String)> {
    let stores = all.iter().filter(|(name, _)| name.starts_with("ssl.key") || name.starts_with("ssl.truststore."));
    stores.map(|(name, value)| (name.as_str(), value.clone()))
}

/// Serves until `stop` ends. Only a wrong setting ends the broker: after other faults the registry starts again.
pub(super) async fn serve(
    registry: &Embedded,
    own: &BrokerConfig,
    broker: &Broker,
    stop: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    let config = checked::<Registry>(&completed(registry, own, broker), &registry.source)?;
    let mut stop = pin!(stop);
    let runtime = Runtime::start(EMBEDDED_THREADS).during(|| "start threads".to_owned())?;
    let ended = loop {
        let error = match service::serve::<Registry, _>(runtime.host(), &config, &mut stop).await {
            Ok(ended) => break ended,
            Err(RegistryError::Setting(text)) => break Err(hidden(&registry.source, &text)),
            Err(error) => registry.source.hide(&error.to_string()),
        };
        if let Some(ended) = service::pause_after::<Registry, _>(error, &mut stop).await {
            break ended;
        }
    };
    runtime.abandon();
    ended
}

/// Returns the settings with what only the running broker knows.
pub(super) fn completed(registry: &Embedded, own: &BrokerConfig, broker: &Broker) -> Settings {
    let mut settings = registry.settings.clone();
    if !settings.contains_key(BOOTSTRAP) {
        for (name, value) in connection(&settings, own, broker).unwrap_or_default() {
            settings.entry(format!("kafkastore.{name}")).or_insert(value);
        }
    }
    if has_logins(&settings) {
        logins::complete(&mut settings, own, broker);
        if !has_own_key(&settings) {
            share_certificate(&mut settings, &registry.source.values, own);
        }
    }
    let replicas = own.number("offsets.topic.replication.factor");
    if !broker.is_alone() {
        // The first broker of a new cluster must not create the topic with itself as the only replica.
        settings.entry("ottla.topic.replication.factor.min".to_owned()).or_insert_with(|| replicas.to_string());
    }
    if (broker.is_alone() && replicas == 1) || replicas == 2 {
        // The operator has chosen so few replicas for Kafka's own topics, and needs no warning about this one.
        settings.entry("kafkastore.topic.replication.factor".to_owned()).or_insert_with(|| replicas.to_string());
    }
    admit_advertised(&mut settings, ALLOWED_HOSTS.name, own);
    settings
}

/// Returns how the registry reaches its broker: as the broker itself if it has logins, else at a PLAINTEXT listener.
fn connection(settings: &Settings, own: &BrokerConfig, broker: &Broker) -> Option<Settings> {
    if has_logins(settings) {
        return broker.own_client_settings();
    }
    Some(Settings::from([("bootstrap.servers".to_owned(), plain_address(own, broker)?.to_string())]))
}

/// Returns where this process reaches its broker without a login.
pub(super) fn plain_address(own: &BrokerConfig, broker: &Broker) -> Option<SocketAddr> {
    let plain = plain_listener(own)?;
    let (_, address) = broker.addresses().iter().find(|(name, _)| plain.name == **name)?;
    let ip = if address.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { address.ip() };
    Some(SocketAddr::new(ip, address.port()))
}

/// Lets `https` use the broker's certificate. Other nodes then need a name that the certificate has.
fn share_certificate(settings: &mut Settings, all: &Settings, own: &BrokerConfig) {
    let origins = settings.get("listeners").into_iter().flat_map(|list| list.split(',')).filter_map(Origin::parse);
    let needs_name = origins.filter(|origin| origin.is_encrypted).any(|origin| is_everywhere(&origin.host));
    let inner = own.listeners.iter().find(|listener| listener.name == own.inter_broker_listener);
    let name = inner.and_then(|listener| listener.advertised.as_ref()).filter(|_| needs_name);
    for (name, value) in tls_of_broker(all).chain(name.map(|address| ("host.name", address.host.clone()))) {
        settings.entry(name.to_owned()).or_insert(value);
    }
}
