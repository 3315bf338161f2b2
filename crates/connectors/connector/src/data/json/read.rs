//! Reads JSON as its schema directs. Numbers are parsed from their text, so that decimals keep all digits.

use super::{Format, in_field, split};
use crate::data::{BadRecord, Decimal, Field, Logical, Schema, Type, Value};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde::Deserialize;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::str::FromStr;

type Object<'a> = BTreeMap<Cow<'a, str>, &'a str>;

/// The most memory of the defaults and missing fields in one value.
const IMPLIED_BYTES_MAX: usize = 256 << 20;

/// Reads values within a limit for what their text does not spell out. A record that brings its own schema can otherwise
/// repeat a large default in each of many nulls.
pub(super) struct Reader {
    pub(super) format: Format,
    pub(super) implied_bytes_left: usize,
}

impl Format {
    /// Reads one JSON value. The depth of the recursion is that of the schema.
    pub fn read(self, schema: Option<&Schema>, text: &str) -> Result<Value, BadRecord> {
        match schema {
            Some(schema) => {
                Reader { format: self, implied_bytes_left: IMPLIED_BYTES_MAX }.typed(schema, text.trim_ascii())
            }
            None => Ok(text.parse::<serde_json::Value>()?.into()),
        }
    }
}

impl Reader {
    pub(super) fn typed(&mut self, schema: &Schema, text: &str) -> Result<Value, BadRecord> {
        if text == "null" {
            let implied = self.format.checked(schema, &Value::Null)?;
            let left = self.implied_bytes_left.checked_sub(implied.size());
            self.implied_bytes_left =
                left.ok_or_else(|| BadRecord("its defaults and missing fields take too much memory".into()))?;
            return Ok(implied.clone());
        }
        let json = Typed { text, kind: &schema.kind };
        Ok(match (schema.logical(), &schema.kind) {
            (Some(Logical::Decimal(scale)), _) if text.starts_with('"') => {
                Decimal::from_bytes(&json.bytes()?, scale)?.into()
            }
            (Some(Logical::Decimal(_)), _) => text.parse::<Decimal>()?.into(),
            (Some(Logical::Date), _) => Value::Date(json.parse()?),
            (Some(Logical::Time), _) => Value::Time(json.parse()?),
            (Some(Logical::Timestamp), _) => Value::Timestamp(json.parse()?),
            (None, Type::Boolean) => Value::Boolean(json.parse()?),
            (None, Type::Int8) => Value::Int8(json.integer()?),
            (None, Type::Int16) => Value::Int16(json.integer()?),
            (None, Type::Int32) => Value::Int32(json.integer()?),
            (None, Type::Int64) => Value::Int64(json.integer()?),
            (None, Type::Float32) => Value::Float32(json.float()?),
            (None, Type::Float64) => Value::Float64(json.float()?),
            (None, Type::String) => Value::String(json.parse()?),
            (None, Type::Bytes) => Value::Bytes(json.bytes()?),
            (None, Type::Array(items)) => {
                Value::Array(json.items()?.iter().map(|item| self.typed(items, item)).collect::<Result<_, _>>()?)
            }
            (None, Type::Map(keys, values)) => Value::Map(self.entries(keys, values, &json)?),
            (None, Type::Struct(fields)) => Value::Struct(self.fields(fields, &json.object()?)?),
        })
    }

    fn fields(&mut self, fields: &[Field], object: &Object<'_>) -> Result<Vec<Value>, BadRecord> {
        let read = |field: &Field| {
            let text = object.get(&*field.name).unwrap_or(&"null");
            self.typed(&field.schema, text).map_err(|error| in_field(&field.name, &error))
        };
        fields.iter().map(read).collect()
    }

    fn entries(&mut self, keys: &Schema, values: &Schema, json: &Typed<'_>) -> Result<Vec<(Value, Value)>, BadRecord> {
        let mut entries = Vec::new();
        if keys.kind == Type::String {
            for (key, value) in json.object()? {
                entries.push((Value::String(key.into_owned()), self.typed(values, value)?));
            }
        } else {
            for pair in json.items()? {
                let [key, value] = split::items(pair).unwrap_or_default()[..] else { return Err(json.mismatch()) };
                entries.push((self.typed(keys, key)?, self.typed(values, value)?));
            }
        }
        Ok(entries)
    }
}

/// JSON text, and the type that it should have.
struct Typed<'a> {
    text: &'a str,
    kind: &'a Type,
}

impl<'a> Typed<'a> {
    /// Returns an error without the value, which only `errors.log.include.messages` may show.
    fn mismatch(&self) -> BadRecord {
        BadRecord(format!("the JSON value is no {}, which its schema demands", self.kind.name()))
    }

    fn parse<T: Deserialize<'a>>(&self) -> Result<T, BadRecord> {
        serde_json::from_str(self.text).map_err(|error| if error.is_data() { self.mismatch() } else { error.into() })
    }

    fn items(&self) -> Result<Vec<&'a str>, BadRecord> {
        split::items(self.text).ok_or_else(|| self.mismatch())
    }

    fn object(&self) -> Result<Object<'a>, BadRecord> {
        split::members(self.text).map(Object::from_iter).ok_or_else(|| self.mismatch())
    }

    /// Also reads `5.0`.
    fn integer<T: FromStr>(&self) -> Result<T, BadRecord> {
        let whole = self.text.split_once('.').filter(|(_, fraction)| fraction.bytes().all(|digit| digit == b'0'));
        whole.map_or(self.text, |(whole, _)| whole).parse().map_err(|_| self.mismatch())
    }

    /// Also reads `"NaN"` and `"Infinity"`.
    fn float<T: FromStr>(&self) -> Result<T, BadRecord> {
        self.text.trim_matches('"').parse().map_err(|_| self.mismatch())
    }

    fn bytes(&self) -> Result<Vec<u8>, BadRecord> {
        BASE64_STANDARD.decode(self.parse::<String>()?).map_err(|_| BadRecord("Invalid bytes field: no Base64".into()))
    }
}
