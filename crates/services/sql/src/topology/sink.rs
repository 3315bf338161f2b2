//! Turns keys and rows into the records of a stream or a table.

use super::row::SqlRow;
use super::source::row_time;
use crate::catalog::{KeyWindow, Relation};
use crate::formats::{CodecError, PartWriter, SchemaStore};
use crate::functions::TimePattern;
use crate::types::bad;
use ottla_client::data::Part;
use ottla_connector::Value;
use ottla_streams::{DataError, Encode, Encoded, Place};

/// The bytes of a key. Those of its window do not choose the partition, so all windows of a key are in one.
#[derive(Default)]
pub(crate) struct WrittenKey {
    pub(crate) bytes: Option<Vec<u8>>,
    window_bytes: usize,
}

#[derive(Default)]
pub(crate) struct WrittenRecord {
    pub(crate) key: WrittenKey,
    pub(crate) value: Option<Vec<u8>>,
    /// The time in the column that `TIMESTAMP` names.
    pub(crate) timestamp: Option<i64>,
}

pub(crate) struct RecordWriter {
    keys: PartWriter,
    values: PartWriter,
    key_columns: usize,
    window: Option<KeyWindow>,
    /// A position among the key and value columns.
    time: Option<(usize, Option<TimePattern>)>,
}

impl Encode for WrittenKey {
    fn encode(&self, at: &Place<'_>, out: &mut Vec<u8>) -> Result<Encoded, DataError> {
        self.bytes.encode(at, out)
    }

    fn partitioned_by<'b>(&self, encoded: &'b [u8]) -> &'b [u8] {
        &encoded[..encoded.len().saturating_sub(self.window_bytes)]
    }
}

impl RecordWriter {
    pub(crate) fn new(target: &Relation, schemas: &dyn SchemaStore) -> Result<RecordWriter, CodecError> {
        let writer = |part| {
            PartWriter::new((&target.topic, part), target.part(part), schemas).map_err(|error| unwritable(part, error))
        };
        let time = target.time.as_ref().and_then(|time| {
            let pattern = time.pattern.as_deref().and_then(|pattern| TimePattern::new(pattern).ok());
            Some((target.columns().position(|(name, _)| *name == time.name)?, pattern))
        });
        let key_columns = target.key.columns.len();
        Ok(RecordWriter {
            keys: writer(Part::Key)?,
            values: writer(Part::Value)?,
            key_columns,
            window: target.window,
            time,
        })
    }

    /// The key has the key columns, and then the bounds of the window if the target has one.
    pub(crate) fn write(&self, key: &SqlRow, row: &SqlRow) -> Result<WrittenRecord, CodecError> {
        self.write_in(key, row, WrittenRecord::default())
    }

    /// Like `write`, in the memory of a record that is no longer needed.
    #[inline(always)]
    pub(crate) fn write_in(
        &self,
        key: &SqlRow,
        row: &SqlRow,
        spare: WrittenRecord,
    ) -> Result<WrittenRecord, CodecError> {
        let values = match row {
            SqlRow::Null => None,
            SqlRow::Values(values) => Some(values),
            SqlRow::Failed(why) => return Err(bad(why).into()),
        };
        let timestamp = self.time.as_ref().zip(values).map(|((at, pattern), values)| {
            let value = at.checked_sub(self.key_columns).map_or(key.values().get(*at), |at| values.get(at));
            row_time(value.unwrap_or(&Value::Null), pattern.as_ref())
        });
        let value = values.map(|values| self.values.write_in(values, spare.value.unwrap_or_default())).transpose();
        Ok(WrittenRecord {
            key: self.write_key(key, spare.key).map_err(|error| unwritable(Part::Key, error))?,
            value: value.map_err(|error| unwritable(Part::Value, error))?.flatten(),
            timestamp: timestamp.transpose()?,
        })
    }

    #[inline(always)]
    fn write_key(&self, key: &SqlRow, spare: WrittenKey) -> Result<WrittenKey, CodecError> {
        let (columns, bounds) = key.values().split_at(self.key_columns.min(key.values().len()));
        let mut bytes =
            if columns.is_empty() { None } else { self.keys.write_in(columns, spare.bytes.unwrap_or_default())? };
        let times: &[&Value] = match (self.window, bounds) {
            (Some(KeyWindow::Fixed { .. }), [start, _]) => &[start],
            (Some(KeyWindow::Session), [start, end]) => &[end, start],
            _ => &[],
        };
        for time in times.iter().filter_map(|time| time.as_i64()) {
            bytes.get_or_insert_default().extend(time.to_be_bytes());
        }
        Ok(WrittenKey { bytes, window_bytes: size_of::<i64>() * times.len() })
    }
}

fn unwritable(part: Part, error: CodecError) -> CodecError {
    match error {
        CodecError::Bad(why) => bad(format!("the {part} of the result cannot be written: {why}")).into(),
        outage @ CodecError::Unavailable(_) => outage,
    }
}
