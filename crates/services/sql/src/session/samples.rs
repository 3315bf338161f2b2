//! What samples tell about a topic that no statement has declared: its formats and its columns.

use super::topics::ClusterTopics;
use crate::budget::QueryBudget;
use crate::catalog::{Relation, check_relation};
use crate::define::{TopicCatalog, TopicShape};
use crate::error::{Checked, SqlError, suggestion};
use crate::formats::{
    CodecError, PartEncoding, PartLayout, RecordFormat, columns_of_envelopes, id_header, infer_json, named_message,
    read_json, sql_type, unsampled_parts, with_texts_for_unsampled,
};
use crate::plan::Purpose;
use crate::stored::{QueryChains, TableHistories, unknown_gaps};
use crate::syntax::tree::{Identifier, RelationKind};
use crate::types::SqlType;
use ottla_client::Wait;
use ottla_client::admin::TopicDescription;
use ottla_client::data::Part;
use ottla_connector::Value;
use ottla_schema::client::{SchemaId, origin_header, read_message_path};
use ottla_search::Cursor;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// The records from each end of a topic by which its columns are inferred, and the most bytes of all of them.
const SAMPLES_PER_END: i64 = 500;
const SAMPLE_BYTES_MAX: usize = 8 << 20;

/// A record whose key and value begin with their schema ids, also if headers had those.
struct SampledRecord {
    key: Option<Vec<u8>>,
    value: Option<Vec<u8>>,
    /// The topic from which a dead letter came.
    origin: Option<String>,
}

impl SampledRecord {
    fn part(&self, part: Part) -> Option<&[u8]> {
        if part == Part::Key { self.key.as_deref() } else { self.value.as_deref() }
    }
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
                let origin = origin_header(record.headers.iter().map(|header| (header.key, header.value)));
                let origin =
                    origin.and_then(|(_, topic)| String::from_utf8(topic?.to_vec()).ok().filter(|it| !it.is_empty()));
                samples.push(SampledRecord { key, value, origin });
                if bytes < SAMPLE_BYTES_MAX / 2 && samples.len() < limit {
                    ControlFlow::Continue(())
                } else {
                    ControlFlow::Break(())
                }
            })?;
        }
        Ok(samples)
    }

    /// Returns the names of the fields that the schema or the samples of a topic's values have.
    pub(super) fn field_names(&self, topic: &str) -> Checked<BTreeSet<String>> {
        let samples = self.samples(&self.existing(topic)?)?;
        let values: Vec<&[u8]> = samples.iter().filter_map(|sample| sample.value.as_deref()).collect();
        if values.is_empty() {
            return Ok(BTreeSet::new());
        }
        let registered = self.registered(topic, Part::Value, &samples)?.map(|layout| layout.columns);
        let columns = registered.or_else(|| columns_of_envelopes(&values)).into_iter().flatten();
        let objects: Vec<Json> = values.into_iter().filter_map(json_object).collect();
        let keys = objects.iter().filter_map(Json::as_object).flat_map(|object| object.keys().cloned());
        Ok(columns.map(|(name, _)| name).chain(keys).collect())
    }

    /// Returns the layout of a part that has a schema: the latest of its subject, or else the one that a sample names.
    fn registered(&self, topic: &str, part: Part, records: &[SampledRecord]) -> Checked<Option<PartLayout>> {
        let samples = Vec::from_iter(records.iter().filter_map(|record| record.part(part)));
        let named =
            records.iter().find_map(|it| Some((SchemaId::read(&mut it.part(part)?).ok()?, it.origin.as_deref())));
        if named.is_none() && !samples.is_empty() {
            return Ok(None);
        }
        let of_record = named.and_then(|(id, _)| if let SchemaId::Number(id @ 1..) = id { Some(id) } else { None });
        let latest = self.schemas.latest(topic, part)?;
        let Some(id) = latest.or(of_record.filter(|_| part == Part::Value)) else { return Ok(None) };
        // Without a subject of its own, a dead letter has an id of its origin's schema context.
        let topic = named.and_then(|(_, origin)| origin).filter(|_| latest.is_none()).unwrap_or(topic);
        let language = match self.schemas.by_id((topic, part), SchemaId::Number(id)) {
            Err(CodecError::Bad(_)) => return Ok(None),
            schema => schema?.format(),
        };
        let format = RecordFormat::of_language(language);
        let encoding =
            PartEncoding { schema_id: Some(id), is_wrapped: part == Part::Value, ..PartEncoding::of(format) };
        let mut layout = PartLayout { encoding, columns: Vec::new() };
        layout.infer(topic, part, &*self.schemas)?;
        if format == RecordFormat::Protobuf && layout.encoding.is_wrapped {
            self.follow_messages(topic, &mut layout, &samples)?;
        }
        Ok(Some(layout).filter(|layout| layout.misfit(part).is_none()))
    }

    /// Gives a layout the columns of the Protobuf messages that the samples name, which need not be the first of their file.
    fn follow_messages(&self, topic: &str, layout: &mut PartLayout, samples: &[&[u8]]) -> Checked<()> {
        const MESSAGES_MAX: usize = 20;
        let mut by_frame = BTreeMap::new();
        for sample in samples {
            let mut payload = *sample;
            if SchemaId::read(&mut payload).is_ok()
                && read_message_path(&mut payload).is_ok()
                && by_frame.len() < MESSAGES_MAX
            {
                by_frame.entry(&sample[..sample.len() - payload.len()]).or_insert(*sample);
            }
        }
        let sampled =
            by_frame.values().rev().filter_map(|sample| named_message(topic, &layout.encoding, sample, &*self.schemas));
        let mut whole: Option<SqlType> = None;
        let mut names = BTreeSet::new();
        for (name, schema) in sampled.collect::<Vec<_>>().into_iter().filter(|(name, _)| names.insert(name.clone())) {
            let newest = PartEncoding { full_name: name, ..layout.encoding.clone() };
            let newest =
                newest.schema_id.and_then(|id| newest.described((topic, Part::Value), id, &*self.schemas).ok()?);
            let own = sql_type(&newest.unwrap_or(schema));
            let misfit = || {
                SqlError::new(
                    "the Protobuf messages of the topic have different types for one field; declare its columns",
                )
            };
            whole = Some(whole.map_or(Some(own.clone()), |whole| whole.common(&own)).ok_or_else(misfit)?);
        }
        if let Some(SqlType::Struct(columns)) = whole.filter(|whole| !whole.is_too_large()) {
            layout.columns = columns;
            layout.encoding.full_name = names.pop_first().flatten().filter(|_| names.is_empty());
        }
        Ok(())
    }

    /// Most samples decide: if they are JSON objects, their fields are the columns. Any other value is the one column `ROWVAL`.
    fn of_samples(&self, topic: &TopicDescription, samples: &[&[u8]]) -> Checked<PartLayout> {
        let mut objects: Vec<Json> = samples.iter().copied().filter_map(json_object).collect();
        let is_json = 2 * objects.len() >= samples.len();
        if is_json {
            self.add_rare_samples(topic, &mut objects)?;
        }
        Ok(match with_texts_for_unsampled(&infer_json(&Vec::from_iter(&objects))) {
            SqlType::Struct(columns) if !columns.is_empty() && is_json => {
                PartLayout { encoding: PartEncoding::of(RecordFormat::Json), columns }
            }
            _ if samples.iter().all(|bytes| str::from_utf8(bytes).is_ok()) => {
                single(RecordFormat::Kafka, "ROWVAL", SqlType::String)
            }
            _ => single(RecordFormat::Kafka, "ROWVAL", SqlType::Bytes),
        })
    }

    /// Searches the topic for a value of each field that the statement names, and that is null or empty in all samples.
    fn add_rare_samples(&self, topic: &TopicDescription, objects: &mut Vec<Json>) -> Checked<()> {
        const RARE_SAMPLES_MAX: usize = 100;
        let statement = self.statement.borrow().to_uppercase();
        let missing = |objects: &[Json]| {
            unsampled_parts(&infer_json(&Vec::from_iter(objects)), &|name| statement.contains(&name.to_uppercase()))
        };
        let Some(mut wanted) = missing(objects).filter(SqlType::is_nested) else { return Ok(()) };
        let samples_max = objects.len() + RARE_SAMPLES_MAX;
        let budget = QueryBudget::new(usize::MAX, self.stop.clone());
        self.scan(&topic.name, &self.offsets(topic)?.wanted, &mut |record| {
            let value = record.value.unwrap_or_default();
            if str::from_utf8(value)
                .is_ok_and(|json| read_json(json.trim_ascii(), &wanted).is_ok_and(|it| has_text(&it)))
            {
                objects.extend(json_object(value));
                wanted = missing(objects)
                    .filter(|_| objects.len() < samples_max)
                    .map_or(ControlFlow::Break(()), ControlFlow::Continue)?;
            }
            if budget.admit(value.len()).is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        budget.admit(0)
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
            .for_each(|(_, of)| *of = SqlType::JsonOrText { has_times: true });
        layout
    }
}

fn single(format: RecordFormat, name: &str, of: SqlType) -> PartLayout {
    PartLayout {
        encoding: PartEncoding { is_wrapped: false, ..PartEncoding::of(format) },
        columns: vec![(name.to_owned(), of)],
    }
}

fn json_object(bytes: &[u8]) -> Option<Json> {
    serde_json::from_slice(bytes.strip_prefix("\u{feff}".as_bytes()).unwrap_or(bytes)).ok().filter(Json::is_object)
}

fn has_text(value: &Value) -> bool {
    match value {
        Value::Array(all) | Value::Struct(all) => all.iter().any(has_text),
        single => *single != Value::Null,
    }
}

/// Keys are numbers if `consume` shows all samples as such. A stored query passes its keys on, so it keeps their bytes.
fn key_type(keys: &[&[u8]], purpose: Purpose) -> SqlType {
    let are_numbers =
        |length: usize| !keys.is_empty() && keys.iter().all(|key| key.len() == length && matches!(key[0], 0 | 0xff));
    match purpose {
        Purpose::Bare if are_numbers(size_of::<i64>()) => SqlType::BigInt,
        Purpose::Bare if are_numbers(size_of::<i32>()) => SqlType::Integer,
        Purpose::Bare | Purpose::Stored => SqlType::Bytes,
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

    fn gapped_histories(&self, topic: &str, chains: &QueryChains<'_>) -> TableHistories {
        let origins = chains.origins(topic.to_owned(), &self.schemas);
        origins.map_or_else(|_| unknown_gaps(&self.client), |origins| origins.present_gaps(&self.client).wait())
    }

    fn undeclared(&self, name: &Identifier, purpose: Purpose) -> Checked<Option<Relation>> {
        let Some(topic) = self.named(name)? else {
            let hint = suggestion(&name.typed, self.names()?.iter().map(String::as_str));
            let unknown = name.span.error(format!("there is no stream, table or topic {name}{hint}"));
            return if hint.ends_with('?') { Err(unknown) } else { Ok(None) };
        };
        let samples = self.samples(&topic)?;
        let keys: Vec<&[u8]> = samples.iter().filter_map(|sample| sample.key.as_deref()).collect();
        let values: Vec<&[u8]> = samples.iter().filter_map(|sample| sample.value.as_deref()).collect();
        let declare = format!("CREATE STREAM name (column type, …) WITH (KAFKA_TOPIC='{name}', VALUE_FORMAT='JSON')");
        let enveloped = || {
            Some(PartLayout {
                columns: columns_of_envelopes(&values)?,
                encoding: PartEncoding::of(RecordFormat::ConnectJson),
            })
        };
        let value = match self.registered(&topic.name, Part::Value, &samples)?.or_else(enveloped) {
            Some(layout) => layout,
            None if purpose == Purpose::Bare => {
                self.unsampled.borrow_mut().extend(values.is_empty().then(|| topic.name.clone()));
                self.without_hidden_names(&topic.name, self.of_samples(&topic, &values)?)
            }
            None => {
                return Err(name.span.error(format!(
                    "the topic {name} has no schema, so its columns are unknown; declare them with {declare}"
                )));
            }
        };
        let key = if keys.is_empty() && !samples.is_empty() {
            None
        } else {
            self.registered(&topic.name, Part::Key, &samples)?
        };
        let mut relation = Relation {
            name: topic.name.clone(),
            kind: RelationKind::Stream,
            is_read_only: true,
            partitions: i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX),
            topic: topic.name,
            key: key.unwrap_or_else(|| single(RecordFormat::Kafka, "ROWKEY", key_type(&keys, purpose))),
            json_columns: Vec::new(),
            value,
            headers: Vec::new(),
            is_key_implicit: true,
            window: None,
            time: None,
            partitioner: None,
            has_delayed_rows: false,
        };
        if purpose == Purpose::Stored {
            [Part::Key, Part::Value].into_iter().for_each(|part| relation.part_mut(part).make_declarable());
        }
        check_relation(&relation, name.span).map(|()| Some(relation))
    }
}
