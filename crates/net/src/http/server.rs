//! An HTTP server with limits on its connections, their age, and the size of requests.

use super::streamed::{Outgoing, Progress, Upload};
use super::{Head, HttpStream, Request, Response, response};
use crate::tls::{Renewed, ServerTls, TlsError, TlsSettings};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper::body::Incoming;
use hyper::header::{HeaderValue, RETRY_AFTER};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use ottla_host::Host;
use ottla_host::net::{Listener, Stream};
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// An older connection is closed after its current request; clients open another.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(300);
/// Time for that last request. It begins anew as long as a streamed body moves.
const LAST_REQUEST_MAX: Duration = Duration::from_secs(120);
/// Connections beyond the limit that may wait for their 503, and the time for each.
const REFUSED_MAX: usize = 64;
const REFUSAL_MAX: Duration = Duration::from_secs(10);
const HANDSHAKE_MAX: Duration = Duration::from_secs(30);
/// Pause after a failed accept, as when the process has no file descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// An address of the console may hold an offset for each of thousands of partitions.
const HEAD_BYTES_MAX: usize = 64 << 10;
/// Bytes of a refused body that are read and dropped. Closing with unread bytes resets the connection and loses the response.
const DISCARDED_BYTES_MAX: usize = 64 << 20;

/// The routes of a server.
pub trait Handler: Send + Sync + 'static {
    /// Returns the response. The future runs to its end even if the client disconnects; [`super::disconnected`] reports that.
    fn respond(&self, request: Request) -> impl Future<Output = Response> + Send;

    /// Returns a response if the head alone rules the request out. The body then takes no memory.
    fn refusal(&self, head: &Head) -> Option<Response> {
        let _ = head;
        None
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
    body_bytes_max: usize,
    tls: Option<Renewed<ServerTls>>,
}

impl Server {
    /// Returns a plaintext server for 64 connections and bodies of 64 KiB.
    pub fn new(host: &Host) -> Server {
        Server { host: host.clone(), connections_max: 64, refused_max: 0, body_bytes_max: 64 << 10, tls: None }
    }

    /// Sets the number of open connections beyond which new ones are closed.
    pub fn connections_max(self, connections_max: usize) -> Server {
        Server { connections_max, ..self }
    }

    /// Responds to connections beyond the limit with 503 and `Retry-After` before they are closed.
    pub fn responds_when_full(self) -> Server {
        Server { refused_max: REFUSED_MAX, ..self }
    }

    /// Sets the size of a body beyond which the response is 413.
    pub fn body_bytes_max(self, body_bytes_max: usize) -> Server {
        Server { body_bytes_max, ..self }
    }

    /// Encrypts all connections. The stores are read now, and again when their files change.
    ///
    /// # Errors
    /// A store cannot be used.
    pub fn tls(self, settings: TlsSettings) -> Result<Server, TlsError> {
        let tls = Renewed::server(settings);
        tls.get(&self.host)?;
        Ok(Server { tls: Some(tls), ..self })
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
                .spawn("http connection", Box::pin(server.clone().serve_until_closed(stream, handler, port)));
        }
    }

    /// Serves a connection. Without a handler, it is beyond the limit and gets a 503.
    async fn serve_until_closed<H: Handler>(
        self: Arc<Self>,
        stream: Box<dyn Stream>,
        handler: Option<Arc<H>>,
        mut port: watch::Receiver<()>,
    ) {
        tokio::select! {
            biased;
            _ = port.changed() => {}
            () = self.host.sleep(REFUSAL_MAX), if handler.is_none() => {}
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
        let service = service_fn(|mut request: hyper::Request<Incoming>| {
            request.extensions_mut().insert(peer);
            request.extensions_mut().insert(stream.clone());
            self.respond(request, handler, &progress)
        });
        let mut builder = http1::Builder::new();
        // With `half_close`, hyper does not read during a request, so that a disconnect cannot cancel a handler.
        builder.max_buf_size(HEAD_BYTES_MAX).half_close(true).keep_alive(handler.is_some());
        let mut connection = pin!(builder.serve_connection(stream.clone(), service));
        let mut limit = CONNECTION_AGE_MAX;
        loop {
            tokio::select! {
                biased;
                served = &mut connection => return served.map_err(io::Error::other),
                () = self.host.sleep(limit) => connection.as_mut().graceful_shutdown(),
            }
            if !progress.take() && limit == LAST_REQUEST_MAX {
                return Err(io::ErrorKind::TimedOut.into());
            }
            limit = LAST_REQUEST_MAX;
        }
    }

    async fn encrypt(&self, stream: Box<dyn Stream>) -> io::Result<Box<dyn Stream>> {
        let Some(tls) = &self.tls else { return Ok(stream) };
        let tls = tls.get(&self.host).map_err(io::Error::other)?;
        Ok(Box::new(self.host.within(HANDSHAKE_MAX, tls.accept(stream)).await.ok_or(io::ErrorKind::TimedOut)??))
    }

    async fn respond<H: Handler>(
        &self,
        request: hyper::Request<Incoming>,
        handler: Option<&H>,
        progress: &Progress,
    ) -> hyper::Result<hyper::Response<Outgoing>> {
        let (head, body) = request.into_parts();
        let Some(handler) = handler else {
            read(body, 0).await?;
            return Ok(Outgoing::start(&self.host, full(self.connections_max), progress));
        };
        let response = if let Some(refusal) = handler.refusal(&head) {
            read(body, 0).await?;
            refusal
        } else if handler.is_streamed(&head) {
            let mut request = Request::from_parts(head, Bytes::new());
            let upload = Upload::attach(&mut request, body, progress.clone()).await?;
            let response = handler.respond(request).await;
            let unread = upload.lock().take();
            if let Some(unread) = unread {
                read(unread.into_rest(), 0).await?;
            }
            response
        } else if let Some(body) = read(body, self.body_bytes_max).await? {
            handler.respond(Request::from_parts(head, body)).await
        } else {
            // Clients of Connect and of the schema registry expect errors in this form.
            let limit = self.body_bytes_max;
            let text = format!(r#"{{"error_code":413,"message":"The request body is larger than {limit} bytes"}}"#);
            response(StatusCode::PAYLOAD_TOO_LARGE, "application/json", text)
        };
        Ok(Outgoing::start(&self.host, response, progress))
    }
}

/// Returns the response to a connection beyond the limit.
fn full(limit: usize) -> Response {
    let text = format!(r#"{{"error_code":503,"message":"The server has reached its limit of {limit} connections"}}"#);
    let mut response = response(StatusCode::SERVICE_UNAVAILABLE, "application/json", text);
    response.headers_mut().insert(RETRY_AFTER, HeaderValue::from_static("1"));
    response
}

/// Reads a body. Returns None if it is larger than `bytes_max`.
async fn read(mut body: Incoming, bytes_max: usize) -> hyper::Result<Option<Bytes>> {
    let (mut kept, mut seen) = (Vec::new(), 0);
    while seen <= bytes_max.saturating_add(DISCARDED_BYTES_MAX)
        && let Some(frame) = body.frame().await
    {
        let bytes = frame?.into_data().unwrap_or_default();
        seen += bytes.len();
        if seen <= bytes_max {
            kept.extend_from_slice(&bytes);
        }
    }
    Ok((seen <= bytes_max).then(|| kept.into()))
}
