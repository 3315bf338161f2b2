//! Channel to the active controller: over a connection for another node, or in process for this node.

use super::control::Control;
use crate::peers::outgoing::Toward;
use bytes::Bytes;
use futures_util::future::join_all;
use ottla_client::{CallError, Connection, Identity, Reply, Security};
use ottla_host::{Backoff, BoxFuture, Host, Monotonic};
use ottla_messages::api::{Api, ApiKey, Request, VersionRange};
use ottla_messages::frame::Head;
use ottla_metadata::BrokerConfig;
use ottla_raft::Quorum;
use ottla_wire::frame::PREFIX;
use ottla_wire::ids::BrokerId;
use ottla_wire::{ApiVersion, EncodeError, Encoder, ErrorCode};
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Maximum time that a connection may take to open (`socket.connection.setup.timeout.ms` of Kafka's clients).
const CONNECT_MAX: Duration = Duration::from_secs(10);
/// Time after which a voter that accepts no connection counts as down.
const PROBE_MAX: Duration = Duration::from_secs(1);
/// Time that a former controller gets to respond to requests already sent.
const PARTING_MAX: Duration = Duration::from_secs(1);
/// Initial and maximum backoff before a request is sent again. A new leader ends the pause.
const PAUSE: Backoff = Backoff::up_to(Duration::from_millis(20), Duration::from_secs(1));

/// Serves requests to the controller of this process as its listener does.
pub(crate) trait Handlers: Send + Sync {
    /// Serves a frame without its length prefix, and returns one without. None if the connection would be closed.
    fn serve(&self, frame: Bytes) -> BoxFuture<'static, Option<Bytes>>;
}

/// Why a request to the active controller has no response.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum NoAnswer {
    /// The deadline passed. A controller may have carried out the request.
    #[error("no active controller answered in time: {last}")]
    TimedOut {
        /// Outcome of the last attempt.
        last: String,
    },
    /// The active controller does not serve the API in a version known here.
    #[error("the active controller does not serve {0} in a version known here")]
    Unsupported(ApiKey),
    /// The request cannot be expressed in the version that the active controller serves.
    #[error("a request to the active controller cannot be written: {0}")]
    Encode(#[from] EncodeError),
}

/// A channel to the active controller. Responses on one channel arrive in order, so urgent requests need a separate
/// channel.
pub(crate) struct ActiveController {
    way: Arc<Way>,
    identity: Identity,
    /// Held while a connection is opened, so that others wait for it.
    opening: tokio::sync::Mutex<()>,
    /// Lock order: after `opening`, before the connection's locks.
    line: Mutex<Option<Line>>,
}

/// State shared by all channels of a node.
struct Way {
    host: Host,
    node: BrokerId,
    /// How the connections are secured.
    security: Security,
    /// Name of the listener at which controllers are reached.
    listener: String,
    control: Arc<Control>,
    handlers: OnceLock<Arc<dyn Handlers>>,
}

/// A connection and its target node.
#[derive(Clone)]
struct Line {
    leader: BrokerId,
    connection: Arc<Connection>,
}

/// Outcome of one attempt.
enum Attempt<A> {
    Answered(Reply<A>),
    Again(String),
    Never(NoAnswer),
}

impl ActiveController {
    /// Returns a channel of this node. `purpose` is a part of the `client.id` that controllers see.
    pub(crate) fn new(host: Host, config: &BrokerConfig, control: Arc<Control>, purpose: &str) -> ActiveController {
        let listener = config.quorum.listener.clone();
        let Identity { security, .. } = control.outgoing().identity(Toward::Controllers, "");
        let way = Way { host, node: config.node_id, security, listener, control, handlers: OnceLock::new() };
        ActiveController::on(Arc::new(way), purpose)
    }

    /// Returns a further channel, with a connection of its own.
    pub(crate) fn another(&self, purpose: &str) -> ActiveController {
        ActiveController::on(self.way.clone(), purpose)
    }

    fn on(way: Arc<Way>, purpose: &str) -> ActiveController {
        let identity = Identity::new(format!("{}-{purpose}", way.node.0)).secured(way.security.clone());
        ActiveController { way, identity, opening: tokio::sync::Mutex::default(), line: Mutex::default() }
    }

    /// Sets the handlers used while this node is the active controller. Call it once for all channels of the node.
    pub(crate) fn serve_here_with(&self, handlers: Arc<dyn Handlers>) {
        let first = self.way.handlers.set(handlers).is_ok();
        debug_assert!(first, "a node has one controller");
    }

    /// Returns whether this node is the active controller.
    pub(crate) fn is_here(&self) -> bool {
        self.way.control.leader() == Some(self.way.node)
    }

    /// Returns whether more than half of the voters accept connections, so that they can elect a controller.
    pub(crate) async fn reaches_majority(&self) -> bool {
        let voters = self.way.quorum().map(|quorum| quorum.status()).unwrap_or_default().voters;
        let reached = join_all(voters.ids().map(|voter| self.way.reaches(voter))).await;
        2 * reached.iter().filter(|is_reached| **is_reached).count() > reached.len()
    }

    /// Returns the versions of an API that the active controller serves too. None if that is not known: it is this
    /// node, or there is no connection yet.
    pub(crate) fn versions(&self, key: ApiKey) -> Option<Option<VersionRange>> {
        let line = self.line.lock();
        line.as_ref().filter(|_| !self.is_here()).map(|line| line.connection.versions(key))
    }

    /// Sends a request to the active controller, and retries after NOT_CONTROLLER or a broken connection.
    ///
    /// A request may therefore be executed twice. It must be idempotent, which Kafka's requests achieve through epochs
    /// and ids.
    pub(crate) async fn call<R: Request + Sync>(
        &self,
        request: &R,
        deadline: Monotonic,
    ) -> Result<Reply<R::Api>, NoAnswer> {
        let last = Mutex::new("no controller is known".to_owned());
        tokio::select! {
            biased;
            answer = self.until_answered(request, deadline, &last) => answer,
            () = self.way.host.tasks.sleep_until(deadline) => {
                // The peer machine may be down. Other requests in flight still get their responses on the old
                // connection.
                *self.line.lock() = None;
                Err(NoAnswer::TimedOut { last: last.lock().clone() })
            }
        }
    }

    async fn until_answered<R: Request + Sync>(
        &self,
        request: &R,
        deadline: Monotonic,
        last: &Mutex<String>,
    ) -> Result<Reply<R::Api>, NoAnswer> {
        let mut pauses = PAUSE.pauses();
        loop {
            let leader = self.way.control.leader();
            let attempt = match leader {
                None => Attempt::Again("the quorum has no leader".to_owned()),
                Some(leader) if leader == self.way.node => self.ask_here(request).await,
                Some(leader) => self.ask(leader, request, deadline).await,
            };
            match attempt {
                Attempt::Answered(reply) => return Ok(reply),
                Attempt::Never(why) => return Err(why),
                Attempt::Again(why) => *last.lock() = why,
            }
            let pause = pauses.next_pause();
            let jitter = self.way.host.chance.below("controller retry", pause.as_nanos() as u64 / 2);
            let until = self.way.host.clock.monotonic() + pause + Duration::from_nanos(jitter);
            tokio::select! {
                biased;
                () = self.way.control.until_led_by_another(leader) => pauses = PAUSE.pauses(),
                () = self.way.host.tasks.sleep_until(until) => {}
            }
        }
    }

    /// Sends the request to the controller in this process.
    async fn ask_here<R: Request>(&self, request: &R) -> Attempt<R::Api> {
        let api = <R::Api as Api>::KEY;
        let Some(handlers) = self.way.handlers.get() else {
            return Attempt::Again("the controller of this node is not ready".to_owned());
        };
        let version = ApiVersion(api.info().versions.max);
        let client_id = Some(self.identity.client_id.as_str().into());
        let mut out = Encoder::new();
        let head = Head { api, version, correlation_id: 0, client_id };
        if let Err(error) = head.write(&mut out, |out, version| request.encode(out, version)) {
            return Attempt::Never(error.into());
        }
        let frame = Bytes::from(out.into_parts().0).slice(PREFIX..);
        match handlers.serve(frame).await {
            Some(frame) => judged(Reply::new(version, frame)),
            None => Attempt::Again(format!("the controller of this node does not take {api}")),
        }
    }

    /// Sends the request to another node. A controller that has lost leadership gets a short time to respond.
    async fn ask<R: Request>(&self, leader: BrokerId, request: &R, deadline: Monotonic) -> Attempt<R::Api> {
        // A frozen controller accepts the connection but never completes the handshake.
        let opened = tokio::select! {
            biased;
            opened = self.connection(leader) => opened,
            () = self.way.control.until_led_by_another(Some(leader)) => Err("the controller has changed".to_owned()),
        };
        let connection = match opened {
            Ok(connection) => connection,
            Err(why) => return Attempt::Again(why),
        };
        let replaced = async {
            self.way.control.until_led_by_another(Some(leader)).await;
            let now = self.way.host.clock.monotonic();
            self.way.host.tasks.sleep_until(now + PARTING_MAX).await;
        };
        let answer = tokio::select! {
            biased;
            answer = connection.call(request, None, deadline) => answer,
            () = replaced => return Attempt::Again(format!("{} is not the controller any more", connection.peer())),
        };
        match answer {
            Ok(reply) => {
                if reply.body().is_ok_and(|body| R::Api::has_error(&body, ErrorCode::CLUSTER_AUTHORIZATION_FAILED)) {
                    let refusals = self.way.control.outgoing().refusals(Toward::Controllers);
                    refusals.warn(self.way.host.clock.monotonic(), leader, R::Api::KEY.info().name);
                }
                judged(reply)
            }
            Err(CallError::Unsupported { api, .. }) => Attempt::Never(NoAnswer::Unsupported(api)),
            Err(CallError::Encode(error)) => Attempt::Never(error.into()),
            Err(error @ (CallError::Broken { .. } | CallError::Full { .. } | CallError::TimedOut { .. })) => {
                Attempt::Again(error.to_string())
            }
        }
    }

    /// Returns the connection to the leader, opened if there is none.
    async fn connection(&self, leader: BrokerId) -> Result<Arc<Connection>, String> {
        let _turn = self.opening.lock().await;
        let line = self.line.lock().clone();
        if let Some(line) = line.filter(|line| line.leader == leader && line.connection.is_open()) {
            return Ok(line.connection);
        }
        *self.line.lock() = None;
        let (host, port) = self.way.address(leader).ok_or("the address of the controller is not known")?;
        let deadline = self.way.host.clock.monotonic() + CONNECT_MAX;
        let opened = Connection::open(&self.way.host, (&host, port), &self.identity, deadline).await;
        let connection = Arc::new(opened.map_err(|error| error.to_string())?);
        *self.line.lock() = Some(Line { leader, connection: connection.clone() });
        Ok(connection)
    }
}

/// Accepts a response unless it contains NOT_CONTROLLER.
fn judged<A: Api>(reply: Reply<A>) -> Attempt<A> {
    match reply.body().map(|body| A::has_error(&body, ErrorCode::NOT_CONTROLLER)) {
        Ok(true) => Attempt::Again("the node asked is not the controller".to_owned()),
        // The caller gets any decode error when it reads the body.
        Ok(false) | Err(_) => Attempt::Answered(reply),
    }
}

impl Way {
    fn quorum(&self) -> Option<&Quorum> {
        self.control.quorum()
    }

    async fn reaches(&self, voter: BrokerId) -> bool {
        let Some((host, port)) = self.address(voter) else { return false };
        tokio::select! {
            biased;
            stream = self.host.net.connect(&host, port) => stream.is_ok(),
            () = self.host.tasks.sleep_until(self.host.clock.monotonic() + PROBE_MAX) => false,
        }
    }

    /// Returns the controller address of a voter.
    fn address(&self, leader: BrokerId) -> Option<(String, u16)> {
        let status = self.quorum()?.status();
        let endpoints = &status.voters.get(leader)?.endpoints;
        let named = endpoints.iter().find(|endpoint| endpoint.listener.eq_ignore_ascii_case(&self.listener));
        let endpoint = named.or(endpoints.first())?;
        Some((endpoint.host.clone(), endpoint.port))
    }
}

#[cfg(test)]
mod tests {
    use super::{ActiveController, Control, NoAnswer};
    use ottla_host::properties;
    use ottla_messages::broker_heartbeat::BrokerHeartbeatRequest;
    use ottla_metadata::BrokerConfig;
    use ottla_raft::state::event::Leadership;
    use ottla_sim::Sim;
    use ottla_wire::ids::{BrokerId, LeaderEpoch};
    use std::sync::Arc;
    use std::time::Duration;

    const SETTINGS: &str =
        "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=2@b:9093\ncontroller.listener.names=CONTROLLER";

    #[test]
    fn call_yields_while_a_leader_is_published_that_the_quorum_does_not_know() {
        Sim::run(1, async |sim: Sim| {
            let host = sim.node("a").host();
            let config = BrokerConfig::parse(&properties::parse(SETTINGS).unwrap()).unwrap();
            let control = Arc::new(Control::new(host.clone(), &config));
            let (_, ended) =
                tokio::sync::watch::channel(Leadership { epoch: LeaderEpoch(1), leader: Some(BrokerId(2)) });
            control.clone().watch_leadership(ended).await;
            let channel = ActiveController::new(host, &config, control, "test");
            let answer = channel.call(&BrokerHeartbeatRequest::default(), sim.now() + Duration::from_secs(5)).await;
            assert!(matches!(answer, Err(NoAnswer::TimedOut { .. })));
        });
    }
}
