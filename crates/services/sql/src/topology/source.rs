//! Turns the records of a source into keys and rows.

use super::masks::MaskedReader;
use super::row::SqlRow;
use crate::catalog::{KeyWindow, Relation};
use crate::formats::{CodecError, SchemaHeaders, SchemaStore};
use crate::functions::{TimePattern, map_of};
use crate::plan::{PlannedSource, SourceField};
use crate::types::{Computed, bad, time};
use jiff::tz::TimeZone;
use ottla_client::data::Part;
use ottla_connector::{Schema, Value};
use ottla_search::display::{MASKED, Mask};
use ottla_streams::{Headers, Record};
use std::ops::Deref;
use std::sync::Arc;

/// The bytes of a key or a value as a topic has them.
pub(super) type RawPart = Option<bytes::Bytes>;

/// Returns what is hidden in a topic.
pub type ColumnMasks = Arc<dyn Fn(&str) -> Mask + Send + Sync>;

/// A record as a query sees it.
pub(crate) struct SourceRow {
    /// The key columns, and then the bounds of the window if there is one.
    pub(crate) key: SqlRow,
    pub(crate) row: SqlRow,
    pub(crate) timestamp: i64,
}

pub(crate) struct RecordReader {
    source: PlannedSource,
    keys: MaskedReader,
    values: MaskedReader,
    /// The value columns that are decoded. Those of the row come first.
    wanted: Vec<usize>,
    /// Whether the row has only value columns.
    has_only_values: bool,
    time: Option<(SourceField, Option<TimePattern>)>,
    mask: Mask,
}

impl RecordReader {
    pub(crate) fn new(source: &PlannedSource, schemas: &Arc<dyn SchemaStore>, mask: Mask) -> RecordReader {
        let relation = &source.relation;
        let time = relation.time.as_ref().and_then(|time| {
            let at = relation.columns().position(|(name, _)| *name == time.name)?;
            let field = at.checked_sub(relation.key.columns.len()).map_or(SourceField::Key(at), SourceField::Value);
            Some((field, time.pattern.as_deref().and_then(|pattern| TimePattern::new(pattern).ok())))
        });
        let mut wanted = Vec::new();
        for field in source.fields.iter().chain(time.iter().map(|(field, _)| field)) {
            if let SourceField::Value(at) = field
                && !wanted.contains(at)
            {
                wanted.push(*at);
            }
        }
        let mut source = source.clone();
        source.needs_key |= matches!(time, Some((SourceField::Key(_), _)));
        let all_keys = (0..relation.key.columns.len()).collect();
        let keys = MaskedReader::new(relation, all_keys, schemas, (&mask, Part::Key), relation.window.is_some());
        let values = MaskedReader::new(relation, wanted.clone(), schemas, (&mask, Part::Value), false);
        let has_only_values = source.fields.iter().all(|field| matches!(field, SourceField::Value(_)));
        RecordReader { keys, source, values, wanted, has_only_values, time, mask }
    }

    /// Returns a reader of all key and value columns, and of the bounds of the window.
    pub(crate) fn of_all(relation: &Relation, schemas: &Arc<dyn SchemaStore>) -> RecordReader {
        let keys = (0..relation.key.columns.len()).map(SourceField::Key);
        let fields = keys.chain((0..relation.value.columns.len()).map(SourceField::Value)).collect();
        let relation = Relation { time: None, ..relation.clone() };
        let source = PlannedSource::of(relation, fields);
        RecordReader::new(&source, schemas, Mask::default())
    }

    #[inline(always)]
    pub(crate) fn read<B: Deref<Target = [u8]>>(
        &mut self,
        record: Record<'_, Option<B>, Option<B>>,
    ) -> Result<SourceRow, CodecError> {
        let headers =
            |part| SchemaHeaders::of(record.headers.iter().map(|it| (it.name.as_bytes(), it.value.as_deref())), part);
        let key = match record.key.as_deref().filter(|_| self.source.needs_key) {
            Some(bytes) => self.read_key(bytes, headers(Part::Key)).map_err(|error| unreadable(Part::Key, error))?,
            None => SqlRow::Null,
        };
        // The raw value is within reach also where it fits no column.
        let is_raw = self.wanted.is_empty() && self.source.fields.contains(&SourceField::ValueText);
        let values = match record.value.as_deref() {
            None => None,
            Some(_) if is_raw => Some(Vec::new()),
            Some(bytes) => {
                self.values.read(bytes, headers(Part::Value)).map_err(|error| unreadable(Part::Value, error))?
            }
        };
        let Some(values) = values.or_else(|| self.source.has_tombstone_rows.then(Vec::new)) else {
            return Ok(SourceRow { key, row: SqlRow::Null, timestamp: record.timestamp });
        };
        let timestamp = self.time_of(&key, &values)?.unwrap_or(record.timestamp);
        if self.has_only_values && values.len() == self.source.fields.len() {
            return Ok(SourceRow { key, row: SqlRow::Values(values), timestamp });
        }
        Ok(SourceRow { row: self.with_other_fields(values, &key, record, timestamp), key, timestamp })
    }

    /// Returns the row of a record whose value columns are read.
    fn with_other_fields<B: Deref<Target = [u8]>>(
        &self,
        values: Vec<Value>,
        key: &SqlRow,
        record: Record<'_, Option<B>, Option<B>>,
        timestamp: i64,
    ) -> SqlRow {
        let mut values = values.into_iter();
        let field = |field: &SourceField| match field {
            SourceField::Value(_) => values.next().unwrap_or_default(),
            SourceField::KeyText if self.mask.touches(Part::Key) => Value::String(MASKED.to_owned()),
            SourceField::KeyText => record.key.as_deref().map_or(Value::Null, key_text),
            SourceField::ValueText if self.mask.touches(Part::Value) => Value::String(MASKED.to_owned()),
            SourceField::ValueText => record.value.as_deref().map_or(Value::Null, text_of),
            SourceField::HeaderTexts => self.header_texts(record.headers),
            SourceField::Header(name) => self.header(record.headers, name.as_deref()),
            SourceField::Time => Value::Int64(timestamp),
            SourceField::Partition => Value::Int32(record.partition),
            SourceField::Offset => Value::Int64(record.offset),
            SourceField::Key(_) | SourceField::WindowBound(_) => self.source.field_of_key(field, key),
        };
        SqlRow::Values(self.source.fields.iter().map(field).collect())
    }

    /// Returns true only if the last value was plain JSON that its inferred columns show as it is.
    pub(crate) fn was_usual(&self) -> bool {
        self.values.was_usual()
    }

    /// Returns the schema of the last key or value that had one.
    pub(crate) fn written_schema(&self, part: Part) -> Option<&Arc<Schema>> {
        if part == Part::Key { &self.keys } else { &self.values }.written_schema()
    }

    #[inline(always)]
    fn read_key(&mut self, mut bytes: &[u8], headers: SchemaHeaders<'_>) -> Result<SqlRow, CodecError> {
        let mut last_time = || {
            let (rest, time) = bytes.split_last_chunk().ok_or_else(|| bad("it is too short for its window"))?;
            bytes = rest;
            Ok::<i64, CodecError>(i64::from_be_bytes(*time))
        };
        let bounds = match self.source.relation.window.filter(|_| !self.keys.is_hidden()) {
            None => None,
            Some(KeyWindow::Fixed { size_ms }) => {
                Some(last_time().map(|start| [start, start.saturating_add(size_ms)])?)
            }
            Some(KeyWindow::Session) => Some([last_time()?, last_time()?]),
        };
        let has_columns = !self.source.relation.key.columns.is_empty();
        let mut values = if has_columns { self.keys.read(bytes, headers)?.unwrap_or_default() } else { Vec::new() };
        if let Some(bounds) = bounds {
            values.resize(self.source.relation.key.columns.len(), Value::Null);
            values.extend(bounds.map(Value::Int64));
        }
        // In a view, the rows whose key is null are a group like any other.
        Ok(if self.source.relation.is_view { SqlRow::Values(values) } else { SqlRow::key(values) })
    }

    #[inline]
    fn time_of(&self, key: &SqlRow, values: &[Value]) -> Computed<Option<i64>> {
        let Some((field, pattern)) = &self.time else { return Ok(None) };
        let value = match field {
            SourceField::Value(at) => self.wanted.iter().position(|own| own == at).map(|at| values[at].clone()),
            _ => Some(self.source.field_of_key(field, key)),
        };
        row_time(&value.unwrap_or_default(), pattern.as_ref()).map(Some)
    }

    fn header_texts(&self, headers: &Headers) -> Value {
        map_of(headers.iter().map(|header| {
            let is_hidden = self.mask.hides_header(header.name.as_bytes());
            let text = if is_hidden { Some(MASKED.as_bytes()) } else { header.value.as_deref() };
            (Value::String(header.name.clone()), text.map_or(Value::Null, text_of))
        }))
    }

    fn header(&self, headers: &Headers, name: Option<&str>) -> Value {
        let value = |header: &ottla_streams::Header| match &header.value {
            Some(bytes) if !self.mask.hides_header(header.name.as_bytes()) => Value::Bytes(bytes.to_vec()),
            Some(_) | None => Value::Null,
        };
        match name {
            Some(name) => headers.last(name).map_or(Value::Null, value),
            None => Value::Array(
                headers.iter().map(|it| Value::Struct(vec![Value::String(it.name.clone()), value(it)])).collect(),
            ),
        }
    }
}

impl PlannedSource {
    /// Returns a field that the key has, or else null.
    pub(super) fn field_of_key(&self, field: &SourceField, key: &SqlRow) -> Value {
        let at = match field {
            SourceField::Key(at) => *at,
            SourceField::WindowBound(bound) => self.relation.key.columns.len() + bound,
            _ => return Value::Null,
        };
        key.values().get(at).cloned().unwrap_or_default()
    }
}

/// A text stays as it is. In any other key, a backslash is doubled, so that no two of them look alike.
fn key_text(key: &[u8]) -> Value {
    if str::from_utf8(key).is_ok() {
        return text_of(key);
    }
    text_of(&Vec::from_iter(key.split(|byte| *byte == b'\\')).join(&br"\\"[..]))
}

/// A byte that is no UTF-8 is spelled out, so that different bytes do not become the same replacement character.
fn text_of(bytes: &[u8]) -> Value {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text += chunk.valid();
        text.extend(chunk.invalid().escape_ascii().map(char::from));
    }
    Value::String(text)
}

/// Returns the ms since 1970 in the column that `TIMESTAMP` names.
pub(super) fn row_time(value: &Value, pattern: Option<&TimePattern>) -> Computed<i64> {
    let parsed = value.as_str().zip(pattern).map(|(text, pattern)| pattern.parse(text, &TimeZone::UTC)).transpose();
    let micros = parsed.map_err(|why| bad(format!("the column of TIMESTAMP: {why}")))?.or_else(|| time::micros(value));
    let time = micros.and_then(|micros| i64::try_from(micros.div_euclid(time::MICROS_PER_MS)).ok());
    time.filter(|ms| *ms >= 0).ok_or_else(|| bad("the column of TIMESTAMP is null, or before 1970"))
}

fn unreadable(part: Part, error: CodecError) -> CodecError {
    match error {
        CodecError::Bad(why) => bad(format!("its {part} cannot be read: {why}")).into(),
        outage @ CodecError::Unavailable(_) => outage,
    }
}
