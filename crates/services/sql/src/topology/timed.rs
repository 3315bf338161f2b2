//! Decodes a record only once, although its time or its shape is needed before the topology passes it on.

use super::row::SqlRow;
use super::source::{RawPart, RecordReader, SourceRow};
use crate::formats::CodecError;
use crate::types::row_bytes;
use ottla_streams::Record;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

/// A bare query decodes a larger row again, because its budget is not charged for the next row of each partition.
const WAITING_BYTES_MAX: usize = 4 << 10;

/// Lock order: a leaf. Only the one thread of the query takes it.
pub(crate) type SharedReader = Arc<Mutex<TimedReader>>;

pub(crate) struct TimedReader {
    pub(crate) reader: RecordReader,
    /// For each partition, the last record that was read ahead, until it is processed.
    next: BTreeMap<i32, Option<DecodedRecord>>,
}

struct DecodedRecord {
    offset: i64,
    /// After a truncation, another record may have the offset. None in a bare query, which ends then.
    parts: Option<[RawPart; 2]>,
    row: SourceRow,
}

impl TimedReader {
    pub(super) fn shared(reader: RecordReader) -> SharedReader {
        Arc::new(Mutex::new(TimedReader { reader, next: BTreeMap::new() }))
    }

    pub(super) fn time(&mut self, record: Record<'_, RawPart, RawPart>) -> Result<i64, CodecError> {
        let row = self.read(record)?;
        let parts = Some([record.key.clone(), record.value.clone()]);
        Ok(self.keep(record.partition, DecodedRecord { offset: record.offset, parts, row }))
    }

    /// Like [`TimedReader::time`], for a bare query that has not passed the record to its topology yet.
    pub(crate) fn read_ahead<B: Deref<Target = [u8]>>(
        &mut self,
        record: Record<'_, Option<B>, Option<B>>,
    ) -> Result<i64, CodecError> {
        let row = self.read(record)?;
        if row_bytes(row.key.values()) + row_bytes(row.row.values()) > WAITING_BYTES_MAX {
            return Ok(row.timestamp);
        }
        Ok(self.keep(record.partition, DecodedRecord { offset: record.offset, parts: None, row }))
    }

    #[inline(always)]
    pub(super) fn read<B: Deref<Target = [u8]>>(
        &mut self,
        record: Record<'_, Option<B>, Option<B>>,
    ) -> Result<SourceRow, CodecError> {
        let own = [record.key.as_deref(), record.value.as_deref()];
        let is_it = |known: &mut DecodedRecord| {
            known.offset == record.offset
                && known.parts.as_ref().is_none_or(|parts| parts.each_ref().map(Option::as_deref) == own)
        };
        let known = self.next.get_mut(&record.partition).and_then(|next| next.take_if(is_it));
        match known {
            Some(known) => Ok(known.row),
            None => self.reader.read(record),
        }
    }

    /// Returns the time of the row.
    fn keep(&mut self, partition: i32, decoded: DecodedRecord) -> i64 {
        let timestamp = decoded.row.timestamp;
        // A deletion has the time of its record, which the library may still change.
        if matches!(decoded.row.row, SqlRow::Values(_)) {
            self.next.insert(partition, Some(decoded));
        }
        timestamp
    }
}
