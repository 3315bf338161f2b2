//! Splits the bytes received on a connection into frames that share the buffer.

use bytes::{Buf, Bytes, BytesMut};

/// Size of a fresh read buffer.
pub(crate) const READ_BYTES: usize = 64 << 10;
/// Free space below which a buffer is extended before the next read.
const ROOM_MIN: usize = 4 << 10;
/// After a frame of at least this size, buffers are sized to a multiple of that frame. If the next frames are the same
/// size, no partial frame has to be copied to the next buffer.
const LARGE_FRAME: usize = 8 << 10;
/// Most bytes of such a buffer for several frames. It takes the five batches of 16 KB that a producer has in flight, and
/// the kernel keeps one large write in fewer folios than several small ones.
const FRAMES_BYTES: usize = 128 << 10;
/// Maximum bytes that a frame is expected to have, before its length is known and counted.
const EXPECTED_MAX: usize = 512 << 10;
/// A larger frame gets its memory by doubling while its bytes really arrive.
const RESERVE_MAX: usize = 1 << 20;
/// A buffer of this size costs a connection nothing, so that small requests and the keys of large ones can always be read.
pub(crate) const FREE_BYTES: usize = 2 << 10;
/// While memory is short, a buffer grows to this size and then doubles.
const FIRST_GROWTH: usize = 16 << 10;
/// Size of a frame's length prefix.
const LENGTH_BYTES: usize = 4;

/// Why the bytes are not a sequence of frames.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(crate) enum FrameError {
    #[error(
        "a request of {length} bytes was announced, socket.request.max.bytes and the memory of the broker allow {limit}"
    )]
    TooLong { length: i32, limit: usize },
    #[error("a request with the length {length} was announced, too short for its header")]
    TooShort { length: i32 },
    #[error("the client speaks TLS, which the listener does not: its security.protocol has to be that of the listener")]
    Tls,
}

impl FrameError {
    /// Returns the error for an invalid length. Recognizes a TLS handshake, whose first bytes look like a huge length.
    pub(crate) fn of_length(length: i32, limit: usize) -> FrameError {
        match length.to_be_bytes() {
            [0x16, 3, ..] => FrameError::Tls,
            _ => FrameError::TooLong { length, limit },
        }
    }
}

/// State of the first frame in the buffer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Front {
    /// The length prefix is incomplete.
    Nothing,
    /// A frame of `length` bytes that is not complete.
    Part { length: usize },
    /// A whole frame of `length` bytes whose header begins with this API key.
    Whole { length: usize, key: i16 },
}

/// The read buffer of a connection; holds no memory while the connection is idle.
#[derive(Default)]
pub(crate) struct Inbox {
    buffer: BytesMut,
    /// Bytes that the next frame probably does not exceed, with its length.
    expected: usize,
    /// Size of the allocation that `buffer` is a part of.
    allocated: usize,
}

impl Inbox {
    /// Returns an inbox that begins with bytes that were read before.
    pub(crate) fn of(received: BytesMut) -> Inbox {
        Inbox { allocated: received.capacity(), buffer: received, expected: 0 }
    }

    /// Inspects the first frame. Frames over `limit` bytes are rejected before memory is allocated for them.
    pub(crate) fn front(&self, limit: usize) -> Result<Front, FrameError> {
        let Some((head, rest)) = self.buffer.split_first_chunk::<LENGTH_BYTES>() else {
            return Ok(Front::Nothing);
        };
        let announced = i32::from_be_bytes(*head);
        let Ok(length) = usize::try_from(announced) else {
            return Err(FrameError::TooShort { length: announced });
        };
        if length > limit {
            return Err(FrameError::of_length(announced, limit));
        }
        // key, version, correlation id
        if length < 8 {
            return Err(FrameError::TooShort { length: announced });
        }
        match rest.split_first_chunk::<2>() {
            Some((key, _)) if rest.len() >= length => Ok(Front::Whole { length, key: i16::from_be_bytes(*key) }),
            Some(_) | None => Ok(Front::Part { length }),
        }
    }

    /// Takes the whole frame of `length` bytes that `front` has found, without its length prefix.
    pub(crate) fn take(&mut self, length: usize) -> Bytes {
        // Batches vary a little. One that exceeds its buffer is moved whole, so the largest of similar ones counts.
        let size = LENGTH_BYTES + length;
        if !(self.expected - self.expected / 4..self.expected).contains(&size) {
            self.expected = size;
        }
        self.buffer.advance(LENGTH_BYTES);
        self.buffer.split_to(length).freeze()
    }

    /// Returns the buffer with space for the rest of the first frame, or for further frames. `room_for` returns the
    /// space that the stream needs to deliver a number of bytes.
    pub(crate) fn room(&mut self, front: Front, pool: &Pool, room_for: impl Fn(usize) -> usize) -> &mut BytesMut {
        let frame = match front {
            Front::Part { length } => LENGTH_BYTES + length,
            Front::Nothing | Front::Whole { .. } => self.expected.min(EXPECTED_MAX),
        };
        let held = self.buffer.len();
        let room = self.buffer.capacity() - held;
        if frame >= LARGE_FRAME {
            let missing = frame.saturating_sub(held).min(RESERVE_MAX.max(held));
            // A buffer that ended with a frame fits the next ones too, and is still in the processor's cache once its frames are done.
            if room < missing && !(held == 0 && self.buffer.try_reclaim(room_for(missing))) {
                let frames = (FRAMES_BYTES / frame).max(1);
                self.move_to(room_for((frames * frame).min(held + missing.max(FRAMES_BYTES))));
            }
        } else if self.buffer.capacity() == 0 {
            self.buffer = pool.take();
            self.allocated = self.buffer.capacity();
        } else if room < ROOM_MIN {
            self.buffer.reserve(READ_BYTES - ROOM_MIN);
            self.allocated = self.buffer.capacity();
        }
        &mut self.buffer
    }

    /// Returns the next size of a full buffer while memory is short, or None if it has room. `length` is that of the first
    /// frame, or 0 before its key has arrived.
    pub(crate) fn least_capacity(&self, length: usize) -> Option<usize> {
        let held = self.buffer.len();
        (held == self.buffer.capacity())
            .then(|| (LENGTH_BYTES + length).min(FIRST_GROWTH.max(2 * held)).max(FREE_BYTES))
    }

    /// Moves the bytes into a new buffer.
    pub(crate) fn move_to(&mut self, capacity: usize) {
        let mut next = BytesMut::with_capacity(capacity);
        next.extend_from_slice(&self.buffer);
        self.buffer = next;
        self.allocated = capacity;
    }

    /// Returns the buffer to read into.
    pub(crate) fn buffer(&mut self) -> &mut BytesMut {
        &mut self.buffer
    }

    /// Returns the API key of the first frame, if it has arrived.
    pub(crate) fn key(&self) -> Option<i16> {
        Some(i16::from_be_bytes(*self.buffer.get(LENGTH_BYTES..)?.first_chunk()?))
    }

    /// Returns the memory that counts against a budget.
    pub(crate) fn paid_bytes(&self) -> usize {
        self.allocated.saturating_sub(FREE_BYTES)
    }

    /// Gives an empty buffer back, so that an idle connection holds none.
    pub(crate) fn rest(&mut self, pool: &Pool) {
        if !self.buffer.is_empty() || self.buffer.capacity() == 0 {
            return;
        }
        let buffer = std::mem::take(&mut self.buffer);
        self.allocated = 0;
        // Large frames take no buffers from the pool, so theirs would only fill it.
        if self.expected < LARGE_FRAME {
            pool.put(buffer);
        }
    }
}

/// Read buffers of connections that have nothing to read.
#[derive(Default)]
pub(crate) struct Pool(parking_lot::Mutex<Vec<BytesMut>>);

/// Buffers kept for later.
const POOL_MAX: usize = 64;

impl Pool {
    fn take(&self) -> BytesMut {
        let kept = self.0.try_lock().and_then(|mut kept| kept.pop());
        kept.unwrap_or_else(|| BytesMut::with_capacity(READ_BYTES))
    }

    fn put(&self, mut buffer: BytesMut) {
        // A buffer that frames still share, or one that grew, is let go.
        if buffer.try_reclaim(READ_BYTES)
            && buffer.capacity() <= 2 * READ_BYTES
            && let Some(mut kept) = self.0.try_lock().filter(|kept| kept.len() < POOL_MAX)
        {
            kept.push(buffer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{EXPECTED_MAX, FrameError, Front, Inbox, LARGE_FRAME, LENGTH_BYTES, Pool, READ_BYTES};
    use std::convert::identity;

    fn inbox(bytes: &[u8]) -> Inbox {
        let mut inbox = Inbox::default();
        inbox.room(Front::Nothing, &Pool::default(), identity).extend_from_slice(bytes);
        inbox
    }

    #[test]
    fn frames_are_cut_one_after_the_other() {
        let mut inbox = inbox(b"\0\0\0\x08\0\x12\0\0\0\0\0\x01\0\0\0\x09\0\x03");
        assert_eq!(inbox.front(100), Ok(Front::Whole { length: 8, key: 18 }));
        assert_eq!(&inbox.take(8)[..], b"\0\x12\0\0\0\0\0\x01");
        assert_eq!(inbox.front(100), Ok(Front::Part { length: 9 }));
    }

    #[test]
    fn a_frame_over_the_limit_is_refused_by_its_length_alone() {
        let mut two_gigabytes = inbox(b"\x7f\xff\xff\xff");
        assert_eq!(two_gigabytes.front(100), Err(FrameError::TooLong { length: i32::MAX, limit: 100 }));
        assert!(two_gigabytes.room(Front::Nothing, &Pool::default(), identity).capacity() < 1 << 20);
        assert_eq!(inbox(b"\xff\xff\xff\xff").front(100), Err(FrameError::TooShort { length: -1 }));
        assert_eq!(inbox(b"\0\0\0\x07").front(100), Err(FrameError::TooShort { length: 7 }));
    }

    /// Reads frames from a socket that always fills the buffer. Returns the bytes copied between buffers.
    fn moved(lengths: &[usize]) -> usize {
        let frame = |length: &usize| [&(*length as u32).to_be_bytes()[..], &vec![7; *length]].concat();
        let stream = Vec::from_iter(lengths.iter().map(frame)).concat();
        let (mut read, mut taken, mut moved) = (0, 0, 0);
        let mut inbox = Inbox::default();
        while taken < lengths.len() {
            let front = inbox.front(EXPECTED_MAX).expect("frames");
            if let Front::Whole { length, .. } = front {
                assert_eq!(inbox.take(length), vec![7; lengths[taken]]);
                taken += 1;
                continue;
            }
            let (held, before) = (inbox.buffer.len(), inbox.buffer.as_ptr());
            let buffer = inbox.room(front, &Pool::default(), identity);
            moved += if buffer.as_ptr() == before { 0 } else { held };
            let count = (buffer.capacity() - held).min(stream.len() - read);
            buffer.extend_from_slice(&stream[read..read + count]);
            read += count;
        }
        moved
    }

    #[test]
    fn after_the_first_buffer_large_frames_are_not_moved() {
        for length in [LARGE_FRAME, 20_000, READ_BYTES, 100_000, EXPECTED_MAX - LENGTH_BYTES] {
            assert!(moved(&[length; 300]) <= READ_BYTES, "frames of {length} bytes");
        }
    }

    #[test]
    fn of_frames_that_vary_a_little_only_a_little_is_moved() {
        let lengths = [200_000, 197_000, 199_000, 200_000, 198_000].repeat(8);
        assert!(moved(&lengths) < lengths.iter().sum::<usize>() / 20);
    }

    #[test]
    fn the_pool_keeps_only_buffers_that_are_taken_from_it_again() {
        for (length, kept) in [(100, 1), (16_000, 0), (100_000, 0)] {
            let pool = Pool::default();
            let mut inbox = Inbox::default();
            for _ in 0..10 {
                let frame = [&(length as u32).to_be_bytes()[..], &vec![7; length]].concat();
                inbox.room(Front::Nothing, &pool, identity).extend_from_slice(&frame);
                drop(inbox.take(length));
                inbox.rest(&pool);
            }
            assert_eq!((pool.0.lock().len(), inbox.buffer.capacity()), (kept, 0), "frames of {length} bytes");
        }
    }

    #[test]
    fn a_large_frame_takes_memory_as_it_arrives() {
        let mut inbox = inbox(b"\x05\0\0\0");
        let front = inbox.front(100 << 20).expect("within the limit");
        assert!(inbox.room(front, &Pool::default(), identity).capacity() <= 3 << 20);
    }
}
