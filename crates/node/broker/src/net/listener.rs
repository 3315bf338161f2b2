//! A listening socket that accepts connections within the limits.

use crate::api::session::{ClientSession, ListenerKind};
use crate::net::authenticate::{Entry, before_requests};
use crate::net::connection::Connection;
use crate::net::end::End;
use crate::net::guests::Guests;
use crate::net::limits::{Permit, Refused, Share};
use crate::net::server::Server;
use crate::security::authentication::{Demand, Identity, Login};
use bytes::BytesMut;
use ottla_host::net::{Listener, Stream};
use ottla_host::reserves::{Rank, Seat};
use ottla_host::tasks::WorkAccount;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::task::ready;
use std::time::Duration;

/// Backoff after `accept` fails for lack of file descriptors or memory.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Maximum time that a TLS handshake may take.
const HANDSHAKE_MAX: Duration = Duration::from_secs(30);

/// A listener of a broker.
#[derive(Clone)]
pub(crate) struct Endpoint {
    /// Name, as `listeners` has it.
    pub(crate) name: Arc<str>,
    pub(crate) kind: ListenerKind,
    pub(crate) share: Share,
    pub(crate) demand: Demand,
}

/// Accepts connections until the broker stops.
pub(crate) async fn accept_all(server: Arc<Server>, endpoint: Endpoint, mut socket: Box<dyn Listener>) {
    let stop = server.stop.clone();
    let stop = stop.notified();
    tokio::pin!(stop);
    stop.as_mut().enable();
    let mut guests = Guests::default();
    while !server.is_stopping() {
        let accepted = tokio::select! {
            biased;
            () = &mut stop => return,
            accepted = poll_fn(|task| socket.poll_accept(task)) => accepted,
        };
        match accepted {
            Ok(stream) => start(&server, &endpoint, stream, &mut guests).await,
            Err(error) => {
                tracing::warn!(listener = %endpoint.name, %error, "cannot take a connection");
                pause(&server, ACCEPT_PAUSE).await;
            }
        }
    }
}

async fn start(server: &Arc<Server>, endpoint: &Endpoint, stream: Box<dyn Stream>, guests: &mut Guests) {
    let highest = match endpoint.share {
        Share::Clients => Rank::Guest,
        Share::Brokers | Share::Controllers => Rank::Node,
    };
    let Some(seat) = server.host.reserves.seat(highest, server.host.clock.monotonic()) else { return };
    let wait = server.limits.creation_pause(&endpoint.name, endpoint.share, server.host.clock.monotonic());
    if !wait.is_zero() {
        pause(server, wait).await;
    }
    if let Some(wait) =
        stream.peer_addr().ok().and_then(|address| server.cx.access.quotas.hold_connection(address.ip()))
    {
        server.run(endpoint.kind, Arc::default(), close_after(server.clone(), wait, stream, seat));
        return;
    }
    if let Err(error) = try_start(server, endpoint, stream, seat, guests).await {
        tracing::debug!(listener = %endpoint.name, %error, "a connection was gone before it was served");
    }
}

/// Delays closing a connection from an address over its rate limit, so that the client does not reconnect immediately.
async fn close_after(server: Arc<Server>, wait: Duration, stream: Box<dyn Stream>, _seat: Seat) {
    tokio::select! {
        biased;
        () = server.stop.notified() => {}
        () = pause(&server, wait) => {}
    }
    drop(stream);
}

/// Waits until the connection may be served; None if it must not be. Like Kafka's acceptor, the listener takes no further
/// connection meanwhile: they wait in the kernel's backlog.
async fn permitted(server: &Arc<Server>, endpoint: &Endpoint, address: SocketAddr) -> Option<Permit> {
    let mut has_waited = false;
    loop {
        let closed = server.limits.closed();
        let stopped = server.stop.notified();
        tokio::pin!(closed, stopped);
        closed.as_mut().enable();
        stopped.as_mut().enable();
        if server.is_stopping() {
            return None;
        }
        match server.limits.open(address.ip(), (&endpoint.name, endpoint.share)) {
            Ok(permit) => return Some(permit),
            Err(refused @ Refused::PerIp(_)) => {
                tracing::warn!(listener = %endpoint.name, %address, %refused, "connection refused");
                return None;
            }
            Err(refused @ (Refused::Total(_) | Refused::OfListener(_))) => {
                if !std::mem::replace(&mut has_waited, true) {
                    tracing::warn!(listener = %endpoint.name, %refused, "new connections wait until others end");
                }
            }
        }
        tokio::select! {
            biased;
            () = stopped => {}
            () = closed => {}
        }
    }
}

async fn try_start(
    server: &Arc<Server>,
    endpoint: &Endpoint,
    stream: Box<dyn Stream>,
    seat: Seat,
    guests: &mut Guests,
) -> io::Result<()> {
    let address = stream.peer_addr()?;
    let Some(permit) = permitted(server, endpoint, address).await else { return Ok(()) };
    server.meters.created.add(1);
    let ends = (address, stream.local_addr()?);
    let arrival = Arrival { server: server.clone(), endpoint: endpoint.clone(), ends, account: Arc::default() };
    let visit = seat.is_guest().then(|| guests.welcome(&server.host));
    let server = server.clone();
    server.clone().run(endpoint.kind, arrival.account.clone(), async move {
        let _permit = permit;
        let _seat = seat;
        if let Some(visit) = visit {
            let served = Box::pin(visit.serve(&server.host, Box::pin(arrival.admit(stream)))).await;
            return served.unwrap_or_else(|end| server.log_end(&end, address));
        }
        match arrival.admit(stream).await {
            Ok(connection) => connection.await,
            Err(end) => server.log_end(&end, address),
        }
    });
    Ok(())
}

/// A newly accepted connection, before TLS and authentication.
struct Arrival {
    server: Arc<Server>,
    endpoint: Endpoint,
    /// Peer address and local address.
    ends: (SocketAddr, SocketAddr),
    account: Arc<WorkAccount>,
}

impl Arrival {
    /// Authenticates the client if the listener requires it.
    async fn admit(self, stream: Box<dyn Stream>) -> Result<Connection, End> {
        let (mut stream, certified) = self.encrypt(stream).await?;
        let Some(sasl) = &self.endpoint.demand.sasl else {
            let peer = Arc::new(self.session(certified));
            peer.audit_login();
            return Ok(Connection::new(self.server, stream, peer, BytesMut::new(), self.account));
        };
        let login = Arc::new(Login::new(sasl.clone()));
        let session = Arc::new(self.session(Identity::ANONYMOUS).by_login(login.clone()));
        let before_login = session.presence.clone();
        let entry = Entry { server: &self.server, stream: &mut *stream, session, received: BytesMut::new() };
        let received = entry.log_in(&login).await?;
        let identity = login.identity().ok_or(End::Closed)?;
        let peer = Arc::new(self.session(identity).by_login(login));
        peer.audit_login();
        peer.presence.set_software(before_login.software());
        Ok(Connection::new(self.server, stream, peer, received, self.account))
    }

    /// Performs the TLS handshake if the listener requires it. Returns the identity from the client's certificate.
    async fn encrypt(&self, stream: Box<dyn Stream>) -> Result<(Box<dyn Stream>, Identity), End> {
        let Demand { tls, sasl } = &self.endpoint.demand;
        let Some(tls) = tls else { return Ok((stream, Identity::ANONYMOUS)) };
        let mut steps = pin!(tls.accept(&self.server.host, stream));
        let handshake = poll_fn(|task| {
            ready!(self.server.host.tasks.poll_heavy(task));
            steps.as_mut().poll(task).map_err(End::of_handshake)
        });
        let stream = before_requests(&self.server, Some(HANDSHAKE_MAX), handshake).await;
        self.server.cx.partitions.clients.note_handshake(self.ends.0.ip(), self.account.take_worked());
        let stream = stream?;
        // With SASL, the principal comes from the login and not from the certificate.
        let is_named = sasl.is_none();
        let identity = if is_named { tls.identity(&stream) } else { Ok(Identity::ANONYMOUS) };
        Ok((Box::new(stream), identity.map_err(|reason| End::of_login(None, reason))?))
    }

    fn session(&self, identity: Identity) -> ClientSession {
        let Endpoint { name, kind, .. } = &self.endpoint;
        let session = ClientSession::new(self.server.cx.clone(), identity, self.ends, *kind, name.clone());
        session.presence.set_account(self.account.clone());
        session
    }
}

async fn pause(server: &Server, time: Duration) {
    let deadline = server.host.clock.monotonic() + time;
    server.host.tasks.sleep_until(deadline).await;
}
