//! Bodies that pass in pieces: downloads, event streams and uploads.
//!
//! They travel in the extensions of a [`Request`] or [`Response`], so a table of routes has one type for both kinds.

use super::{Request, Response, response};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::StatusCode;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::header::{CACHE_CONTROL, HeaderValue};
use ottla_host::Host;
use parking_lot::Mutex;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::sync::mpsc;

/// Pieces that may wait for a slow client.
const PIECES_MAX: usize = 4;
/// Time between the comments of an event stream. Only a failed write shows that a client has left.
const COMMENT_INTERVAL: Duration = Duration::from_secs(3);

type Writing = Pin<Box<dyn Future<Output = io::Result<()>> + Send>>;

/// The code that writes a body, until the server starts it.
struct Writer {
    start: Box<dyn FnOnce(Sink) -> Writing + Send>,
    has_comments: bool,
}

/// A value that is taken once, in the form that extensions demand.
type Slot<T> = Arc<Mutex<Option<T>>>;

/// Takes the pieces of a streamed response.
pub struct Sink(mpsc::Sender<Option<Bytes>>);

/// The body of a request for which [`Handler::is_streamed`](super::Handler::is_streamed) is true.
pub struct Upload {
    first: Option<Bytes>,
    body: Incoming,
    progress: Progress,
}

/// Records that a streamed body of a connection has moved.
#[derive(Clone, Default)]
pub(super) struct Progress(Arc<AtomicBool>);

/// The body of a response as hyper takes it.
pub(super) enum Outgoing {
    Whole(Option<Bytes>),
    /// None marks the end. A channel that closes without it is a broken body.
    Pieces(mpsc::Receiver<Option<Bytes>>, Progress),
}

/// Returns a response whose body `write` sends in pieces, after the handler has returned.
///
/// The future is dropped when a write to the client fails. Its error breaks the connection, so the client sees that the
/// body is incomplete.
pub fn streamed<W>(
    status: StatusCode,
    content_type: &'static str,
    write: impl FnOnce(Sink) -> W + Send + 'static,
) -> Response
where
    W: Future<Output = io::Result<()>> + Send + 'static,
{
    let writer = Writer { start: Box::new(|sink| Box::pin(write(sink))), has_comments: false };
    writer.attach(response(status, content_type, ""))
}

/// Returns a response of server-sent events, like [`streamed`]. A comment every 3 s detects a client that has left.
pub fn events<W>(write: impl FnOnce(Sink) -> W + Send + 'static) -> Response
where
    W: Future<Output = io::Result<()>> + Send + 'static,
{
    let mut response = response(StatusCode::OK, "text/event-stream", "");
    response.headers_mut().insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    Writer { start: Box::new(|sink| Box::pin(write(sink))), has_comments: true }.attach(response)
}

impl Writer {
    fn attach(self, mut response: Response) -> Response {
        response.extensions_mut().insert::<Slot<Writer>>(Arc::new(Mutex::new(Some(self))));
        response
    }

    async fn run(self, host: Host, pieces: mpsc::Sender<Option<Bytes>>) {
        let comments = async {
            while self.has_comments && pieces.send(Some(Bytes::from_static(b":\n\n"))).await.is_ok() {
                host.sleep(COMMENT_INTERVAL).await;
            }
            pieces.closed().await;
        };
        let written = tokio::select! {
            biased;
            () = pieces.closed() => return,
            () = comments => return,
            written = (self.start)(Sink(pieces.clone())) => written,
        };
        match written {
            Ok(()) => drop(pieces.send(None).await),
            Err(error) => tracing::debug!(%error, "streamed response broke off"),
        }
    }
}

impl Sink {
    /// Sends a piece, and waits while the client is behind.
    pub async fn send(&self, piece: impl Into<Bytes>) {
        // If the client has left, the calling future is dropped at its next wait.
        if self.0.send(Some(piece.into())).await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Sends a server-sent event. Line breaks in `data` arrive as line feeds; those in `id` and `name` are left out.
    pub async fn event(&self, id: Option<&str>, name: Option<&str>, data: &str) {
        let mut text = String::with_capacity(data.len() + 64);
        for (field, value) in [("id: ", id), ("event: ", name)] {
            if let Some(value) = value {
                text.extend([field, &value.replace(['\r', '\n'], ""), "\n"]);
            }
        }
        for line in data.split("\r\n").flat_map(|part| part.split(['\r', '\n'])) {
            text.extend(["data: ", line, "\n"]);
        }
        text.push('\n');
        self.send(text).await;
    }
}

impl Upload {
    /// Takes the body out of a request. Returns None if the body is whole, or was taken before.
    #[must_use]
    pub fn take(request: &Request) -> Option<Upload> {
        request.extensions().get::<Slot<Upload>>()?.lock().take()
    }

    /// Returns the next piece, or None at the end. No bytes are lost if the future is dropped.
    ///
    /// # Errors
    /// The connection ended before the body did.
    pub async fn next(&mut self) -> io::Result<Option<Bytes>> {
        if let Some(first) = self.first.take() {
            return Ok(Some(first));
        }
        let Some(frame) = self.body.frame().await else { return Ok(None) };
        self.progress.mark();
        Ok(Some(frame.map_err(io::Error::other)?.into_data().unwrap_or_default()))
    }

    /// Puts `body` into `request`, and returns the place where it stays unless the handler takes it.
    pub(super) async fn attach(
        request: &mut Request,
        mut body: Incoming,
        progress: Progress,
    ) -> hyper::Result<Slot<Upload>> {
        // The first read sends "100 Continue". A client that gets the response before it does not send its body.
        let waits = request.headers().contains_key(hyper::header::EXPECT);
        let first = if waits { body.frame().await.transpose()? } else { None };
        let upload = Upload { first: first.and_then(|frame| frame.into_data().ok()), body, progress };
        let slot = Arc::new(Mutex::new(Some(upload)));
        request.extensions_mut().insert(slot.clone());
        Ok(slot)
    }

    pub(super) fn into_rest(self) -> Incoming {
        self.body
    }
}

impl Progress {
    fn mark(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Returns whether a body has moved since the last call.
    pub(super) fn take(&self) -> bool {
        self.0.swap(false, Ordering::Relaxed)
    }
}

impl Outgoing {
    /// Starts the writer of a streamed response. The writer's task ends when the returned body is dropped.
    pub(super) fn start(host: &Host, mut response: Response, progress: &Progress) -> hyper::Response<Outgoing> {
        let Some(writer) = response.extensions_mut().remove::<Slot<Writer>>().and_then(|slot| slot.lock().take())
        else {
            return response.map(|body| Outgoing::Whole(Some(body).filter(|body| !body.is_empty())));
        };
        let (sender, receiver) = mpsc::channel(PIECES_MAX);
        host.tasks.spawn("http response", Box::pin(writer.run(host.clone(), sender)));
        response.map(|_| Outgoing::Pieces(receiver, progress.clone()))
    }
}

impl Body for Outgoing {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let piece = match self.get_mut() {
            Outgoing::Whole(body) => body.take(),
            Outgoing::Pieces(pieces, progress) => {
                let Some(piece) = ready!(pieces.poll_recv(task)) else {
                    return Poll::Ready(Some(Err(io::ErrorKind::UnexpectedEof.into())));
                };
                progress.mark();
                piece
            }
        };
        Poll::Ready(piece.map(|piece| Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        matches!(self, Outgoing::Whole(None))
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Outgoing::Whole(body) => SizeHint::with_exact(body.as_ref().map_or(0, |body| body.len() as u64)),
            Outgoing::Pieces(..) => SizeHint::new(),
        }
    }
}
