//! An HTTP server with limits on its connections, their age, and the size of requests.

use super::handshakes::Handshakes;
use super::streamed::{Outgoing, Progress, Upload};
use super::{Head, HttpStream, Request, Response, response};
use crate::tls::{TlsError, TlsSettings};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use hyper::header::{CONNECTION, HeaderValue, RETRY_AFTER};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{HeaderMap, StatusCode};
use ottla_host::Host;
use ottla_host::net::{Listener, Stream};
use ottla_host::reserves::{Rank, Seat};
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, watch};

/// An older connection is closed after its current request; clients open another.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(300);
/// Time for that last request. It begins anew as long as a streamed body moves.
const LAST_REQUEST_MAX: Duration = Duration::from_secs(120);
/// Connections beyond the limit that may wait for their 503, and the time for each.
const REFUSED_MAX: usize = 64;
const REFUSAL_MAX: Duration = Duration::from_secs(10);
/// Pause after a failed accept, as when the process has no file descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// An address of the console may hold an offset for each of thousands of partitions.
const HEAD_BYTES_MAX: usize = 64 << 10;
/// Bytes of a refused body that are read and dropped. Closing with unread bytes resets the connection and loses the response.
const DISCARDED_BYTES_MAX: usize = 64 << 20;
/// Time for that, and for reading any body that is not streamed.
const DISCARD_MAX: Duration = Duration::from_secs(10);
const BODY_TIME_MAX: Duration = Duration::from_secs(100);
/// A larger body waits for room among the bodies of its port.
const SMALL_BODY_BYTES: usize = 64 << 10;
/// That room, in bodies of the largest size.
const LARGEST_BODIES_MAX: usize = 8;

/// The routes of a server.
pub trait Handler: Send + Sync + 'static {
    /// Returns the response. The future runs to its end even if the client disconnects; [`super::disconnected`] reports that.
    fn respond(&self, request: Request) -> impl Future<Output = Response> + Send;

    /// Returns a response if the head alone rules the request out. The body then takes no memory. The extensions of the
    /// head reach [`Handler::respond`].
    fn refusal(&self, head: &mut Head) -> impl Future<Output = Option<Response>> + Send {
        let _ = head;
        async { None }
    }

    /// Returns headers that any response to this request gets, unless it has its own.
    fn headers(&self, head: &Head) -> HeaderMap {
        let _ = head;
        HeaderMap::new()
    }

    /// Returns whether the body is passed as an [`Upload`], in pieces and without a limit on its size.
    fn is_streamed(&self, head: &Head) -> bool {
        let _ = head;
        false
    }
}

/// The connection of a request, which the server puts into the request's extensions.
#[derive(Clone, Copy, Debug)]
pub struct Peer {
    /// The client's end.
    pub address: SocketAddr,
    /// The server's end.
    pub local: SocketAddr,
    /// Whether the connection uses TLS.
    pub is_encrypted: bool,
}

/// The limits and the certificate of one port.
#[must_use = "a server runs in serve()"]
pub struct Server {
    host: Host,
    connections_max: usize,
    refused_max: usize,
    rank: Rank,
    body_bytes_max: usize,
    /// A permit for each KiB of large bodies in memory.
    room: Semaphore,
    tls: Option<Handshakes>,
}

impl Server {
    /// Returns a plaintext server for 64 connections and bodies of 64 KiB.
    pub fn new(host: &Host) -> Server {
        let room = Semaphore::new(0);
        Server {
            host: host.clone(),
            connections_max: 64,
            refused_max: 0,
            rank: Rank::Client,
            body_bytes_max: SMALL_BODY_BYTES,
            room,
            tls: None,
        }
    }

    /// Sets the number of open connections beyond which new ones are closed.
    pub fn connections_max(self, connections_max: usize) -> Server {
        Server { connections_max, ..self }
    }

    /// Responds to connections beyond the limit with 503 and `Retry-After` before they are closed.
    pub fn responds_when_full(self) -> Server {
        Server { refused_max: REFUSED_MAX, ..self }
    }

    /// Serves connections for a short time even if clients have used up the descriptors of the process, as probes need it.
    pub fn admits_guests(self) -> Server {
        Server { rank: Rank::Guest, ..self }
    }

    /// Sets the size of a body beyond which the response is 413. A body that is declared larger is not read.
    pub fn body_bytes_max(self, body_bytes_max: usize) -> Server {
        Server { body_bytes_max, room: Semaphore::new(body_bytes_max.div_ceil(1024) * LARGEST_BODIES_MAX), ..self }
    }

    /// Encrypts all connections. The stores are read now, and again when their files change.
    ///
    /// # Errors
    /// A store cannot be used.
    pub fn tls(self, settings: TlsSettings) -> Result<Server, TlsError> {
        Ok(Server { tls: Some(Handshakes::new(&self.host, settings)?), ..self })
    }

    /// Serves the port. Dropping the future closes the port and its connections.
    pub async fn serve<H: Handler>(self, mut socket: Box<dyn Listener>, handler: Arc<H>) {
        let server = Arc::new(self);
        // Each connection holds a receiver, which counts it and reports the drop of the sender.
        let (open, refused) = (watch::Sender::new(()), watch::Sender::new(()));
        loop {
            let Ok(stream) = poll_fn(|task| socket.poll_accept(task)).await else {
                server.host.sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let Some(seat) = server.host.reserves.seat(server.rank, server.host.clock.monotonic()) else { continue };
            let (handler, port) = if open.receiver_count() < server.connections_max {
                (Some(handler.clone()), open.subscribe())
            } else if refused.receiver_count() < server.refused_max {
                (None, refused.subscribe())
            } else {
                continue;
            };
            server
                .host
                .tasks
                .spawn("http connection", Box::pin(server.clone().serve_until_closed(stream, seat, handler, port)));
        }
    }

    /// Serves a connection. Without a handler, it is beyond the limit and gets a 503.
    async fn serve_until_closed<H: Handler>(
        self: Arc<Self>,
        stream: Box<dyn Stream>,
        seat: Seat,
        handler: Option<Arc<H>>,
        mut port: watch::Receiver<()>,
    ) {
        tokio::select! {
            biased;
            _ = port.changed() => {}
            () = self.host.sleep(REFUSAL_MAX), if handler.is_none() || seat.is_guest() => {}
            served = self.serve_connection(stream, handler.as_deref()) => {
                if let Err(error) = served {
                    tracing::debug!(%error, "http connection ended");
                }
            }
        }
    }

    async fn serve_connection<H: Handler>(&self, stream: Box<dyn Stream>, handler: Option<&H>) -> io::Result<()> {
        let peer = Peer { address: stream.peer_addr()?, local: stream.local_addr()?, is_encrypted: self.tls.is_some() };
        let (stream, progress) = (HttpStream::new(self.encrypt(stream).await?), Progress::default());
        let has_unread = AtomicBool::new(false);
        let service = service_fn(|mut request: hyper::Request<Incoming>| {
            request.extensions_mut().insert(peer);
            request.extensions_mut().insert(stream.clone());
            async {
                let response = self.respond(request, handler, &progress).await?;
                has_unread.store(response.headers().contains_key(CONNECTION), Ordering::Relaxed);
                io::Result::Ok(Outgoing::start(&self.host, response, &progress))
            }
        });
        let mut builder = http1::Builder::new();
        // With `half_close`, hyper does not read during a request, so that a disconnect cannot cancel a handler.
        builder.max_buf_size(HEAD_BYTES_MAX).half_close(true).keep_alive(handler.is_some());
        let mut connection = pin!(builder.serve_connection(stream.clone(), service));
        let mut limit = CONNECTION_AGE_MAX;
        loop {
            tokio::select! {
                biased;
                served = &mut connection => break served.map_err(io::Error::other)?,
                () = self.host.sleep(limit) => connection.as_mut().graceful_shutdown(),
            }
            if !progress.take() && limit == LAST_REQUEST_MAX {
                return Err(io::ErrorKind::TimedOut.into());
            }
            limit = LAST_REQUEST_MAX;
        }
        if has_unread.load(Ordering::Relaxed) {
            self.host.within(DISCARD_MAX, stream.discard(DISCARDED_BYTES_MAX)).await;
        }
        Ok(())
    }

    async fn encrypt(&self, stream: Box<dyn Stream>) -> io::Result<Box<dyn Stream>> {
        let Some(tls) = &self.tls else { return Ok(stream) };
        tls.accept(&self.host, stream).await
    }

    async fn respond<H: Handler>(
        &self,
        request: hyper::Request<Incoming>,
        handler: Option<&H>,
        progress: &Progress,
    ) -> io::Result<Response> {
        let (head, body) = request.into_parts();
        let Some(handler) = handler else { return Ok(refuse(body, full(self.connections_max)).await) };
        let common = handler.headers(&head);
        let mut response = self.run(head, body, handler, progress).await?;
        let missing: Vec<_> = common.iter().filter(|(name, _)| !response.headers().contains_key(*name)).collect();
        for (name, value) in missing {
            response.headers_mut().append(name, value.clone());
        }
        Ok(response)
    }

    async fn run<H: Handler>(
        &self,
        mut head: Head,
        body: Incoming,
        handler: &H,
        progress: &Progress,
    ) -> io::Result<Response> {
        if let Some(refusal) = handler.refusal(&mut head).await {
            return Ok(refuse(body, refusal).await);
        }
        if handler.is_streamed(&head) {
            let mut request = Request::from_parts(head, Bytes::new());
            let upload = Upload::attach(&mut request, body, progress.clone()).await.map_err(io::Error::other)?;
            let response = handler.respond(request).await;
            let unread = upload.lock().take();
            return Ok(if let Some(unread) = unread { refuse(unread.into_rest(), response).await } else { response });
        }
        let mut room = None;
        match self.host.within(BODY_TIME_MAX, self.read(body, &mut room)).await.ok_or(io::ErrorKind::TimedOut)?? {
            Some(body) => Ok(handler.respond(Request::from_parts(head, body)).await),
            None => Ok(closing(too_large(self.body_bytes_max))),
        }
    }

    /// Reads a body. Returns None as soon as it is known to be too large. A large body takes `room`.
    async fn read<'s>(
        &'s self,
        mut body: Incoming,
        room: &mut Option<SemaphorePermit<'s>>,
    ) -> io::Result<Option<Bytes>> {
        let declared = body.size_hint().exact().map(|bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
        if declared.is_some_and(|bytes| bytes > self.body_bytes_max) {
            return Ok(None);
        }
        let mut kept = Vec::new();
        while let Some(frame) = body.frame().await {
            kept.extend_from_slice(&frame.map_err(io::Error::other)?.into_data().unwrap_or_default());
            if kept.len() > self.body_bytes_max {
                return Ok(None);
            }
            if kept.len() > SMALL_BODY_BYTES && room.is_none() {
                let permits = u32::try_from(declared.unwrap_or(self.body_bytes_max).div_ceil(1024)).unwrap_or(u32::MAX);
                *room = self.room.acquire_many(permits).await.ok();
            }
        }
        if let Some(room) = room {
            // A body without a declared length has taken room for the largest one.
            drop(room.split(room.num_permits().saturating_sub(kept.len().div_ceil(1024))));
        }
        Ok(Some(kept.into()))
    }
}

/// Returns the response to a request whose body is not needed. Only a small body is read, which keeps the connection.
async fn refuse(body: Incoming, response: Response) -> Response {
    let is_small = body.size_hint().exact().is_some_and(|bytes| bytes <= SMALL_BODY_BYTES as u64);
    if is_small && body.collect().await.is_ok() { response } else { closing(response) }
}

/// Makes a response the last of its connection. The rest of the request is discarded after it is sent.
fn closing(mut response: Response) -> Response {
    response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    response
}

/// Clients of Connect, of the schema registry and of the REST proxy expect errors in this form.
fn too_large(limit: usize) -> Response {
    let text = format!(r#"{{"error_code":413,"message":"The request body is larger than {limit} bytes"}}"#);
    response(StatusCode::PAYLOAD_TOO_LARGE, "application/json", text)
}

/// Returns the response to a connection beyond the limit.
fn full(limit: usize) -> Response {
    let text = format!(r#"{{"error_code":503,"message":"The server has reached its limit of {limit} connections"}}"#);
    let mut response = response(StatusCode::SERVICE_UNAVAILABLE, "application/json", text);
    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
    response
}
