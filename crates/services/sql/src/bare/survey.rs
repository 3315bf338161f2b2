//! What records tell about a topic that no statement has declared: its formats and its columns. No record is kept.

use crate::catalog::Relation;
use crate::error::Checked;
use crate::formats::{
    ANY_VALUE, CodecError, EnvelopeTypes, JsonShape, NameCase, PartEncoding, PartLayout, RecordFormat, RecordFrame,
    RecordType, SchemaHeaders, SchemaStore, Widening, text, with_fields_of,
};
use crate::plan::Purpose;
use crate::syntax::tree::RelationKind;
use crate::types::SqlType;
use ottla_client::data::Part;
use ottla_schema::client::SchemaId;
use ottla_search::display::Mask;
use std::collections::BTreeSet;

/// The most schemas of a topic that are looked up, and the most Protobuf messages of one schema.
const SCHEMAS_MAX: usize = 100;
const MESSAGES_MAX: usize = 20;

/// A key or a value.
pub(crate) type SurveyedPart<'a> = Option<(&'a [u8], SchemaHeaders<'a>)>;

pub(crate) struct TopicSurvey {
    records: usize,
    keys: PartSurvey,
    values: PartSurvey,
    /// The length of all keys, if they look like binary integers.
    key_width: Option<usize>,
    are_texts: bool,
    objects: usize,
    shape: JsonShape,
    envelopes: usize,
    envelope_types: EnvelopeTypes,
    enveloped: Option<SqlType>,
}

#[derive(Default)]
struct PartSurvey {
    count: usize,
    frames: BTreeSet<RecordFrame>,
    /// That of the first record with one.
    first_frame: Option<RecordFrame>,
}

impl Default for TopicSurvey {
    fn default() -> TopicSurvey {
        TopicSurvey {
            records: 0,
            keys: PartSurvey::default(),
            values: PartSurvey::default(),
            key_width: None,
            are_texts: true,
            objects: 0,
            shape: JsonShape::new(SqlType::Null),
            envelopes: 0,
            envelope_types: EnvelopeTypes::default(),
            enveloped: None,
        }
    }
}

impl PartSurvey {
    fn add(&mut self, bytes: &[u8], headers: SchemaHeaders<'_>) {
        self.count += 1;
        let Some(frame) = RecordFrame::of(bytes, headers).filter(|frame| !self.frames.contains(frame)) else { return };
        let first_of_id = RecordFrame { id: frame.id, origin: None, path: Vec::new() };
        let messages = self.frames.range(first_of_id..).take_while(|other| other.id == frame.id).count();
        self.first_frame.get_or_insert_with(|| frame.clone());
        if messages < MESSAGES_MAX && self.frames.len() < SCHEMAS_MAX * MESSAGES_MAX {
            self.frames.insert(frame);
        }
    }
}

impl TopicSurvey {
    /// Takes a record, and returns whether it has changed the types of plain JSON. Only samples, with [`Widening::Any`], choose
    /// the formats.
    pub(crate) fn add(&mut self, key: SurveyedPart<'_>, value: SurveyedPart<'_>, allowed: Widening) -> bool {
        let is_sample = allowed == Widening::Any;
        self.records += usize::from(is_sample);
        if let Some((key, headers)) = key.filter(|_| is_sample) {
            let width = matches!(key, [0 | 0xff, ..]).then_some(key.len());
            self.key_width = width.filter(|_| self.keys.count == 0 || self.key_width == width);
            self.keys.add(key, headers);
        }
        let Some((value, headers)) = value else { return false };
        let is_envelope = self.add_envelope(value);
        let change = text(value).ok().and_then(|json| self.shape.add_object(json.trim_ascii(), allowed));
        if is_sample {
            self.are_texts &= str::from_utf8(value).is_ok();
            self.objects += usize::from(change.is_some());
            self.envelopes += usize::from(is_envelope);
            self.values.add(value, headers);
        } else if self.values.first_frame.is_some() {
            self.values.add(value, headers);
        }
        change == Some(true)
    }

    fn add_envelope(&mut self, value: &[u8]) -> bool {
        let is_ruled_out = self.envelopes == 0 && !value.windows(8).any(|word| word == b"\"schema\"");
        let Some(new) = (!is_ruled_out).then(|| self.envelope_types.next(value)).flatten() else { return false };
        if let Some(new) = new {
            self.enveloped = Some(self.enveloped.as_ref().map_or(new.clone(), |known| with_fields_of(known, &new)));
        }
        true
    }

    pub(crate) fn has_values(&self) -> bool {
        self.values.count > 0
    }

    /// Returns whether a part of plain JSON is always null, and all fields on the way to it are named.
    pub(crate) fn lacks_value(&self, is_named: &dyn Fn(&str) -> bool) -> bool {
        self.null_fields().iter().any(|path| path.iter().all(|name| is_named(name)))
    }

    /// Returns the names on the way to each part of plain JSON that is always null.
    pub(crate) fn null_fields(&self) -> Vec<Vec<String>> {
        fn paths(of: &SqlType) -> Vec<Vec<String>> {
            let within = |(name, of): &(String, SqlType)| {
                Vec::from_iter(paths(of).into_iter().map(|rest| [vec![name.clone()], rest].concat()))
            };
            match of {
                SqlType::Array(inner) | SqlType::Map(_, inner) => paths(inner),
                SqlType::Struct(all) => all.iter().flat_map(within).collect(),
                SqlType::Null => vec![Vec::new()],
                _ => Vec::new(),
            }
        }
        if self.is_plain_json() { paths(&self.shape.of) } else { Vec::new() }
    }

    /// Returns whether the topic's own subject declares the types of its values, and the samples show no second record type.
    pub(crate) fn is_typed_by_subject(
        &self,
        topic: &str,
        encoding: &PartEncoding,
        schemas: &dyn SchemaStore,
    ) -> Checked<bool> {
        if !encoding.format.has_registry() {
            return Ok(false);
        }
        let latest = schemas.latest(topic, Part::Value)?;
        Ok(latest.is_some() && self.values.record_types(topic, encoding, latest, schemas)?.len() <= 1)
    }

    fn is_plain_json(&self) -> bool {
        self.objects > 0 && 2 * self.objects >= self.values.count && self.envelope_columns().is_none()
    }

    /// Returns the fields of the payloads, if most values are envelopes with a struct.
    fn envelope_columns(&self) -> Option<&[(String, SqlType)]> {
        match self.enveloped.as_ref().filter(|of| 2 * self.envelopes >= self.values.count && !of.is_too_large()) {
            Some(SqlType::Struct(columns)) if !columns.is_empty() => Some(columns),
            _ => None,
        }
    }

    /// Returns the layout of the values, or None if they have no schema.
    pub(crate) fn described_values(&self, topic: &str, schemas: &dyn SchemaStore) -> Checked<Option<PartLayout>> {
        let encoding = PartEncoding::of(RecordFormat::ConnectJson);
        let enveloped = || Some(PartLayout { columns: self.envelope_columns()?.to_vec(), encoding });
        Ok(self.values.registered(topic, Part::Value, schemas)?.or_else(enveloped))
    }

    /// Most samples decide: if they are JSON objects, their fields are the columns. Any other value is the one column `ROWVAL`.
    /// The names within a masked field may be data, so no nested type is inferred there.
    pub(crate) fn inferred_values(&self, mask: &Mask) -> PartLayout {
        let is_hidden =
            |name: &str| mask.paths(Part::Value).any(|path| path[0] == "*" || path[0].eq_ignore_ascii_case(name));
        let column = |(name, of): &(String, SqlType)| match of {
            _ if of.is_nested() && is_hidden(name) => (name.clone(), ANY_VALUE),
            _ => {
                (name.clone(), of.with_leaves(&|it| if *it == SqlType::Null { SqlType::TimeText } else { it.clone() }))
            }
        };
        match &self.shape.of {
            _ if mask.paths(Part::Value).any(<[String]>::is_empty) => single("ROWVAL", SqlType::Bytes),
            SqlType::Struct(columns) if !columns.is_empty() && 2 * self.objects >= self.values.count => PartLayout {
                encoding: PartEncoding { case: NameCase::Exact, ..PartEncoding::of(RecordFormat::Json) },
                columns: columns.iter().map(column).collect(),
            },
            _ => single("ROWVAL", if self.are_texts { SqlType::String } else { SqlType::Bytes }),
        }
    }

    /// Returns the stream with these values. It has one partition.
    pub(crate) fn relation(
        &self,
        topic: &str,
        mut value: PartLayout,
        purpose: Purpose,
        schemas: &dyn SchemaStore,
    ) -> Checked<Relation> {
        let may_have_keys = self.keys.count > 0 || self.records == 0;
        let key = may_have_keys.then(|| self.keys.registered(topic, Part::Key, schemas)).transpose()?.flatten();
        // Keys are numbers if `consume` shows all samples as such. A stored query passes its keys on, so it keeps their bytes.
        let unregistered = match (purpose, self.key_width) {
            (Purpose::Bare, Some(8)) => SqlType::BigInt,
            (Purpose::Bare, Some(4)) => SqlType::Integer,
            (Purpose::Bare | Purpose::Stored, _) => SqlType::Bytes,
        };
        let mut key = key.unwrap_or_else(|| single("ROWKEY", unregistered));
        if purpose == Purpose::Stored {
            key.make_declarable();
            value.make_storable();
        }
        Ok(Relation {
            name: topic.to_owned(),
            kind: RelationKind::Stream,
            is_read_only: true,
            is_view: false,
            topic: topic.to_owned(),
            partitions: 1,
            key,
            value,
            json_columns: Vec::new(),
            headers: Vec::new(),
            is_key_implicit: true,
            window: None,
            time: None,
            partitioner: None,
            has_delayed_rows: false,
            captured: None,
        })
    }
}

impl PartSurvey {
    /// Returns the layout of a part that has a schema: the latest of its subject, or else the one that a sample names.
    fn registered(&self, topic: &str, part: Part, schemas: &dyn SchemaStore) -> Checked<Option<PartLayout>> {
        if self.first_frame.is_none() && self.count > 0 {
            return Ok(None);
        }
        let latest = schemas.latest(topic, part)?;
        let (id, owner) = match (latest, &self.first_frame) {
            (Some(id), _) => (id, topic),
            // Without a subject of its own, a dead letter has an id of its origin's schema context.
            (None, Some(RecordFrame { id: SchemaId::Number(id @ 1..), origin, .. })) if part == Part::Value => {
                (*id, origin.as_deref().unwrap_or(topic))
            }
            (None, _) => return Ok(None),
        };
        let language = match schemas.by_id((owner, part), SchemaId::Number(id)) {
            Err(CodecError::Bad(_)) => return Ok(None),
            schema => schema?.format(),
        };
        let format = RecordFormat::of_language(language);
        let encoding =
            PartEncoding { schema_id: Some(id), is_wrapped: part == Part::Value, ..PartEncoding::of(format) };
        let mut layout = PartLayout { encoding, columns: Vec::new() };
        layout.infer(owner, part, schemas)?;
        if layout.encoding.is_wrapped {
            self.add_record_types(topic, &mut layout, latest, schemas)?;
        }
        Ok(Some(layout).filter(|layout| layout.misfit(part).is_none()))
    }

    /// Gives a layout the columns of all types of records, each in its newest version. Only a Protobuf file may have a first
    /// message that no record has.
    fn add_record_types(
        &self,
        topic: &str,
        layout: &mut PartLayout,
        latest: Option<i32>,
        schemas: &dyn SchemaStore,
    ) -> Checked<()> {
        let has_messages = layout.encoding.format == RecordFormat::Protobuf;
        let mut types = self.record_types(topic, &layout.encoding, latest, schemas)?;
        let of_subject = (latest.is_some() && !has_messages).then(|| SqlType::Struct(layout.columns.clone()));
        let all = of_subject.into_iter().chain(types.iter().map(|(own, _)| own.of.clone()));
        let whole = all.reduce(|whole, own| with_fields_of(&whole, &own));
        let Some(SqlType::Struct(columns)) = whole.filter(|whole| !whole.is_too_large()) else { return Ok(()) };
        let only = types.pop().filter(|_| types.is_empty());
        layout.columns = columns;
        // The defaults and the names of one type do not hold for the others.
        let newest = only.as_ref().and_then(|(_, id)| if let SchemaId::Number(id) = id { Some(*id) } else { None });
        layout.encoding.schema_id = latest.or(newest);
        layout.encoding.full_name = only.and_then(|(own, _)| own.message);
        Ok(())
    }

    /// Returns the newest version of each type of record, with the id of its schema.
    fn record_types(
        &self,
        topic: &str,
        encoding: &PartEncoding,
        latest: Option<i32>,
        schemas: &dyn SchemaStore,
    ) -> Checked<Vec<(RecordType, SchemaId)>> {
        let mut frames = Vec::from_iter(self.frames.iter().rev());
        frames.dedup_by(|one, other| one.id == other.id && encoding.format != RecordFormat::Protobuf);
        let mut types: Vec<(RecordType, SchemaId)> = Vec::new();
        for frame in frames.into_iter().take(SCHEMAS_MAX) {
            let is_new = |own: &RecordType| types.iter().all(|(known, _)| known.name != own.name);
            let own = frame.record_type(topic, encoding, latest, schemas)?;
            let own = own.filter(|own| matches!(own.of, SqlType::Struct(_)) && is_new(own));
            types.extend(own.map(|own| (own, frame.id)));
        }
        Ok(types)
    }
}

fn single(name: &str, of: SqlType) -> PartLayout {
    let encoding = PartEncoding { is_wrapped: false, ..PartEncoding::of(RecordFormat::Kafka) };
    PartLayout { encoding, columns: vec![(name.to_owned(), of)] }
}
