//! Writes a value as JSON, and checks it against its schema on the way.

use super::{Format, in_field};
use crate::data::text::Text;
use crate::data::{BadRecord, Decimal, Logical, Schema, Type, Value};
use base64::prelude::{BASE64_STANDARD, Engine};
use std::fmt::Display;
use std::io::Write;

pub(crate) type Written = Result<(), BadRecord>;

/// The bytes that begin an escaped letter. Most strings are too short for vector instructions, so a table is faster.
static IS_ESCAPED: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0;
    while byte < table.len() {
        table[byte] = matches!(byte as u8, ..0x20 | b'"' | b'\\' | 0xf0..);
        byte += 1;
    }
    table
};

impl Format {
    /// Appends the JSON of `value` to `out`.
    pub fn write(self, schema: Option<&Schema>, value: &Value, out: &mut Vec<u8>) -> Written {
        let value = schema.map_or(Ok(value), |schema| self.checked(schema, value))?;
        match value {
            Value::String(text) => string(text, out),
            Value::Bytes(bytes) => string(&BASE64_STANDARD.encode(bytes), out),
            Value::Float32(number) if !number.is_finite() => string(&Text(None, value).to_string(), out),
            Value::Float64(number) if !number.is_finite() => string(&Text(None, value).to_string(), out),
            Value::Null => out.extend_from_slice(b"null"),
            Value::Boolean(_) | Value::Float32(_) | Value::Float64(_) => plain(Text(None, value), out),
            Value::Int8(number) => integer(*number, out),
            Value::Int16(number) => integer(*number, out),
            Value::Int32(number) | Value::Date(number) | Value::Time(number) => integer(*number, out),
            Value::Int64(number) | Value::Timestamp(number) => integer(*number, out),
            Value::Decimal(number) => self.decimal(schema, number, out)?,
            Value::Array(items) => {
                let schema = schema.and_then(Schema::items).map(AsRef::as_ref);
                list(*b"[]", items, out, |item, out| self.write(schema, item, out))?;
            }
            Value::Map(entries) => self.map(schema, entries, out)?,
            Value::Struct(values) => {
                let schema = schema.ok_or_else(|| BadRecord("a struct needs a schema".into()))?;
                list(*b"{}", schema.fields().iter().zip(values), out, |(field, value), out| {
                    string(&field.name, out);
                    out.push(b':');
                    self.write(Some(&field.schema), value, out).map_err(|error| in_field(&field.name, &error))
                })?;
            }
        }
        Ok(())
    }

    /// Returns the value or the default that stands for it, if the schema allows it.
    pub(crate) fn checked<'a>(self, schema: &'a Schema, value: &'a Value) -> Result<&'a Value, BadRecord> {
        let is_replaced = matches!(value, Value::Null) && (self.uses_defaults || !schema.is_optional);
        match if is_replaced { &schema.default } else { value } {
            Value::Null if schema.is_optional => Ok(value),
            value if !matches!(value, Value::Null) && schema.fits(value) => Ok(value),
            value => Err(misfit(schema, value)),
        }
    }

    fn decimal(self, schema: Option<&Schema>, number: &Decimal, out: &mut Vec<u8>) -> Written {
        if let (false, logical @ Some(Logical::Decimal(_))) =
            (self.has_numeric_decimals, schema.and_then(Schema::logical))
        {
            string(&BASE64_STANDARD.encode(number.bytes_as(logical)?), out);
        } else {
            plain(number, out);
        }
        Ok(())
    }

    /// Writes an object if the keys are strings, and otherwise an array of pairs.
    fn map(self, schema: Option<&Schema>, entries: &[(Value, Value)], out: &mut Vec<u8>) -> Written {
        let (keys, values) = (schema.and_then(Schema::keys), schema.and_then(Schema::items).map(AsRef::as_ref));
        let are_strings = || entries.iter().all(|(key, _)| key.as_str().is_some());
        if keys.map_or_else(are_strings, |keys| keys.kind == Type::String) {
            return list(*b"{}", entries, out, |(key, value), out| {
                string(keys.map_or(Ok(key), |keys| self.checked(keys, key))?.as_str().unwrap_or("null"), out);
                out.push(b':');
                self.write(values, value, out)
            });
        }
        list(*b"[]", entries, out, |(key, value), out| {
            list(*b"[]", [(keys, key), (values, value)], out, |(schema, part), out| self.write(schema, part, out))
        })
    }
}

#[cold]
fn misfit(schema: &Schema, value: &Value) -> BadRecord {
    if matches!(value, Value::Null) {
        return BadRecord("null value for field that is required and has no default value".into());
    }
    BadRecord(format!("the {} does not follow its {} schema", value.type_name(), schema.kind.name()))
}

/// Writes items with commas between them and brackets around them.
pub(crate) fn list<T>(
    [open, close]: [u8; 2],
    items: impl IntoIterator<Item = T>,
    out: &mut Vec<u8>,
    mut write: impl FnMut(T, &mut Vec<u8>) -> Written,
) -> Written {
    out.push(open);
    for (at, item) in items.into_iter().enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write(item, out)?;
    }
    out.push(close);
    Ok(())
}

/// Writes the same digits as [`plain`], without the detour through a formatter.
fn integer(number: impl Into<i64>, out: &mut Vec<u8>) {
    serde_json::to_writer(out, &number.into()).expect("a Vec takes all bytes");
}

pub(super) fn plain(value: impl Display, out: &mut Vec<u8>) {
    write!(out, "{value}").expect("a Vec takes all bytes");
}

/// Writes a string with Jackson's escapes: capital hex digits, and surrogate pairs above U+FFFF.
pub fn string(text: &str, out: &mut Vec<u8>) {
    out.push(b'"');
    let has_escapes = text.bytes().fold(false, |found, byte| found | IS_ESCAPED[usize::from(byte)]);
    if has_escapes {
        text.chars().for_each(|letter| escape(letter, out));
    } else {
        out.extend_from_slice(text.as_bytes());
    }
    out.push(b'"');
}

fn escape(letter: char, out: &mut Vec<u8>) {
    match letter {
        '"' | '\\' => out.extend([b'\\', letter as u8]),
        '\u{8}' => out.extend(b"\\b"),
        '\t' => out.extend(b"\\t"),
        '\n' => out.extend(b"\\n"),
        '\u{c}' => out.extend(b"\\f"),
        '\r' => out.extend(b"\\r"),
        ' '..='\u{7f}' => out.push(letter as u8),
        '\u{80}'..='\u{ffff}' => out.extend(letter.encode_utf8(&mut [0; 4]).as_bytes()),
        _ => letter.encode_utf16(&mut [0; 2]).iter().for_each(|unit| plain(format_args!("\\u{unit:04X}"), out)),
    }
}
