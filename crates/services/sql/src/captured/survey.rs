//! Takes the columns and the primary key of a table from its newest change event.

use super::names::{json_names, json_row_names, row_schema, schema_names};
use crate::bare::FetchedRecord;
use crate::catalog::{CapturedKey, CapturedTable, Relation};
use crate::formats::{CodecError, RecordFormat};
use crate::plan::{PlannedSource, SourceField};
use crate::topology::{RecordReader, SourceRow, Surroundings};
use crate::types::{SqlType, is_same};
use ottla_client::data::Part;
use ottla_connector::{Schema, Value};

/// Returns whether [`captured_table`] can use a record. In plain JSON, a delete does not show the columns.
pub(crate) fn shows_columns(relation: &Relation, record: FetchedRecord<'_>) -> bool {
    let has_schema = relation.value.encoding.format != RecordFormat::Json;
    record.key.and(*record.value).is_some_and(|value| has_schema || json_row_names(value).is_some())
}

/// Returns None if the record cannot be read. It fails only if the registry is down.
pub(crate) fn captured_table(
    relation: &Relation,
    record: FetchedRecord<'_>,
    surroundings: &Surroundings,
) -> Result<Option<CapturedTable>, CodecError> {
    let (reader, _) = read(relation, record, surroundings)?;
    let row = reader.written_schema(Part::Value).and_then(|envelope| row_schema(envelope));
    let of_schema = row.map(|row| schema_names(row).into_iter().map(str::to_owned).collect());
    let Some(columns) = of_schema.or_else(|| json_row_names((*record.value)?)) else { return Ok(None) };
    let names = |is_wanted: fn(&Schema) -> bool| {
        let fields = row.into_iter().flat_map(|row| row.fields());
        fields.filter(|field| is_wanted(&field.schema)).map(|field| field.name.to_string()).collect()
    };
    let table = CapturedTable {
        newest_ms: record.timestamp,
        columns,
        filled: names(|column| !column.is_optional || column.default != Value::Null),
        defaulted: names(|column| column.is_optional && column.default != Value::Null),
        keeps_lsn: relation.partitions > 1 && has_lsn(relation),
        key: None,
    };
    let is_masked = surroundings.masks.as_ref().is_some_and(|masks| masks(&relation.topic).touches(Part::Key));
    let Some(key) = key_fields(relation, record, surroundings)?.filter(|_| !is_masked) else { return Ok(Some(table)) };
    for is_in_rows in [true, false] {
        let table = CapturedTable { key: Some(CapturedKey { is_in_rows, ..key.clone() }), ..table.clone() };
        let keyed = Relation { captured: Some(table.into()), ..relation.clone() }.with_captured_key();
        let (_, event) = read(&keyed, record, surroundings)?;
        if event.is_some_and(|event| !is_in_rows || keyed.primary_key().is_some_and(|key| has_key(&event, &key))) {
            return Ok(keyed.captured.map(|table| *table));
        }
    }
    Ok(Some(table))
}

/// Returns whether the events have a position in PostgreSQL's log.
pub(super) fn has_lsn(relation: &Relation) -> bool {
    let source = relation.value_position("source").map(|at| &relation.value.columns[at].1);
    matches!(source, Some(SqlType::Struct(fields)) if fields.iter().any(|(name, of)| name == "lsn" && *of == SqlType::BigInt))
}

/// Returns the key with `after` and `before`, and the reader, which knows the schemas also if the values do not fit.
fn read(
    relation: &Relation,
    record: FetchedRecord<'_>,
    surroundings: &Surroundings,
) -> Result<(RecordReader, Option<SourceRow>), CodecError> {
    let fields = ["after", "before"].into_iter().filter_map(|name| relation.value_position(name));
    let mut reader =
        surroundings.reader(&PlannedSource::of(relation.clone(), fields.map(SourceField::Value).collect()));
    match reader.read(record) {
        Ok(event) => Ok((reader, Some(event))),
        Err(CodecError::Bad(_)) => Ok((reader, None)),
        Err(outage @ CodecError::Unavailable(_)) => Err(outage),
    }
}

/// Returns None unless the key is a struct.
fn key_fields(
    relation: &Relation,
    record: FetchedRecord<'_>,
    surroundings: &Surroundings,
) -> Result<Option<CapturedKey>, CodecError> {
    let key =
        |format, fields: Vec<String>| (!fields.is_empty()).then_some(CapturedKey { format, fields, is_in_rows: false });
    let format = match (relation.key.encoding.format, record.key.and_then(json_names)) {
        (format, _) if format.has_registry() => format,
        (_, Some(names)) if names == ["schema", "payload"] => RecordFormat::ConnectJson,
        (_, names) => return Ok(key(RecordFormat::Json, names.unwrap_or_default())),
    };
    let mut described = relation.clone();
    described.key.encoding.format = format;
    let (reader, _) = read(&described, record, surroundings)?;
    let names = reader.written_schema(Part::Key).map(|schema| schema_names(schema)).unwrap_or_default();
    Ok(key(format, names.into_iter().map(str::to_owned).collect()))
}

/// Returns whether the fields at some positions have the values of the key. A delete has them in `before`.
fn has_key(event: &SourceRow, positions: &[usize]) -> bool {
    let row = event.row.values().iter().find(|row| **row != Value::Null);
    let Some(Value::Struct(fields)) = row else { return false };
    let key = event.key.values();
    !key.is_empty()
        && positions.iter().zip(key).all(|(at, own)| fields.get(*at).is_some_and(|field| is_same(field, own)))
}
