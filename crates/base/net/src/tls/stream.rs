//! An encrypted stream inside another.

mod buffers;
mod key;
mod records;
mod session;
mod side;
#[cfg(test)]
mod tests;

pub(super) use side::Side;

use buffers::WRITE_BYTES;
use bytes::BytesMut;
use key::{RECORD_BYTES, record_size};
use ottla_host::disk::File;
use ottla_host::net::Stream;
use rustls::pki_types::CertificateDer;
use session::{Fill, Session};
use side::encrypted_size;
use std::future::poll_fn;
use std::io::{self, IoSlice, IoSliceMut};
use std::net::SocketAddr;
use std::task::{Context, Poll, Waker, ready};

/// Most plain bytes that one read of the socket is sized for.
const READ_BYTES_MAX: usize = 256 << 10;
/// Least room that a record of unknown size is read into. With less, it would probably need a second read.
const ROOM_MIN: usize = 2 << 10;
/// Room for the headers and tags of the short records in a frame. Clients encrypt the parts of a request separately.
const SHORT_RECORDS_OVERHEAD: usize = 256;
/// Most encrypted bytes that are held back. A batch of [`WRITE_BYTES`] leaves together with what surrounds it.
const HELD_MAX: usize = WRITE_BYTES + WRITE_BYTES / 4;
/// Most encrypted bytes that are kept for an incomplete message. A handshake message has at most 64 KiB.
const INCOMPLETE_MAX: usize = 256 << 10;
/// A fatal alert in a record of TLS 1.2, `unexpected_message`: tells a client without TLS what this end speaks.
const ALERT: [u8; 7] = [0x15, 3, 3, 0, 2, 2, 10];

/// A connection encrypted by TLS. It holds no buffer while it is idle.
pub struct TlsStream {
    inner: Box<dyn Stream>,
    session: Session,
    /// The certificate that the other end has shown.
    pub(super) certificate: Option<CertificateDer<'static>>,
    /// Whether anything has arrived.
    has_received: bool,
    /// Bytes that were taken from the caller, who does not know it yet because they are still being sent.
    taken: usize,
    /// Whether encrypted bytes wait for more, see [`Stream::hold_back`].
    is_holding: bool,
}

impl TlsStream {
    /// Shakes hands. The error of a peer that cannot be trusted, or speaks no TLS, has the kind `InvalidData`.
    pub(super) async fn open(inner: Box<dyn Stream>, side: Side) -> io::Result<TlsStream> {
        let session = Session::new(side);
        let mut stream =
            TlsStream { inner, session, certificate: None, has_received: false, taken: 0, is_holding: false };
        // A client speaks first.
        stream.session.decrypt(&mut BytesMut::new())?;
        poll_fn(|cx| stream.poll_handshake(cx)).await.map_err(super::explained)?;
        stream.certificate = stream.session.certificate();
        Ok(stream)
    }

    fn poll_handshake(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        loop {
            ready!(self.poll_send(cx))?;
            if !self.session.is_handshaking() {
                return Poll::Ready(Ok(()));
            }
            if !ready!(self.poll_receive(cx, &mut BytesMut::new()))? {
                let text = "the other end has closed the connection during the TLS handshake";
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::UnexpectedEof, text)));
            }
        }
    }

    /// Sends what is encrypted; ready when all is sent.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let unsent = &mut self.session.bytes.unsent;
        while !unsent.bytes().is_empty() {
            match ready!(self.inner.poll_write(cx, &[IoSlice::new(unsent.bytes())]))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                sent => unsent.advance(sent),
            }
        }
        Poll::Ready(Ok(()))
    }

    /// Reads about as much as `buffer` has room for, and decrypts it into that room. False when the other end has closed.
    fn poll_receive(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<bool>> {
        if self.session.bytes.has_peer_closed {
            return Poll::Ready(Ok(false));
        }
        if self.session.is_in_place() {
            return self.poll_in_place(cx, buffer);
        }
        let room = (buffer.capacity() - buffer.len()).clamp(RECORD_BYTES, READ_BYTES_MAX);
        let read = self.poll_encrypted(cx, encrypted_size(room));
        let decrypted = match read {
            Poll::Ready(Ok(1..)) => self.decrypt(cx, buffer),
            Poll::Ready(Ok(0) | Err(_)) | Poll::Pending => Ok(()),
        };
        // The allocator hands the same memory to the next read of this thread, so it stays in the processor's cache.
        let received = &mut self.session.bytes.received;
        *received = BytesMut::from(&received[..]);
        read.map(|read| decrypted.and(read).map(|count| count > 0))
    }

    /// Reads records into the room of `buffer` and decrypts them there. A record that does not fit gets memory of its own.
    fn poll_in_place(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<bool>> {
        // The header of an incomplete record was checked when it arrived.
        let size = record_size(&self.session.bytes.received).ok().flatten();
        if buffer.capacity() - buffer.len() >= size.unwrap_or(ROOM_MIN) {
            return self.poll_within(cx, buffer);
        }
        let mut own = BytesMut::with_capacity(size.unwrap_or(encrypted_size(RECORD_BYTES)));
        let read = self.poll_within(cx, &mut own);
        self.session.bytes.deliver(&own, buffer);
        read
    }

    /// Appends the incomplete record and what has arrived since to `buffer`, which has room for more than that record has
    /// so far. Leaves only their data there.
    fn poll_within(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<bool>> {
        let start = buffer.len();
        buffer.extend_from_slice(&self.session.bytes.received);
        let read = self.inner.poll_read(cx, buffer);
        if !matches!(read, Poll::Ready(Ok(1..))) {
            buffer.truncate(start);
            return read.map_ok(|_| false);
        }
        let decrypted = self.session.decrypt_within(buffer, start);
        Poll::Ready(self.alert_on_error(cx, decrypted).map(|()| true))
    }

    /// Reads up to `count` bytes behind those of an incomplete record.
    fn poll_encrypted(&mut self, cx: &mut Context<'_>, count: usize) -> Poll<io::Result<usize>> {
        let received = &mut self.session.bytes.received;
        if received.len() > INCOMPLETE_MAX {
            return Poll::Ready(Err(io::Error::new(io::ErrorKind::InvalidData, "a TLS message is too long")));
        }
        received.reserve(count);
        self.inner.poll_read(cx, received)
    }

    fn decrypt(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> io::Result<()> {
        if !std::mem::replace(&mut self.has_received, true) {
            self.check_first(cx)?;
        }
        let decrypted = self.session.decrypt(buffer);
        self.alert_on_error(cx, decrypted)
    }

    /// Tells the other end the reason of an error by the queued alert, if that can leave at once.
    fn alert_on_error(&mut self, cx: &mut Context<'_>, decrypted: io::Result<()>) -> io::Result<()> {
        decrypted.inspect_err(|_| drop(self.poll_send(cx)))
    }

    /// Names a peer that does not speak TLS: its first byte begins neither a handshake nor an alert.
    fn check_first(&mut self, cx: &mut Context<'_>) -> io::Result<()> {
        if matches!(self.session.bytes.received.first(), Some(0x15 | 0x16)) {
            return Ok(());
        }
        let _ = self.inner.poll_write(cx, &[IoSlice::new(&ALERT)]);
        let text = "the other end does not speak TLS: its security.protocol has to be that of the listener";
        Err(io::Error::new(io::ErrorKind::InvalidData, text))
    }

    /// Encrypts at most `length` bytes of `fill`, sends them, and then returns how many that were.
    ///
    /// Bytes count as taken only once they are sent, because the caller would not come back to have the rest sent. Until
    /// then it has to come with the same bytes again. A caller that holds bytes back does come back, to flush them.
    fn poll_take(&mut self, cx: &mut Context<'_>, length: usize, fill: Fill<'_>) -> Poll<io::Result<usize>> {
        if self.taken == 0 {
            let length = length.min(WRITE_BYTES);
            ready!(self.poll_send_unless_held(cx, length))?;
            self.taken = self.session.encrypt(length, fill)?;
        }
        ready!(self.poll_send_unless_held(cx, 0))?;
        Poll::Ready(Ok(std::mem::take(&mut self.taken)))
    }

    /// Sends what is encrypted, unless it is held back and `coming` more bytes can be held too.
    fn poll_send_unless_held(&mut self, cx: &mut Context<'_>, coming: usize) -> Poll<io::Result<()>> {
        if self.is_holding && self.session.bytes.unsent.filled() + coming <= HELD_MAX {
            return Poll::Ready(Ok(()));
        }
        self.poll_send(cx)
    }
}

/// Copies the bytes of `parts` into `rooms`, and returns how many fit.
fn copy_parts(parts: &[IoSlice<'_>], mut rooms: &mut [IoSliceMut<'_>]) -> usize {
    let mut copied = 0;
    for part in parts {
        let mut rest = &part[..];
        while let Some(room) = rooms.first_mut().filter(|_| !rest.is_empty()) {
            let count = rest.len().min(room.len());
            room[..count].copy_from_slice(&rest[..count]);
            rest = &rest[count..];
            copied += count;
            IoSliceMut::advance_slices(&mut rooms, count);
        }
    }
    copied
}

impl Stream for TlsStream {
    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.inner.local_addr()
    }

    fn peer_addr(&self) -> io::Result<SocketAddr> {
        self.inner.peer_addr()
    }

    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        if buffer.len() == buffer.capacity() {
            buffer.reserve(RECORD_BYTES);
        }
        let before = buffer.len();
        self.session.bytes.take_plain(buffer);
        while buffer.len() == before {
            self.session.check()?;
            // The protocol's own messages leave now if they can. The next write reports a failure, because a peer that has
            // closed may have sent requests that are still to be read.
            drop(self.poll_send_unless_held(cx, 0));
            match ready!(self.poll_receive(cx, buffer)) {
                Ok(true) => {}
                Ok(false) => break,
                // The records before a damaged one or an alert are authentic. The next call returns the error.
                Err(_) if buffer.len() > before => {}
                Err(error) => return Poll::Ready(Err(error)),
            }
        }
        Poll::Ready(Ok(buffer.len() - before))
    }

    fn room_for(&self, bytes: usize) -> usize {
        encrypted_size(bytes) + SHORT_RECORDS_OVERHEAD
    }

    fn poll_write(&mut self, cx: &mut Context<'_>, parts: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        let length = parts.iter().map(|part| part.len()).sum();
        self.poll_take(cx, length, &mut |rooms| Ok(copy_parts(parts, rooms)))
    }

    fn poll_send_file(
        &mut self,
        cx: &mut Context<'_>,
        file: &dyn File,
        at: u64,
        len: usize,
    ) -> Poll<io::Result<usize>> {
        self.poll_take(cx, len, &mut |rooms| file.read_parts_at(rooms, at))
    }

    fn hold_back(&mut self, hold: bool) {
        self.is_holding = hold;
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_send(cx)
    }

    fn poll_close(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.session.close()?;
        ready!(self.poll_send(cx))?;
        self.inner.poll_close(cx)
    }
}

impl Drop for TlsStream {
    /// Tells the other end that nothing is missing, if that can leave at once. Bytes that are held back never leave: their
    /// sender has given up the answer that they belong to.
    fn drop(&mut self) {
        if !self.is_holding && !self.session.is_handshaking() && self.session.close().is_ok() {
            let _ = self.poll_send(&mut Context::from_waker(Waker::noop()));
        }
    }
}
