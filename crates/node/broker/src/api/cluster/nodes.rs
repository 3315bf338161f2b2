//! Broker addresses as advertised to the clients of a listener.

use crate::api::context::RequestContext;
use crate::api::session::ClientSession;
use ottla_metadata::Image;
use ottla_metadata::controller::is_online;
use ottla_metadata::image::{Broker, Partition};
use ottla_wire::ids::BrokerId;
use std::net::{Ipv4Addr, Ipv6Addr};

/// A broker's address for one client.
pub(crate) struct Address {
    pub(crate) host: String,
    pub(crate) port: u16,
}

/// Returns the address of `broker` on `peer`'s listener, or None if the broker has no such listener.
pub(crate) fn address(cx: &RequestContext, peer: &ClientSession, broker: &Broker) -> Option<Address> {
    let endpoint = broker.endpoint(&peer.listener)?;
    if broker.id == cx.config.node_id {
        return Some(own_address(cx, peer));
    }
    Some(Address { host: endpoint.host.clone(), port: endpoint.port })
}

/// Returns the advertised address of `peer`'s listener. Without a configured host, returns the address that the client
/// connected to, which similar clients can reach too. A certificate has the machine's name, so TLS gets that, except on localhost.
pub(crate) fn own_address(cx: &RequestContext, peer: &ClientSession) -> Address {
    let own = cx.config.listeners.iter().find(|listener| *listener.name == *peer.listener);
    match own.and_then(|listener| listener.advertised.as_ref()) {
        Some(named) => {
            Address { host: named.host.clone(), port: if named.port == 0 { peer.local.port() } else { named.port } }
        }
        None => {
            let reached = peer.local.ip().to_canonical();
            let is_localhost = reached == Ipv4Addr::LOCALHOST || reached == Ipv6Addr::LOCALHOST;
            let needs_name = own.is_some_and(|listener| listener.protocol.has_tls()) && !is_localhost;
            let name = Some(&cx.config.machine_name).filter(|name| needs_name && *name != "localhost");
            Address { host: name.map_or_else(|| reached.to_string(), String::clone), port: peer.local.port() }
        }
    }
}

/// The brokers available on one listener, for describing partitions.
pub(crate) struct Serving<'a> {
    image: &'a Image,
    listener: &'a str,
}

impl<'a> Serving<'a> {
    pub(crate) fn new(image: &'a Image, listener: &'a str) -> Serving<'a> {
        Serving { image, listener }
    }

    /// Returns whether the broker serves on the listener.
    pub(crate) fn has(&self, id: BrokerId) -> bool {
        self.image.broker(id).is_some_and(|broker| !broker.fenced && broker.endpoint(self.listener).is_some())
    }

    /// Returns whether the broker is registered at all.
    pub(crate) fn knows(&self, id: BrokerId) -> bool {
        self.image.broker(id).is_some()
    }

    /// Replicas that do not serve on the listener, or whose directory failed.
    pub(crate) fn offline(&self, partition: &Partition) -> Vec<i32> {
        let lost = |id: BrokerId| {
            let place = self.image.broker(id).zip(partition.directory_of(id));
            place.is_some_and(|(broker, directory)| !is_online(broker, directory))
        };
        let replicas = partition.replicas.as_slice().iter();
        replicas.filter(|id| lost(**id) || !self.has(**id)).map(|id| id.0).collect()
    }
}
