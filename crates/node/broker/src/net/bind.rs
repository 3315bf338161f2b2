//! Binds the configured listeners and determines their advertised addresses.

use crate::api::session::ListenerKind;
use crate::net::limits::Share;
use crate::security::authentication::Demand;
use ottla_host::Host;
use ottla_host::net::{BoundPort, bind_at, unresolved};
use ottla_metadata::BrokerConfig;
use ottla_metadata::image::NodeEndpoint;
use ottla_metadata::settings::{Endpoint, Listener};
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// A listener's address cannot be bound.
pub(crate) struct BindError {
    /// Name, as `listeners` has it.
    pub(crate) name: String,
    /// The configured address.
    pub(crate) address: String,
    /// The operating system's error.
    pub(crate) error: io::Error,
}

/// A listener's socket before it listens. Connections to it are refused.
pub(crate) struct Bound {
    pub(crate) name: Arc<str>,
    pub(crate) kind: ListenerKind,
    pub(crate) share: Share,
    pub(crate) demand: Demand,
    pub(crate) address: SocketAddr,
    pub(crate) socket: Box<dyn BoundPort>,
}

/// Binds every listener, so that a port conflict is reported before anything is written. `demands` has one entry per
/// listener.
pub(crate) async fn bind_all(
    host: &Host,
    config: &BrokerConfig,
    demands: Vec<Demand>,
) -> Result<Vec<Bound>, BindError> {
    let mut wanted: Vec<_> = config.listeners.iter().zip(demands).enumerate().collect();
    // A wildcard takes IPv6 too, unless a listener on an IPv6 address has its port already (KIP-797).
    wanted.sort_by_key(|(_, (listener, _))| listener.bind.host == "0.0.0.0");
    let mut sockets = BTreeMap::new();
    for (at, (listener, demand)) in wanted {
        let failed = |error| BindError { name: listener.name.clone(), address: listener.bind.to_string(), error };
        let socket = bind(host, &listener.bind).await.map_err(failed)?;
        let (kind, share) = (kind_of(listener), share_of(listener, config));
        let address = socket.local_addr().map_err(failed)?;
        sockets.insert(at, Bound { name: listener.name.as_str().into(), kind, share, demand, address, socket });
    }
    Ok(sockets.into_values().collect())
}

/// Binds an address of the settings.
pub(crate) async fn bind(host: &Host, at: &Endpoint) -> io::Result<Box<dyn BoundPort>> {
    bind_at(&*host.net, &at.host, at.port).await.map_err(|error| match error.kind() {
        io::ErrorKind::AddrNotAvailable => foreign(at, &error),
        _ => error,
    })
}

/// Builds the error for a host name that belongs to another machine or a proxy, as in many container setups.
fn foreign(at: &Endpoint, error: &io::Error) -> io::Error {
    let (host, port) = (&at.host, at.port);
    let remedy = format!("Leave the host of the listener empty (://:{port}) and name {host} in advertised.listeners");
    io::Error::new(error.kind(), format!("{error}. {remedy}"))
}

/// Returns each listener's advertised address: the configured one, else the machine's name with the bound port.
pub(crate) fn told(
    config: &BrokerConfig,
    addresses: &[(Arc<str>, SocketAddr)],
    kind: ListenerKind,
) -> Vec<NodeEndpoint> {
    let listeners = config.listeners.iter().zip(addresses).filter(|(listener, _)| kind_of(listener) == kind);
    listeners
        .map(|(listener, (_, address))| {
            let told = listener.advertised.as_ref();
            let bound =
                if address.ip().is_unspecified() { config.machine_name.clone() } else { address.ip().to_string() };
            NodeEndpoint {
                listener: listener.name.clone(),
                host: told.map_or(bound, |told| told.host.clone()),
                port: told.map(|told| told.port).filter(|port| *port != 0).unwrap_or(address.port()),
                security_protocol: listener.protocol.number(),
            }
        })
        .collect()
}

fn kind_of(listener: &Listener) -> ListenerKind {
    if listener.controller { ListenerKind::Controller } else { ListenerKind::Broker }
}

/// As in Kafka, the listener for brokers is exempt from `max.connections` only if clients have one of their own.
fn share_of(listener: &Listener, config: &BrokerConfig) -> Share {
    let others = config.listeners.iter().filter(|other| !other.controller && other.name != listener.name);
    match kind_of(listener) {
        ListenerKind::Controller => Share::Controllers,
        ListenerKind::Broker if listener.name == config.inter_broker_listener && others.count() > 0 => Share::Brokers,
        ListenerKind::Broker => Share::Clients,
    }
}

/// Returns the connection limits of single addresses. Hosts may be given by name; a name stands for all its addresses.
pub(crate) async fn limits_by_address(host: &Host, config: &BrokerConfig) -> io::Result<BTreeMap<IpAddr, usize>> {
    let mut limits = BTreeMap::new();
    for (name, max) in &config.network.connections_per_ip_overrides {
        let found = host.net.resolve(name, 0).await.map_err(|error| unresolved(name, &error))?;
        limits.extend(found.into_iter().map(|address| (address.ip().to_canonical(), *max)));
    }
    Ok(limits)
}
