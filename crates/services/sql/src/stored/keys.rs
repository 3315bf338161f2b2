//! The keys of a table in the one form by which they are looked up, and the response that says where their records are.

use crate::catalog::{KeyWindow, Relation};
use crate::formats::{
    CodecError, PartEncoding, PartLayout, PartReader, PartWriter, RecordFormat, SchemaHeaders, SchemaStore,
};
use crate::syntax::tree::RelationKind;
use crate::types::SqlType;
use ottla_client::data::Part;
use ottla_connector::Value;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Turns keys into one form, so that keys which SQL finds equal have the same bytes. That form is what a query writes for a key.
/// If those bytes depend on a schema, which can be replaced, the form is plain JSON.
pub(crate) struct TableKeys {
    /// None if each key has only one spelling.
    reader: Option<PartReader>,
    writer: PartWriter,
    /// Whether a query writes the form itself, so that the form chooses the partition.
    pub(crate) is_written_form: bool,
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
    pub(crate) fn of(relation: &Relation, schemas: &Arc<dyn SchemaStore>) -> Option<TableKeys> {
        let (layout, format) = (&relation.key, relation.key.encoding.format);
        // Other producers than a view may write one `numeric` with several scales.
        let is_exact = |(_, of): &(String, SqlType)| {
            matches!(
                of,
                SqlType::String
                    | SqlType::TimeText
                    | SqlType::Integer
                    | SqlType::BigInt
                    | SqlType::InferredInteger
                    | SqlType::Boolean
            ) || *of == SqlType::Numeric && relation.is_view
        };
        let is_keyed = relation.kind == RelationKind::Table && !relation.is_key_implicit && !layout.columns.is_empty();
        if !is_keyed || !layout.columns.iter().all(is_exact) {
            return None;
        }
        // Only its own query writes a view, so even JSON has one spelling.
        let has_one_spelling = format == RecordFormat::Kafka
            || relation.is_view && matches!(format, RecordFormat::Json | RecordFormat::ConnectJson);
        let is_written_form = has_one_spelling || format == RecordFormat::Json;
        let as_json = PartLayout { encoding: PartEncoding::of(RecordFormat::Json), columns: layout.columns.clone() };
        let at = (&*relation.topic, Part::Key);
        let reader = (!has_one_spelling)
            .then(|| PartReader::new(at, layout, (0..layout.columns.len()).collect(), schemas, Vec::new()));
        let times = match relation.window {
            None => 0,
            Some(KeyWindow::Fixed { .. }) => 1,
            Some(KeyWindow::Session) => 2,
        };
        Some(TableKeys {
            reader,
            writer: PartWriter::new(at, if is_written_form { layout } else { &as_json }, &**schemas).ok()?,
            is_written_form,
            window_bytes: times * size_of::<i64>(),
        })
    }

    /// Returns the form of a value for each key column.
    pub(crate) fn of_values(&self, values: &[Value]) -> Option<Vec<u8>> {
        self.writer.write(values).ok()?
    }

    /// Appends the form of a record's key without its window. Returns false if the key is unreadable, and fails if the registry is down.
    pub(crate) fn append(
        &mut self,
        key: &[u8],
        headers: SchemaHeaders<'_>,
        out: &mut Vec<u8>,
    ) -> Result<bool, CodecError> {
        let Some(reader) = &mut self.reader else {
            out.extend(key);
            return Ok(true);
        };
        let values = match reader.read(key, headers) {
            Err(CodecError::Bad(_)) => None,
            read => read?,
        };
        Ok(values.and_then(|values| self.of_values(&values)).map(|form| out.extend(form)).is_some())
    }
}
