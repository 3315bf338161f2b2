//! Checks the batches of a segment one by one.
//!
//! The CRC of a batch does not cover its offset. A batch that does not follow its predecessor directly is therefore
//! accepted only if it also ends before its successor, as in a log that was once compacted.

use super::segment::{Malformed, SegmentRef};
use ottla_wire::batch::{HEADER_SIZE, StoredHeader};
use ottla_wire::ids::Offset;

/// Largest batch. It bounds the memory that a damaged length can claim.
const BATCH_BYTES_MAX: usize = 128 << 20;

/// The beginning of a batch, or the end of the segment.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Place {
    /// Byte of the segment.
    pub position: u64,
    /// What is known of the offsets there.
    pub bound: Bound,
}

/// What is known of the offsets of a batch before it is read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bound {
    /// The preceding batch ends here, or the segment begins here.
    From(Offset),
    /// The offset index states that the batch ends at or below this offset.
    Through(Offset),
}

/// What lies at a place.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Step {
    /// An intact batch.
    Batch {
        /// Its last offset.
        last: Offset,
        /// The place behind it.
        next: Place,
    },
    /// More bytes are needed.
    Short {
        /// Bytes from the place on.
        needed: usize,
    },
    /// The end of the segment.
    End,
}

impl Place {
    /// Returns the beginning of a segment.
    #[must_use]
    pub fn start_of(segment: &SegmentRef) -> Place {
        Place { position: 0, bound: Bound::From(segment.start_offset) }
    }

    /// Checks the batch at this place. `bytes` are those of the segment from here on, as far as they are known.
    pub fn step(self, segment: &SegmentRef, bytes: &[u8]) -> Result<Step, Malformed> {
        self.try_step(segment, bytes).map_err(|what| Malformed(format!("the batch at byte {}: {what}", self.position)))
    }

    fn try_step(self, segment: &SegmentRef, bytes: &[u8]) -> Result<Step, String> {
        let left = u64::from(segment.size).checked_sub(self.position).ok_or("it begins behind the segment")? as usize;
        if left == 0 {
            return Ok(Step::End);
        }
        if bytes.len() < HEADER_SIZE.min(left) {
            return Ok(Step::Short { needed: HEADER_SIZE.min(left) });
        }
        let header = StoredHeader::read(bytes).map_err(|error| error.to_string())?;
        let size = header.size();
        if size > left.min(BATCH_BYTES_MAX) {
            return Err(format!("its length of {size} bytes is impossible"));
        }
        let follows = self.bound == Bound::From(header.offset());
        let needed = if follows { size } else { left.min(size + size_of::<i64>()) };
        let Some((batch, behind)) = bytes.get(..needed).map(|bytes| bytes.split_at(size)) else {
            return Ok(Step::Short { needed });
        };
        header.verify(batch).map_err(|error| error.to_string())?;
        let last = header.last_offset();
        let is_within = match self.bound {
            Bound::From(first) => header.offset() >= first,
            Bound::Through(highest) => header.offset() >= segment.start_offset && last <= highest,
        };
        let successor = behind.first_chunk().map(|offset| Offset(i64::from_be_bytes(*offset)));
        if !is_within
            || last < header.offset()
            || last > segment.end_offset
            || successor.is_some_and(|next| next <= last)
        {
            return Err(format!("its offset {} is out of order", header.offset()));
        }
        Ok(Step::Batch {
            last,
            next: Place { position: self.position + size as u64, bound: Bound::From(header.next_offset()) },
        })
    }
}
