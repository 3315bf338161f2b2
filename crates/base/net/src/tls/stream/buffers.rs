//! The bytes on both sides of the protocol. Their memory is recycled, and an idle connection holds none.

use bytes::{Buf, BytesMut};
use rustls::unbuffered::InsufficientSizeError;
use std::cell::Cell;

/// Most bytes that are encrypted before some are sent. They stay in the processor's cache from the file to the socket.
pub(super) const WRITE_BYTES: usize = 128 << 10;
/// Where the bytes begin in a buffer. Large allocations begin at a page, and rustls copies a record to 5 bytes behind the
/// start of one. On AMD's processors, `memcpy` takes 20 times as long if the target is so few bytes ahead of the source
/// within their pages.
const SKEW: usize = 2 << 10;

thread_local! {
    static PLAIN: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
    static ENCRYPTED: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Lends `length` bytes for rustls to encrypt. They hold data of other connections, so the caller may only use those
/// that it has written.
pub(super) fn with_plain<R>(length: usize, work: impl FnOnce(&mut [u8]) -> R) -> R {
    let mut buffer = PLAIN.take();
    let end = SKEW + length;
    if buffer.len() < end {
        buffer.resize(end, 0);
    }
    let done = work(&mut buffer[SKEW..end]);
    PLAIN.set(buffer);
    done
}

/// All bytes that a connection holds.
#[derive(Default)]
pub(super) struct Buffered {
    /// Encrypted bytes that have arrived. Between calls, they are an incomplete record or handshake message.
    pub(super) received: BytesMut,
    /// Decrypted bytes for which the reader had no room.
    plain: BytesMut,
    pub(super) unsent: Unsent,
    /// Whether the other end has said that it sends no more.
    pub(super) has_peer_closed: bool,
}

impl Buffered {
    /// Hands decrypted bytes to the reader, in order: none passes those that are kept.
    pub(super) fn deliver(&mut self, data: &[u8], buffer: &mut BytesMut) {
        let room = if self.plain.is_empty() { buffer.capacity() - buffer.len() } else { 0 };
        let (fitting, rest) = data.split_at(room.min(data.len()));
        buffer.extend_from_slice(fitting);
        self.plain.extend_from_slice(rest);
    }

    /// Moves decrypted bytes that were left over into the room that `buffer` has.
    pub(super) fn take_plain(&mut self, buffer: &mut BytesMut) {
        let count = self.plain.len().min(buffer.capacity() - buffer.len());
        buffer.extend_from_slice(&self.plain[..count]);
        self.plain.advance(count);
        if self.plain.is_empty() {
            self.plain = BytesMut::new();
        }
    }
}

/// Encrypted bytes that are not sent yet.
#[derive(Default)]
pub(super) struct Unsent {
    buffer: Vec<u8>,
    start: usize,
    end: usize,
}

impl Unsent {
    pub(super) fn bytes(&self) -> &[u8] {
        &self.buffer[self.start..self.end]
    }

    /// Returns how many bytes were appended since all were sent.
    pub(super) fn filled(&self) -> usize {
        self.end.saturating_sub(SKEW)
    }

    /// Appends what `write` puts into the room that it gets. The room has at least `expected` bytes, and grows if `write`
    /// needs more.
    pub(super) fn append<E>(
        &mut self,
        expected: usize,
        mut write: impl FnMut(&mut [u8]) -> Result<Result<usize, InsufficientSizeError>, E>,
    ) -> Result<(), E> {
        let mut needed = expected;
        loop {
            match write(self.room(needed))? {
                Ok(written) => {
                    self.commit(written);
                    return Ok(());
                }
                Err(InsufficientSizeError { required_size }) => needed = required_size,
            }
        }
    }

    /// Returns at least `bytes` of room behind the unsent bytes. It holds data of other connections, so the caller may only
    /// commit what it has written.
    pub(super) fn room(&mut self, bytes: usize) -> &mut [u8] {
        if self.buffer.is_empty() {
            *self = Unsent { buffer: ENCRYPTED.take(), start: SKEW, end: SKEW };
        }
        if self.buffer.len() < self.end + bytes {
            self.buffer.resize(self.end + bytes, 0);
        }
        &mut self.buffer[self.end..]
    }

    /// Appends the first `count` bytes of the room.
    pub(super) fn commit(&mut self, count: usize) {
        self.end += count;
        self.advance(0);
    }

    /// Notes that the first `count` bytes are sent. After the last one, the buffer returns to the thread.
    pub(super) fn advance(&mut self, count: usize) {
        self.start += count;
        if self.start == self.end {
            ENCRYPTED.set(std::mem::take(self).buffer);
        }
    }
}
