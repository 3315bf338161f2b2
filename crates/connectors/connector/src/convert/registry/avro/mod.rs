//! `AvroConverter`. Values go between Connect's data and Avro's bytes directly, without a tree in between.

mod define;
mod derive;
mod encoder;
mod read;
mod schemaless;
mod settings;
#[cfg(test)]
mod tests;
mod write;

pub use encoder::AvroEncoder;
pub(super) use settings::Avro;

use super::mapping::{Budget, Mapped, Mapping, bad, other_format};
use crate::data::json::Format;
use crate::data::{Data, Schema};
use ottla_schema::Schema as Registered;
use ottla_schema::avro::AvroSchema;
use ottla_schema::client::Definition;
use ottla_schema::value::avro_walk::Walk;
use std::sync::Arc;

/// Nulls and empty records take no bytes, so a few bytes can announce any number of them.
const MEMORY_PER_BYTE_MAX: usize = 512;
const FURTHER_MEMORY_MAX: usize = 8 << 20;

pub(super) struct Reader {
    avro: AvroSchema,
    /// None for schemaless data.
    schema: Option<Arc<Schema>>,
    memory: usize,
    /// Whether the field at a position is not needed.
    unused: Vec<bool>,
}

impl Mapping for Avro {
    type Writer = AvroSchema;
    type Reader = Reader;

    fn define(&self, schema: Option<&Schema>) -> Mapped<Definition> {
        define::define(self, schema)
    }

    fn writer(&self, registered: Registered, _: &Definition) -> Mapped<AvroSchema> {
        if let Registered::Avro(avro) = registered { Ok(avro) } else { Err(other_format(&registered)) }
    }

    fn encode(&self, avro: &AvroSchema, data: &Data, out: &mut Vec<u8>) -> Mapped<()> {
        let Some(schema) = &data.schema else {
            let refusal = || bad("the data has no schema, which the chosen schema of the registry needs");
            return if schemaless::is_anything(avro) { schemaless::write(&data.value, out) } else { Err(refusal()) };
        };
        let nulls = Format { uses_defaults: !self.keeps_nulls, ..Format::PLAIN };
        write::Writer { avro, nulls, out, steps: 0 }.value(avro.root(), schema, &data.value)
    }

    fn reader(&self, registered: Registered) -> Mapped<Self::Reader> {
        let Registered::Avro(avro) = registered else { return Err(other_format(&registered)) };
        let mut budget = Budget::default();
        let deriver = derive::Deriver { settings: self, avro: &avro };
        let schema =
            if schemaless::is_anything(&avro) { None } else { Some(deriver.schema(avro.root(), &mut budget)?.into()) };
        budget.spend(0).ok_or_else(|| bad("the defaults and descriptions of the schema are too large"))?;
        Ok(Reader { avro, schema, memory: budget.memory(), unused: Vec::new() })
    }

    fn memory(reader: &Reader) -> usize {
        reader.memory
    }

    fn schema(&self, reader: &mut Reader, _: Option<&str>) -> Mapped<Option<Arc<Schema>>> {
        Ok(reader.schema.clone())
    }

    fn leave_out(reader: &mut Reader, fields: Vec<bool>) {
        reader.unused = fields;
    }

    fn decode(&self, Reader { avro, schema, unused, .. }: &mut Reader, bytes: &[u8]) -> Mapped<Data> {
        let mut walk = Walk::new(avro, bytes, bytes.len() * MEMORY_PER_BYTE_MAX + FURTHER_MEMORY_MAX);
        let value = match schema {
            Some(schema) => walk.read(read::Typed { avro, schema, unused }),
            None => walk.read(schemaless::Untyped),
        };
        Ok(Data { schema: schema.clone(), value: value.map_err(bad)? })
    }
}
