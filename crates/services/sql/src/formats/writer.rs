//! Writes the columns of a key or a value.

use super::connect::{check_export, connect_schema, export, import};
use super::encoding::{PartLayout, RecordFormat};
use super::registry::{CodecError, SchemaStore, parsed};
use super::{delimited, kafka};
use crate::types::{SqlType, bad};
use ottla_connector::convert::payload::PayloadWriter;
use ottla_connector::data::json::Format;
use ottla_connector::{Data, Schema, Value};
use ottla_schema::client::{SchemaId, write_id};
use std::sync::Arc;

/// Most values fit, so that their buffer need not grow.
const USUAL_BYTES: usize = 256;

pub(crate) struct PartWriter {
    layout: PartLayout,
    /// The type of the whole key or value.
    of: SqlType,
    has_decimals: bool,
    /// The schema that the bytes follow.
    schema: Arc<Schema>,
    payload: Option<Box<dyn PayloadWriter>>,
}

impl PartWriter {
    /// Fetches the schema of the layout, and checks that it holds all columns.
    pub(crate) fn new(layout: &PartLayout, schemas: &dyn SchemaStore) -> Result<PartWriter, CodecError> {
        let of = layout.whole_type();
        let encoding = &layout.encoding;
        if encoding.format == RecordFormat::ConnectJson {
            return Err(bad("the format CONNECT_JSON can only be read").into());
        }
        let mut schema = Arc::new(connect_schema(&of, None));
        let mut payload = None;
        if !layout.columns.is_empty() && (encoding.format.has_registry() || encoding.format.is_always_wrapped()) {
            let fetch = || match encoding.schema_id {
                Some(id) => schemas.by_id(SchemaId::Number(id)),
                None if encoding.format.has_registry() => Err(bad("no schema is registered for it").into()),
                None => parsed(&layout.definition()?),
            };
            let (format, name) = (encoding.writing_format()?, encoding.full_name.as_deref());
            schema = format.reader(fetch()?)?.schema(name)?.unwrap_or(schema);
            check_export(&of, &schema)?;
            payload = Some(format.writer(fetch()?, name)?);
        }
        let has_decimals = of.contains(|of| matches!(of, SqlType::Decimal { .. }));
        Ok(PartWriter { layout: layout.clone(), of, has_decimals, schema, payload })
    }

    /// Returns the bytes of a value for each column, or None if they stand for null.
    pub(crate) fn write(&self, mut values: Vec<Value>) -> Result<Option<Vec<u8>>, CodecError> {
        let encoding = &self.layout.encoding;
        let mut whole = if encoding.is_wrapped { Value::Struct(values) } else { values.pop().unwrap_or_default() };
        if whole == Value::Null || self.layout.columns.is_empty() {
            return Ok(None);
        }
        if self.has_decimals {
            // A sum or a rounded number may have outgrown its type, and no reader would accept it.
            whole = import(whole, None, &self.of)?;
        }
        let mut out = Vec::with_capacity(if encoding.format == RecordFormat::Kafka { 0 } else { USUAL_BYTES });
        match (&self.payload, encoding.format, whole) {
            (Some(payload), format, whole) => {
                encoding.schema_id.into_iter().for_each(|id| write_id(id, &mut out));
                payload.encode(&Data::new(self.schema.clone(), export(whole, &self.of, &self.schema)?), &mut out)?;
                out.drain(..usize::from(format == RecordFormat::PlainProtobuf));
            }
            (None, RecordFormat::Delimited, Value::Struct(all)) => {
                out = delimited::line(&all, encoding.delimiter).into()
            }
            (None, RecordFormat::Delimited, only) => out = delimited::line(&[only], encoding.delimiter).into(),
            (None, RecordFormat::Kafka, Value::Struct(mut only)) => {
                return Ok(only.pop().filter(|value| *value != Value::Null).map(kafka::write).transpose()?);
            }
            (None, RecordFormat::Kafka, only) => out = kafka::write(only)?,
            (None, _, whole) => Format::PLAIN.write(Some(&self.schema), &whole, &mut out)?,
        }
        Ok(Some(out))
    }
}
