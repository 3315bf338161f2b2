//! The indexes of a remote segment as a reader keeps them in memory.

use super::scan::{Bound, Place};
use super::segment::{Malformed, SegmentRef};
use ottla_log::AbortedTransaction;
use ottla_wire::ids::{Offset, ProducerId};

/// Bytes of the segment between two kept entries. A whole chunk is downloaded anyway, so more would save nothing.
const STRIDE: u32 = 64 << 10;
/// Most entries that are kept of a time index.
const TIMES_MAX: usize = 16 << 10;
/// Bytes of an entry of the transaction index.
const ABORTED_BYTES: usize = 34;

/// A selection from the offset index and the time index: about 400 KB for a segment of 1 GiB.
#[derive(Debug, Default)]
pub struct SeekIndex {
    /// Both fields rise.
    offsets: Vec<OffsetEntry>,
    /// Both fields rise.
    times: Vec<TimeEntry>,
}

/// The batch at `position` ends at or below the offset `base + relative`.
#[derive(Clone, Copy, Debug, Default)]
struct OffsetEntry {
    relative: u32,
    position: u32,
}

/// No record up to the offset `base + relative` has a larger timestamp.
#[derive(Clone, Copy, Debug)]
struct TimeEntry {
    timestamp: i64,
    relative: u32,
}

impl SeekIndex {
    /// Reads both files. Entries that are out of order, such as the zeros of a file that was not trimmed, are left out.
    #[must_use]
    pub fn read(offset_index: &[u8], time_index: &[u8]) -> SeekIndex {
        let mut index = SeekIndex::default();
        for bytes in offset_index.as_chunks::<8>().0 {
            let entry = OffsetEntry { relative: number(&bytes[..4]) as u32, position: number(&bytes[4..]) as u32 };
            let last = index.offsets.last().copied().unwrap_or_default();
            if entry.relative > last.relative && entry.position >= last.position.saturating_add(STRIDE) {
                index.offsets.push(entry);
            }
        }
        for bytes in time_index.as_chunks::<12>().0.iter().step_by(time_index.len() / 12 / TIMES_MAX + 1) {
            let entry = TimeEntry { timestamp: number(&bytes[..8]), relative: number(&bytes[8..]) as u32 };
            if index.times.last().is_none_or(|last| entry.timestamp > last.timestamp && entry.relative > last.relative)
            {
                index.times.push(entry);
            }
        }
        index
    }

    /// Returns the bytes of memory that the index takes.
    #[must_use]
    pub fn weight(&self) -> usize {
        self.offsets.capacity() * size_of::<OffsetEntry>() + self.times.capacity() * size_of::<TimeEntry>()
    }

    /// Returns where the search for an offset begins. The batch there ends below the offset, unless it is the first.
    /// So a reader checks the offset of each batch that it returns against its predecessor.
    #[must_use]
    pub fn place_before(&self, segment: &SegmentRef, offset: Offset) -> Place {
        let offset_of = |entry: &OffsetEntry| Offset(segment.start_offset.0.saturating_add(entry.relative.into()));
        let below = &self.offsets[..self.offsets.partition_point(|entry| offset_of(entry) < offset)];
        let place =
            |entry: &OffsetEntry| Place { position: entry.position.into(), bound: Bound::Through(offset_of(entry)) };
        below.last().map_or_else(|| Place::start_of(segment), place)
    }

    /// Returns an offset below which all records are older than `timestamp`.
    #[must_use]
    pub fn offset_before(&self, segment: &SegmentRef, timestamp: i64) -> Offset {
        let older = &self.times[..self.times.partition_point(|entry| entry.timestamp < timestamp)];
        Offset(segment.start_offset.0.saturating_add(older.last().map_or(0, |entry| entry.relative.into())))
    }
}

/// Reads a transaction index. The markers of its entries must lie in the segment, in rising order.
pub fn read_aborted(segment: &SegmentRef, bytes: &[u8]) -> Result<Vec<AbortedTransaction>, Malformed> {
    let mut found: Vec<AbortedTransaction> = Vec::new();
    for bytes in bytes.chunks(ABORTED_BYTES) {
        let fields = bytes.strip_prefix(&[0, 0]).filter(|_| bytes.len() == ABORTED_BYTES);
        let fields = fields.ok_or("the transaction index has an incomplete entry or an unknown version")?;
        let [producer, first, last, stable] = [0, 8, 16, 24].map(|at| number(&fields[at..at + 8]));
        let lowest = found.last().map_or(segment.start_offset, |before| before.last_offset);
        if first > last || !(lowest..=segment.end_offset).contains(&Offset(last)) {
            return Err("the transaction index has offsets that are out of order".into());
        }
        found.push(AbortedTransaction {
            producer_id: ProducerId(producer),
            first_offset: Offset(first),
            last_offset: Offset(last),
            last_stable_offset: Offset(stable),
        });
    }
    Ok(found)
}

/// Reads a big-endian number of at most 8 bytes.
fn number(bytes: &[u8]) -> i64 {
    bytes.iter().fold(0, |number, byte| number << 8 | i64::from(*byte))
}
