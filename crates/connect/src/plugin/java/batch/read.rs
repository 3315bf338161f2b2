//! Reads a batch.

use super::tag;
use crate::data::{Decimal, Field, Type};
use crate::{Data, Schema, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The host refuses values and schemas with more than 100 levels, and a default adds its levels to those of its schema.
const DEPTH_MAX: usize = 210;
const KNOWN_SCHEMAS_MAX: usize = 1000;

/// The bytes are no batch.
#[derive(PartialEq, Eq, Debug, thiserror::Error)]
#[error("the JVM has sent a malformed batch")]
pub(crate) struct Malformed;

type Read<T> = Result<T, Malformed>;

/// The schemas of earlier batches by their bytes. An equal schema gets the same address, which converters compare first.
#[derive(Default)]
pub(crate) struct Schemas(BTreeMap<Vec<u8>, Arc<Schema>>);

/// A batch whose items are read in their order.
pub(crate) struct Results {
    bytes: Vec<u8>,
    schemas: Vec<Arc<Schema>>,
    /// Where the next item begins.
    position: usize,
}

/// Reads one item.
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
    schemas: &'a [Arc<Schema>],
    depth: usize,
}

impl Results {
    pub(crate) fn new(bytes: Vec<u8>, known: &mut Schemas) -> Read<Results> {
        if known.0.len() > KNOWN_SCHEMAS_MAX {
            known.0.clear();
        }
        let mut head = Reader { rest: &bytes, schemas: &[], depth: 0 };
        let schemas = head.list(|head| {
            let definition = head.blob()?;
            if let Some(schema) = known.0.get(definition) {
                return Ok(schema.clone());
            }
            let schema = Reader { rest: definition, schemas: &[], depth: 0 }.schema()?;
            known.0.insert(definition.to_vec(), schema.clone());
            Ok(schema)
        })?;
        let position = bytes.len() - head.rest.len();
        Ok(Results { bytes, schemas, position })
    }

    pub(crate) fn next_item(&mut self) -> Read<Reader<'_>> {
        let mut items = Reader { rest: &self.bytes[self.position..], schemas: &self.schemas, depth: 0 };
        let item = items.blob()?;
        self.position = self.bytes.len() - items.rest.len();
        Ok(Reader { rest: item, ..items })
    }
}

impl<'a> Reader<'a> {
    fn array<const N: usize>(&mut self) -> Read<[u8; N]> {
        let (first, rest) = self.rest.split_first_chunk().ok_or(Malformed)?;
        self.rest = rest;
        Ok(*first)
    }

    fn count(&mut self) -> Read<usize> {
        Ok(u32::from_be_bytes(self.array()?) as usize)
    }

    fn blob(&mut self) -> Read<&'a [u8]> {
        let length = self.count()?;
        self.rest.split_off(..length).ok_or(Malformed)
    }

    pub(crate) fn text(&mut self) -> Read<&'a str> {
        str::from_utf8(self.blob()?).map_err(|_| Malformed)
    }

    pub(crate) fn flag(&mut self) -> Read<bool> {
        if let Value::Boolean(flag) = self.value()? { Ok(flag) } else { Err(Malformed) }
    }

    /// Reads a count and so many elements.
    pub(crate) fn list<T>(&mut self, mut read: impl FnMut(&mut Self) -> Read<T>) -> Read<Vec<T>> {
        const RESERVED_MAX: usize = 256;
        let count = self.count()?;
        let mut elements = Vec::with_capacity(count.min(RESERVED_MAX));
        for _ in 0..count {
            elements.push(self.nested(&mut read)?);
        }
        Ok(elements)
    }

    fn nested<T>(&mut self, read: impl FnOnce(&mut Self) -> Read<T>) -> Read<T> {
        self.depth += 1;
        let inner = if self.depth > DEPTH_MAX { Err(Malformed) } else { read(self) };
        self.depth -= 1;
        inner
    }

    pub(crate) fn data(&mut self) -> Read<Data> {
        let schema = self.count()?.checked_sub(1).map(|at| self.schemas.get(at).cloned().ok_or(Malformed));
        Ok(Data { schema: schema.transpose()?, value: self.value()? })
    }

    pub(crate) fn value(&mut self) -> Read<Value> {
        Ok(match u8::from_be_bytes(self.array()?) {
            tag::NULL => Value::Null,
            tag::BOOLEAN => Value::Boolean(self.array()? != [0]),
            tag::INT8 => Value::Int8(i8::from_be_bytes(self.array()?)),
            tag::INT16 => Value::Int16(i16::from_be_bytes(self.array()?)),
            tag::INT32 => Value::Int32(i32::from_be_bytes(self.array()?)),
            tag::INT64 => Value::Int64(i64::from_be_bytes(self.array()?)),
            tag::FLOAT32 => Value::Float32(f32::from_be_bytes(self.array()?)),
            tag::FLOAT64 => Value::Float64(f64::from_be_bytes(self.array()?)),
            tag::DATE => Value::Date(i32::from_be_bytes(self.array()?)),
            tag::TIME => Value::Time(i32::from_be_bytes(self.array()?)),
            tag::TIMESTAMP => Value::Timestamp(i64::from_be_bytes(self.array()?)),
            tag::STRING => Value::String(self.text()?.to_owned()),
            tag::BYTES => Value::Bytes(self.blob()?.to_vec()),
            tag::ARRAY => Value::Array(self.list(Self::value)?),
            tag::STRUCT => Value::Struct(self.list(Self::value)?),
            tag::MAP => Value::Map(self.list(|entry| Ok((entry.value()?, entry.value()?)))?),
            tag::DECIMAL => {
                Decimal::from_bytes(self.blob()?, i32::from_be_bytes(self.array()?)).map_err(|_| Malformed)?.into()
            }
            _ => return Err(Malformed),
        })
    }

    fn schema(&mut self) -> Read<Arc<Schema>> {
        Ok(Arc::new(Schema {
            kind: self.kind()?,
            is_optional: self.flag()?,
            name: self.value()?.as_str().map(Arc::from),
            version: self.value()?.as_i64().map(|version| version as i32),
            doc: self.value()?.as_str().map(Arc::from),
            parameters: self.list(|pair| Ok((pair.text()?.to_owned(), pair.text()?.to_owned())))?,
            default: self.value()?,
        }))
    }

    fn kind(&mut self) -> Read<Type> {
        Ok(match u8::from_be_bytes(self.array()?) {
            tag::BOOLEAN => Type::Boolean,
            tag::INT8 => Type::Int8,
            tag::INT16 => Type::Int16,
            tag::INT32 => Type::Int32,
            tag::INT64 => Type::Int64,
            tag::FLOAT32 => Type::Float32,
            tag::FLOAT64 => Type::Float64,
            tag::STRING => Type::String,
            tag::BYTES => Type::Bytes,
            tag::ARRAY => Type::Array(self.nested(Self::schema)?),
            tag::MAP => Type::Map(self.nested(Self::schema)?, self.nested(Self::schema)?),
            tag::STRUCT => Type::Struct(self.list(|field| Ok(Field::new(field.text()?, field.schema()?)))?),
            _ => return Err(Malformed),
        })
    }
}
