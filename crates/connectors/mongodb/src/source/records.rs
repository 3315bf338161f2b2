//! Turns change events into records.

use super::settings::SourceSettings;
use super::topics::Topics;
use super::{avro, infer, typed};
use crate::class;
use crate::document::{self, Checked, ID, get, malformed};
use crate::json::Style;
use crate::server::OFFSETS_COLLECTION;
use mongodb::bson::raw::cstr;
use mongodb::bson::{RawBsonRef, RawDocument, RawDocumentBuf};
use ottla_connector::data::names::is_topic_name;
use ottla_connector::pattern::TOPICS_MAX;
use ottla_connector::{Data, Done, Fault, Properties, Record, Schema};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

const STYLES: [(&str, Style); 3] =
    [("DefaultJson", Style::Strict), ("ExtendedJson", Style::Canonical), ("SimplifiedJson", Style::Simplified)];

pub(super) struct Records {
    topics: Topics,
    /// By the bytes of an event's `ns`. None for events that are left out.
    known: BTreeMap<Vec<u8>, Option<Arc<str>>>,
    key: Format,
    value: Format,
    style: Style,
    documents_only: bool,
    has_tombstones: bool,
    has_document_keys: bool,
    hides_offsets: bool,
    /// Whether a transform may give a record another topic. The worker checks the name then.
    may_be_routed: bool,
    is_tolerant: bool,
    logs_errors: bool,
    dead_topic: String,
    /// The events that could not become records and were tolerated.
    pub(super) skipped: u64,
}

enum Format {
    Json,
    Bson,
    Typed(Arc<Schema>),
    /// With the last schema, because converters know a schema by its address.
    Inferred(Option<Arc<Schema>>),
}

/// The fields of an event that decide about its record.
#[derive(Default)]
struct Event<'a> {
    namespace: Option<RawBsonRef<'a>>,
    key: Option<RawBsonRef<'a>>,
    document: Option<RawBsonRef<'a>>,
}

impl Records {
    pub(super) fn new(settings: &SourceSettings, given: &Properties) -> Done<Records> {
        let key = avro::read("output.schema.key", &settings.key_schema, avro::default_key)?;
        let value = avro::read("output.schema.value", &settings.value_schema, avro::default_value)?;
        let is =
            |name: &str, value: &str| given.get(name).is_some_and(|given| given.trim().eq_ignore_ascii_case(value));
        Ok(Records {
            topics: Topics::new(settings)?,
            known: BTreeMap::new(),
            key: Format::named(&settings.key_format, key),
            value: match Format::named(&settings.value_format, value) {
                Format::Typed(_) if settings.infers_schema => Format::Inferred(None),
                format => format,
            },
            style: class::choose("output.json.formatter", &settings.formatter, "source.json.formatter", &STYLES)?,
            documents_only: settings.documents_only,
            has_tombstones: settings.has_tombstones,
            has_document_keys: settings.has_document_keys,
            hides_offsets: settings.collection.is_empty(),
            may_be_routed: has_router(given),
            is_tolerant: is(
                if settings.tolerance.is_some() { "mongo.errors.tolerance" } else { "errors.tolerance" },
                "all",
            ),
            logs_errors: settings.logs_errors.unwrap_or(is("errors.log.enable", "true")),
            dead_topic: settings.own_dead_topic.as_ref().unwrap_or(&settings.dead_topic).clone(),
            skipped: 0,
        })
    }

    /// Returns the record of an event or its dead letter, or None if the settings leave it out.
    pub(super) fn of(&mut self, whole: &RawDocument) -> Done<Option<Record>> {
        let event = Event::read(whole).map_err(Fault::stuck)?;
        // The event that ends a stream has no topic.
        if event.namespace.is_none() && whole.get_str("operationType").is_ok_and(|name| name == "invalidate") {
            return Ok(None);
        }
        let Some(topic) = self.topic(event.namespace.and_then(RawBsonRef::as_document)).map_err(Fault::stuck)? else {
            return Ok(None);
        };
        let value = match event.document {
            _ if !self.documents_only => Some(whole),
            Some(RawBsonRef::Document(document)) => Some(document),
            None if self.has_tombstones => None,
            Some(_) | None => return Ok(None),
        };
        let key = match event.key {
            _ if matches!(self.key, Format::Typed(_)) => Cow::Borrowed(whole),
            Some(RawBsonRef::Document(key)) if self.has_document_keys => Cow::Borrowed(key),
            _ => Cow::Owned(RawDocumentBuf::from_iter(get(whole, ID).map(|id| (cstr!("_id"), id)))),
        };
        if !self.may_be_routed && !is_topic_name(&topic) {
            let why = format!("{topic} is no valid name of a topic");
            return self.tolerate(&why, "Name its topic in topic.namespace.map", &key, value);
        }
        self.convert(topic.clone(), &key, value).map(Some).or_else(|why| {
            let why = format!("an event for the topic {topic} cannot become a record: {why}");
            self.tolerate(&why, "Correct output.schema.key or output.schema.value", &key, value)
        })
    }

    fn topic(&mut self, namespace: Option<&RawDocument>) -> Checked<Option<Arc<str>>> {
        let bytes = namespace.map_or(&[][..], RawDocument::as_bytes);
        if let Some(topic) = self.known.get(bytes) {
            return Ok(topic.clone());
        }
        let part = |name| namespace.and_then(|namespace| namespace.get_str(name).ok()).unwrap_or_default();
        let topic = if part("db").is_empty() {
            tracing::warn!(
                "events without the field ns.db have no topic and are left out; a pipeline must keep that field"
            );
            None
        } else if self.hides_offsets && part("coll") == OFFSETS_COLLECTION {
            None
        } else {
            Some(self.topics.name(part("db"), part("coll"))?.into())
        };
        if self.known.len() == TOPICS_MAX {
            self.known.clear();
        }
        self.known.insert(bytes.to_vec(), topic.clone());
        Ok(topic)
    }

    fn convert(&mut self, topic: Arc<str>, key: &RawDocument, value: Option<&RawDocument>) -> Checked<Record> {
        let value = value.map(|value| self.value.data(value, self.style)).transpose()?;
        Ok(Record::new(topic, value.unwrap_or_default()).with_key(self.key.data(key, self.style)?))
    }

    fn tolerate(
        &mut self,
        text: &str,
        remedy: &str,
        key: &RawDocument,
        value: Option<&RawDocument>,
    ) -> Done<Option<Record>> {
        if !self.is_tolerant {
            return Err(Fault::Stuck(format!("{text}. {remedy}, or set errors.tolerance=all to skip such events")));
        }
        self.skipped += 1;
        ottla_connector::report_skipped(text);
        if self.logs_errors || self.skipped == 1 {
            tracing::warn!("{text}. Such events are skipped; errors.log.enable=true logs each");
        }
        if self.dead_topic.is_empty() {
            return Ok(None);
        }
        let json = |document| Style::Relaxed.document(document).map_err(Fault::stuck);
        Ok(Some(Record::new(self.dead_topic.as_str(), value.map_or(Ok("{}".to_owned()), json)?).with_key(json(key)?)))
    }
}

/// Of Apache Kafka's own transforms, only the routers change a topic. Any other class may do so.
fn has_router(given: &Properties) -> bool {
    let keeps_topic = |name: &str| {
        let class = given.get(&format!("transforms.{name}.type")).map_or("", |class| class.trim());
        class.starts_with("org.apache.kafka.connect.transforms.") && !class.ends_with("Router")
    };
    let names = given.get("transforms").map_or("", String::as_str);
    names.split(',').map(str::trim).any(|name| !name.is_empty() && !keeps_topic(name))
}

impl<'a> Event<'a> {
    fn read(whole: &'a RawDocument) -> Checked<Event<'a>> {
        let mut event = Event::default();
        for element in whole.iter_elements() {
            let element = element.map_err(malformed)?;
            let field = match element.key().as_str() {
                "ns" => &mut event.namespace,
                "documentKey" => &mut event.key,
                "fullDocument" => &mut event.document,
                _ => continue,
            };
            *field = Some(element.value().map_err(malformed)?);
        }
        Ok(event)
    }
}

impl Format {
    fn named(name: &str, schema: Schema) -> Format {
        match name.to_lowercase().as_str() {
            "json" => Format::Json,
            "bson" => Format::Bson,
            _ => Format::Typed(schema.into()),
        }
    }

    fn data(&mut self, document: &RawDocument, style: Style) -> Checked<Data> {
        let schema = match self {
            Format::Json => return Ok(style.document(document)?.into()),
            Format::Bson => return Ok(document.as_bytes().to_vec().into()),
            Format::Typed(schema) => {
                document::check(document, 0)?;
                schema
            }
            Format::Inferred(last) => {
                document::check(document, 0)?;
                let schema = infer::schema(document)?;
                last.take_if(|last| **last != schema);
                last.get_or_insert_with(|| schema.into())
            }
        };
        Ok(Data::new(schema.clone(), typed::convert(schema, RawBsonRef::Document(document), style)?))
    }
}
