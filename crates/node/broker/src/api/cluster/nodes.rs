//! Broker addresses as advertised to the clients of a listener.

use crate::api::context::RequestContext;
use crate::api::session::ClientSession;
use ottla_metadata::Image;
use ottla_metadata::controller::is_online;
use ottla_metadata::image::{Broker, Partition};
use ottla_wire::ids::BrokerId;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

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
            let is_encrypted = own.is_some_and(|listener| listener.protocol.has_tls());
            let certified = is_encrypted.then_some(cx.config.machine_name.as_str());
            Address { host: announced_host(peer.local.ip(), certified), port: peer.local.port() }
        }
    }
}

fn announced_host(reached: IpAddr, certified: Option<&str>) -> String {
    let reached = reached.to_canonical();
    let is_localhost = reached == Ipv4Addr::LOCALHOST || reached == Ipv6Addr::LOCALHOST;
    certified.filter(|name| !is_localhost && *name != "localhost").map_or_else(|| reached.to_string(), str::to_owned)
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

#[cfg(test)]
mod tests {
    use super::announced_host;

    #[test]
    fn tls_listener_without_a_host_announces_the_machine_except_on_localhost() {
        let host = |reached: &str, certified| announced_host(reached.parse().unwrap(), certified);
        assert_eq!(host("192.0.2.1", Some("one")), "one");
        assert_eq!([None, Some("localhost")].map(|name| host("192.0.2.1", name)), ["192.0.2.1"; 2]);
        assert_eq!(["::ffff:127.0.0.1", "::1"].map(|at| host(at, Some("one"))), ["127.0.0.1", "::1"]);
    }
}
