//! Types of `apache-avro` with their registered schema.

use super::shared::{self, Failure};
use crate::client::{Definition, write_id};
use crate::value::avro_walk::{Content, Part, Visitor, Walk};
use crate::{Format, Schema};
use apache_avro::AvroSchema;
use apache_avro::reader::datum::{GenericDatumReader, SpecificDatumReader};
use apache_avro::writer::datum::GenericDatumWriter;
use ottla_client::{DataError, Decode, Encode, Encoded, Place};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// A key or value as Confluent's `KafkaAvroSerializer` writes it. Records of older and newer schemas are resolved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Avro<T>(pub T);

struct Reader<T: AvroSchema> {
    written: crate::avro::AvroSchema,
    own: SpecificDatumReader<T>,
    /// The writer's schema and that of `T`, if they differ.
    resolution: Option<[apache_avro::Schema; 2]>,
}

/// Checks the limits of a value, because the library follows any depth and any number of nulls.
#[derive(Clone, Copy)]
struct Limits;

impl<T: AvroSchema + Serialize + 'static> Encode for Avro<T> {
    fn encode(&self, at: &Place<'_>, out: &mut Vec<u8>) -> Result<Encoded, DataError> {
        shared::encode::<Self>(at, out, |out| {
            let writer = shared::writer::<Self, _>(at, definition::<T>, |found| Ok((found.id, parse(&found.schema)?)))?;
            write_id(writer.0, out);
            GenericDatumWriter::builder(&writer.1).build()?.write_ser(out, &self.0)?;
            Ok(())
        })
    }
}

impl<T: AvroSchema + DeserializeOwned + Send + Sync + 'static> Decode<'_> for Avro<T> {
    fn decode(at: &Place<'_>, bytes: Option<&[u8]>) -> Result<Self, DataError> {
        shared::decode(at, bytes, |id, payload| {
            shared::reader::<Self, _>((at, id), definition::<T>, Reader::new)?.read(payload).map(Avro)
        })
    }
}

impl<T: AvroSchema + DeserializeOwned> Reader<T> {
    fn new(schema: Schema) -> Result<Reader<T>, Failure> {
        let both = [parse(&schema)?, T::get_schema()];
        let resolution = (both[0].canonical_form() != both[1].canonical_form()).then_some(both);
        let Schema::Avro(written) = schema else { return Err("the schema is not AVRO".into()) };
        Ok(Reader { written, own: SpecificDatumReader::builder().build()?, resolution })
    }

    fn read(&self, mut payload: &[u8]) -> Result<T, Failure> {
        Walk::new(&self.written, payload, usize::MAX).read(Limits)?;
        let Some([written, own]) = &self.resolution else { return Ok(self.own.read(&mut payload)?) };
        // The library resolves only generic values. They are encoded again, so that `T` is always read in one way.
        let value = GenericDatumReader::builder(written).reader_schema(own).build()?.read_value(&mut payload)?;
        let bytes = GenericDatumWriter::builder(own).build()?.write_value_to_vec(value)?;
        Ok(self.own.read(&mut bytes.as_slice())?)
    }
}

impl Visitor for Limits {
    type Value = ();

    fn memory(self, content: &Content<'_, ()>) -> usize {
        let fields = if let Content::Record(fields, _) = content { *fields } else { &[] };
        let names = fields.iter().map(|field| size_of::<String>() + field.name.len());
        size_of::<apache_avro::types::Value>() + names.sum::<usize>()
    }

    fn value(self, _: Part<'_>, _: Content<'_, ()>) -> Option<()> {
        Some(())
    }
}

fn definition<T: AvroSchema>() -> Result<Definition, Failure> {
    let schema = T::get_schema();
    let name = schema.name().map(ToString::to_string);
    Ok(Definition { format: Format::Avro, text: serde_json::to_string(&schema)?, name, ..Definition::default() })
}

fn parse(schema: &Schema) -> Result<apache_avro::Schema, Failure> {
    let text =
        schema.formatted("resolved").ok_or_else(|| format!("the schema is {}, not AVRO", schema.format().name()))?;
    if text == "\"bytes\"" {
        return Err("Confluent's serializers write the schema \"bytes\" without Avro's encoding; use a record".into());
    }
    Ok(apache_avro::Schema::parse_str(&text)?)
}
