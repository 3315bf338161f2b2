//! Decodes a record only once, although the library asks for the time in its column before it passes the record on.

use super::row::SqlRow;
use super::source::{RawPart, RecordReader, SourceRow};
use crate::formats::CodecError;
use ottla_streams::Record;
use std::collections::BTreeMap;

pub(super) struct TimedReader {
    reader: RecordReader,
    /// For each partition, the last record whose time was read, until it is processed.
    next: BTreeMap<i32, Option<DecodedRecord>>,
}

struct DecodedRecord {
    offset: i64,
    /// After a truncation, another record may have the offset.
    parts: [RawPart; 2],
    row: SourceRow,
}

impl TimedReader {
    pub(super) fn new(reader: RecordReader) -> TimedReader {
        TimedReader { reader, next: BTreeMap::new() }
    }

    pub(super) fn time(&mut self, record: Record<'_, RawPart, RawPart>) -> Result<i64, CodecError> {
        let row = self.read(record)?;
        let timestamp = row.timestamp;
        // A deletion has the time of its record, which the library may still change.
        if matches!(row.row, SqlRow::Values(_)) {
            let parts = [record.key.clone(), record.value.clone()];
            self.next.insert(record.partition, Some(DecodedRecord { offset: record.offset, parts, row }));
        }
        Ok(timestamp)
    }

    pub(super) fn read(&mut self, record: Record<'_, RawPart, RawPart>) -> Result<SourceRow, CodecError> {
        let is_it = |known: &mut DecodedRecord| {
            known.offset == record.offset && known.parts[0] == *record.key && known.parts[1] == *record.value
        };
        let known = self.next.get_mut(&record.partition).and_then(|next| next.take_if(is_it));
        known.map_or_else(|| self.reader.read(record), |known| Ok(known.row))
    }
}
