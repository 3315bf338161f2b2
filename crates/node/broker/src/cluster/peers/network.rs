//! Sends raft's requests to other nodes. Each request in flight has its own connection, so a vote never waits behind a
//! fetch. Connections are reused.

use super::super::control::Control;
use super::vote::Ballot;
use super::{Edge, Unheard, begin_quorum_epoch, end_quorum_epoch, fetch, fetch_snapshot, update_raft_voter, vote};
use crate::peers::outgoing::Toward;
use bytes::Bytes;
use ottla_client::{CallError, Connection, Identity, OpenError};
use ottla_host::{Backoff, Host, Monotonic};
use ottla_raft::state::event::{Answer, Body, Refusal, Request};
use ottla_raft::{Call, Destination, Peers, Reply};
use ottla_wire::ids::{BrokerId, LeaderEpoch};
use ottla_wire::{DecodeError, Encoder, ErrorCode};
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// The logger that warns of a controller at whose address no process listens.
pub const ABSENCE_LOGGER: &str = "ottla_broker::absent_controllers";

/// Connections to one node that are kept for the next request.
const IDLE_MAX: usize = 2;

/// Transport to the other replicas of the quorum.
pub(crate) struct Network(Arc<Shared>);

struct Shared {
    host: Host,
    edge: Edge,
    identity: Identity,
    /// `controller.quorum.request.timeout.ms`.
    timeout: Duration,
    /// Notified when a node's process has ended.
    control: Arc<Control>,
    /// A leaf lock, never held across a wait.
    lines: Mutex<BTreeMap<BrokerId, Line>>,
}

/// Connection state for one node.
#[derive(Default)]
struct Line {
    idle: Vec<Connection>,
    /// Since when every request has failed.
    failing: Option<Monotonic>,
    /// Whether that was logged.
    is_told: bool,
    /// Whether a denial was logged since the last response.
    is_denied: bool,
    /// Requests in a row that the node has rejected.
    rejections: u32,
    /// Whether it was logged that the node belongs to another cluster.
    is_foreign: bool,
}

/// Delay before a warning, because nodes that start or stop together are briefly unreachable.
const PATIENCE: Duration = Duration::from_secs(5);

/// Pauses after a rejection, which lasts until an operator acts or the node has loaded its ACLs.
const REJECTED_PAUSE: Backoff = Backoff::up_to(Duration::from_millis(20), Duration::from_secs(1));

/// Why a request got no response.
#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("nobody has said where it listens")]
    NoAddress,
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("it sent {0}")]
    Unheard(#[from] Unheard),
    #[error("it belongs to another cluster")]
    OtherCluster,
}

impl From<DecodeError> for Failure {
    fn from(error: DecodeError) -> Failure {
        Unheard::Decode(error).into()
    }
}

impl Failure {
    /// Returns whether the node has not authorized the request. Until it has loaded its ACLs, it sends UNKNOWN_SERVER_ERROR.
    fn is_denial(&self) -> bool {
        matches!(
            self,
            Failure::Unheard(Unheard::Code(ErrorCode::CLUSTER_AUTHORIZATION_FAILED | ErrorCode::UNKNOWN_SERVER_ERROR))
        )
    }

    fn is_of_login(&self) -> bool {
        matches!(self, Failure::Open(OpenError::Encrypt { .. } | OpenError::Login { .. }))
    }

    /// Returns whether the node runs, and does not accept this one.
    fn is_rejection(&self) -> bool {
        self.is_denial() || self.is_of_login() || matches!(self, Failure::OtherCluster)
    }

    /// Returns whether the connection was refused.
    fn is_refused(&self) -> bool {
        matches!(self, Failure::Open(OpenError::Connect { error, .. }) if error.kind() == io::ErrorKind::ConnectionRefused)
    }

    /// Returns whether the node knows no version of the request that could carry it.
    fn is_unsupported(&self) -> bool {
        matches!(self, Failure::Call(CallError::Unsupported { .. } | CallError::Encode(_)))
    }
}

impl Network {
    /// `identity` is how this node presents itself to the others.
    pub(crate) fn new(
        host: &Host,
        (edge, identity): (Edge, Identity),
        timeout: Duration,
        control: &Arc<Control>,
    ) -> Network {
        let (control, lines) = (control.clone(), Mutex::default());
        Network(Arc::new(Shared { host: host.clone(), edge, identity, timeout, control, lines }))
    }
}

impl Peers for Network {
    fn send(&self, to: Destination, request: Request, call: Call) {
        let shared = self.0.clone();
        let exchange = async move {
            match shared.exchange(&to, &request).await {
                Ok(reply) => {
                    shared.reached(&to);
                    call.answered(reply);
                }
                Err(failure) => {
                    shared.failed(&to, &failure);
                    if failure.is_refused() {
                        shared.control.has_disconnected(to.id);
                        call.refused();
                    } else if failure.is_rejection() {
                        // Raft sends the node no further request until `call` is dropped.
                        shared.host.sleep(shared.next_pause(to.id)).await;
                    }
                }
            }
        };
        self.0.host.tasks.spawn_control("raft request", Box::pin(exchange));
    }
}

impl Shared {
    async fn exchange(&self, to: &Destination, request: &Request) -> Result<Reply, Failure> {
        let own = to.endpoints.iter().find(|endpoint| endpoint.listener == self.edge.listener);
        let endpoint = own.or(to.endpoints.first()).ok_or(Failure::NoAddress)?;
        let deadline = self.host.clock.monotonic() + self.timeout;
        let address = (endpoint.host.as_str(), endpoint.port);
        let connection = match self.take(to.id, address) {
            Some(connection) => connection,
            None => Connection::open(&self.host, address, &self.identity, deadline).await?,
        };
        let outcome = self.ask(&connection, request, deadline).await;
        let is_usable = match &outcome {
            Err(Failure::Open(_) | Failure::Call(CallError::TimedOut { .. } | CallError::Broken { .. })) => false,
            Ok(_) | Err(_) => true,
        };
        if is_usable {
            self.keep(to.id, connection);
        }
        match (outcome, request) {
            // A node without KIP-996 gets a regular vote request instead. A node without KIP-853 needs no voter update.
            (Err(failure), Request::Vote { epoch, pre_vote: true, .. }) if failure.is_unsupported() => {
                Ok(unsupported(*epoch, Body::Vote { granted: false }))
            }
            (Err(failure), Request::UpdateVoter { epoch, .. }) if failure.is_unsupported() => {
                Ok(unsupported(*epoch, Body::UpdateVoter))
            }
            (Err(Failure::Unheard(Unheard::Code(ErrorCode::INCONSISTENT_CLUSTER_ID))), _) => Err(Failure::OtherCluster),
            (outcome, _) => outcome,
        }
    }

    async fn ask(&self, connection: &Connection, request: &Request, deadline: Monotonic) -> Result<Reply, Failure> {
        let edge = &self.edge;
        let answer = match request {
            Request::Vote { candidate, epoch, voter, last, pre_vote } => {
                let ballot =
                    Ballot { candidate: *candidate, epoch: *epoch, voter: *voter, last: *last, pre_vote: *pre_vote };
                let reply = self.call(connection, &vote::ask(edge, ballot), deadline).await?;
                vote::heard(edge, &reply.body()?)?
            }
            Request::BeginEpoch { leader, epoch, voter, endpoints } => {
                let request = begin_quorum_epoch::ask(edge, (*leader, *epoch), *voter, endpoints);
                let reply = self.call(connection, &request, deadline).await?;
                begin_quorum_epoch::heard(edge, &reply.body()?)?
            }
            Request::EndEpoch { leader, epoch, successors, endpoints } => {
                let request = end_quorum_epoch::ask(edge, (*leader, *epoch), successors, endpoints);
                let reply = self.call(connection, &request, deadline).await?;
                end_quorum_epoch::heard(edge, &reply.body()?)?
            }
            Request::Fetch { replica, epoch, from, high_watermark, max_wait, bytes_max } => {
                let place = fetch::Place {
                    replica: *replica,
                    epoch: *epoch,
                    from: *from,
                    high_watermark: *high_watermark,
                    max_wait: *max_wait,
                    bytes_max: *bytes_max,
                };
                let reply = self.call(connection, &fetch::ask(edge, place), deadline).await?;
                return Ok(fetch::heard(edge, from.offset, &reply.body()?, reply.frame())?);
            }
            Request::FetchSnapshot { replica, epoch, snapshot, position, bytes_max } => {
                let piece = fetch_snapshot::Piece {
                    replica: *replica,
                    epoch: *epoch,
                    snapshot: *snapshot,
                    position: *position,
                    bytes_max: *bytes_max,
                };
                let reply = self.call(connection, &fetch_snapshot::ask(edge, piece), deadline).await?;
                return Ok(fetch_snapshot::heard(edge, &reply.body()?, reply.frame())?);
            }
            Request::UpdateVoter { epoch, voter } => {
                let reply = self.call(connection, &update_raft_voter::ask(edge, *epoch, voter), deadline).await?;
                update_raft_voter::heard(edge, &reply.body()?)?
            }
        };
        Ok(Reply { answer, bytes: Bytes::new() })
    }

    /// Sends a request, and counts it and its response.
    async fn call<R: ottla_messages::api::Request>(
        &self,
        connection: &Connection,
        request: &R,
        deadline: Monotonic,
    ) -> Result<ottla_client::Reply<R::Api>, CallError> {
        let meters = &self.control.meters;
        meters.requests.add(1);
        let reply = connection.call(request, None, deadline).await?;
        meters.responses.add(1);
        meters.response_bytes.add(reply.frame().len() as u64);
        // The connection does not reveal the size, and these requests are small and rare.
        let mut body = Encoder::with_buffer(Vec::new());
        if request.encode(&mut body, reply.version()).is_ok() {
            meters.request_bytes.add(body.total() as u64);
        }
        Ok(reply)
    }

    /// Returns a connection that is open and leads to `address`; others to the node are closed.
    fn take(&self, node: BrokerId, address: (&str, u16)) -> Option<Connection> {
        let peer = format!("{}:{}", address.0, address.1);
        let mut lines = self.lines.lock();
        let idle = &mut lines.get_mut(&node)?.idle;
        while let Some(connection) = idle.pop() {
            if connection.peer() == peer && connection.is_open() {
                return Some(connection);
            }
        }
        None
    }

    fn keep(&self, node: BrokerId, connection: Connection) {
        let idle = &mut self.state(node).idle;
        if idle.len() < IDLE_MAX {
            idle.push(connection);
        }
    }

    fn reached(&self, to: &Destination) {
        self.control.membership.set_astray(false);
        let mut line = self.state(to.id);
        (line.failing, line.is_foreign) = (None, false);
        line.is_denied = false;
        line.rejections = 0;
        if std::mem::take(&mut line.is_told) {
            tracing::info!("controller {} can be reached again", name(to));
        }
    }

    fn failed(&self, to: &Destination, failure: &Failure) {
        let now = self.host.clock.monotonic();
        let is_foreign = matches!(failure, Failure::OtherCluster);
        if is_foreign {
            self.control.membership.set_astray(true);
        }
        let mut lines = self.lines.lock();
        // All controllers return the same error, and one may be known both by its id and by its address. So one log line is enough.
        let has_same_cause = |line: &Line| (is_foreign && line.is_foreign) || (failure.is_denial() && line.is_denied);
        let is_known = lines.values().any(has_same_cause);
        let line = lines.entry(to.id).or_default();
        let since = *line.failing.get_or_insert(now);
        // A node that was down at first and refuses this one now needs another remedy.
        if failure.is_denial() && !line.is_denied {
            line.is_told = false;
        }
        let is_lasting = is_foreign || now.since(since) >= PATIENCE;
        // When a whole cluster stops, the last nodes miss the first ones. A hand-over that fails has its own warning.
        if line.is_told || is_known || !is_lasting || self.control.membership.is_leaving() {
            return;
        }
        (line.is_told, line.is_foreign) = (true, is_foreign);
        line.is_denied = failure.is_denial();
        drop(lines);
        let name = name(to);
        if is_foreign {
            let own = &self.edge.cluster_id;
            tracing::warn!(
                "controller {name} belongs to another cluster than this node, whose meta.properties has cluster.id={own}: \
                 correct controller.quorum.voters or controller.quorum.bootstrap.servers, or use a directory of that cluster"
            );
        } else if failure.is_denial() {
            tracing::warn!(
                "controller {name} refuses this node in the metadata quorum: {failure}. With an authorizer, a controller admits \
                 only super users until the quorum has loaded the ACLs: {}",
                self.control.outgoing().refusals(Toward::Controllers).remedy()
            );
        } else {
            let remedy = if failure.is_of_login() {
                "compare the ssl.* and sasl.* settings of both nodes for the controllers' listener"
            } else {
                "start it, or correct its address if it listens elsewhere"
            };
            let text = format!("controller {name} cannot be reached for the metadata quorum: {failure}; {remedy}");
            if failure.is_refused() {
                tracing::warn!(target: ABSENCE_LOGGER, "{text}");
            } else {
                tracing::warn!("{text}");
            }
        }
    }

    /// Counts a rejection, and returns the pause after it. That ends before raft gives the request up.
    fn next_pause(&self, node: BrokerId) -> Duration {
        let mut line = self.state(node);
        line.rejections = line.rejections.saturating_add(1);
        REJECTED_PAUSE.after(line.rejections).min(self.timeout / 2)
    }

    fn state(&self, node: BrokerId) -> MappedMutexGuard<'_, Line> {
        MutexGuard::map(self.lines.lock(), |lines| lines.entry(node).or_default())
    }
}

/// Builds the reply of a node that does not support the request's version.
fn unsupported(epoch: LeaderEpoch, body: Body) -> Reply {
    let refusal = Some(Refusal::UnsupportedVersion);
    Reply { answer: Answer { refusal, epoch, leader: None, endpoints: Vec::new(), body }, bytes: Bytes::new() }
}

/// Formats a node for the log. A bootstrap server has only an address and no known id.
fn name(to: &Destination) -> String {
    let address = to.endpoints.first().map(|endpoint| format!("{}:{}", endpoint.host, endpoint.port));
    match (address, to.id.0 >= 0) {
        (Some(address), true) => format!("{} ({address})", to.id),
        (Some(address), false) => address,
        (None, _) => to.id.to_string(),
    }
}
