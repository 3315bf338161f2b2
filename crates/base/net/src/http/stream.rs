//! A connection as hyper takes it.

use super::Request;
use bytes::BytesMut;
use hyper::rt::{Read, ReadBufCursor, Write};
use ottla_host::net::Stream;
use parking_lot::Mutex;
use std::future::{pending, poll_fn};
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// Bytes that are read at once.
const READ_BYTES: usize = 16 << 10;

/// A connection as hyper takes it. A server puts a clone into the extensions of each request.
#[derive(Clone)]
pub struct HttpStream(Arc<Mutex<Buffered>>);

/// Lock order: a leaf.
struct Buffered {
    stream: Box<dyn Stream>,
    buffer: BytesMut,
}

impl HttpStream {
    /// Wraps a connection of which nothing has been read.
    #[must_use]
    pub fn new(stream: Box<dyn Stream>) -> HttpStream {
        HttpStream(Arc::new(Mutex::new(Buffered { stream, buffer: BytesMut::new() })))
    }

    /// Reads and drops bytes until the client closes, or `bytes_max` have arrived.
    pub(super) async fn discard(&self, bytes_max: usize) {
        let mut seen = 0;
        while seen <= bytes_max
            && let Ok(count @ 1..) =
                poll_fn(|task| self.0.lock().poll_fill(task).map_ok(|bytes| bytes.split().len())).await
        {
            seen += count;
        }
    }
}

/// Ends when the client of a request has closed its side of the connection. It never ends once the client has sent more bytes.
pub fn disconnected(request: &Request) -> impl Future<Output = ()> + use<> {
    let stream = request.extensions().get::<HttpStream>().cloned();
    async move {
        let Some(stream) = stream else { return pending().await };
        let filled = poll_fn(|task| stream.0.lock().poll_fill(task).map_ok(|bytes| !bytes.is_empty())).await;
        if filled.is_ok_and(|has_bytes| has_bytes) {
            pending::<()>().await;
        }
    }
}

impl Buffered {
    /// Returns the bytes that hyper has not taken yet. There are none only at the end of the stream.
    fn poll_fill(&mut self, task: &mut Context<'_>) -> Poll<io::Result<&mut BytesMut>> {
        if self.buffer.is_empty() {
            self.buffer.reserve(READ_BYTES);
            ready!(self.stream.poll_read(task, &mut self.buffer))?;
        }
        Poll::Ready(Ok(&mut self.buffer))
    }
}

impl Read for HttpStream {
    fn poll_read(self: Pin<&mut Self>, task: &mut Context<'_>, mut to: ReadBufCursor<'_>) -> Poll<io::Result<()>> {
        let mut buffered = self.0.lock();
        let bytes = ready!(buffered.poll_fill(task))?;
        let count = bytes.len().min(to.remaining());
        to.put_slice(&bytes.split_to(count));
        Poll::Ready(Ok(()))
    }
}

impl Write for HttpStream {
    fn poll_write(self: Pin<&mut Self>, task: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.0.lock().stream.poll_write(task, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.0.lock().stream.poll_write(task, parts)
    }

    fn poll_flush(self: Pin<&mut Self>, _task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0.lock().stream.poll_close(task)
    }
}
