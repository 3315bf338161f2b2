//! The mapping of `AvroConverter` without a registry, for files that carry their schema.

use super::Avro;
use crate::convert::registry::mapping::{Mapping, bad};
use crate::data::{BadRecord, Data, Schema};
use crate::{Properties, Settings};
use ottla_schema::avro::{AvroSchema, Kind, write_bytes};

/// Writes data of one schema in Avro's binary encoding.
pub struct AvroEncoder {
    mapping: Avro,
    /// The schema as JSON.
    pub text: String,
    /// The parsed schema.
    pub schema: AvroSchema,
}

impl AvroEncoder {
    /// Makes the encoder with the settings of `AvroConverter`.
    ///
    /// # Errors
    /// A setting is invalid, or Avro cannot express the schema.
    pub fn new(settings: &Properties, schema: Option<&Schema>) -> Result<AvroEncoder, BadRecord> {
        let mapping = Avro::read(settings).map_err(|fault| bad(fault.0))?;
        let text = mapping.define(schema)?.text;
        let schema =
            AvroSchema::parse(&text, &[]).map_err(|error| bad(format!("the schema is invalid in Avro: {error}")))?;
        Ok(AvroEncoder { mapping, text, schema })
    }

    /// Appends a value. After an error, a part of it may have been appended.
    ///
    /// # Errors
    /// The value does not follow the schema.
    pub fn encode(&self, data: &Data, out: &mut Vec<u8>) -> Result<(), BadRecord> {
        let start = out.len();
        self.mapping.encode(&self.schema, data, out)?;
        // A record of Kafka has plain bytes without their length.
        if self.schema[self.schema.root()].kind == Kind::Bytes {
            let bytes = out.split_off(start);
            write_bytes(&bytes, out);
        }
        Ok(())
    }
}
