//! Reading the batches of a segment piece by piece, each piece as large as `log.cleaner.io.buffer.size` lets it be.

use super::CompactError;
use crate::home::Home;
use crate::segment::Segment;
use ottla_host::File;
use ottla_host::disk::read_exact_at;
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use ottla_wire::ids::Offset;
use std::io;
use std::sync::Arc;

/// A segment that is read from front to back.
#[derive(Debug)]
pub(crate) struct Source {
    base: i64,
    file: Arc<dyn File>,
    at: u64,
    end: u64,
}

impl Source {
    /// The segment from a position on.
    pub(crate) fn open(home: &Home, segment: &Segment, at: u64) -> io::Result<Source> {
        Ok(Source { base: segment.base(), file: segment.log_file(home)?, at, end: segment.size() })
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
        read_exact_at(&*self.file, buffer, self.at)?;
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
            read_exact_at(&*self.file, &mut buffer[have..], self.at + have as u64)?;
        }
        Ok(true)
    }

    /// Steps over bytes that were taken.
    pub(crate) fn advance(&mut self, bytes: usize) {
        self.at += bytes as u64;
    }

    /// What is wrong with the batches at this place.
    pub(crate) fn damaged(&self, what: String) -> CompactError {
        CompactError::Damaged { segment: Offset(self.base), position: self.at, what }
    }
}
