//! The ports of a node, and the one at which other nodes reach it.

use super::{RegistryConfig, RegistryError};
use ottla_host::Host;
use ottla_net::http::{EndpointError, HttpEndpoint, Origin};
use ottla_web::confluent::{Listener, check_client_certificates, tls_setting};
use ottla_web::{Limits, Port};
use std::collections::BTreeMap;

/// Each producer and consumer of a cluster may keep a connection.
const CONNECTIONS_MAX: usize = 16_384;
const BODY_BYTES_MAX: usize = 16 << 20;

/// Opens all listeners; there is at least one. Each port has the text before `://` as its name.
pub(super) async fn open(host: &Host, config: &RegistryConfig) -> Result<Vec<(String, Port)>, RegistryError> {
    let node = &config.node;
    let default = vec![format!("http://0.0.0.0:{}", node.port)];
    let body_bytes = if node.limits_bodies { node.body_bytes_max } else { BODY_BYTES_MAX };
    let limits = Limits { connections: CONNECTIONS_MAX, body_bytes };
    let urls = if node.listeners.is_empty() { &default } else { &node.listeners };
    let unusable =
        |url: &str, error| RegistryError::Setting(format!("the schema registry cannot listen on {url}: {error}"));
    let listeners = urls.iter().map(|url| Listener::parse(url, &node.protocols).map_err(|error| unusable(url, error)));
    let listeners = listeners.collect::<Result<Vec<_>, _>>()?;
    let mut ports = BTreeMap::new();
    let order = ottla_web::opening_order(listeners.iter().map(|listener| &listener.origin));
    for at in order {
        let Listener { name, origin } = &listeners[at];
        let port = Port::open(host, origin, limits, |setting| tls_setting(&config.given, name, setting)).await;
        ports.insert(at, (name.clone(), port.map_err(|error| unusable(&urls[at], error.to_string()))?));
    }
    check_client_certificates(&config.given, &listeners).map_err(RegistryError::setting)?;
    Ok(ports.into_values().collect())
}

/// Returns the address for other nodes.
pub(super) fn advertised(config: &RegistryConfig, ports: &[(String, Port)]) -> Result<Origin, RegistryError> {
    let node = &config.node;
    let with_scheme = |scheme: &str| ports.iter().rfind(|(_, port)| port.origin.scheme().eq_ignore_ascii_case(scheme));
    let port = match (node.inner_listener.as_str(), node.inner_scheme.as_str()) {
        ("", "") => with_scheme("http").or(ports.last()),
        (name, scheme) => ports.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).or_else(|| with_scheme(scheme)),
    };
    let missing = "listeners has none that inter.instance.listener.name or inter.instance.protocol names";
    let origin = &port.ok_or_else(|| RegistryError::setting(missing))?.1.origin;
    let host = match (node.host_name.as_str(), origin.host.as_str()) {
        ("", "" | "0.0.0.0" | "::") => ottla_host::real::host_name(),
        ("", host) | (host, _) => host.to_owned(),
    };
    Ok(Origin { is_encrypted: origin.is_encrypted, host, port: node.host_port.unwrap_or(origin.port) })
}

/// Returns the endpoint of another node, with the certificates of this node's own listener for nodes.
pub(super) fn endpoint(config: &RegistryConfig, url: &str) -> Result<HttpEndpoint, EndpointError> {
    let listener = if config.node.inner_listener.is_empty() { "https" } else { &config.node.inner_listener };
    HttpEndpoint::new(url, &|setting| tls_setting(&config.given, listener, setting))
}
