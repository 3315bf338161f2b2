//! A record as bytes, before it has its place.

use super::buffer::Item;
use super::error::SendError;
use crate::data::{Encode, Encoded, Place};
use ottla_wire::batch::{Header, NewRecord};
use std::cell::Cell;
use std::ops::Range;

/// Bytes that a record takes besides its key, value and headers, at most.
const RECORD_OVERHEAD: usize = 36;
/// The same for a header.
const HEADER_OVERHEAD: usize = 10;

thread_local! {
    /// Memory in which keys and values are encoded, kept from record to record.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// An encoded key and value.
pub(super) struct Prepared {
    bytes: Vec<u8>,
    key: Option<Range<usize>>,
    value: Option<Range<usize>>,
    /// Part of the key that chooses the partition.
    spread_by: Option<Range<usize>>,
}

impl Drop for Prepared {
    fn drop(&mut self) {
        let bytes = std::mem::take(&mut self.bytes);
        // A thread that ends has no scratch memory any more.
        let _ = SCRATCH.try_with(|scratch| scratch.set(bytes));
    }
}

impl Prepared {
    pub(super) fn new<K: Encode, V: Encode>(topic: &str, key: &K, value: &V) -> Result<Prepared, SendError> {
        let mut bytes = SCRATCH.take();
        bytes.clear();
        let mut prepared = Prepared { bytes, key: None, value: None, spread_by: None };
        prepared.key = encode(key, &Place::key(topic), &mut prepared.bytes)?;
        prepared.spread_by = prepared.key.clone().map(|whole| {
            let encoded = &prepared.bytes[whole.clone()];
            let part = key.partitioned_by(encoded);
            let start = (part.as_ptr() as usize).wrapping_sub(encoded.as_ptr() as usize);
            let is_inside = start.checked_add(part.len()).is_some_and(|end| end <= encoded.len());
            if is_inside { whole.start + start..whole.start + start + part.len() } else { whole }
        });
        prepared.value = encode(value, &Place::value(topic), &mut prepared.bytes)?;
        Ok(prepared)
    }

    /// Returns the record with what it needs besides key and value.
    pub(super) fn item<'r>(
        &'r self,
        topic: &'r str,
        partition: Option<i32>,
        headers: &'r [Header<'r>],
        timestamp: i64,
    ) -> Item<'r> {
        let part = |range: &Option<Range<usize>>| range.clone().map(|range| &self.bytes[range]);
        let record = NewRecord { timestamp, key: part(&self.key), value: part(&self.value), headers };
        Item {
            topic,
            partition,
            spread_by: part(&self.spread_by),
            size: room_of(&record),
            record,
            batch_bytes_max: usize::MAX,
        }
    }
}

/// Returns the bytes of `buffer.memory` that a record takes.
pub(super) fn room_of(record: &NewRecord<'_>) -> usize {
    let length = |bytes: Option<&[u8]>| bytes.map_or(0, <[u8]>::len);
    let headers = record.headers.iter().map(|header| HEADER_OVERHEAD + header.key.len() + length(header.value));
    RECORD_OVERHEAD + length(record.key) + length(record.value) + headers.sum::<usize>()
}

fn encode<T: Encode>(data: &T, at: &Place<'_>, bytes: &mut Vec<u8>) -> Result<Option<Range<usize>>, SendError> {
    let start = bytes.len();
    Ok(match data.encode(at, bytes)? {
        Encoded::Bytes => Some(start..bytes.len()),
        Encoded::Null => {
            bytes.truncate(start);
            None
        }
    })
}
