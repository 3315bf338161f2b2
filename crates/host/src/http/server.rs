//! An HTTP server with limits on its connections, their age, and the size of requests.

use super::{Head, HttpStream, Request, Response, response};
use crate::Host;
use crate::net::{Listener, Stream};
use crate::tls::{Renewed, ServerTls, TlsError, TlsSettings};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::StatusCode;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// An older connection is closed after its current request; clients open another.
const CONNECTION_AGE_MAX: Duration = Duration::from_secs(300);
/// Time for that last request.
const LAST_REQUEST_MAX: Duration = Duration::from_secs(120);
const HANDSHAKE_MAX: Duration = Duration::from_secs(30);
/// Pause after a failed accept, as when the process has no file descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
const HEAD_BYTES_MAX: usize = 16 << 10;
/// Bytes of a refused body that are read and dropped. Closing with unread bytes resets the connection and loses the response.
const DISCARDED_BYTES_MAX: usize = 64 << 20;

/// The routes of a server.
pub trait Handler: Send + Sync + 'static {
    /// Returns the response. The future runs to its end even if the client disconnects.
    fn respond(&self, request: Request) -> impl Future<Output = Response> + Send;

    /// Returns a response if the head alone rules the request out. The body then takes no memory.
    fn refusal(&self, head: &Head) -> Option<Response> {
        let _ = head;
        None
    }
}

/// The limits and the certificate of one port.
#[must_use = "a server runs in serve()"]
pub struct Server {
    host: Host,
    connections_max: usize,
    body_bytes_max: usize,
    tls: Option<Renewed<ServerTls>>,
}

impl Server {
    /// Returns a plaintext server for 64 connections and bodies of 64 KiB.
    pub fn new(host: &Host) -> Server {
        Server { host: host.clone(), connections_max: 64, body_bytes_max: 64 << 10, tls: None }
    }

    /// Sets the number of open connections beyond which new ones are closed.
    pub fn connections_max(self, connections_max: usize) -> Server {
        Server { connections_max, ..self }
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
        let open = watch::Sender::new(());
        loop {
            let Ok(stream) = poll_fn(|task| socket.poll_accept(task)).await else {
                server.host.sleep(ACCEPT_PAUSE).await;
                continue;
            };
            if open.receiver_count() < server.connections_max {
                let connection = server.clone().serve_until_closed(stream, handler.clone(), open.subscribe());
                server.host.tasks.spawn("http connection", Box::pin(connection));
            }
        }
    }

    async fn serve_until_closed<H: Handler>(
        self: Arc<Self>,
        stream: Box<dyn Stream>,
        handler: Arc<H>,
        mut port: watch::Receiver<()>,
    ) {
        tokio::select! {
            biased;
            _ = port.changed() => {}
            served = self.serve_connection(stream, &*handler) => {
                if let Err(error) = served {
                    tracing::debug!(%error, "http connection ended");
                }
            }
        }
    }

    async fn serve_connection<H: Handler>(&self, stream: Box<dyn Stream>, handler: &H) -> io::Result<()> {
        let stream = HttpStream::new(self.encrypt(stream).await?);
        let service = service_fn(|request| self.respond(request, handler));
        let mut builder = http1::Builder::new();
        // With `half_close`, hyper does not read during a request, so that a disconnect cannot cancel a handler.
        builder.max_buf_size(HEAD_BYTES_MAX).half_close(true);
        let mut connection = pin!(builder.serve_connection(stream, service));
        for limit in [CONNECTION_AGE_MAX, LAST_REQUEST_MAX] {
            tokio::select! {
                biased;
                served = &mut connection => return served.map_err(io::Error::other),
                () = self.host.sleep(limit) => connection.as_mut().graceful_shutdown(),
            }
        }
        Err(io::ErrorKind::TimedOut.into())
    }

    async fn encrypt(&self, stream: Box<dyn Stream>) -> io::Result<Box<dyn Stream>> {
        let Some(tls) = &self.tls else { return Ok(stream) };
        let tls = tls.get(&self.host).map_err(io::Error::other)?;
        Ok(Box::new(self.host.within(HANDSHAKE_MAX, tls.accept(stream)).await.ok_or(io::ErrorKind::TimedOut)??))
    }

    async fn respond<H: Handler>(
        &self,
        request: hyper::Request<Incoming>,
        handler: &H,
    ) -> hyper::Result<hyper::Response<Full<Bytes>>> {
        let (head, body) = request.into_parts();
        let response = if let Some(refusal) = handler.refusal(&head) {
            read(body, 0).await?;
            refusal
        } else if let Some(body) = read(body, self.body_bytes_max).await? {
            handler.respond(Request::from_parts(head, body)).await
        } else {
            // Clients of Connect and of the schema registry expect errors in this form.
            let limit = self.body_bytes_max;
            let text = format!(r#"{{"error_code":413,"message":"The request body is larger than {limit} bytes"}}"#);
            response(StatusCode::PAYLOAD_TOO_LARGE, "application/json", text)
        };
        Ok(response.map(Full::new))
    }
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
