//! The settings of a client that logs in as the broker itself, for programs in its process and hooks beside it.

use crate::peers::outgoing::{Toward, setting};
use crate::security::authentication::add_system_properties;
use ottla_client::config::client;
use ottla_host::java::SystemProperties;
use ottla_metadata::BrokerConfig;
use std::collections::BTreeMap;

/// Returns the settings by which a client reaches a broker and logs in as the other brokers do. Returns None for a node
/// without the broker role.
#[must_use]
pub fn client_settings(config: &BrokerConfig) -> Option<BTreeMap<String, String>> {
    let listener = config.listeners.iter().find(|own| !own.controller && own.name == config.inter_broker_listener)?;
    let at = listener.advertised.as_ref().unwrap_or(&listener.bind);
    let host = if ["", "0.0.0.0", "::"].contains(&at.host.as_str()) { "localhost" } else { &at.host };
    let mut config = config.clone();
    // A JAAS file that cannot be read stops the broker's start. A client without it reports the missing login.
    drop(add_system_properties(&mut config, &SystemProperties::of_environment()));
    Some(settings_toward(&config, host, at.port))
}

/// Like [`client_settings`], for an address that is known.
pub(crate) fn settings_toward(config: &BrokerConfig, host: &str, port: u16) -> BTreeMap<String, String> {
    let protocol = config.inter_broker_protocol();
    let is_needed = |name: &&str| match name.split('.').next() {
        Some("ssl") => protocol.has_tls(),
        Some("sasl" | "org") => protocol.has_sasl() && !name.ends_with(".class"),
        Some(_) | None => *name == "security.protocol",
    };
    let names = client::ROWS.iter().map(|row| row.name).filter(is_needed);
    let mut settings: BTreeMap<String, String> =
        names.filter_map(|name| Some((name.to_owned(), setting(config, Toward::Brokers, name)?))).collect();
    let address = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    settings.insert("bootstrap.servers".to_owned(), address);
    settings
}
