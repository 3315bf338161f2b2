//! A connection to one broker or controller: versions are negotiated, requests are pipelined.
//!
//! A connection has no task of its own. Whoever waits for an answer reads the socket, and hands the answers of others on.

pub mod audit;
mod bell;
mod encrypt;
mod era;
mod error;
mod inflight;
mod layouts;
mod login;
mod negotiate;
mod security;
mod socket;
mod traffic;

use bell::Bell;
use bytes::Bytes;
use era::During;
pub(crate) use era::Era;
pub use error::{Broken, CallError, OpenError};
use inflight::Inflight;
pub(crate) use layouts::{Layouts, Since};
use negotiate::{Step, Versions};
use ottla_host::{BoxFuture, Host, Monotonic};
use ottla_messages::api::{Api, ApiKey, Request, VersionRange};
use ottla_messages::frame::{Head, read_response, renumber};
use ottla_wire::{ApiVersion, DecodeError, EncodeError, Encoder};
use parking_lot::Mutex;
pub(crate) use security::TokenCallback;
pub use security::{BearerToken, Lookup, Security, SecurityError};
use socket::Socket;
use std::marker::PhantomData;
use std::ops::Deref;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;
pub use traffic::BrokerStatistics;
pub(crate) use traffic::TrafficCounters;

/// Kafka's `socket.request.max.bytes`, which answers keep to as well.
const ANSWER_BYTES_MAX: usize = 100 << 20;

/// Part of a login's time after which no request is begun any more: those on their way have the rest.
const LIFETIME_USED: f64 = 0.8;
/// Room that the frame of a request begins with. Most requests fit, so their memory does not grow step by step.
const FRAME_BYTES: usize = 256;

/// How a client presents itself, and what it accepts.
#[derive(Clone, Debug)]
pub struct Identity {
    /// Name in the header of each request (`client.id`).
    pub client_id: String,
    /// Largest answer that is read, in bytes.
    pub answer_bytes_max: usize,
    /// How its connections are secured.
    pub security: Security,
}

impl Identity {
    /// A client with this `client.id`.
    #[must_use]
    pub fn new(client_id: impl Into<String>) -> Identity {
        Identity { client_id: client_id.into(), answer_bytes_max: ANSWER_BYTES_MAX, security: Security::default() }
    }

    /// The client as one whose connections are secured in this way.
    #[must_use]
    pub fn secured(self, security: Security) -> Identity {
        Identity { security, ..self }
    }
}

/// An open connection. Dropping it closes the socket.
pub struct Connection {
    host: Host,
    peer: Arc<str>,
    client_id: String,
    versions: Versions,
    /// When another login would be due: a connection in its place is opened before.
    expires: Option<Monotonic>,
    /// The era that it belongs to, if it ends with others.
    during: Option<During>,
    /// The statistics of the client that it belongs to.
    traffic: Option<Arc<TrafficCounters>>,
    bell: Arc<Bell>,
    /// Rings the bell.
    waker: Waker,
    /// Lock order: before that of the bell.
    socket: Mutex<Socket>,
}

impl Connection {
    /// Connects to a host name or address, encrypts the connection, negotiates versions, and logs in, as `identity` demands.
    /// `deadline` bounds all of it.
    pub async fn open(
        host: &Host,
        address: (&str, u16),
        identity: &Identity,
        deadline: Monotonic,
    ) -> Result<Connection, OpenError> {
        let peer: Arc<str> = format!("{}:{}", address.0, address.1).into();
        let mut late = host.tasks.sleep_until(deadline);
        let mut connecting = host.net.connect(address.0, address.1);
        let connected = std::future::poll_fn(|cx| match connecting.as_mut().poll(cx) {
            Poll::Ready(connected) => Poll::Ready(Some(connected)),
            Poll::Pending => late.as_mut().poll(cx).map(|()| None),
        });
        let stream = match connected.await {
            Some(Ok(stream)) => stream,
            Some(Err(error)) => return Err(OpenError::Connect { peer, error }),
            None => return Err(OpenError::TimedOut { peer }),
        };
        let stream = match &identity.security.tls {
            Some(tls) => encrypt::encrypt(host, tls, stream, address, deadline).await?,
            None => stream,
        };
        let bell = Arc::new(Bell::default());
        let mut connection = Connection {
            host: host.clone(),
            peer,
            client_id: identity.client_id.clone(),
            versions: Versions::default(),
            expires: None,
            during: None,
            traffic: None,
            waker: Waker::from(bell.clone()),
            bell,
            socket: Mutex::new(Socket::new(stream, identity.answer_bytes_max)),
        };
        connection.versions = connection.negotiate(deadline).await?;
        if let Some(login) = &identity.security.login {
            let lifetime = connection.log_in(login, address.0, deadline).await?;
            connection.expires = lifetime.map(|lifetime| host.clock.monotonic() + lifetime.mul_f64(LIFETIME_USED));
        }
        Ok(connection)
    }

    async fn negotiate(&self, deadline: Monotonic) -> Result<Versions, OpenError> {
        let peer = self.peer.clone();
        let mut asked = negotiate::first();
        loop {
            let request = negotiate::request();
            let content = Content { body: &|out, version| request.encode(out, version), regions: &[] };
            let answer = Exchange::begin(Holder::Borrowed(self), ApiKey::ApiVersions, asked, deadline, content);
            let frame = match answer.await {
                Ok(frame) => frame,
                Err(CallError::Broken { broken, .. }) => return Err(OpenError::Broken { peer, broken }),
                Err(_) => return Err(OpenError::TimedOut { peer }),
            };
            let step = read_response(&frame, ApiKey::ApiVersions, asked)
                .and_then(|(_, mut body)| negotiate::answered(asked, &mut body));
            match step {
                Ok(Step::Ask(version)) => asked = version,
                Ok(Step::Done(versions)) => return Ok(versions),
                Ok(Step::Refused(code)) => return Err(OpenError::Refused { peer, code }),
                Err(error) => return Err(OpenError::Unreadable { peer, error }),
            }
        }
    }

    /// The connection as one that ends with an era.
    pub(crate) fn of(self, during: During) -> Connection {
        Connection { during: Some(during), ..self }
    }

    /// Returns the connection as one that counts in a client's statistics.
    pub(crate) fn counted_in(self, traffic: Arc<TrafficCounters>) -> Connection {
        traffic.count_connect();
        Connection { traffic: Some(traffic), ..self }
    }

    /// Host and port of the peer.
    #[must_use]
    pub fn peer(&self) -> &str {
        &self.peer
    }

    /// Versions of an API that both sides know.
    #[must_use]
    pub fn versions(&self, key: ApiKey) -> Option<VersionRange> {
        self.versions.of(key)
    }

    /// Level of a feature of the cluster (KIP-584), 0 without it.
    #[must_use]
    pub fn feature(&self, name: &str) -> i16 {
        self.versions.feature(name)
    }

    /// Whether requests can be sent. Notices a peer that has closed the connection meanwhile.
    #[must_use]
    pub fn is_open(&self) -> bool {
        let has_expired = self.expires.is_some_and(|expires| self.host.clock.monotonic() >= expires);
        if has_expired || self.during.as_ref().is_some_and(During::is_over) {
            return false;
        }
        let mut socket = self.socket.lock();
        socket.check(&mut Context::from_waker(&self.waker), &self.bell);
        socket.broken.is_none()
    }

    /// Returns whether a request that was sent `time` ago or earlier has timed out, and nothing was answered since.
    /// The connection to a machine that is gone stays open for many minutes.
    #[must_use]
    pub fn has_been_silent_for(&self, time: Duration) -> bool {
        let since = self.socket.lock().inflight.silent_since;
        since.is_some_and(|since| since + time <= self.host.clock.monotonic())
    }

    /// Gives up a peer that has not answered in time. All requests on their way end with an error.
    pub(crate) fn give_up(&self) {
        self.socket.lock().end(Broken::Silent, &self.bell);
    }

    /// Sends a request in the newest version that both sides know and that is not above `at_most`.
    ///
    /// The request is encoded and takes its place in the order of requests at once; it leaves when the result is first
    /// polled. Requests are answered in order. Dropping the result gives up the answer, not the request.
    pub fn call<R: Request>(&self, request: &R, at_most: Option<ApiVersion>, deadline: Monotonic) -> Call<'_, R::Api> {
        self.call_unnamed(R::Api::KEY, &|out, version| request.encode(out, version), at_most, deadline).named()
    }

    /// Like [`Connection::call`], for callers that are compiled once for all APIs.
    pub(crate) fn call_unnamed(
        &self,
        api: ApiKey,
        body: Body<'_>,
        at_most: Option<ApiVersion>,
        deadline: Monotonic,
    ) -> Call<'_, Unnamed> {
        Call::begin(Holder::Borrowed(self), api, Content { body, regions: &[] }, at_most, deadline)
    }

    /// Like [`Connection::call`], for callers that keep the result for longer than a borrow. The ids of
    /// `Records::Elsewhere` in the request are indexes into `regions`.
    pub(crate) fn call_shared<R: Request>(
        self: &Arc<Self>,
        request: &R,
        regions: &[Bytes],
        at_most: Option<ApiVersion>,
        deadline: Monotonic,
    ) -> Call<'static, R::Api> {
        let content = Content { body: &|out, version| request.encode(out, version), regions };
        Call::begin(Holder::Shared(self.clone()), R::Api::KEY, content, at_most, deadline).named()
    }

    /// Sends a request that the peer does not answer. The result ends when the request has left.
    pub(crate) fn tell<R: Request>(
        self: &Arc<Self>,
        request: &R,
        regions: &[Bytes],
        at_most: Option<ApiVersion>,
    ) -> Result<Told, CallError> {
        let api = <R::Api as Api>::KEY;
        let unsupported = || CallError::Unsupported { peer: self.peer.clone(), api };
        let version = self.versions.newest(api, at_most).ok_or_else(unsupported)?;
        let frame = self.frame(api, version, &|out, version| request.encode(out, version))?;
        let id = self.queue(frame, regions, Inflight::skip)?;
        Ok(Told { connection: self.clone(), id })
    }

    /// Queues a request; returns its correlation id.
    fn send(&self, api: ApiKey, version: ApiVersion, content: Content<'_>) -> Result<i32, CallError> {
        let frame = self.frame(api, version, content.body)?;
        self.queue(frame, content.regions, Inflight::begin)
    }

    fn frame(&self, api: ApiKey, version: ApiVersion, body: Body<'_>) -> Result<Encoder, EncodeError> {
        let client_id = Some(self.client_id.as_str().into());
        let mut out = Encoder::with_buffer(Vec::with_capacity(FRAME_BYTES));
        Head { api, version, correlation_id: 0, client_id }.write(&mut out, body)?;
        Ok(out)
    }

    /// Gives a frame its correlation id, which `note` takes, and its place in the order of requests.
    fn queue(&self, frame: Encoder, regions: &[Bytes], note: fn(&mut Inflight)) -> Result<i32, CallError> {
        let (mut frame, cuts) = frame.into_parts();
        let mut socket = self.socket.lock();
        if let Some(broken) = socket.broken {
            return Err(CallError::Broken { peer: self.peer.clone(), broken });
        }
        if socket.inflight.is_full() {
            return Err(CallError::Full { peer: self.peer.clone() });
        }
        let id = socket.inflight.next_id();
        renumber(&mut frame, id);
        if let Some(traffic) = &self.traffic {
            traffic.count_request(frame.len() + regions.iter().map(Bytes::len).sum::<usize>());
        }
        socket.send(frame.into(), &cuts, regions);
        note(&mut socket.inflight);
        Ok(id)
    }
}

/// Writes the body of a request. It is no type parameter, so that the code which sends requests is compiled once.
type Body<'a> = &'a dyn Fn(&mut Encoder, ApiVersion) -> Result<(), EncodeError>;

/// The body of a request, and the record data that it refers to instead of containing it.
#[derive(Clone, Copy)]
struct Content<'a> {
    body: Body<'a>,
    regions: &'a [Bytes],
}

/// Stands for the API of a [`Call`] or a [`Reply`] in code that is compiled once for all APIs.
pub(crate) enum Unnamed {}

/// The connection of a request that waits.
enum Holder<'c> {
    Borrowed(&'c Connection),
    Shared(Arc<Connection>),
}

impl Deref for Holder<'_> {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        match self {
            Holder::Borrowed(connection) => connection,
            Holder::Shared(connection) => connection,
        }
    }
}

/// A request that waits for its answer.
#[must_use = "a request leaves when its answer is waited for"]
pub struct Call<'c, A> {
    exchange: Exchange<'c>,
    version: ApiVersion,
    api: PhantomData<fn() -> A>,
}

impl<'c> Call<'c, Unnamed> {
    fn begin(
        connection: Holder<'c>,
        api: ApiKey,
        content: Content<'_>,
        at_most: Option<ApiVersion>,
        deadline: Monotonic,
    ) -> Call<'c, Unnamed> {
        let Some(version) = connection.versions.newest(api, at_most) else {
            let error = CallError::Unsupported { peer: connection.peer.clone(), api };
            return Call { exchange: Exchange::Refused(Some(error)), version: ApiVersion(0), api: PhantomData };
        };
        Call { exchange: Exchange::begin(connection, api, version, deadline, content), version, api: PhantomData }
    }

    fn named<A: Api>(self) -> Call<'c, A> {
        Call { exchange: self.exchange, version: self.version, api: PhantomData }
    }
}

impl<A> Future for Call<'_, A> {
    type Output = Result<Reply<A>, CallError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let version = self.version;
        let answer = Pin::new(&mut self.exchange).poll(cx);
        answer.map_ok(|frame| Reply { version, frame, api: PhantomData })
    }
}

/// A frame that was sent, or could not be.
enum Exchange<'c> {
    Waiting(Waiting<'c>),
    /// The error until it is returned.
    Refused(Option<CallError>),
}

impl<'c> Exchange<'c> {
    fn begin(
        connection: Holder<'c>,
        api: ApiKey,
        version: ApiVersion,
        deadline: Monotonic,
        content: Content<'_>,
    ) -> Exchange<'c> {
        match connection.send(api, version, content) {
            Ok(id) => Exchange::Waiting(Waiting { connection, api, id, deadline, late: None }),
            Err(error) => Exchange::Refused(Some(error)),
        }
    }
}

struct Waiting<'c> {
    connection: Holder<'c>,
    api: ApiKey,
    id: i32,
    deadline: Monotonic,
    /// When the caller began to wait, and the timer of the deadline.
    late: Option<(Monotonic, BoxFuture<'static, ()>)>,
}

impl Future for Exchange<'_> {
    type Output = Result<Bytes, CallError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut *self {
            Exchange::Waiting(waiting) => waiting.poll(cx),
            Exchange::Refused(error) => Poll::Ready(Err(error.take().expect("a future is not polled after its end"))),
        }
    }
}

impl Waiting<'_> {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<Bytes, CallError>> {
        let connection = &*self.connection;
        connection.bell.wait(self.id, cx.waker());
        let mut socket = connection.socket.lock();
        socket.drive(&mut Context::from_waker(&connection.waker), &connection.bell, self.id);
        if let Some(frame) = socket.inflight.take(self.id) {
            if let Some(traffic) = &connection.traffic {
                let waited = self.late.as_ref().map(|(since, _)| connection.host.clock.monotonic().since(*since));
                traffic.count_response(frame.len(), waited.unwrap_or_default());
            }
            return Poll::Ready(Ok(frame));
        }
        if let Some(broken) = socket.broken {
            return Poll::Ready(Err(CallError::Broken { peer: connection.peer.clone(), broken }));
        }
        drop(socket);
        let Host { clock, tasks, .. } = &connection.host;
        let (since, late) = self.late.get_or_insert_with(|| (clock.monotonic(), tasks.sleep_until(self.deadline)));
        ready!(late.as_mut().poll(cx));
        connection.socket.lock().inflight.time_out(self.id, *since);
        connection.traffic.iter().for_each(|traffic| traffic.count_timeout());
        Poll::Ready(Err(CallError::TimedOut { peer: connection.peer.clone(), api: self.api }))
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.connection.socket.lock().inflight.forget(self.id);
        self.connection.bell.leave(self.id);
    }
}

/// A request without an answer on its way out.
#[must_use = "a request leaves when its result is polled"]
pub(crate) struct Told {
    connection: Arc<Connection>,
    id: i32,
}

impl Future for Told {
    type Output = Result<(), CallError>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let connection = &self.connection;
        connection.bell.wait(self.id, cx.waker());
        let mut socket = connection.socket.lock();
        socket.drive(&mut Context::from_waker(&connection.waker), &connection.bell, self.id);
        match socket.broken {
            Some(broken) => Poll::Ready(Err(CallError::Broken { peer: connection.peer.clone(), broken })),
            None if socket.has_sent_all() => Poll::Ready(Ok(())),
            None => Poll::Pending,
        }
    }
}

impl Drop for Told {
    fn drop(&mut self) {
        self.connection.bell.leave(self.id);
    }
}

/// An answer, which its body borrows from.
pub struct Reply<A> {
    version: ApiVersion,
    frame: Bytes,
    api: PhantomData<fn() -> A>,
}

impl Reply<Unnamed> {
    /// Returns the same answer as one of `A`, which is the API of its request.
    pub(crate) fn named<A: Api>(&self) -> Reply<A> {
        Reply::new(self.version, self.frame.clone())
    }
}

impl<A: Api> Reply<A> {
    /// An answer in `version` that came another way: header and body without the length.
    #[must_use]
    pub fn new(version: ApiVersion, frame: Bytes) -> Reply<A> {
        Reply { version, frame, api: PhantomData }
    }

    /// Version of the request and of its answer.
    #[must_use]
    pub fn version(&self) -> ApiVersion {
        self.version
    }

    /// Decodes the answer.
    pub fn body(&self) -> Result<A::Response<'_>, DecodeError> {
        let (_, mut body) = read_response(&self.frame, A::KEY, self.version)?;
        A::decode(&mut body, self.version)
    }

    /// Header and body as they arrived, to keep record data without a copy.
    #[must_use]
    pub fn frame(&self) -> &Bytes {
        &self.frame
    }
}

#[cfg(test)]
pub(crate) mod tests;
