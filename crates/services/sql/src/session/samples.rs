//! What samples tell about a topic that no statement has declared: its formats, its columns and its partitioner.

use super::topics::ClusterTopics;
use crate::catalog::{Partitioner, Relation, check_relation};
use crate::define::{TopicCatalog, TopicShape};
use crate::error::{Checked, suggestion};
use crate::formats::{CodecError, PartEncoding, PartLayout, RecordFormat, id_header, infer_json};
use crate::plan::Purpose;
use crate::syntax::tree::{Identifier, RelationKind};
use crate::types::SqlType;
use ottla_client::admin::TopicDescription;
use ottla_client::data::Part;
use ottla_schema::client::SchemaId;
use ottla_search::Cursor;
use serde_json::Value as Json;
use std::ops::ControlFlow;

/// The records from each end of a topic by which its columns are inferred, and the most bytes of all of them.
const SAMPLES_PER_END: i64 = 500;
const SAMPLE_BYTES_MAX: usize = 8 << 20;

/// A record whose key and value begin with their schema ids, also if headers had those.
struct SampledRecord {
    partition: i32,
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
}

impl ClusterTopics {
    fn samples(&self, topic: &TopicDescription) -> Checked<Vec<SampledRecord>> {
        let all = self.offsets(topic)?.wanted.0;
        let count = (SAMPLES_PER_END / all.len().max(1) as i64).max(10);
        let newest = all.iter().map(|(partition, it)| (*partition, it.start.max(it.end - count)..it.end)).collect();
        let oldest = all.iter().map(|(partition, it)| (*partition, it.start..(it.end - count).max(it.start))).collect();
        let mut samples = Vec::new();
        for offsets in [newest, oldest] {
            let mut bytes = 0;
            let limit = samples.len() + count as usize * all.len();
            self.scan(&topic.name, &Cursor(offsets), &mut |record| {
                let framed = |part, bytes: Option<&[u8]>| {
                    let header = record.headers.iter().filter(|header| header.key == id_header(part).as_bytes()).last();
                    Some([header.and_then(|header| header.value).unwrap_or_default(), bytes?].concat())
                };
                bytes += record.value.map_or(0, <[u8]>::len);
                let (key, value) = (framed(Part::Key, record.key), framed(Part::Value, record.value));
                samples.push(SampledRecord { partition: record.partition, key, value });
                if bytes < SAMPLE_BYTES_MAX / 2 && samples.len() < limit {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            })?;
        }
        Ok(samples)
    }

    /// Returns the layout of a part that has a schema: the latest of its subject, or else the one that a sample names.
    fn registered(&self, topic: &str, part: Part, samples: &[&[u8]]) -> Checked<Option<PartLayout>> {
        let named = samples.iter().find_map(|bytes| SchemaId::read(&mut &**bytes).ok());
        if named.is_none() && !samples.is_empty() {
            return Ok(None);
        }
        let of_record = named.and_then(|id| if let SchemaId::Number(id @ 1..) = id { Some(id) } else { None });
        let Some(id) = self.schemas.latest(topic, part)?.or(of_record.filter(|_| part == Part::Value)) else {
            return Ok(None);
        };
        let language = match self.schemas.by_id(SchemaId::Number(id)) {
            Err(CodecError::Bad(_)) => return Ok(None),
            schema => schema?.format(),
        };
        let format = RecordFormat::of_language(language);
        let encoding =
            PartEncoding { schema_id: Some(id), is_wrapped: part == Part::Value, ..PartEncoding::of(format) };
        let mut layout = PartLayout { encoding, columns: Vec::new() };
        layout.infer(topic, part, &*self.schemas)?;
        Ok(Some(layout).filter(|layout| layout.misfit(part).is_none()))
    }

    /// The names within a masked field may be data, so no nested type is inferred in a topic with a mask.
    fn without_hidden_names(&self, topic: &str, mut layout: PartLayout) -> PartLayout {
        let mask = self.masks.as_ref().map(|masks| masks(topic)).unwrap_or_default();
        if mask.paths(Part::Value).any(<[String]>::is_empty) {
            return single(RecordFormat::Kafka, "ROWVAL", SqlType::Bytes);
        }
        let is_hidden =
            |name: &str| mask.paths(Part::Value).any(|path| path[0] == "*" || path[0].eq_ignore_ascii_case(name));
        layout
            .columns
            .iter_mut()
            .filter(|(name, of)| of.is_nested() && is_hidden(name))
            .for_each(|(_, of)| *of = SqlType::String);
        layout
    }
}

fn single(format: RecordFormat, name: &str, of: SqlType) -> PartLayout {
    PartLayout {
        encoding: PartEncoding { is_wrapped: false, ..PartEncoding::of(format) },
        columns: vec![(name.to_owned(), of)],
    }
}

/// Most samples decide: if they are JSON objects, their fields are the columns. Any other value is the one column `ROWVAL`.
fn of_samples(samples: &[&[u8]]) -> PartLayout {
    let parse = |bytes: &&[u8]| serde_json::from_slice(bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)).ok();
    let objects: Vec<Json> = samples.iter().filter_map(parse).filter(Json::is_object).collect();
    match infer_json(&Vec::from_iter(&objects)) {
        SqlType::Struct(columns) if !columns.is_empty() && 2 * objects.len() >= samples.len() => {
            PartLayout { encoding: PartEncoding::of(RecordFormat::Json), columns }
        }
        _ if samples.iter().all(|bytes| str::from_utf8(bytes).is_ok()) => {
            single(RecordFormat::Kafka, "ROWVAL", SqlType::String)
        }
        _ => single(RecordFormat::Kafka, "ROWVAL", SqlType::Bytes),
    }
}

impl TopicCatalog for ClusterTopics {
    fn shape(&self, topic: &str) -> Checked<Option<TopicShape>> {
        Ok(self.describe(topic)?.map(|topic| TopicShape {
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            // A partition that moves has more replicas for a while.
            replicas: topic.partitions.iter().filter_map(|partition| partition.replicas.len().try_into().ok()).min(),
        }))
    }

    fn has_records(&self, topic: &str) -> Checked<bool> {
        self.describe(topic)?.map_or(Ok(false), |topic| Ok(!self.offsets(&topic)?.wanted.is_empty()))
    }

    fn undeclared(&self, name: &Identifier, purpose: Purpose) -> Checked<Option<Relation>> {
        let Some(topic) = self.describe(&name.typed)? else {
            let hint = suggestion(&name.typed, self.names()?.iter().map(String::as_str));
            let unknown = name.span.error(format!("there is no stream, table or topic {name}{hint}"));
            return if hint.ends_with('?') { Err(unknown) } else { Ok(None) };
        };
        let samples = self.samples(&topic)?;
        let keys: Vec<&[u8]> = samples.iter().filter_map(|sample| sample.key.as_deref()).collect();
        let values: Vec<&[u8]> = samples.iter().filter_map(|sample| sample.value.as_deref()).collect();
        let declare = format!("CREATE STREAM name (column type, …) WITH (KAFKA_TOPIC='{name}', VALUE_FORMAT='JSON')");
        let value = match self.registered(&topic.name, Part::Value, &values)? {
            Some(layout) => layout,
            None if purpose == Purpose::Bare && !values.is_empty() => {
                self.without_hidden_names(&topic.name, of_samples(&values))
            }
            None => {
                return Err(name.span.error(format!(
                    "the topic {name} has no schema, so its columns are unknown; declare them with {declare}"
                )));
            }
        };
        let key =
            if keys.is_empty() && !samples.is_empty() { None } else { self.registered(&topic.name, Part::Key, &keys)? };
        let relation = Relation {
            name: topic.name.clone(),
            kind: RelationKind::Stream,
            is_read_only: true,
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            topic: topic.name,
            key: key.unwrap_or_else(|| single(RecordFormat::Kafka, "ROWKEY", SqlType::Bytes)),
            value,
            headers: Vec::new(),
            is_key_implicit: true,
            window: None,
            time: None,
            partitioner: None,
        };
        check_relation(&relation, name.span).map(|()| Some(relation))
    }

    fn partitioner(&self, topic: &str) -> Checked<Option<Partitioner>> {
        let topic = self.existing(topic)?;
        let samples = self.samples(&topic)?;
        let count = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
        let fits = |partitioner: &Partitioner| {
            samples
                .iter()
                .all(|it| it.key.as_ref().is_none_or(|key| partitioner.partition(key, count) == Some(it.partition)))
        };
        let fitting = [Partitioner::Murmur2, Partitioner::Crc32].into_iter().find(fits).unwrap_or(Partitioner::Other);
        Ok(samples.iter().any(|sample| sample.key.is_some()).then_some(fitting))
    }
}
