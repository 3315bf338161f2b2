//! Addresses of the other brokers, and one connection to each for infrequent requests.

use crate::peers::outgoing::{Outgoing, Toward};
use crate::peers::refusals::PeerRefusals;
use arc_swap::ArcSwap;
use ottla_client::{Connection, Identity};
use ottla_host::{Host, Monotonic};
use ottla_metadata::{BrokerConfig, Image};
use ottla_wire::ErrorCode;
use ottla_wire::ids::BrokerId;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Maximum time that a connection may take to open (`socket.connection.setup.timeout.ms` of Kafka's clients).
const CONNECT_MAX: Duration = Duration::from_secs(10);
/// Time after which a connection without answers is replaced. Its machine may be gone, and the broker run on another.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// The other brokers as the newest image has them.
pub(crate) struct Brokers {
    host: Host,
    /// Listener that brokers use among each other.
    listener: String,
    identity: Identity,
    refusals: Arc<PeerRefusals>,
    image: ArcSwap<Image>,
    /// Lock order: a leaf.
    connections: Mutex<BTreeMap<BrokerId, Arc<Connection>>>,
}

impl Brokers {
    /// `purpose` is a part of the `client.id` that they see.
    pub(crate) fn new(host: &Host, config: &BrokerConfig, outgoing: &Outgoing, purpose: &str) -> Brokers {
        Brokers {
            host: host.clone(),
            listener: config.inter_broker_listener.clone(),
            identity: outgoing.identity(Toward::Brokers, format!("{}-{purpose}", config.node_id)),
            refusals: outgoing.refusals(Toward::Brokers).clone(),
            image: ArcSwap::default(),
            connections: Mutex::default(),
        }
    }

    /// Returns the latest metadata image.
    pub(crate) fn image(&self) -> arc_swap::Guard<Arc<Image>> {
        self.image.load()
    }

    /// Stores a newer image.
    pub(crate) fn follow(&self, image: &Arc<Image>) {
        self.image.store(image.clone());
    }

    /// Returns the connection to a broker, opened if there is none that works. Several callers may open one at the same
    /// time, of which the last is kept.
    ///
    /// # Errors
    /// Why the broker cannot be reached.
    pub(crate) async fn connection(&self, broker: BrokerId) -> Result<Arc<Connection>, String> {
        let known = self.connections.lock().get(&broker).cloned();
        if let Some(connection) = known.filter(|known| known.is_open() && !known.has_been_silent_for(SILENCE_MAX)) {
            return Ok(connection);
        }
        let (host, port) = address(&self.image(), broker, &self.listener).ok_or("its address is not known")?;
        let deadline: Monotonic = self.host.clock.monotonic() + CONNECT_MAX;
        let opened = Connection::open(&self.host, (&host, port), &self.identity, deadline).await;
        let connection = Arc::new(opened.map_err(|error| error.to_string())?);
        self.connections.lock().insert(broker, connection.clone());
        Ok(connection)
    }

    /// Warns if `code`, from a response of `broker`, means that this node lacks a right on the cluster.
    pub(crate) fn warn_if_denied(&self, broker: BrokerId, request: &str, code: ErrorCode) {
        if code == ErrorCode::CLUSTER_AUTHORIZATION_FAILED {
            self.refusals.warn(self.host.clock.monotonic(), broker, request);
        }
    }

    /// Like [`Brokers::connection`], but None also if that takes until `deadline`.
    pub(crate) async fn connection_until(&self, broker: BrokerId, deadline: Monotonic) -> Option<Arc<Connection>> {
        self.host.within(deadline - self.host.clock.monotonic(), self.connection(broker)).await?.ok()
    }
}

/// Returns the host and port of a broker on one of its listeners.
pub(crate) fn address(image: &Image, broker: BrokerId, listener: &str) -> Option<(String, u16)> {
    let endpoint = image.broker(broker)?.endpoint(listener)?;
    Some((endpoint.host.clone(), endpoint.port))
}
