//! A client session: a connection's principal, its listener, and the state that its requests share.

mod pause;
mod pipeline;
mod writes;

use crate::api::context::RequestContext;
use crate::security::access::Caller;
use crate::security::authentication::{Identity, Login};
use crate::timings::clients::Presence;
use ottla_metadata::acl::Principal;
use ottla_wire::ids::BrokerId;
use pause::Pause;
pub(crate) use pipeline::{Pipeline, REQUESTS_MAX, Stage};
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
pub(crate) use writes::PendingWrites;

/// Which kind of listener a connection came in by; each API names the kinds that serve it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ListenerKind {
    /// For clients and other brokers.
    Broker,
    /// For the metadata quorum (`controller.listener.names`).
    Controller,
}

/// The other end of a connection once it is authenticated, and the state that its requests share.
pub(crate) struct ClientSession {
    /// The broker context. It is held here so that a request increments only its own connection's reference count.
    pub(crate) cx: Arc<RequestContext>,
    /// The authenticated identity. It never changes, because Kafka rejects a different principal at reauthentication.
    pub(crate) identity: Identity,
    /// Whether this is the node's internal session, without a connection.
    pub(crate) is_this_node: bool,
    /// The login of a connection whose listener demands one by SASL.
    pub(crate) login: Option<Arc<Login>>,
    /// Number of the connection; later ones have higher numbers.
    pub(crate) connection: u64,
    /// Address of the other end.
    pub(crate) address: SocketAddr,
    /// Our own address as the other end reached it.
    pub(crate) local: SocketAddr,
    /// Kind of the listener.
    pub(crate) kind: ListenerKind,
    /// Name of the listener, as `listeners` has it.
    pub(crate) listener: Arc<str>,
    /// Stages of the connection's requests.
    pub(crate) pipeline: Pipeline,
    /// Time for which the connection is muted.
    pub(crate) pause: Pause,
    /// Partitions with unwritten batches from the connection's requests.
    pub(crate) writes: PendingWrites,
    /// The client's name and traffic.
    pub(crate) presence: Arc<Presence>,
    /// The monotonic time in nanoseconds before which produce requests do not wait for the end of a switch.
    pub(crate) unheld_until: AtomicU64,
    /// The broker that sends its heartbeats by this connection.
    reporter: OnceLock<BrokerId>,
    /// Whether the other end has fetched as a follower, with the right to do so.
    is_follower: AtomicBool,
    /// Whether a request of this connection was refused with a warning.
    was_warned_of: AtomicBool,
}

impl Caller for ClientSession {
    fn principal(&self) -> &Principal {
        &self.identity.principal
    }

    fn ip(&self) -> IpAddr {
        self.address.ip()
    }

    fn is_this_node(&self) -> bool {
        self.is_this_node
    }
}

impl Drop for ClientSession {
    fn drop(&mut self) {
        self.cx.shares.disconnect(self.connection);
        self.cx.partitions.clients.disconnect(self.connection);
        // The broker of this node has no connection that could end.
        if let Some(broker) = self.reporter.get().filter(|broker| **broker != self.cx.config.node_id) {
            self.cx.cluster.control.has_disconnected(*broker);
        }
    }
}

impl ClientSession {
    /// Returns a session of `identity` between `local` and `address`, which came in by `listener`.
    pub(crate) fn new(
        cx: Arc<RequestContext>,
        identity: Identity,
        (address, local): (SocketAddr, SocketAddr),
        kind: ListenerKind,
        listener: Arc<str>,
    ) -> ClientSession {
        ClientSession {
            connection: cx.access.number_connection(),
            cx,
            identity,
            is_this_node: false,
            login: None,
            address,
            local,
            kind,
            listener,
            pipeline: Pipeline::default(),
            pause: Pause::default(),
            writes: PendingWrites::default(),
            presence: Arc::default(),
            unheld_until: AtomicU64::new(0),
            reporter: OnceLock::new(),
            is_follower: AtomicBool::new(false),
            was_warned_of: AtomicBool::new(false),
        }
    }

    /// Attaches the login that has authenticated the session, or is about to.
    pub(crate) fn by_login(mut self, login: Arc<Login>) -> ClientSession {
        self.login = Some(login);
        self
    }

    /// Records that a broker sends heartbeats on this connection. If the connection closes, the broker's process has
    /// probably ended.
    pub(crate) fn set_reporter(&self, broker: BrokerId) {
        // A broker keeps its id for as long as its process runs.
        let _ = self.reporter.set(broker);
    }

    /// Records that the other end is a broker that replicates from this one.
    pub(crate) fn set_follower(&self) {
        if !self.is_follower.swap(true, Ordering::Relaxed) {
            self.presence.set_node();
        }
    }

    /// Returns whether the connection counts as a link between nodes.
    pub(crate) fn is_node(&self) -> bool {
        self.kind == ListenerKind::Controller || self.is_follower.load(Ordering::Relaxed)
    }

    /// Returns whether this is the connection's first warning, so that repeated invalid requests cannot flood the log.
    pub(crate) fn is_first_warning(&self) -> bool {
        !self.was_warned_of.swap(true, Ordering::Relaxed)
    }
}
