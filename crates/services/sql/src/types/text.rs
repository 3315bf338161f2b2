//! Values as text and as JSON for people. The formats of records are in `formats`.

use super::{SqlType, decimal, time};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_connector::Value;
use ottla_java::float;

impl SqlType {
    /// Returns a value of this type as `CAST(… AS STRING)` does. Bytes are Base64.
    pub fn text(&self, value: &Value) -> String {
        match (value, self) {
            (Value::String(text), _) => text.clone(),
            (Value::Boolean(flag), _) => flag.to_string(),
            (Value::Float64(number), _) => float::text(*number),
            (Value::Decimal(_), _) if self.counts_ms() => time::micros_text(time::micros(value).unwrap_or(0), self),
            (Value::Decimal(number), _) => decimal::plain_text(number),
            (Value::Bytes(bytes), _) => BASE64_STANDARD.encode(bytes),
            (Value::Int64(ms), SqlType::Interval) => time::interval_text(*ms),
            (Value::Struct(_), SqlType::CalendarInterval) => time::calendar_interval_text(value),
            (Value::Date(days), _) => time::date_text(*days),
            (Value::Time(ms), _) => time::time_text(*ms),
            (Value::Timestamp(ms), _) => time::timestamp_text(*ms),
            (Value::Array(all), SqlType::Array(of)) => format!("[{}]", joined(all.iter().map(|it| of.text(it)), ", ")),
            (Value::Map(entries), SqlType::Map(keys, values)) => {
                let entries = entries.iter().map(|(key, value)| format!("{}={}", keys.text(key), values.text(value)));
                format!("{{{}}}", joined(entries, ", "))
            }
            (Value::Struct(values), SqlType::Struct(fields)) => {
                let set = fields.iter().zip(values).filter(|(_, value)| **value != Value::Null);
                format!(
                    "Struct{{{}}}",
                    joined(set.map(|((name, of), value)| format!("{name}={}", of.text(value))), ",")
                )
            }
            _ => value.as_i64().map_or_else(|| "null".to_owned(), |number| number.to_string()),
        }
    }

    /// Returns a value of this type as `TO_JSON_STRING` does: times are texts, and decimals keep all digits.
    pub fn json(&self, value: &Value) -> String {
        self.json_with(value, &|_, _| None)
    }

    /// Appends [`SqlType::json`] of a value. Integers and plain texts need no memory of their own.
    pub fn append_json(&self, value: &Value, out: &mut String) {
        let has_escapes =
            |text: &str| text.bytes().fold(false, |any, byte| any | matches!(byte, ..b' ' | b'"' | b'\\'));
        match value {
            Value::String(text) if !has_escapes(text) => out.extend(["\"", text, "\""]),
            Value::Int32(number) => *out += itoa::Buffer::new().format(*number),
            Value::Int64(number) if !self.counts_ms() => *out += itoa::Buffer::new().format(*number),
            other => *out += &self.json(other),
        }
    }

    /// Like [`SqlType::json`]. `embedded` returns the JSON that stands for a text of a type, unless that text is to be quoted.
    pub(crate) fn json_with(&self, value: &Value, embedded: &dyn Fn(&SqlType, &str) -> Option<String>) -> String {
        let member = |name: &str, of: &SqlType, value| {
            format!("{}:{}", serde_json::Value::from(name), of.json_with(value, embedded))
        };
        match (value, self) {
            (Value::Array(all), SqlType::Array(of)) => {
                format!("[{}]", joined(all.iter().map(|it| of.json_with(it, embedded)), ","))
            }
            (Value::Map(entries), SqlType::Map(keys, of)) => {
                format!("{{{}}}", joined(entries.iter().map(|(key, value)| member(&keys.text(key), of, value)), ","))
            }
            (Value::Struct(values), SqlType::Struct(fields)) => {
                format!("{{{}}}", joined(fields.iter().zip(values).map(|((name, of), it)| member(name, of, it)), ","))
            }
            (Value::String(text), _) if let Some(json) = embedded(self, text) => json,
            (Value::Int64(_) | Value::Decimal(_), _) if self.counts_ms() => {
                serde_json::Value::from(self.text(value)).to_string()
            }
            (Value::Float64(number), _) if number.is_finite() => self.text(value),
            (Value::Null | Value::Boolean(_) | Value::Int32(_) | Value::Int64(_) | Value::Decimal(_), _) => {
                self.text(value)
            }
            _ => serde_json::Value::from(self.text(value)).to_string(),
        }
    }

    /// Returns the cell of a table: JSON for a nested value, the text of any other, and None for `NULL`.
    pub fn cell(&self, value: &Value) -> Option<String> {
        (*value != Value::Null).then(|| if self.is_nested() { self.json(value) } else { self.text(value) })
    }
}

fn joined(parts: impl Iterator<Item = String>, separator: &str) -> String {
    parts.collect::<Vec<_>>().join(separator)
}
