//! Reads what is left of damaged segments.

use crate::home::Home;
use crate::segment::Segment;
use crate::segment::scan::is_unreadable;
use ottla_host::disk::read_exact_at;
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use std::collections::VecDeque;
use std::io;
use std::sync::Arc;

/// Positions at which one read looks for the next batch.
const SEARCH_BYTES: usize = 4096;
/// A larger length counts as damaged. It exceeds the default of `socket.request.max.bytes`.
const BATCH_BYTES_MAX: usize = 128 << 20;

/// The batches of adjacent segments whose checksums are right and whose offsets ascend, also those behind a damaged one.
#[derive(Debug)]
pub(super) struct IntactBatches {
    segments: VecDeque<Arc<Segment>>,
    /// The position in the first segment.
    at: u64,
}

impl IntactBatches {
    pub(super) fn new(segments: &[Arc<Segment>]) -> IntactBatches {
        IntactBatches { segments: segments.iter().cloned().collect(), at: 0 }
    }

    /// Returns the next batch in the current format, unless it ends after `last_offset`.
    pub(super) fn next_through(&mut self, home: &Home, last_offset: i64) -> io::Result<Option<Vec<u8>>> {
        while let Some(segment) = self.segments.front() {
            if self.at >= segment.size() {
                self.segments.pop_front();
                self.at = 0;
                continue;
            }
            let front = read_stored(home, segment, self.at, HEADER_SIZE)?;
            if let Some(header) = plausible_header(segment, &front) {
                let bytes = read_stored(home, segment, self.at, header.size())?;
                if bytes.len() == header.size() && header.verify(&bytes).is_ok() {
                    let end = self.at + bytes.len() as u64;
                    let behind = read_stored(home, segment, end, HEADER_SIZE)?;
                    // No checksum covers the offsets. If two neighbours are out of order, either one may be damaged.
                    if let Some(next) =
                        plausible_header(segment, &behind).filter(|it| it.offset() <= header.last_offset())
                    {
                        self.at = end + next.size() as u64;
                        continue;
                    }
                    if header.last_offset().0 > last_offset {
                        break;
                    }
                    self.at = end;
                    return Ok(Some(header.to_current(&bytes).map_err(io::Error::other)?.into_owned()));
                }
            }
            let window = read_stored(home, segment, self.at, SEARCH_BYTES + HEADER_SIZE)?;
            let begins_batch = |at: &usize| window.get(*at..).is_some_and(|it| plausible_header(segment, it).is_some());
            self.at += (1..SEARCH_BYTES).find(begins_batch).unwrap_or(SEARCH_BYTES) as u64;
        }
        Ok(None)
    }
}

fn plausible_header<'a>(segment: &Segment, bytes: &'a [u8]) -> Option<StoredHeader<'a>> {
    let header = StoredHeader::read(bytes).ok()?;
    let offsets = segment.base()..segment.end();
    let is_inside = offsets.contains(&header.offset().0) && offsets.contains(&header.last_offset().0);
    (is_inside && header.size() <= BATCH_BYTES_MAX).then_some(header)
}

/// Returns up to `length` bytes of a segment, or none if the device has lost them.
pub(super) fn read_stored(home: &Home, segment: &Segment, at: u64, length: usize) -> io::Result<Vec<u8>> {
    let mut bytes = vec![0; segment.size().saturating_sub(at).min(length as u64) as usize];
    match read_exact_at(&*segment.log_file(home)?, &mut bytes, at) {
        Err(error) if is_unreadable(&error) => Ok(Vec::new()),
        read => read.map(|()| bytes),
    }
}
