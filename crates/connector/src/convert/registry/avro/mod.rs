//! `AvroConverter`. Values go between Connect's data and Avro's bytes directly, without a tree in between.

mod define;
mod derive;
mod read;
mod settings;
mod write;

pub(super) use settings::Avro;

use super::mapping::{Budget, Mapped, Mapping, needed, other_format};
use crate::data::json::Format;
use crate::data::{Data, Schema};
use ottla_schema::Schema as Registered;
use ottla_schema::avro::AvroSchema;
use ottla_schema::client::Definition;
use std::sync::Arc;

impl Mapping for Avro {
    type Writer = AvroSchema;
    type Reader = (AvroSchema, Arc<Schema>);

    fn define(&self, schema: Option<&Schema>) -> Mapped<Definition> {
        define::define(self, needed(schema)?)
    }

    fn writer(&self, registered: Registered, _: &Definition) -> Mapped<AvroSchema> {
        if let Registered::Avro(avro) = registered { Ok(avro) } else { Err(other_format(&registered)) }
    }

    fn encode(&self, avro: &AvroSchema, data: &Data, out: &mut Vec<u8>) -> Mapped<()> {
        let nulls = Format { uses_defaults: !self.keeps_nulls, ..Format::PLAIN };
        write::Writer { settings: self, avro, nulls, out }.value(
            avro.root(),
            needed(data.schema.as_deref())?,
            &data.value,
        )
    }

    fn reader(&self, registered: Registered) -> Mapped<Self::Reader> {
        let Registered::Avro(avro) = registered else { return Err(other_format(&registered)) };
        let schema = derive::Deriver { settings: self, avro: &avro }.schema(avro.root(), &mut Budget::default())?;
        Ok((avro, schema.into()))
    }

    fn decode(&self, (avro, schema): &mut Self::Reader, bytes: &[u8]) -> Mapped<Data> {
        Ok(Data::new(schema.clone(), read::read(avro, schema, bytes)?))
    }
}
