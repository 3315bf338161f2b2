//! An encrypted stream inside another.

use bytes::{Buf, BytesMut};
use ottla_host::disk::File;
use ottla_host::net::Stream;
use rustls::Connection;
use std::future::poll_fn;
use std::io::{self, BufRead, IoSlice, Read, Write};
use std::net::SocketAddr;
use std::task::{Context, Poll, Waker, ready};

/// Room that is made for each read of encrypted bytes: a TLS record with its header.
const READ_BYTES: usize = 18 << 10;
/// Most bytes that are encrypted before some are sent.
const WRITE_BYTES: usize = 128 << 10;
/// A fatal alert in a record of TLS 1.2, `unexpected_message`: tells a client without TLS what this end speaks.
const ALERT: [u8; 7] = [0x15, 3, 3, 0, 2, 2, 10];

/// A connection encrypted by TLS.
pub struct TlsStream {
    inner: Box<dyn Stream>,
    tls: Connection,
    /// Encrypted bytes that have arrived and are not decrypted. Takes no memory while the connection is idle.
    received: BytesMut,
    /// Whether anything has arrived.
    has_received: bool,
    /// Bytes that were taken from the caller, who does not know it yet because they are still being sent.
    taken: usize,
}

impl TlsStream {
    /// Shakes hands. The error of a peer that cannot be trusted, or speaks no TLS, has the kind `InvalidData`.
    pub(super) async fn open(inner: Box<dyn Stream>, mut tls: Connection) -> io::Result<TlsStream> {
        tls.set_buffer_limit(Some(WRITE_BYTES));
        let mut stream = TlsStream { inner, tls, received: BytesMut::new(), has_received: false, taken: 0 };
        poll_fn(|cx| stream.poll_handshake(cx)).await?;
        Ok(stream)
    }

    fn poll_handshake(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            ready!(self.poll_send(cx))?;
            if !self.tls.is_handshaking() {
                return Poll::Ready(Ok(()));
            }
            if !ready!(self.poll_receive(cx))? {
                let text = "the other end has closed the connection during the TLS handshake";
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::UnexpectedEof, text)));
            }
        }
    }

    /// Returns the certificate that the other end has shown.
    pub(super) fn certificate(&self) -> Option<&[u8]> {
        self.tls.peer_certificates()?.first().map(AsRef::as_ref)
    }

    /// Sends what is encrypted; ready when all is sent.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.tls.wants_write() {
            match self.tls.write_tls(&mut Sink { stream: &mut *self.inner, cx }) {
                Ok(0) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                Ok(_) => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Poll::Pending,
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Decrypts what has arrived, and reads more if that is nothing. False when the other end has closed.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<bool>> {
        if self.received.is_empty() {
            self.received.reserve(READ_BYTES);
            let read = self.inner.poll_read(cx, &mut self.received);
            if read.is_pending() {
                self.received = BytesMut::new();
            }
            if ready!(read)? == 0 {
                return Poll::Ready(Ok(false));
            }
            if !std::mem::replace(&mut self.has_received, true) {
                self.check_first(cx)?;
            }
        }
        self.tls.read_tls(&mut Source(&mut self.received))?;
        if let Err(error) = self.tls.process_new_packets() {
            // The other end learns the reason by an alert, if that can leave at once.
            let _ = self.poll_send(cx);
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, error)));
        }
        Poll::Ready(Ok(true))
    }

    /// Names a peer that does not speak TLS: its first byte begins neither a handshake nor an alert.
    fn check_first(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if matches!(self.received.first(), Some(0x15 | 0x16)) {
            return Ok(());
        }
        let _ = self.inner.poll_write(cx, &[IoSlice::new(&ALERT)]);
        let text = "the other end does not speak TLS: its security.protocol has to be that of the listener";
        Err(io::Error::new(io::ErrorKind::InvalidData, text))
    }

    /// Moves decrypted bytes into `buffer`, as many as it has room for and at least some. None if there are none.
    fn take_plain(&mut self, buffer: &mut BytesMut) -> io::Result<Option<usize>> {
        let mut moved = 0;
        loop {
            let mut reader = self.tls.reader();
            let plain = match reader.fill_buf() {
                Ok(plain) => plain,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok((moved > 0).then_some(moved)),
                Err(error) => return Err(error),
            };
            if moved == 0 && buffer.len() == buffer.capacity() {
                buffer.reserve(plain.len());
            }
            let count = plain.len().min(buffer.capacity() - buffer.len());
            if count == 0 {
                return Ok(Some(moved));
            }
            buffer.extend_from_slice(&plain[..count]);
            reader.consume(count);
            moved += count;
        }
    }

    /// Sends what was taken, and then returns how much that was.
    fn poll_taken(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        ready!(self.poll_send(cx))?;
        Poll::Ready(Ok(std::mem::take(&mut self.taken)))
    }
}

impl Stream for TlsStream {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.inner.peer_addr()
    }

    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        loop {
            if let Some(moved) = self.take_plain(buffer)? {
                return Poll::Ready(Ok(moved));
            }
            // A change of keys needs an answer. If it cannot leave now, it leaves with the next write.
            if let Poll::Ready(Err(error)) = self.poll_send(cx) {
                return Poll::Ready(Err(error));
            }
            if !ready!(self.poll_receive(cx))? {
                return Poll::Ready(Ok(0));
            }
        }
    }

    /// Returns that bytes are taken once they are sent, because the caller would not come back to have the rest sent. Until
    /// then it has to come with the same bytes again.
    fn poll_write(&mut self, cx: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        if self.taken == 0 {
            ready!(self.poll_send(cx))?;
            self.taken = self.tls.writer().write_vectored(parts)?;
        }
        self.poll_taken(cx)
    }

    fn poll_send_file(
        &mut self,
        cx: &mut Context<'_>,
        file: &dyn File,
        at: u64,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        if self.taken == 0 {
            ready!(self.poll_send(cx))?;
            let mut bytes = vec![0; len.min(WRITE_BYTES)];
            let read = file.read_at(&mut bytes, at)?;
            self.taken = self.tls.writer().write(&bytes[..read])?;
        }
        self.poll_taken(cx)
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.tls.send_close_notify();
        ready!(self.poll_send(cx))?;
        self.inner.poll_close(cx)
    }
}

impl Drop for TlsStream {
    /// Tells the other end that nothing is missing, if that can leave at once.
    fn drop(&mut self) {
        if !self.tls.is_handshaking() {
            self.tls.send_close_notify();
            let _ = self.poll_send(&mut Context::from_waker(Waker::noop()));
        }
    }
}

/// Where encrypted bytes go.
struct Sink<'a, 'b> {
    stream: &'a mut dyn Stream,
    cx: &'a mut Context<'b>,
}

impl Write for Sink<'_, '_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_vectored(&[IoSlice::new(bytes)])
    }

    fn write_vectored(&mut self, parts: &[IoSlice<'_>]) -> io::Result<usize> {
        match self.stream.poll_write(self.cx, parts) {
            Poll::Ready(written) => written,
            Poll::Pending => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Where encrypted bytes come from.
struct Source<'a>(&'a mut BytesMut);

impl Read for Source<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = buffer.len().min(self.0.len());
        buffer[..count].copy_from_slice(&self.0[..count]);
        self.0.advance(count);
        Ok(count)
    }
}
