//! The three formats without a registry, for a caller that finds schemas and writes their ids itself.

use super::mapping::{Mapped, Mapping};
use super::{avro, json_schema, protobuf};
use crate::convert::Invalid;
use crate::data::{Data, Schema};
use crate::{Properties, Settings};
use ottla_schema::client::Definition;
use ottla_schema::{Format, Schema as Registered};
use std::sync::Arc;

/// A format with the settings of its converter.
pub trait PayloadFormat: Send + Sync {
    /// Returns the format's schema for data of `schema`.
    fn define(&self, schema: &Schema) -> Mapped<Definition>;

    /// Returns the code that decodes payloads of a registered schema.
    fn reader(&self, registered: Registered) -> Mapped<Box<dyn PayloadReader>>;

    /// `message` names one of a Protobuf file. Without it, the first one is written.
    fn writer(&self, registered: Registered, message: Option<&str>) -> Mapped<Box<dyn PayloadWriter>>;
}

/// Reads the records of one registered schema.
pub trait PayloadReader: Send {
    /// Returns the schema of its data, or None if the registered schema allows any value.
    fn schema(&mut self, message: Option<&str>) -> Mapped<Option<Arc<Schema>>>;

    /// Allows it to return null for the fields that have `true` at their position, if that is faster.
    fn leave_out(&mut self, _fields: Vec<bool>) {}

    /// Reads all that follows the id of the schema.
    fn decode(&mut self, bytes: &[u8]) -> Mapped<Data>;
}

/// Writes the records of one registered schema.
pub trait PayloadWriter: Send {
    /// Appends all that follows the id of the schema.
    fn encode(&self, data: &Data, out: &mut Vec<u8>) -> Mapped<()>;
}

/// A mapping together with what it keeps of one schema.
struct PreparedSchema<M, T> {
    mapping: Arc<M>,
    kept: T,
}

/// Returns a format. `settings` are those of its converter.
pub fn format(format: Format, settings: &Properties) -> Result<Box<dyn PayloadFormat>, Invalid> {
    Ok(match format {
        Format::Avro => Box::new(Arc::new(avro::Avro::read(settings)?)),
        Format::Json => Box::new(Arc::new(json_schema::JsonSchema::read(settings)?)),
        Format::Protobuf => Box::new(Arc::new(protobuf::Protobuf::read(settings)?)),
    })
}

impl<M: Mapping + Sync> PayloadFormat for Arc<M> {
    fn define(&self, schema: &Schema) -> Mapped<Definition> {
        M::define(self, Some(schema))
    }

    fn reader(&self, registered: Registered) -> Mapped<Box<dyn PayloadReader>> {
        Ok(Box::new(PreparedSchema { kept: M::reader(self, registered)?, mapping: self.clone() }))
    }

    fn writer(&self, registered: Registered, message: Option<&str>) -> Mapped<Box<dyn PayloadWriter>> {
        let own = Definition { name: message.map(str::to_owned), ..Definition::default() };
        Ok(Box::new(PreparedSchema { kept: M::writer(self, registered, &own)?, mapping: self.clone() }))
    }
}

impl<M: Mapping + Sync> PayloadReader for PreparedSchema<M, M::Reader> {
    fn schema(&mut self, message: Option<&str>) -> Mapped<Option<Arc<Schema>>> {
        self.mapping.schema(&mut self.kept, message)
    }

    fn leave_out(&mut self, fields: Vec<bool>) {
        M::leave_out(&mut self.kept, fields);
    }

    fn decode(&mut self, bytes: &[u8]) -> Mapped<Data> {
        self.mapping.decode(&mut self.kept, bytes)
    }
}

impl<M: Mapping + Sync> PayloadWriter for PreparedSchema<M, M::Writer> {
    fn encode(&self, data: &Data, out: &mut Vec<u8>) -> Mapped<()> {
        self.mapping.encode(&self.kept, data, out)
    }
}
