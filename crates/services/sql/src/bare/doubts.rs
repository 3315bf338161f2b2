//! Notices the records of an undeclared topic that need wider columns, or that its columns show incompletely or ambiguously.

use super::fetched::FetchedRecord;
use super::output::ResultSink;
use crate::catalog::Relation;
use crate::error::{Checked, SqlError, UnknownName};
use crate::expression::NameUses;
use crate::formats::{
    CodecError, EnvelopeTypes, JsonSurprises, RecordFormat, RecordFrame, SchemaHeaders, SchemaStore, text,
    widened_columns, with_fields_of, with_wider_leaves,
};
use crate::plan::{PlannedSource, SourceField};
use crate::types::SqlType;
use ottla_client::data::Part;
use ottla_connector::data::json::split::members;
use ottla_schema::client::SchemaId;
use std::collections::BTreeSet;

/// The most warnings of a statement about records, and the most schemas of a topic that it remembers.
const WARNINGS_MAX: usize = 20;
const FRAMES_MAX: usize = 1000;

type Columns = Vec<(String, SqlType)>;

#[derive(Default)]
pub(crate) struct RecordDoubts {
    pub(crate) uses: NameUses,
    /// Each is there once.
    warnings: Vec<String>,
    /// The number of those that were shown.
    reported: usize,
    has_binary_key: bool,
    /// Whether a key was a text with `\x`, as binary keys are shown.
    has_lookalike_key: bool,
}

/// The schemas of one source's records that were checked.
#[derive(Default)]
pub(crate) struct CheckedSchemas {
    frames: BTreeSet<RecordFrame>,
    /// The first bytes of the last value, which name its schema.
    last_start: Vec<u8>,
    envelopes: EnvelopeTypes,
    /// The latest schema of the subject. It is requested again for a record that may have a newer one.
    latest: Option<i32>,
}

impl CheckedSchemas {
    /// Returns the type of a record, unless an earlier record had its schema.
    fn new_type(
        &mut self,
        relation: &Relation,
        record: FetchedRecord<'_>,
        schemas: &dyn SchemaStore,
    ) -> Checked<Option<SqlType>> {
        let encoding = &relation.value.encoding;
        let Some(value) = record.value.filter(|_| encoding.is_wrapped) else { return Ok(None) };
        if encoding.format == RecordFormat::ConnectJson {
            return Ok(self.envelopes.next(value).flatten());
        }
        if !encoding.format.has_registry() || !self.last_start.is_empty() && value.starts_with(&self.last_start) {
            return Ok(None);
        }
        let headers =
            SchemaHeaders::of(record.headers.iter().map(|it| (it.name.as_bytes(), it.value.as_deref())), Part::Value);
        let Some(mut frame) = RecordFrame::of(value, headers) else { return Ok(None) };
        frame.path.retain(|_| encoding.format == RecordFormat::Protobuf);
        let start = value.get(..5 + frame.path.len()).filter(|start| headers.prefix.is_none() && start[0] == 0);
        start.unwrap_or_default().clone_into(&mut self.last_start);
        if self.frames.len() >= FRAMES_MAX || !self.frames.insert(frame.clone()) {
            return Ok(None);
        }
        if !matches!(frame.id, SchemaId::Number(id) if Some(id) <= self.latest) {
            self.latest = match schemas.latest(&relation.topic, Part::Value) {
                // The record can be read if its own schema is known, so an outage must not end the query here.
                Err(CodecError::Unavailable(_)) => self.latest.or(encoding.schema_id),
                latest => latest?,
            };
        }
        Ok(frame.record_type(&relation.topic, encoding, self.latest, schemas)?.map(|own| own.of))
    }
}

/// Returns the value columns that a source reads.
fn used_columns(source: &PlannedSource) -> impl Iterator<Item = &(String, SqlType)> {
    source.fields.iter().filter_map(|field| match field {
        SourceField::Value(at) => source.relation.value.columns.get(*at),
        _ => None,
    })
}

/// Returns a used field, at any depth, that is read as a text although a type of record has a number there.
fn number_as_text<'a>(read: &SqlType, (name, own): &'a (String, SqlType), uses: &NameUses) -> Option<&'a str> {
    let (mut read, mut own) = (read, own);
    while let (SqlType::Array(items), SqlType::Array(own_items)) = (read, own) {
        (read, own) = (items, own_items);
    }
    match (read, own) {
        _ if !uses.has(name) => None,
        (SqlType::Struct(all), SqlType::Struct(own)) => {
            own.iter().find_map(|field| number_as_text(&all.iter().find(|it| it.0 == field.0)?.1, field, uses))
        }
        _ => (read.is_text() && own.is_number()).then_some(name),
    }
}

fn numbers_as_texts(field: &str) -> String {
    format!(
        "Some records have numbers in {field} where others have other values, so they are read as texts, and 9 sorts after 11. To compare numbers, cast them, as in NULLIF(n::text, 'n/a')::double."
    )
}

impl RecordDoubts {
    pub(crate) fn of(uses: NameUses) -> RecordDoubts {
        RecordDoubts { uses, ..RecordDoubts::default() }
    }

    /// Returns the relation with wider columns, if the record needs those. The query then has to begin anew.
    pub(crate) fn check_value(
        &mut self,
        source: &PlannedSource,
        record: FetchedRecord<'_>,
        checked: &mut CheckedSchemas,
        schemas: &dyn SchemaStore,
    ) -> Checked<Option<Relation>> {
        let relation = &source.relation;
        let columns = match *record.value {
            Some(json) if relation.is_inferred() => self.check_json(source, json)?,
            Some(_) if relation.is_undeclared() => match checked.new_type(relation, record, schemas)? {
                Some(SqlType::Struct(fields)) => self.check_type(source, &fields)?,
                _ => None,
            },
            Some(_) | None => None,
        };
        Ok(columns.map(|columns| {
            let mut wider = relation.clone();
            wider.value.columns = columns;
            wider
        }))
    }

    fn check_type(&mut self, source: &PlannedSource, fields: &[(String, SqlType)]) -> Checked<Option<Columns>> {
        self.check_names(source, fields.iter().map(|(name, _)| name.as_str()))?;
        let columns = with_wider_leaves(&source.relation.value.columns, fields);
        let mut is_wider = false;
        for known in used_columns(source) {
            let (name, of) = columns.iter().find(|(name, _)| *name == known.0).unwrap_or(known);
            is_wider |= *of != known.1;
            let own = fields.iter().find(|field| field.0 == *name).filter(|_| !self.uses.texts.is_empty());
            if let Some(field) = own.and_then(|own| number_as_text(of, own, &self.uses)) {
                self.add(numbers_as_texts(field));
            }
            if fields.iter().any(|field| field.0 == *name && with_fields_of(of, &field.1) != *of) {
                self.add(format!("Some records have a schema that no sample has, with more in {name} than the column shows. To read it, declare the column with CREATE STREAM."));
            }
        }
        Ok(is_wider.then_some(columns))
    }

    fn check_json(&mut self, source: &PlannedSource, value: &[u8]) -> Checked<Option<Columns>> {
        let is_raw = source.fields.contains(&SourceField::ValueText) && used_columns(source).next().is_none();
        let json = text(value).ok().filter(|_| !is_raw || !self.uses.outer.is_empty());
        let Some(present) = json.and_then(|json| members(json.trim_ascii())) else { return Ok(None) };
        self.check_names(source, present.iter().map(|(name, _)| &**name))?;
        let mut has_wider_number = false;
        for (name, of) in used_columns(source) {
            let mut surprises = JsonSurprises::default();
            present.iter().rfind(|(own, _)| **own == **name).into_iter().for_each(|(_, json)| surprises.add(json, of));
            if surprises.has_unknown_field {
                self.add(format!(
                    "The column {name} lacks fields that some records have, but no sample. ROWVAL->'{name}' has all of them."
                ));
            }
            if surprises.has_other_kind {
                self.add(format!(
                    "Some records have another kind of JSON than the samples in the column {name}, which is read as {of}. ROWVAL->'{name}' keeps its type."
                ));
            }
            if surprises.has_mixed_number && self.uses.has(name) && self.uses.texts.values().any(|is_mixed| *is_mixed) {
                self.add(numbers_as_texts(name));
            }
            if surprises.has_rounded_integer {
                self.add(format!("The column {name} is a DOUBLE, which rounds its largest integers. ROWVAL->>'{name}' has all digits."));
            }
            has_wider_number |= surprises.has_wider_number;
        }
        Ok(has_wider_number.then(|| widened_columns(&source.relation.value.columns, value)).flatten())
    }

    /// Shows the warnings that are new.
    pub(crate) fn report(&mut self, out: &mut dyn ResultSink) {
        self.warnings[self.reported..].iter().for_each(|warning| out.warn_of_flaw(warning));
        self.reported = self.warnings.len();
    }

    pub(crate) fn check_key(&mut self, source: &PlannedSource, record: FetchedRecord<'_>) {
        let Some(key) = *record.key else { return };
        let relation = &source.relation;
        if source.fields.contains(&SourceField::KeyText) && !(self.has_binary_key && self.has_lookalike_key) {
            match str::from_utf8(key) {
                Ok(text) => self.has_lookalike_key |= text.contains(r"\x"),
                Err(_) => self.has_binary_key = true,
            }
            if self.has_binary_key && self.has_lookalike_key {
                self.add(r"Some keys are binary and others are texts with \x, so different keys may have the same ROWKEY. To tell them apart, declare the key as BYTES.".to_owned());
            }
        }
        let is_guessed_number = relation.is_undeclared()
            && relation.key.encoding.format == RecordFormat::Kafka
            && relation.key.columns.iter().any(|(_, of)| of.is_number());
        if is_guessed_number && source.fields.contains(&SourceField::Key(0)) && !matches!(key.first(), Some(0 | 0xff)) {
            self.add(format!(
                "The sampled keys of {} are numbers, but another key may be a text that is shown as a number. To be sure, declare the key.",
                relation.topic
            ));
        }
    }

    /// A field that is no column matters to a query that reads all columns of a `*`, or whose statement may have meant it by a name.
    fn check_names<'a>(&mut self, source: &PlannedSource, names: impl Iterator<Item = &'a str>) -> Checked<()> {
        let Relation { topic, value, .. } = &source.relation;
        let starred = used_columns(source).filter(|(name, _)| self.uses.starred.contains(name));
        let reads_all = starred.count() == value.columns.len();
        let is_column = |at: usize, name: &str| {
            value.columns.iter().cycle().skip(at).take(value.columns.len()).any(|it| it.0 == name)
        };
        for (at, name) in names.enumerate() {
            let may_mean = |own: &String| own.eq_ignore_ascii_case(name) && !is_column(at, own);
            let matters = reads_all || self.uses.unqualified.iter().any(may_mean);
            if !matters || is_column(at, name) {
                continue;
            }
            if self.uses.outer.iter().any(may_mean) {
                let sentence = format!(
                    "a subquery takes {name} from the query around it, but some records of {topic} have this field too; write the source before the name"
                );
                return Err(SqlError::new(sentence).of_unknown_name(UnknownName::Other));
            }
            if self.warnings.len() < WARNINGS_MAX {
                let name = name.chars().take(100).collect::<String>();
                self.add(format!("Some records of {topic} have the field {name:?}, but no sample, so the result lacks it. To read it, write source.{name:?}."));
            }
        }
        Ok(())
    }

    fn add(&mut self, warning: String) {
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CheckedSchemas, CodecError, FetchedRecord, Part, SchemaStore};
    use crate::formats::MemorySchemas;
    use crate::testing::TestBench;
    use ottla_schema::Schema;
    use ottla_schema::client::{Definition, PartSchemaId};

    /// A registry that is down, behind a client that knows these schemas.
    struct Outage(MemorySchemas);

    fn down<T>() -> Result<T, CodecError> {
        Err(CodecError::Unavailable("it is down".to_owned()))
    }

    impl SchemaStore for Outage {
        fn of_record(&self, topic: &str, id: PartSchemaId) -> Result<Schema, CodecError> {
            self.0.of_record(topic, id)
        }

        fn latest(&self, _: &str, _: Part) -> Result<Option<i32>, CodecError> {
            down()
        }

        fn register(&self, _: &str, _: Part, _: Definition) -> Result<i32, CodecError> {
            down()
        }

        fn delete(&self, _: &str, _: Part) -> Result<(), CodecError> {
            down()
        }
    }

    #[test]
    fn record_with_a_known_schema_is_checked_while_the_registry_is_down() {
        let mut bench = TestBench::default();
        bench.run_all("CREATE STREAM t (c INT) WITH (VALUE_FORMAT='AVRO')");
        let relation = bench.catalog.relations().next().unwrap();
        let schemas = Outage(MemorySchemas::default());
        schemas.0.insert("other-value".to_owned(), Some(1), relation.value.definition().unwrap());
        let (value, headers) = (Some(&[0_u8, 0, 0, 0, 1, 2, 2][..]), Default::default());
        let record = FetchedRecord {
            topic: "T",
            partition: 0,
            offset: 0,
            timestamp: 0,
            key: &None,
            value: &value,
            headers: &headers,
        };

        assert!(CheckedSchemas::default().new_type(relation, record, &schemas).unwrap().is_some());
    }
}
