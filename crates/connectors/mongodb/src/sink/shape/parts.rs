//! The key and the value of a record as documents. Each is converted at its first use, because most keys are none.

use crate::document::{self, Checked, bad, malformed};
use crate::json;
use mongodb::bson::spec::BinarySubtype;
use mongodb::bson::{DateTime, RawArrayBuf, RawBinaryRef, RawBson, RawBsonRef, RawDocumentBuf};
use ottla_connector::data::date;
use ottla_connector::{Data, Record, Schema, Value};
use ottla_java::hash::{DEFAULT_CAPACITY, sort_as_map};

/// Most fields fit into this many bytes.
const FIELD_BYTES: usize = 40;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Side {
    Key,
    Value,
}

pub(super) struct Parts<'a> {
    pub(super) offset: i64,
    pub(super) record: &'a Record,
    key: Option<RawDocumentBuf>,
    value: Option<RawDocumentBuf>,
    /// Whether the value's `_id` was just generated, so that no document has it.
    pub(super) has_new_id: bool,
    /// Whether the value's `_id` is the whole key. In the original, later changes of the key then change it too.
    pub(super) has_key_as_id: bool,
}

impl Side {
    pub(super) fn name(self) -> &'static str {
        match self {
            Side::Key => "key",
            Side::Value => "value",
        }
    }
}

impl<'a> Parts<'a> {
    pub(super) fn new(offset: i64, record: &'a Record) -> Parts<'a> {
        Parts { offset, record, key: None, value: None, has_new_id: false, has_key_as_id: false }
    }

    /// Returns None if the record has null there.
    pub(super) fn get(&mut self, side: Side) -> Checked<Option<&mut RawDocumentBuf>> {
        let (slot, data) = match side {
            Side::Key => (&mut self.key, &self.record.key),
            Side::Value => (&mut self.value, &self.record.value),
        };
        if slot.is_none() && !data.is_null() {
            let remedy = match side {
                Side::Key => ". The transform HoistField$Key with field=_id makes a document of a plain key",
                Side::Value => "",
            };
            *slot = Some(
                convert(data).map_err(|why| bad(format_args!("the {} is no document: {why}{remedy}", side.name())))?,
            );
        }
        Ok(slot.as_mut())
    }

    /// Takes a document for its last use. It is empty if the record has null there.
    pub(super) fn take(&mut self, side: Side) -> Checked<RawDocumentBuf> {
        Ok(self.get(side)?.map(std::mem::take).unwrap_or_default())
    }
}

fn convert(data: &Data) -> Checked<RawDocumentBuf> {
    match &data.value {
        Value::String(text) => json::document(text),
        Value::Bytes(bytes) => {
            let document = RawDocumentBuf::from_bytes(bytes.clone()).map_err(malformed)?;
            document::check(&document, 0).map(|()| document)
        }
        Value::Map(entries) => map(data.schema.as_deref(), entries),
        Value::Struct(values) => structure(data.schema.as_deref(), values),
        other => Err(bad(format_args!("it has the type {}", other.type_name()))),
    }
}

fn structure(schema: Option<&Schema>, values: &[Value]) -> Checked<RawDocumentBuf> {
    let mut document = document::with_capacity((values.len() + 1) * FIELD_BYTES);
    for (field, value) in schema.ok_or_else(|| bad("a struct has no schema"))?.fields().iter().zip(values) {
        let name = document::name(&field.name)?;
        let value =
            if matches!(value, Value::Null) && !field.schema.is_optional { &field.schema.default } else { value };
        with(Some(&field.schema), value, |value| document.append(name, value))?;
    }
    Ok(document)
}

/// The fields have the order of Java's maps, because two ids are equal only if their fields have the same order.
fn map(schema: Option<&Schema>, entries: &[(Value, Value)]) -> Checked<RawDocumentBuf> {
    let mut sorted = Vec::with_capacity(entries.len());
    for (key, value) in entries {
        sorted.push((key.as_str().ok_or_else(|| bad("a map has a key that is no text"))?, value));
    }
    sort_as_map(&mut sorted, DEFAULT_CAPACITY, |(name, _)| name);
    let mut document = document::with_capacity((entries.len() + 1) * FIELD_BYTES);
    for (name, value) in sorted {
        let name = document::name(name)?;
        with(inner(schema), value, |value| document.append(name, value))?;
    }
    Ok(document)
}

fn inner(schema: Option<&Schema>) -> Option<&Schema> {
    schema.and_then(Schema::items).map(|items| &**items)
}

/// Passes the BSON of a value to `add`, which saves a copy of texts and bytes.
fn with(schema: Option<&Schema>, value: &Value, add: impl FnOnce(RawBsonRef<'_>)) -> Checked<()> {
    match value {
        Value::String(text) => add(RawBsonRef::String(text)),
        Value::Bytes(bytes) => add(RawBsonRef::Binary(RawBinaryRef { subtype: BinarySubtype::Generic, bytes })),
        other => add(owned(schema, other)?.as_raw_bson_ref()),
    }
    Ok(())
}

fn owned(schema: Option<&Schema>, value: &Value) -> Checked<RawBson> {
    Ok(match value {
        Value::Null => RawBson::Null,
        Value::Boolean(flag) => RawBson::Boolean(*flag),
        Value::Int8(number) => RawBson::Int32((*number).into()),
        Value::Int16(number) => RawBson::Int32((*number).into()),
        Value::Int32(number) => RawBson::Int32(*number),
        Value::Int64(number) => RawBson::Int64(*number),
        Value::Float32(number) => RawBson::Double((*number).into()),
        Value::Float64(number) => RawBson::Double(*number),
        Value::Decimal(number) => {
            RawBson::Decimal128(number.to_string().parse().map_err(|_| bad("a decimal has more than 34 digits"))?)
        }
        Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => {
            RawBson::DateTime(DateTime::from_millis(date::instant(value).expect("these types are instants")))
        }
        Value::Array(items) => {
            let mut array = RawArrayBuf::new();
            for item in items {
                with(inner(schema), item, |item| array.push(item))?;
            }
            RawBson::Array(array)
        }
        Value::Map(entries) => RawBson::Document(map(schema, entries)?),
        Value::Struct(values) => RawBson::Document(structure(schema, values)?),
        Value::String(_) | Value::Bytes(_) => unreachable!("these are passed by reference"),
    })
}
