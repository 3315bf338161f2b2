//! How the users of a console or an HTTP interface inside a broker log in to that broker.

use ottla_broker::Broker;
use ottla_client::config::client;
use ottla_metadata::Image;
use ottla_metadata::settings::{BrokerConfig, Listener};
use ottla_net::tls::BETWEEN_NODES;
use ottla_web::login::{ScramUsers, StoredUsers};
use ottla_wire::sasl::scram::{Credential, ScramMechanism};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;

const CLIENT: &str = "ottla.console.login.client.";
const MECHANISMS: [&str; 3] = ["SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"];

/// Returns the latest metadata.
struct Metadata(Box<dyn Fn() -> Arc<Image> + Send + Sync>);

impl ScramUsers for Metadata {
    fn credential(&self, mechanism: ScramMechanism, user: &str) -> Option<Credential> {
        self.0().scram_credential(mechanism, user)
    }

    fn is_empty(&self) -> bool {
        self.0().scram_credentials().next().is_none()
    }
}

/// Returns those settings of the console that decide who may log in, because they hold for all servers of a broker.
pub(super) fn shared(all: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut shared = all.clone();
    shared.retain(|name, _| name.starts_with("ottla.console.login.") || name.starts_with("ottla.console.oidc."));
    shared
}

/// Returns the SCRAM users of the broker's cluster.
pub(super) fn stored_users(broker: &Broker) -> StoredUsers {
    let cell = broker.metadata();
    Arc::new(Metadata(Box::new(move || cell.load_full())))
}

/// Adds what the settings leave open: the listener at which users log in, its mechanisms, and the broker's key for https.
pub(super) fn complete(settings: &mut BTreeMap<String, String>, config: &BrokerConfig, broker: &Broker) {
    add_defaults(settings, config, broker.addresses());
}

fn add_defaults(settings: &mut BTreeMap<String, String>, config: &BrokerConfig, bound: &[(Arc<str>, SocketAddr)]) {
    let Some(listener) = for_users(config) else { return };
    let of_listener = |name: &str| config.for_listener(&listener.name, name);
    let is_key = |name: &str| name.starts_with("ssl.key");
    let tls = || client::ROWS.iter().map(|row| row.name).filter(|name| name.starts_with("ssl."));
    if !settings.keys().any(|name| name.starts_with("ottla.console.ssl.key")) {
        for name in tls().filter(|name| is_key(name)) {
            settings.extend(of_listener(name).map(|value| (format!("ottla.console.{name}"), value)));
        }
    }
    if settings.contains_key(&format!("{CLIENT}bootstrap.servers")) {
        return;
    }
    let mut default = |name: String, value: String| {
        settings.entry(name).or_insert(value);
    };
    default(format!("{CLIENT}bootstrap.servers"), address(listener, bound));
    default(format!("{CLIENT}security.protocol"), listener.protocol.name().to_owned());
    if listener.name == config.inter_broker_listener
        && let Some(checks) = ottla_broker::client_settings(config).and_then(|mut own| own.remove(BETWEEN_NODES))
    {
        default(format!("{CLIENT}{BETWEEN_NODES}"), checks);
    }
    for name in tls().filter(|_| listener.protocol.has_tls()) {
        // With the broker's certificate, a user without SASL would be the broker.
        let value = of_listener(name).filter(|_| !is_key(name) || demands_certificate(config, listener));
        default(format!("{CLIENT}{name}"), value.unwrap_or_default());
    }
    let enabled = mechanisms(config, listener);
    // Further clusters would inherit the list, and may have other mechanisms.
    if !enabled.is_empty() && !settings.keys().any(|name| name.starts_with("ottla.console.cluster.")) {
        settings.entry("ottla.console.login.mechanisms".to_owned()).or_insert_with(|| enabled.join(","));
    }
}

/// Returns the best listener for users: one with SCRAM, with other SASL, or without any login. Among equals, that between the
/// brokers is sure to be reachable.
fn for_users(config: &BrokerConfig) -> Option<&Listener> {
    config.listeners.iter().filter(|listener| !listener.controller).min_by_key(|listener| {
        let has_scram = mechanisms(config, listener).iter().any(|name| name.starts_with("SCRAM"));
        let is_closed = !listener.protocol.has_sasl() && demands_certificate(config, listener);
        (!has_scram, !listener.protocol.has_sasl(), is_closed, listener.name != config.inter_broker_listener)
    })
}

fn mechanisms(config: &BrokerConfig, listener: &Listener) -> Vec<&'static str> {
    let enabled =
        config.for_listener(&listener.name, "sasl.enabled.mechanisms").filter(|_| listener.protocol.has_sasl());
    MECHANISMS
        .into_iter()
        .filter(|name| enabled.iter().flat_map(|list| list.split(',')).any(|one| one.trim() == *name))
        .collect()
}

fn demands_certificate(config: &BrokerConfig, listener: &Listener) -> bool {
    let demand = config.for_listener(&listener.name, "ssl.client.auth");
    listener.protocol.has_tls() && demand.is_some_and(|demand| demand.eq_ignore_ascii_case("required"))
}

fn address(listener: &Listener, bound: &[(Arc<str>, SocketAddr)]) -> String {
    let at = listener.advertised.as_ref().unwrap_or(&listener.bind);
    let picked = bound.iter().find(|(name, _)| at.port == 0 && **name == listener.name);
    let port = picked.map_or(at.port, |(_, address)| address.port());
    match at.host.as_str() {
        "" | "0.0.0.0" | "::" => format!("localhost:{port}"),
        host if host.contains(':') => format!("[{host}]:{port}"),
        host => format!("{host}:{port}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the address, the protocol and the key store by which users reach a broker with the listeners A and B.
    fn chosen(a: &str, b: &str, more: &str) -> String {
        let text = format!(
            "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=2@c:1\ncontroller.listener.names=C\nlog.dirs=/d\n\
             listeners=A://a:1,B://:2\ninter.broker.listener.name=A\nssl.keystore.location=/key\n\
             listener.security.protocol.map=A:{a},B:{b},C:PLAINTEXT\nsasl.enabled.mechanisms=PLAIN\n\
             sasl.mechanism.inter.broker.protocol=PLAIN\n{more}"
        );
        let config = BrokerConfig::parse(&ottla_host::properties::parse(&text).unwrap()).unwrap();
        let mut settings = BTreeMap::new();
        add_defaults(&mut settings, &config, &[]);
        let names = ["bootstrap.servers", "security.protocol", "ssl.keystore.location"];
        names.map(|name| settings.remove(&format!("{CLIENT}{name}")).unwrap_or_default()).join(" ").trim().to_owned()
    }

    #[test]
    fn users_log_in_at_a_listener_with_sasl_if_there_is_one() {
        assert_eq!(chosen("PLAINTEXT", "SASL_SSL", ""), "localhost:2 SASL_SSL");
        assert_eq!(chosen("SASL_PLAINTEXT", "SASL_SSL", ""), "a:1 SASL_PLAINTEXT");
        let scram = "listener.name.b.sasl.enabled.mechanisms=SCRAM-SHA-256";
        assert_eq!(chosen("SASL_PLAINTEXT", "SASL_SSL", scram), "localhost:2 SASL_SSL");
    }

    #[test]
    fn anonymous_users_never_show_the_certificate_of_the_broker() {
        assert_eq!(chosen("SSL", "SSL", "ssl.client.auth=requested"), "a:1 SSL");
        assert_eq!(chosen("SSL", "PLAINTEXT", "ssl.client.auth=required"), "localhost:2 PLAINTEXT");
        // With a key store, the console sees that only certificates count, and does not start.
        assert_eq!(chosen("SSL", "SSL", "ssl.client.auth=required"), "a:1 SSL /key");
    }
}
