//! Writes a batch.

use super::tag;
use crate::data::Type;
use crate::{Data, Schema, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Default)]
pub(crate) struct Writer {
    bytes: Vec<u8>,
    /// Holding the schemas keeps their addresses distinct.
    schemas: Vec<Arc<Schema>>,
    /// The number of each schema by its address.
    numbers: BTreeMap<usize, usize>,
}

impl Writer {
    /// Appends what `write` writes as one blob.
    pub(crate) fn item(&mut self, write: impl FnOnce(&mut Writer)) {
        self.count(0);
        let start = self.bytes.len();
        write(self);
        let length = (self.bytes.len() - start) as u32;
        self.bytes[start - size_of::<u32>()..start].copy_from_slice(&length.to_be_bytes());
    }

    pub(crate) fn finish(self) -> Vec<u8> {
        let mut batch = Writer::default();
        batch.count(self.schemas.len());
        self.schemas.iter().for_each(|schema| batch.item(|out| out.schema(schema)));
        batch.bytes.extend_from_slice(&self.bytes);
        batch.bytes
    }

    pub(crate) fn count(&mut self, count: usize) {
        self.bytes.extend_from_slice(&(count as u32).to_be_bytes());
    }

    pub(crate) fn text(&mut self, text: &str) {
        self.blob(text.as_bytes());
    }

    fn blob(&mut self, blob: &[u8]) {
        self.count(blob.len());
        self.bytes.extend_from_slice(blob);
    }

    pub(crate) fn data(&mut self, data: &Data) {
        let number = data.schema.as_ref().map_or(0, |schema| {
            *self.numbers.entry(Arc::as_ptr(schema).addr()).or_insert_with(|| {
                self.schemas.push(schema.clone());
                self.schemas.len()
            })
        });
        self.count(number);
        self.value(&data.value);
    }

    fn tagged(&mut self, tag: u8, bytes: &[u8]) -> &mut Writer {
        self.bytes.push(tag);
        self.bytes.extend_from_slice(bytes);
        self
    }

    pub(crate) fn value(&mut self, value: &Value) {
        match value {
            Value::Null => self.bytes.push(tag::NULL),
            Value::Boolean(flag) => _ = self.tagged(tag::BOOLEAN, &[u8::from(*flag)]),
            Value::Int8(number) => _ = self.tagged(tag::INT8, &number.to_be_bytes()),
            Value::Int16(number) => _ = self.tagged(tag::INT16, &number.to_be_bytes()),
            Value::Int32(number) => _ = self.tagged(tag::INT32, &number.to_be_bytes()),
            Value::Int64(number) => _ = self.tagged(tag::INT64, &number.to_be_bytes()),
            Value::Float32(number) => _ = self.tagged(tag::FLOAT32, &number.to_be_bytes()),
            Value::Float64(number) => _ = self.tagged(tag::FLOAT64, &number.to_be_bytes()),
            Value::Date(days) => _ = self.tagged(tag::DATE, &days.to_be_bytes()),
            Value::Time(ms) => _ = self.tagged(tag::TIME, &ms.to_be_bytes()),
            Value::Timestamp(ms) => _ = self.tagged(tag::TIMESTAMP, &ms.to_be_bytes()),
            Value::String(text) => self.tagged(tag::STRING, &[]).text(text),
            Value::Bytes(bytes) => self.tagged(tag::BYTES, &[]).blob(bytes),
            Value::Array(items) => self.tagged(tag::ARRAY, &[]).values(items),
            Value::Struct(fields) => self.tagged(tag::STRUCT, &[]).values(fields),
            Value::Map(entries) => {
                self.tagged(tag::MAP, &[]).count(entries.len());
                entries.iter().flat_map(|(key, value)| [key, value]).for_each(|value| self.value(value));
            }
            Value::Decimal(decimal) => {
                self.tagged(tag::DECIMAL, &[]).blob(&decimal.to_bytes());
                self.bytes.extend_from_slice(&decimal.scale().to_be_bytes());
            }
        }
    }

    fn values(&mut self, values: &[Value]) {
        self.count(values.len());
        values.iter().for_each(|value| self.value(value));
    }

    fn schema(&mut self, schema: &Schema) {
        let text = |text: Option<&str>| text.map_or(Value::Null, |text| Value::String(text.to_owned()));
        self.kind(&schema.kind);
        self.value(&Value::Boolean(schema.is_optional));
        self.value(&text(schema.name.as_deref()));
        self.value(&schema.version.map_or(Value::Null, Value::Int32));
        self.value(&text(schema.doc.as_deref()));
        self.count(schema.parameters.len());
        schema.parameters.iter().flat_map(|(name, text)| [name, text]).for_each(|text| self.text(text));
        self.value(&schema.default);
    }

    fn kind(&mut self, kind: &Type) {
        match kind {
            Type::Boolean => self.bytes.push(tag::BOOLEAN),
            Type::Int8 => self.bytes.push(tag::INT8),
            Type::Int16 => self.bytes.push(tag::INT16),
            Type::Int32 => self.bytes.push(tag::INT32),
            Type::Int64 => self.bytes.push(tag::INT64),
            Type::Float32 => self.bytes.push(tag::FLOAT32),
            Type::Float64 => self.bytes.push(tag::FLOAT64),
            Type::String => self.bytes.push(tag::STRING),
            Type::Bytes => self.bytes.push(tag::BYTES),
            Type::Array(items) => self.tagged(tag::ARRAY, &[]).schema(items),
            Type::Map(keys, values) => {
                self.tagged(tag::MAP, &[]).schema(keys);
                self.schema(values);
            }
            Type::Struct(fields) => {
                self.tagged(tag::STRUCT, &[]).count(fields.len());
                for field in fields {
                    self.text(&field.name);
                    self.schema(&field.schema);
                }
            }
        }
    }
}
