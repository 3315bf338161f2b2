//! Converts BSON to the value of a schema.

use crate::document::{Checked, bad, fields, items, lookup};
use crate::json::Style;
use mongodb::bson::{Decimal128, RawBsonRef, RawDocument};
use ottla_connector::data::{BadRecord, Decimal, Field, Logical, Type};
use ottla_connector::{Schema, Value};

pub(super) fn decimal(number: Decimal128) -> Checked<Decimal> {
    number.to_string().parse().map_err(|_| bad(format_args!("the decimal {number} is not finite")))
}

/// The value's document must have passed `document::check`.
pub(super) fn convert(schema: &Schema, value: RawBsonRef<'_>, style: Style) -> Checked<Value> {
    Ok(match (&schema.kind, value) {
        (_, RawBsonRef::Null) if schema.is_optional => Value::Null,
        (Type::Boolean, RawBsonRef::Boolean(flag)) => Value::Boolean(flag),
        (Type::String, RawBsonRef::String(text)) => Value::String(text.to_owned()),
        (Type::String, other) => {
            let json = style.value(other)?;
            Value::String(
                json.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).map(str::to_owned).unwrap_or(json),
            )
        }
        (Type::Bytes, RawBsonRef::String(text)) => Value::Bytes(text.into()),
        (Type::Bytes, RawBsonRef::Binary(binary)) => Value::Bytes(binary.bytes.to_vec()),
        (Type::Bytes, RawBsonRef::Document(document)) => Value::Bytes(document.as_bytes().to_vec()),
        (Type::Bytes, RawBsonRef::Decimal128(number)) if schema.logical().is_some() => decimal(number)?.into(),
        (Type::Array(schema), RawBsonRef::Array(array)) => {
            Value::Array(items(array).map(|item| convert(schema, item, style)).collect::<Checked<_>>()?)
        }
        (Type::Map(_, schema), RawBsonRef::Document(document)) => {
            let entries = fields(document)
                .map(|(name, value)| Ok((Value::String(name.to_string()), convert(schema, value, style)?)));
            Value::Map(entries.collect::<Checked<_>>()?)
        }
        (Type::Struct(all), RawBsonRef::Document(document)) => {
            Value::Struct(all.iter().map(|one| field(one, document, style)).collect::<Checked<_>>()?)
        }
        _ => number(schema, value).ok_or_else(|| mismatch(schema, value))?,
    })
}

fn field(field: &Field, document: &RawDocument, style: Style) -> Checked<Value> {
    match lookup(document, &field.name) {
        Some(value) => {
            convert(&field.schema, value, style).map_err(|why| bad(format_args!("field {}: {why}", field.name)))
        }
        None if field.schema.is_optional || field.schema.default != Value::Null => Ok(field.schema.default.clone()),
        None => Err(bad(format_args!("Missing field '{}'", field.name))),
    }
}

/// A fraction is cut off as in the original. A number that is too large for its type has no value.
fn number(schema: &Schema, value: RawBsonRef<'_>) -> Option<Value> {
    let whole = match value {
        RawBsonRef::Int32(number) => Some(number.into()),
        RawBsonRef::Int64(number) => Some(number),
        RawBsonRef::Double(number) => (number.abs() < i64::MAX as f64).then_some(number as i64),
        RawBsonRef::DateTime(time) => Some(time.timestamp_millis()),
        RawBsonRef::Timestamp(time) => Some(i64::from(time.time) * 1000),
        _ => return None,
    };
    let fraction = value.as_f64().or(whole.map(|whole| whole as f64));
    match schema.kind {
        Type::Int32 => whole?.try_into().ok().map(Value::Int32),
        Type::Int64 if schema.logical() == Some(Logical::Timestamp) => whole.map(Value::Timestamp),
        Type::Int64 => whole.map(Value::Int64),
        Type::Float32 => fraction.map(|number| Value::Float32(number as f32)),
        Type::Float64 => fraction.map(Value::Float64),
        _ => None,
    }
}

fn mismatch(schema: &Schema, value: RawBsonRef<'_>) -> BadRecord {
    bad(format_args!(
        "the schema's type {} cannot hold this value of type {:?}",
        schema.kind.name(),
        value.element_type()
    ))
}
