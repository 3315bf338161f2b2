//! One connection to one server, which is opened when a request needs it.

use super::{Reply, Server, Transport};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::SendRequest;
use hyper::header::{HeaderValue, USER_AGENT};
use ottla_connector::{background, begin_wait, host};
use ottla_host::Monotonic;
use ottla_net::http::{Request, handshake};
use std::error::Error;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// A request that takes longer shows in the status of its task.
const SLOW: Duration = Duration::from_secs(3);
const AGENT: HeaderValue = HeaderValue::from_static(concat!("ottla-connect/", env!("CARGO_PKG_VERSION")));

pub(crate) struct Connection {
    pub(crate) server: Server,
    transport: Arc<Transport>,
    idle: Option<Idle>,
}

struct Idle {
    sender: SendRequest<Full<Bytes>>,
    since: Monotonic,
}

/// Why there is no response. The server may have carried the request out, unless it cannot be reached.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error("cannot be reached: {0}")]
    Connect(io::Error),
    #[error("has sent no valid response: {}", .0.source().unwrap_or(.0))]
    Broken(#[from] hyper::Error),
    #[error("has not responded within {} ms", .0.as_millis())]
    TimedOut(Duration),
}

impl Connection {
    pub(crate) fn new(server: Server, transport: Arc<Transport>) -> Connection {
        Connection { server, transport, idle: None }
    }

    /// Returns the response of any status, with at most `bytes_max` of its body.
    pub(crate) async fn call(&mut self, request: Request, bytes_max: usize) -> Result<Reply, CallError> {
        let server = self.server.clone();
        let transport = self.transport.clone();
        let mut call = Box::pin(self.call_or_reconnect(request, bytes_max));
        if let Some(called) = host().within(SLOW, &mut call).await {
            return called;
        }
        let early_end = transport.early_end.as_deref().unwrap_or_default();
        let _wait =
            begin_wait(format!("The task waits for {server}, which is slow to respond. {early_end}").trim_end());
        call.await
    }

    async fn call_or_reconnect(&mut self, request: Request, bytes_max: usize) -> Result<Reply, CallError> {
        let mut request = request.map(Full::new);
        request.headers_mut().entry(USER_AGENT).or_insert(AGENT);
        self.transport.route(&self.server).address(&mut request).map_err(CallError::Connect)?;
        let host = host();
        let timeouts = self.transport.timeouts;
        if let Some(idle) = self.idle.take().filter(|idle| host.clock.monotonic().since(idle.since) < timeouts.idle) {
            // A server may close an idle connection at any moment, which is no reason for a pause.
            match self.exchange(idle.sender, request.clone(), bytes_max).await {
                Err(CallError::Broken(_)) => {}
                called => return called,
            }
        }
        let connected =
            host.within(timeouts.connect, Box::pin(self.transport.route(&self.server).connect(&host))).await;
        let stream = connected.unwrap_or_else(|| Err(io::ErrorKind::TimedOut.into())).map_err(CallError::Connect)?;
        let (sender, connection) = handshake(stream).await?;
        // It ends when the sender is dropped. Its errors reach the request that they concern.
        background(connection);
        self.exchange(sender, request, bytes_max).await
    }

    async fn exchange(
        &mut self,
        mut sender: SendRequest<Full<Bytes>>,
        request: hyper::Request<Full<Bytes>>,
        bytes_max: usize,
    ) -> Result<Reply, CallError> {
        let host = host();
        let timeout = self.transport.timeouts.response;
        let deadline = host.clock.monotonic() + timeout;
        let sending = Box::pin(async {
            sender.ready().await?;
            sender.send_request(request).await
        });
        let (head, incoming) = host.within(timeout, sending).await.ok_or(CallError::TimedOut(timeout))??.into_parts();
        let mut body = Vec::new();
        let read =
            host.within(deadline - host.clock.monotonic(), Box::pin(read_body(incoming, &mut body, bytes_max))).await;
        let read = read.unwrap_or(Err(CallError::TimedOut(timeout)));
        let is_whole = matches!(read, Ok(true));
        let reply = Reply { status: head.status, headers: head.headers, body, is_whole, damage: read.err() };
        self.idle = reply.is_whole.then(|| Idle { sender, since: host.clock.monotonic() });
        Ok(reply)
    }
}

/// Returns false if the body is longer than `bytes_max`.
async fn read_body(mut incoming: Incoming, body: &mut Vec<u8>, bytes_max: usize) -> Result<bool, CallError> {
    while let Some(frame) = incoming.frame().await {
        let piece = frame?.into_data().unwrap_or_default();
        let room = bytes_max - body.len();
        body.extend_from_slice(&piece[..piece.len().min(room)]);
        if piece.len() > room {
            return Ok(false);
        }
    }
    Ok(true)
}
