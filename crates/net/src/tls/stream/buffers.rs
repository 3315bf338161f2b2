//! Recycled memory for bytes on their way out. A connection holds none of it while it has nothing to send.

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

/// Lends `length` bytes, at most [`WRITE_BYTES`]. They hold data of other connections, so the caller may only use those
/// that it has written.
pub(super) fn with_plain<R>(length: usize, work: impl FnOnce(&mut [u8]) -> R) -> R {
    let mut buffer = PLAIN.take();
    let end = SKEW + length.min(WRITE_BYTES);
    if buffer.len() < end {
        buffer.resize(end, 0);
    }
    let done = work(&mut buffer[SKEW..end]);
    PLAIN.set(buffer);
    done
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
            self.make_room(needed);
            match write(&mut self.buffer[self.end..])? {
                Ok(written) => {
                    self.end += written;
                    self.advance(0);
                    return Ok(());
                }
                Err(InsufficientSizeError { required_size }) => needed = required_size,
            }
        }
    }

    fn make_room(&mut self, bytes: usize) {
        if self.buffer.is_empty() {
            *self = Unsent { buffer: ENCRYPTED.take(), start: SKEW, end: SKEW };
        }
        if self.buffer.len() < self.end + bytes {
            self.buffer.resize(self.end + bytes, 0);
        }
    }

    /// Notes that the first `count` bytes are sent. After the last one, the buffer returns to the thread.
    pub(super) fn advance(&mut self, count: usize) {
        self.start += count;
        if self.start == self.end {
            ENCRYPTED.set(std::mem::take(self).buffer);
        }
    }
}
