//! Limits on the number of connections, their creation rate and the bytes of their requests.

use crate::net::memory::MemoryBudget;
use arc_swap::{ArcSwap, Guard};
use ottla_host::Monotonic;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::sync::futures::Notified;

/// Bounds on connections, from Kafka's settings.
#[derive(Clone, Debug)]
pub struct Bounds {
    /// Longest request in bytes (`socket.request.max.bytes`).
    pub request_bytes_max: usize,
    /// Memory for the requests of all clients (`queued.max.request.bytes`).
    pub in_flight_bytes_max: usize,
    /// Further memory for fetches, heartbeats and the requests between nodes.
    pub cluster_bytes_max: usize,
    /// Connections at one time (`max.connections`), for clients and for the controller each.
    pub connections_max: usize,
    /// The same for the listeners that have a value of their own.
    pub connections_by_listener: BTreeMap<String, usize>,
    /// Connections of one address at one time (`max.connections.per.ip`).
    pub connections_per_ip_max: usize,
    /// Connections of named addresses (`max.connections.per.ip.overrides`).
    pub per_ip_overrides: BTreeMap<IpAddr, usize>,
    /// New connections per second (`max.connection.creation.rate`).
    pub creation_rate_max: u32,
    /// The same for the listeners that have a value of their own.
    pub creation_rates: BTreeMap<String, u32>,
    /// Maximum idle time of a connection (`connections.max.idle.ms`); None for no limit.
    pub idle_max: Option<Duration>,
}

impl Default for Bounds {
    fn default() -> Bounds {
        Bounds {
            request_bytes_max: 100 << 20,
            in_flight_bytes_max: 512 << 20,
            cluster_bytes_max: 128 << 20,
            connections_max: usize::MAX,
            connections_by_listener: BTreeMap::new(),
            connections_per_ip_max: usize::MAX,
            per_ip_overrides: BTreeMap::new(),
            creation_rate_max: u32::MAX,
            creation_rates: BTreeMap::new(),
            idle_max: Some(Duration::from_secs(600)),
        }
    }
}

/// Why a connection is not served now.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum Refused {
    /// The total limit is reached, so the connection waits until another one closes.
    #[error("max.connections ({0}) is reached")]
    Total(usize),
    /// The listener's limit is reached, so the connection waits likewise.
    #[error("max.connections ({0}) of the listener is reached")]
    OfListener(usize),
    /// The per-address limit is reached, so the connection is closed.
    #[error("max.connections.per.ip ({0}) is reached")]
    PerIp(usize),
}

/// The connection limit that a listener counts against, as in Kafka.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Share {
    /// Clients: they wait at `max.connections`.
    Clients,
    /// The inter-broker listener. Its connections count against the client limit but never wait, so that clients cannot
    /// isolate a broker from its cluster.
    Brokers,
    /// The controller's listeners, which have the whole bound for themselves.
    Controllers,
}

/// Tracks usage against the limits. Lock order: `open` is a leaf, held for a few instructions.
pub(crate) struct Limits {
    bounds: ArcSwap<Bounds>,
    pub(crate) client_memory: Arc<MemoryBudget>,
    pub(crate) cluster_memory: Arc<MemoryBudget>,
    /// Notified whenever a connection closes.
    closed: Notify,
    open: Mutex<Open>,
}

#[derive(Default)]
struct Open {
    /// Connections of clients and brokers.
    total: usize,
    /// Connections of the controller's listeners.
    controllers: usize,
    by_listener: BTreeMap<Arc<str>, usize>,
    per_ip: BTreeMap<IpAddr, usize>,
    /// New connections of clients.
    created: Created,
    /// New connections of the listeners that have a rate of their own.
    created_by_listener: BTreeMap<String, Created>,
}

/// Connections that were created in a second of the clock.
#[derive(Default)]
struct Created {
    second: u64,
    count: u32,
}

impl Created {
    /// Counts a connection. Returns whether there are more than `max` in this second.
    fn is_over(&mut self, second: u64, max: u32) -> bool {
        if self.second != second {
            *self = Created { second, count: 0 };
        }
        self.count = self.count.saturating_add(1);
        self.count > max
    }
}

impl Limits {
    pub(crate) fn new(bounds: Bounds) -> Limits {
        Limits {
            client_memory: MemoryBudget::new(bounds.in_flight_bytes_max),
            cluster_memory: MemoryBudget::new(bounds.cluster_bytes_max),
            bounds: ArcSwap::new(Arc::new(bounds)),
            closed: Notify::new(),
            open: Mutex::default(),
        }
    }

    pub(crate) fn bounds(&self) -> Guard<Arc<Bounds>> {
        self.bounds.load()
    }

    /// Replaces the limits. Open connections stay open.
    pub(crate) fn set_bounds(&self, bounds: Bounds) {
        self.bounds.store(Arc::new(bounds));
        // Waiting connections may fit under the new limits.
        self.closed.notify_waiters();
    }

    /// Replaces the per-address limits.
    pub(crate) fn set_overrides(&self, per_ip_overrides: &BTreeMap<IpAddr, usize>) {
        let per_ip_overrides = || per_ip_overrides.clone();
        self.bounds.rcu(|bounds| Bounds { per_ip_overrides: per_ip_overrides(), ..Bounds::clone(bounds) });
    }

    /// Counts a connection from `address` to a listener, or returns the limit that forbids it.
    pub(crate) fn open(
        self: &Arc<Self>,
        address: IpAddr,
        (listener, share): (&Arc<str>, Share),
    ) -> Result<Permit, Refused> {
        let bounds = self.bounds();
        let mut open = self.open.lock();
        let max = bounds.connections_max;
        let own_max = bounds.connections_by_listener.get(&**listener).copied();
        if let Some(own_max) = own_max.filter(|max| open.by_listener.get(listener).is_some_and(|held| held >= max)) {
            return Err(Refused::OfListener(own_max));
        }
        let is_full = match share {
            Share::Clients => open.total >= max,
            Share::Brokers => false,
            Share::Controllers => open.controllers >= max,
        };
        if is_full {
            return Err(Refused::Total(max));
        }
        let per_ip = bounds.per_ip_overrides.get(&address).copied();
        let per_ip_max = per_ip.unwrap_or(bounds.connections_per_ip_max);
        let held = open.per_ip.entry(address).or_default();
        if *held >= per_ip_max {
            return Err(Refused::PerIp(per_ip_max));
        }
        *held += 1;
        *open.counted(share) += 1;
        *open.by_listener.entry(listener.clone()).or_default() += 1;
        Ok(Permit { limits: self.clone(), address, listener: listener.clone(), share })
    }

    /// Resolves when a connection closes. Enable it before checking the counts, so that no close is missed.
    pub(crate) fn closed(&self) -> Notified<'_> {
        self.closed.notified()
    }

    /// Returns the number of open connections.
    pub(crate) fn connections(&self) -> usize {
        let open = self.open.lock();
        open.total + open.controllers
    }

    /// Returns the bytes of requests in flight.
    pub(crate) fn in_flight_bytes(&self) -> usize {
        self.client_memory.used() + self.cluster_memory.used()
    }

    /// Returns how long a listener has to wait before it takes a further connection, by `max.connection.creation.rate`.
    /// The listener for brokers has no limit but its own.
    pub(crate) fn creation_pause(&self, listener: &str, share: Share, now: Monotonic) -> Duration {
        let second = now.0 / 1_000_000_000;
        let bounds = self.bounds();
        let mut open = self.open.lock();
        let is_over = share != Share::Brokers && open.created.is_over(second, bounds.creation_rate_max);
        let is_over_own = bounds
            .creation_rates
            .get(listener)
            .is_some_and(|max| open.created_by_listener.entry(listener.to_owned()).or_default().is_over(second, *max));
        if is_over || is_over_own {
            return Duration::from_nanos(1_000_000_000 - now.0 % 1_000_000_000);
        }
        Duration::ZERO
    }
}

impl Open {
    fn counted(&mut self, share: Share) -> &mut usize {
        match share {
            Share::Clients | Share::Brokers => &mut self.total,
            Share::Controllers => &mut self.controllers,
        }
    }
}

/// An open connection among the counted ones.
pub(crate) struct Permit {
    limits: Arc<Limits>,
    address: IpAddr,
    listener: Arc<str>,
    share: Share,
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.give_back();
        self.limits.closed.notify_waiters();
    }
}

impl Permit {
    fn give_back(&self) {
        let mut open = self.limits.open.lock();
        *open.counted(self.share) -= 1;
        if let Some(held) = open.by_listener.get_mut(&self.listener) {
            *held -= 1;
        }
        if let Some(held) = open.per_ip.get_mut(&self.address) {
            *held -= 1;
            if *held == 0 {
                open.per_ip.remove(&self.address);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Bounds, Limits, Refused, Share};
    use ottla_host::Monotonic;
    use std::net::{IpAddr, Ipv4Addr};
    use std::sync::Arc;

    fn ip(last: u8) -> IpAddr {
        Ipv4Addr::new(10, 0, 0, last).into()
    }

    #[test]
    fn connections_are_bounded_in_total_and_per_address() {
        let limits =
            Arc::new(Limits::new(Bounds { connections_max: 3, connections_per_ip_max: 2, ..Bounds::default() }));
        let open = |last| limits.open(ip(last), (&"IN".into(), Share::Clients));
        let first = open(1).expect("room");
        let _second = open(1).expect("room");
        assert_eq!(open(1).err(), Some(Refused::PerIp(2)));
        let _third = open(2).expect("room");
        assert_eq!(open(3).err(), Some(Refused::Total(3)));
        drop(first);
        assert!(open(1).is_ok());
    }

    #[test]
    fn brokers_and_controllers_connect_although_clients_have_reached_the_bound() {
        let limits = Arc::new(Limits::new(Bounds { connections_max: 1, ..Bounds::default() }));
        let open = |last, share| limits.open(ip(last), (&"IN".into(), share));
        let _client = open(1, Share::Clients).expect("room");
        let _broker = open(2, Share::Brokers).expect("no bound for brokers");
        let _controller = open(3, Share::Controllers).expect("a bound of their own");
        assert_eq!(open(3, Share::Controllers).err(), Some(Refused::Total(1)));
        assert_eq!(limits.connections(), 3);
    }

    #[test]
    fn listener_with_a_bound_of_its_own_leaves_room_for_others() {
        let connections_by_listener = [("OWN".to_owned(), 1)].into();
        let limits = Arc::new(Limits::new(Bounds { connections_max: 3, connections_by_listener, ..Bounds::default() }));
        let open = |listener: &str, share| limits.open(ip(1), (&listener.into(), share));
        let first = open("OWN", Share::Brokers).expect("room");
        assert_eq!(open("OWN", Share::Brokers).err(), Some(Refused::OfListener(1)), "brokers have no bound but this");
        let _other = open("OTHER", Share::Clients).expect("room");
        drop(first);
        let _again = open("OWN", Share::Clients).expect("room");
        let _last = open("OTHER", Share::Clients).expect("room");
        assert_eq!(open("OTHER", Share::Clients).err(), Some(Refused::Total(3)));
    }

    #[test]
    fn a_burst_over_the_creation_rate_waits_for_the_next_second() {
        let creation_rates = [("OWN".to_owned(), 1)].into();
        let limits = Limits::new(Bounds { creation_rate_max: 3, creation_rates, ..Bounds::default() });
        let pause = |listener, share, now| limits.creation_pause(listener, share, Monotonic(now)).as_millis();
        let now = 7_250_000_000;
        assert_eq!(pause("OWN", Share::Clients, now), 0);
        assert_eq!(pause("OWN", Share::Clients, now), 750, "the listener has a rate of its own");
        assert_eq!(pause("OTHER", Share::Clients, now), 0);
        assert_eq!(pause("OTHER", Share::Clients, now), 750);
        assert_eq!(pause("OTHER", Share::Brokers, now), 0, "clients must not cut brokers off");
        assert_eq!(pause("OWN", Share::Clients, 8_000_000_000), 0);
    }
}
