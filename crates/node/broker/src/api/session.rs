//! A client session: a connection's principal, its listener, and the state that its requests share.

mod commits;
mod loads;
mod pause;
mod pipeline;
mod redirects;
mod sender;
mod writes;

use crate::api::context::RequestContext;
use crate::cluster::Forwardee;
use crate::security::access::Caller;
use crate::security::authentication::{Identity, Login};
use crate::timings::clients::Presence;
use commits::OutsideCommits;
pub(crate) use loads::{ColdLoad, ColdLoads};
use ottla_metadata::acl::{Membership, Principal};
use ottla_wire::ids::BrokerId;
use ottla_wire::sasl::Mechanism;
use parking_lot::Mutex;
use pause::Pause;
pub(crate) use pipeline::{Pipeline, REQUESTS_MAX, Stage};
use redirects::Redirects;
pub(crate) use sender::Sender;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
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
    /// The envelope that has brought the request.
    pub(crate) envelope: Option<Enveloped>,
    /// Whether the session stands in for a client whose whole request is refused.
    pub(crate) is_barred: bool,
    /// Commits of offsets that the connection has sent as no member of their group. Lock order: a leaf.
    pub(crate) outside_commits: Mutex<OutsideCommits>,
    /// Redirects of the connection's fetches to nearer replicas. Lock order: a leaf.
    pub(crate) redirects: Mutex<Redirects>,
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
    /// Records that are being loaded from disks for the connection's fetches.
    pub(crate) loads: Arc<ColdLoads>,
    /// The client's name and traffic.
    pub(crate) presence: Arc<Presence>,
    /// The monotonic time in nanoseconds before which produce requests do not wait for the end of a switch.
    pub(crate) unheld_until: AtomicU64,
    /// The broker whose last heartbeat on this connection had a prompt response.
    reporter: Mutex<Option<BrokerId>>,
    /// Whether the other end has fetched as a follower, with the right to do so.
    is_follower: AtomicBool,
    /// Whether a request of this connection was refused with a warning.
    was_warned_of: AtomicBool,
}

/// What a broker has sent with a forwarded request.
pub(crate) struct Enveloped {
    /// The client's groups. A broker that sends them also audits the request; Apache Kafka does neither.
    pub(crate) groups: Option<Arc<Vec<Membership>>>,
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

    fn stated_groups(&self) -> Option<Arc<Vec<Membership>>> {
        match &self.login {
            Some(login) => login.groups(),
            None => self.envelope.as_ref()?.groups.clone(),
        }
    }

    fn is_barred(&self) -> bool {
        self.is_barred
    }
}

impl Drop for ClientSession {
    fn drop(&mut self) {
        self.cx.shares.disconnect(self.connection);
        self.cx.partitions.clients.disconnect(self.connection);
        // The broker of this node has no connection that could end.
        if let Some(broker) = self.reporter.get_mut().filter(|broker| *broker != self.cx.config.node_id) {
            self.cx.cluster.control.has_disconnected(broker);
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
            envelope: None,
            is_barred: false,
            outside_commits: Mutex::default(),
            redirects: Mutex::default(),
            address,
            local,
            kind,
            listener,
            pipeline: Pipeline::default(),
            pause: Pause::default(),
            writes: PendingWrites::default(),
            loads: ColdLoads::new(),
            presence: Arc::default(),
            unheld_until: AtomicU64::new(0),
            reporter: Mutex::default(),
            is_follower: AtomicBool::new(false),
            was_warned_of: AtomicBool::new(false),
        }
    }

    /// Attaches the login that has authenticated the session, or is about to.
    pub(crate) fn by_login(mut self, login: Arc<Login>) -> ClientSession {
        self.login = Some(login);
        self
    }

    /// Returns the client as an envelope names it.
    pub(crate) fn forwardee(&self) -> Forwardee {
        let Identity { principal, is_by_token } = self.identity.clone();
        Forwardee { principal, is_by_token, groups: Some(self.cx.access.groups_of(self)) }
    }

    /// Returns a session of the same client that has no right.
    pub(crate) fn barred(&self) -> ClientSession {
        let ends = (self.address, self.local);
        let mut barred =
            ClientSession::new(self.cx.clone(), self.identity.clone(), ends, self.kind, self.listener.clone());
        barred.is_barred = true;
        barred
    }

    /// Records in the audit topic that the client has proven who it is.
    pub(crate) fn audit_login(&self) {
        let access = &self.cx.access;
        if access.audit.trail.has_topic() && self.identity != Identity::ANONYMOUS {
            let mechanism =
                self.login.as_ref().and_then(|login| login.mechanism()).map_or("certificate", Mechanism::name);
            let proof = if self.identity.is_by_token { "delegation token" } else { mechanism };
            access.audit.record_login(access.actor(self, ""), format!("{proof} at listener {}", self.listener));
        }
    }

    /// Records the broker whose process has probably ended if this connection closes.
    pub(crate) fn set_reporter(&self, broker: Option<BrokerId>) {
        *self.reporter.lock() = broker;
    }

    /// Records that the other end is a broker that replicates from this one.
    pub(crate) fn set_follower(&self) {
        if !self.is_follower.swap(true, Ordering::Relaxed) {
            self.presence.set_node();
        }
    }

    /// Returns whether the other end has fetched as a follower, with the right to do so.
    pub(crate) fn is_follower(&self) -> bool {
        self.is_follower.load(Ordering::Relaxed)
    }

    /// Returns whether the connection counts as a link between nodes.
    pub(crate) fn is_node(&self) -> bool {
        self.kind == ListenerKind::Controller || self.is_follower()
    }

    /// Returns whether this is the connection's first warning, so that repeated invalid requests cannot flood the log.
    pub(crate) fn is_first_warning(&self) -> bool {
        !self.was_warned_of.swap(true, Ordering::Relaxed)
    }
}
