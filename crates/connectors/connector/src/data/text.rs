//! Data as Java's `toString` shows it. The file sink and the string converter write this text.

use super::{Data, Schema, Value, date};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_java::float;
use std::fmt::{self, Display, Formatter};

/// Displays a value with its schema.
pub(super) struct Text<'a>(pub(super) Option<&'a Schema>, pub(super) &'a Value);

impl Display for Data {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        Text(self.schema.as_deref(), &self.value).fmt(f)
    }
}

impl Display for Text<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Text(schema, value) = *self;
        let item = |value| Text(schema.and_then(Schema::items).map(AsRef::as_ref), value);
        match value {
            Value::Null => f.write_str("null"),
            Value::Boolean(flag) => write!(f, "{flag}"),
            Value::Int8(number) => write!(f, "{number}"),
            Value::Int16(number) => write!(f, "{number}"),
            Value::Int32(number) => write!(f, "{number}"),
            Value::Int64(number) => write!(f, "{number}"),
            Value::Float32(number) => f.write_str(&float::text(*number)),
            Value::Float64(number) => f.write_str(&float::text(*number)),
            Value::Decimal(number) => write!(f, "{number}"),
            Value::String(text) => f.write_str(text),
            // Java shows the address of the array.
            Value::Bytes(bytes) => f.write_str(&BASE64_STANDARD.encode(bytes)),
            Value::Date(_) | Value::Time(_) | Value::Timestamp(_) => f.write_str(&date::show(&date::JAVA, value)),
            Value::Array(items) => write!(f, "[{}]", joined(items.iter().map(|value| item(value).to_string()), ", ")),
            Value::Map(entries) => {
                let keys = schema.and_then(Schema::keys);
                let entries = entries.iter().map(|(key, value)| format!("{}={}", Text(keys, key), item(value)));
                write!(f, "{{{}}}", joined(entries, ", "))
            }
            Value::Struct(values) => {
                let fields = schema.into_iter().flat_map(Schema::fields).zip(values);
                let set = fields.filter(|(_, value)| **value != Value::Null);
                let set = set.map(|(field, value)| format!("{}={}", field.name, Text(Some(&field.schema), value)));
                write!(f, "Struct{{{}}}", joined(set, ","))
            }
        }
    }
}

/// Returns bytes as text, with U+FFFD for those that are no UTF-8. For valid text it is faster than `from_utf8_lossy`.
#[must_use]
pub fn utf8_lossy(bytes: &[u8]) -> String {
    str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes).into_owned(), str::to_owned)
}

pub(super) fn joined(items: impl Iterator<Item = String>, separator: &str) -> String {
    items.collect::<Vec<_>>().join(separator)
}
