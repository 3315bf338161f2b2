//! Encodes the results of a stored query, and sends them to its topic.

use super::framing::TargetFraming;
use super::row::SqlRow;
use super::sink::{RecordWriter, WrittenRecord};
use crate::catalog::Relation;
use crate::formats::{CodecError, SchemaStore, id_header};
use crate::syntax::tree::RelationKind;
use ottla_client::data::Part;
use ottla_search::export::OwnedHeader;
use ottla_search::writing::TopicStyle;
use ottla_streams::{Encode, Header, Headers, RawSink, Record};
use std::sync::Arc;

pub(super) struct ResultEncoder {
    target: Relation,
    style: TopicStyle,
    schemas: Arc<dyn SchemaStore>,
    /// The schemas are fetched for the first result, so that a plan can be shown without a registry.
    ready: Option<(RecordWriter, TargetFraming)>,
    /// The last result, whose memory the next one uses.
    spare: WrittenRecord,
}

impl ResultEncoder {
    pub(super) fn new(target: Relation, style: TopicStyle, schemas: Arc<dyn SchemaStore>) -> ResultEncoder {
        ResultEncoder { target, style, schemas, ready: None, spare: WrittenRecord::default() }
    }

    #[inline]
    pub(super) fn send(&mut self, result: Record<'_, SqlRow, SqlRow>, out: &mut RawSink<'_>) -> Result<(), CodecError> {
        let ResultEncoder { target, style, schemas, ready, spare } = self;
        let (writer, framing) = match ready {
            Some(ready) => ready,
            none => none
                .insert((RecordWriter::new(target, &**schemas)?, TargetFraming::of_query(target, style, &**schemas)?)),
        };
        *spare = writer.write_in(result.key, result.value, std::mem::take(spare))?;
        let headers = with_schema_ids(result.headers, framing.frame(spare)?);
        let WrittenRecord { key, value, timestamp } = &*spare;
        let timestamp = timestamp.unwrap_or(result.timestamp);
        let spread_by = key.bytes.as_deref().map(|bytes| key.partitioned_by(bytes));
        if target.kind == RelationKind::Table {
            out.mark_as_table();
        }
        out.send([key.bytes.as_deref(), value.as_deref()], spread_by, timestamp, &headers);
        Ok(())
    }
}

/// A result keeps the headers of its input, except those that name the schemas of that input.
fn with_schema_ids(headers: &Headers, own: Vec<OwnedHeader>) -> Headers {
    if headers.iter().next().is_none() && own.is_empty() {
        return Headers::default();
    }
    let ids = [Part::Key, Part::Value].map(id_header);
    let own = own
        .into_iter()
        .map(|it| Header { name: String::from_utf8_lossy(&it.name).into(), value: it.value.map(Into::into) });
    headers.iter().filter(|header| !ids.contains(&header.name.as_str())).cloned().chain(own).collect()
}
