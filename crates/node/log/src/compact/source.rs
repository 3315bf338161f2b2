//! Reading the batches of a segment piece by piece, each piece as large as `log.cleaner.io.buffer.size` lets it be.

use super::CompactError;
use crate::home::Home;
use crate::segment::Segment;
use crate::segment::lookup::Found;
use crate::segment::scan::{is_unreadable, lies_within};
use ottla_host::File;
use ottla_host::disk::read_exact_at;
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use ottla_wire::ids::Offset;
use std::io;
use std::ops::Range;
use std::sync::Arc;

/// A segment that is read from front to back.
#[derive(Debug)]
pub(crate) struct Source {
    base: i64,
    file: Arc<dyn File>,
    at: u64,
    end: u64,
    /// The offsets that the next batch can have.
    offsets: Range<i64>,
}

impl Source {
    /// Opens a segment at the batch with the offset `from`.
    pub(crate) fn open(home: &Home, segment: &Segment, from: i64) -> Result<Source, CompactError> {
        let (base, file) = (segment.base(), segment.log_file(home)?);
        let source = Source { base, file, at: 0, end: segment.size(), offsets: base..segment.end() };
        match segment.position_of(home, from).map_err(|error| source.read_failed(error))? {
            Found::At(at) => Ok(Source { at, ..source }),
            Found::Behind => Ok(Source { at: source.end, ..source }),
            Found::Damaged(at) => Err(Source { at, ..source }.damaged("it is no batch".to_owned())),
        }
    }

    /// Reads what comes next into `buffer`, at most `size` bytes, or more if the next batch is larger. The last batch may be
    /// cut off: it comes again if [`Source::advance`] is told of those before it. False at the end of the segment.
    pub(crate) fn read(&self, buffer: &mut Vec<u8>, size: usize) -> Result<bool, CompactError> {
        let left = usize::try_from(self.end - self.at).unwrap_or(usize::MAX);
        buffer.truncate(size);
        buffer.shrink_to(size);
        buffer.resize(left.min(size), 0);
        if left == 0 {
            return Ok(false);
        }
        read_exact_at(&*self.file, buffer, self.at).map_err(|error| self.read_failed(error))?;
        let needed = match StoredHeader::read(buffer) {
            Ok(header) => header.size(),
            Err(_) if buffer.len() < HEADER_SIZE => HEADER_SIZE,
            Err(error) => return Err(self.damaged(error.to_string())),
        };
        if needed > left {
            return Err(self.damaged(format!("a batch of {needed} bytes where {left} are left")));
        }
        if needed > buffer.len() {
            let have = buffer.len();
            buffer.resize(needed, 0);
            read_exact_at(&*self.file, &mut buffer[have..], self.at + have as u64)
                .map_err(|error| self.read_failed(error))?;
        }
        Ok(true)
    }

    /// Checks the offsets of the next batch. With a damaged one, the newest value of a key would count as an older one and be removed.
    pub(crate) fn pass(&mut self, header: &StoredHeader<'_>) -> Result<(), CompactError> {
        if !lies_within(header, self.offsets.clone()) {
            return Err(self.damaged(format!("the offset {} is out of order", header.offset().0)));
        }
        self.offsets.start = header.next_offset().0;
        Ok(())
    }

    /// Steps over bytes that were taken.
    pub(crate) fn advance(&mut self, bytes: usize) {
        self.at += bytes as u64;
    }

    /// A sector that the device cannot read is damage, which a repair replaces. Other errors fail the log directory.
    pub(crate) fn read_failed(&self, error: io::Error) -> CompactError {
        if is_unreadable(&error) { self.damaged(error.to_string()) } else { CompactError::Io(error) }
    }

    /// What is wrong with the batches at this place.
    pub(crate) fn damaged(&self, what: String) -> CompactError {
        CompactError::Damaged { segment: Offset(self.base), position: self.at, what }
    }
}
