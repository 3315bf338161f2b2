//! The ports of a node, and the one at which other nodes reach it.

use super::{RegistryConfig, RegistryError};
use ottla_host::Host;
use ottla_host::net::Listener;
use ottla_net::http::{EndpointError, HttpEndpoint, Origin, Server};
use ottla_net::tls::TlsSettings;
use std::error::Error;

/// Each producer and consumer of a cluster may keep a connection.
const CONNECTIONS_MAX: usize = 16_384;
const BODY_BYTES_MAX: usize = 16 << 20;
const MACHINE_NAME_FILE: &str = "/proc/sys/kernel/hostname";

pub(super) struct Port {
    /// The text before `://`.
    name: String,
    pub(super) origin: Origin,
    pub(super) server: Server,
    pub(super) socket: Box<dyn Listener>,
}

/// Opens all listeners; there is at least one.
pub(super) async fn open(host: &Host, config: &RegistryConfig) -> Result<Vec<Port>, RegistryError> {
    let default = vec![format!("http://0.0.0.0:{}", config.node.port)];
    let mut ports = Vec::new();
    for url in if config.node.listeners.is_empty() { &default } else { &config.node.listeners } {
        let unusable = |error| RegistryError::Setting(format!("the schema registry cannot listen on {url}: {error}"));
        ports.push(open_one(host, config, url).await.map_err(unusable)?);
    }
    Ok(ports)
}

async fn open_one(host: &Host, config: &RegistryConfig, url: &str) -> Result<Port, Box<dyn Error + Send + Sync>> {
    let node = &config.node;
    let (name, address) = url.split_once("://").unwrap_or_default();
    let mapped =
        node.protocols.iter().filter_map(|pair| pair.split_once(':')).find(|pair| pair.0.eq_ignore_ascii_case(name));
    let origin = Origin::parse(&format!("{}://{address}", mapped.map_or(name, |(_, scheme)| scheme)));
    let origin =
        origin.ok_or("listeners takes http://HOST:PORT, https://HOST:PORT, and names of listener.protocol.map")?;
    let body_bytes_max = if node.limits_bodies { node.body_bytes_max } else { BODY_BYTES_MAX };
    let mut server = Server::new(host).connections_max(CONNECTIONS_MAX).body_bytes_max(body_bytes_max);
    if origin.is_encrypted {
        server = server.tls(TlsSettings::read(&|setting| tls_setting(config, name, setting))?)?;
    }
    let socket = origin.listen(host).await?;
    Ok(Port { name: name.to_owned(), origin: Origin { port: socket.local_addr()?.port(), ..origin }, server, socket })
}

/// Returns the address for other nodes.
pub(super) fn advertised(config: &RegistryConfig, ports: &[Port]) -> Result<Origin, RegistryError> {
    let node = &config.node;
    let with_scheme = |scheme: &str| ports.iter().rfind(|port| port.origin.scheme().eq_ignore_ascii_case(scheme));
    let port = match (node.inner_listener.as_str(), node.inner_scheme.as_str()) {
        ("", "") => with_scheme("http").or(ports.last()),
        (name, scheme) => {
            ports.iter().find(|port| port.name.eq_ignore_ascii_case(name)).or_else(|| with_scheme(scheme))
        }
    };
    let missing = "listeners has none that inter.instance.listener.name or inter.instance.protocol names";
    let origin = &port.ok_or_else(|| RegistryError::setting(missing))?.origin;
    let host = match (node.host_name.as_str(), origin.host.as_str()) {
        ("", "" | "0.0.0.0" | "::") => machine_name()?,
        ("", host) | (host, _) => host.to_owned(),
    };
    Ok(Origin { is_encrypted: origin.is_encrypted, host, port: node.host_port.unwrap_or(origin.port) })
}

fn machine_name() -> Result<String, RegistryError> {
    let unknown =
        |error| RegistryError::Setting(format!("the name of this machine is unknown ({error}): set host.name"));
    Ok(std::fs::read_to_string(MACHINE_NAME_FILE).map_err(unknown)?.trim().to_owned())
}

/// Returns the endpoint of another node, with the certificates of this node's own listener for nodes.
pub(super) fn endpoint(config: &RegistryConfig, url: &str) -> Result<HttpEndpoint, EndpointError> {
    let listener = if config.node.inner_listener.is_empty() { "https" } else { &config.node.inner_listener };
    HttpEndpoint::new(url, &|setting| tls_setting(config, listener, setting))
}

/// Returns a TLS setting of a listener with Kafka's name and values, where Confluent's differ.
fn tls_setting(config: &RegistryConfig, listener: &str, setting: &str) -> Option<String> {
    let prefix = format!("listener.name.{}.", listener.to_ascii_lowercase());
    let given = |name: &str| config.text(&format!("{prefix}{name}")).or_else(|| config.text(name));
    match setting {
        "ssl.client.auth" => {
            let value = given("ssl.client.authentication").or_else(|| given(setting))?.to_ascii_lowercase();
            Some(value.replace("true", "required").replace("false", "none"))
        }
        "ssl.endpoint.identification.algorithm" => given(setting).map(|value| value.replace("none", "")),
        _ => given(setting).map(str::to_owned),
    }
}
