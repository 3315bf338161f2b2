//! The keys of a table in the one form by which they are looked up, and the response that says where their records are.

use crate::catalog::{KeyWindow, Relation};
use crate::formats::{MemorySchemas, PartReader, PartWriter, RecordFormat, SchemaHeaders, SchemaStore};
use crate::syntax::tree::RelationKind;
use crate::types::SqlType;
use ottla_client::data::Part;
use ottla_connector::Value;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Turns keys into the bytes that a query writes for them. Keys that SQL finds equal have the same such bytes.
pub(crate) struct TableKeys {
    /// None if each key has only one spelling.
    reader: Option<PartReader>,
    writer: PartWriter,
    /// Bytes of the window behind each key.
    pub(crate) window_bytes: usize,
}

/// Where the records of a key are in one partition, as far as the index has read it.
#[derive(Serialize, Deserialize, Clone, PartialEq, Eq, Debug)]
pub(crate) struct KeyLocation {
    pub(crate) topic_id: String,
    pub(crate) partition: i32,
    pub(crate) end: i64,
    pub(crate) offsets: Vec<i64>,
}

impl TableKeys {
    /// Returns None unless the relation is a table whose keys have such a form.
    pub(crate) fn of(relation: &Relation) -> Option<TableKeys> {
        let (layout, format) = (&relation.key, relation.key.encoding.format);
        let is_exact = |(_, of): &(String, SqlType)| {
            matches!(
                of,
                SqlType::String | SqlType::Integer | SqlType::BigInt | SqlType::InferredInteger | SqlType::Boolean
            )
        };
        let is_keyed = relation.kind == RelationKind::Table && !relation.is_key_implicit && !layout.columns.is_empty();
        // Only its own query writes a view, so even an envelope has one spelling.
        let is_own_envelope = relation.is_view && format == RecordFormat::ConnectJson;
        if !is_keyed
            || !matches!(format, RecordFormat::Kafka | RecordFormat::Json) && !is_own_envelope
            || !layout.columns.iter().all(is_exact)
        {
            return None;
        }
        let schemas: Arc<dyn SchemaStore> = Arc::new(MemorySchemas::default());
        let at = (&*relation.topic, Part::Key);
        let reader = (format == RecordFormat::Json)
            .then(|| PartReader::new(at, layout, (0..layout.columns.len()).collect(), &schemas, Vec::new()));
        let times = match relation.window {
            None => 0,
            Some(KeyWindow::Fixed { .. }) => 1,
            Some(KeyWindow::Session) => 2,
        };
        Some(TableKeys {
            reader,
            writer: PartWriter::new(at, layout, &*schemas).ok()?,
            window_bytes: times * size_of::<i64>(),
        })
    }

    /// Returns the form of a value for each key column.
    pub(crate) fn of_values(&self, values: &[Value]) -> Option<Vec<u8>> {
        self.writer.write(values).ok()?
    }

    /// Appends the form of a record's key without its window. Returns None if the key cannot be read.
    pub(crate) fn append(&mut self, key: &[u8], out: &mut Vec<u8>) -> Option<()> {
        match &mut self.reader {
            None => out.extend(key),
            Some(reader) => out.extend(self.writer.write(&reader.read(key, SchemaHeaders::default()).ok()??).ok()??),
        }
        Some(())
    }
}
