//! Decompressed bytes piece by piece, read where the codec has written them.

use super::piece::{Damaged, Piece};
use super::workspace::Lease;
use super::{Codec, CodecError, gzip, lz4, snappy, zstd};
use std::ops::Range;

/// Bounds the memory that is reserved for data that has not been decompressed yet.
const ESTIMATED_RATIO_MAX: usize = 16;

/// Decompresses `data` as far as it is read. It holds one block or window of the codec at a time, whatever the data
/// announces; the caller bounds the total.
pub(crate) struct Inflater<D> {
    codec: Codec,
    data: D,
    decoder: Decoder,
    lease: Lease,
    /// The unread part of the current piece: in `data` if `is_stored`, otherwise in the buffer. It never covers bytes
    /// of the buffer that the last step has not written, because those may belong to another client's batch.
    unread: Range<usize>,
    is_stored: bool,
}

enum Decoder {
    Gzip(gzip::Decoder),
    Snappy(snappy::Decoder),
    Lz4(lz4::Decoder),
    Zstd(zstd::Decoder),
    Ended,
    Failed,
}

impl<D: AsRef<[u8]>> Inflater<D> {
    pub(crate) fn new(codec: Codec, data: D) -> Inflater<D> {
        let decoder = match codec {
            Codec::None => Decoder::Ended,
            Codec::Gzip => Decoder::Gzip(gzip::Decoder::default()),
            Codec::Snappy => Decoder::Snappy(snappy::Decoder::default()),
            Codec::Lz4 => lz4::Decoder::new(data.as_ref()).map_or(Decoder::Failed, Decoder::Lz4),
            Codec::Zstd => Decoder::Zstd(zstd::Decoder::default()),
        };
        let unread = if codec == Codec::None { 0..data.as_ref().len() } else { 0..0 };
        Inflater { codec, data, decoder, lease: Lease::take(), unread, is_stored: true }
    }

    /// Returns the next bytes without consuming them. They are empty only at the end of the data.
    #[inline]
    pub(crate) fn peek(&mut self) -> Result<&[u8], CodecError> {
        if self.unread.is_empty() {
            self.refill()?;
        }
        let bytes = if self.is_stored { self.data.as_ref() } else { self.lease.buffer() };
        Ok(&bytes[self.unread.clone()])
    }

    /// Returns about how many bytes all data holds, judged by the first piece. Call it before consuming any.
    pub(super) fn estimate(&mut self) -> Result<usize, CodecError> {
        let first = self.peek()?.len();
        let read = match &self.decoder {
            Decoder::Gzip(decoder) => decoder.at,
            Decoder::Snappy(decoder) => decoder.at,
            Decoder::Lz4(decoder) => decoder.at,
            Decoder::Zstd(decoder) => decoder.at,
            Decoder::Ended | Decoder::Failed => return Ok(first),
        };
        let rest = self.data.as_ref().len() - read;
        let expected = rest.saturating_mul(first).checked_div(read).unwrap_or(0);
        Ok(first + expected.saturating_add(expected / 8).min(rest.saturating_mul(ESTIMATED_RATIO_MAX)))
    }

    /// Consumes `count` of the bytes that `peek` has returned.
    #[inline]
    pub(crate) fn consume(&mut self, count: usize) {
        debug_assert!(count <= self.unread.len());
        self.unread.start += count;
    }

    /// Passes the next `count` bytes to `sink` in pieces. Returns how many it passed, which is fewer if the data ends.
    #[inline]
    pub(crate) fn read(&mut self, count: usize, mut sink: impl FnMut(&[u8])) -> Result<usize, CodecError> {
        let mut left = count;
        while left > 0 {
            let bytes = self.peek()?;
            let step = left.min(bytes.len());
            if step == 0 {
                break;
            }
            sink(&bytes[..step]);
            self.consume(step);
            left -= step;
        }
        Ok(count - left)
    }

    #[inline(never)]
    fn refill(&mut self) -> Result<(), CodecError> {
        while self.unread.is_empty() {
            self.unread = 0..0;
            match self.step() {
                Ok(Piece::Stored(range)) => (self.unread, self.is_stored) = (range, true),
                Ok(Piece::Written(count)) => (self.unread, self.is_stored) = (0..count, false),
                Ok(Piece::End) => {
                    self.decoder = Decoder::Ended;
                    break;
                }
                Err(Damaged) => {
                    self.decoder = Decoder::Failed;
                    return Err(CodecError::Damaged(self.codec));
                }
            }
        }
        Ok(())
    }

    fn step(&mut self) -> Result<Piece, Damaged> {
        let data = self.data.as_ref();
        let workspace = self.lease.workspace();
        match &mut self.decoder {
            Decoder::Gzip(decoder) => decoder.step(data, workspace),
            Decoder::Snappy(decoder) => decoder.step(data, workspace),
            Decoder::Lz4(decoder) => decoder.step(data, workspace),
            Decoder::Zstd(decoder) => decoder.step(data, workspace),
            Decoder::Ended => Ok(Piece::End),
            Decoder::Failed => Err(Damaged),
        }
    }
}
