//! Walking the batch headers of a segment file without reading the records.

use ottla_host::File;
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use std::io;
use std::ops::Range;

/// Bytes that a lookup reads at a time: an index interval and a header.
pub(crate) const LOOK: usize = 4096;
/// Bytes that a replay reads at a time.
pub(crate) const REPLAY: usize = 512 << 10;
/// Above this batch size only headers are read, one by one.
const SPARSE: usize = 32 << 10;
/// The error of a sector that the device cannot read.
const EIO: i32 = 5;

/// Where a scan stopped.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Stop {
    /// At the end that it was given.
    End,
    /// At bytes that are not a complete batch.
    Bad,
}

/// Iterates over the headers from a batch boundary on. `B` is the buffer: an array for a lookup, a vector for a replay.
pub(crate) struct Scan<'f, B> {
    file: &'f dyn File,
    buffer: B,
    /// Part of the file that the buffer holds.
    have: Range<u64>,
    at: u64,
    end: u64,
    last_size: usize,
    stop: Stop,
}

impl<'f, B: AsRef<[u8]> + AsMut<[u8]>> Scan<'f, B> {
    /// Walks `file` from the batch at `at` up to `end`.
    pub(crate) fn new(file: &'f dyn File, at: u64, end: u64, buffer: B) -> Scan<'f, B> {
        Scan { file, buffer, have: 0..0, at, end, last_size: 0, stop: Stop::End }
    }

    /// Position of the next batch.
    pub(crate) fn position(&self) -> u64 {
        self.at
    }

    /// Why there is no further batch.
    pub(crate) fn stop(&self) -> Stop {
        self.stop
    }

    /// Returns the next header and the position of its batch. Returns None at the end, or at bytes that are not a
    /// complete batch; see `stop`.
    pub(crate) fn next(&mut self) -> io::Result<Option<(u64, StoredHeader<'_>)>> {
        let at = self.at;
        if at >= self.end {
            return Ok(None);
        }
        // A message in format 0 or 1 can be shorter than the header of format 2.
        let length = (self.end - at).min(HEADER_SIZE as u64) as usize;
        if !self.fill(length)? {
            self.stop = Stop::Bad;
            return Ok(None);
        }
        let from = (at - self.have.start) as usize;
        match StoredHeader::read(&self.buffer.as_ref()[from..from + length]) {
            Ok(header) if header.size() as u64 <= self.end - at && header.offset() <= header.last_offset() => {
                self.at = at + header.size() as u64;
                self.last_size = header.size();
                Ok(Some((at, header)))
            }
            Ok(_) | Err(_) => {
                self.stop = Stop::Bad;
                Ok(None)
            }
        }
    }

    /// Reads at least `length` bytes at `at` into the buffer. Returns false if the file ends before them.
    fn fill(&mut self, length: usize) -> io::Result<bool> {
        let need = self.at..self.at + length as u64;
        if self.have.start <= need.start && need.end <= self.have.end {
            return Ok(true);
        }
        let room = self.buffer.as_ref().len();
        let want = if self.last_size > SPARSE { HEADER_SIZE } else { room };
        let want = want.min(usize::try_from(self.end - self.at).unwrap_or(room));
        let buffer = &mut self.buffer.as_mut()[..want];
        let mut filled = 0;
        while filled < length {
            match self.file.read_at(&mut buffer[filled..], self.at + filled as u64)? {
                0 => return Ok(false),
                read => filled += read,
            }
        }
        self.have = self.at..self.at + filled as u64;
        Ok(true)
    }
}

/// Returns whether the offsets of a batch ascend within `left`, which its segment has after the batch before. No checksum covers them.
pub(crate) fn lies_within(header: &StoredHeader<'_>, left: Range<i64>) -> bool {
    (left.start..=header.last_offset().0).contains(&header.offset().0) && header.last_offset().0 < left.end
}

/// Returns whether the error of a read means that the bytes are lost.
pub(crate) fn is_unreadable(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::UnexpectedEof || error.raw_os_error() == Some(EIO)
}
