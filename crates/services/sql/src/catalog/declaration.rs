//! Turns `CREATE STREAM name (columns) WITH (…)` into a relation.

use super::options::RelationOptions;
use super::relation::{HeaderColumn, PSEUDO_COLUMNS, Relation};
use crate::error::{Checked, Span};
use crate::formats::{PartEncoding, PartLayout, RecordFormat, SchemaStore, sql_type, subject};
use crate::settings::{KEY_FORMAT, QuerySettings, VALUE_FORMAT, WRAP_SINGLE};
use crate::syntax::tree::{ColumnRole, CreateRelation, RelationKind};
use crate::types::{NamedTypes, SqlType, names_json, refuse_json_parts};
use ottla_client::data::Part;
use std::collections::BTreeSet;

const TOPIC_BYTES_MAX: usize = 249;

/// Returns the relation of a declaration. With `schemas`, a key or value without columns gets those of its registered schema.
pub(crate) fn declared(
    create: &CreateRelation,
    types: &NamedTypes,
    settings: &QuerySettings,
    schemas: Option<&dyn SchemaStore>,
) -> Checked<Relation> {
    let options = RelationOptions::new(&create.properties)?;
    let span = create.name.span;
    let layout = |part| {
        let usual = settings.text(if part == Part::Key { &KEY_FORMAT } else { &VALUE_FORMAT });
        let usual = RecordFormat::NAMES.iter().find(|(name, _)| name.eq_ignore_ascii_case(usual)).map(|(_, it)| *it);
        let missing = || span.error("the declaration needs a format, as in WITH (VALUE_FORMAT='JSON')");
        let encoding =
            options.encoding(part, PartEncoding::of(options.format(part)?.or(usual).ok_or_else(missing)?))?;
        Ok::<_, crate::error::SqlError>(PartLayout { encoding, columns: Vec::new() })
    };
    let mut relation = Relation {
        name: create.name.name(),
        kind: create.kind,
        is_read_only: create.is_read_only,
        is_view: false,
        topic: options.text("KAFKA_TOPIC").map_or_else(|| create.name.name(), str::to_owned),
        partitions: options.positive("PARTITIONS")?.unwrap_or(0),
        key: layout(Part::Key)?,
        value: layout(Part::Value)?,
        headers: Vec::new(),
        json_columns: Vec::new(),
        is_key_implicit: options.flag("IMPLICIT_KEY")?.unwrap_or(false),
        window: options.window()?,
        time: None,
        partitioner: options.partitioner()?,
        has_delayed_rows: false,
        captured: None,
    };
    add_columns(&mut relation, create, types)?;
    for part in [Part::Key, Part::Value] {
        let topic = relation.topic.clone();
        let layout = relation.part_mut(part);
        layout.encoding.is_wrapped = options.is_wrapped(part, layout, settings)?;
        if let Some(schemas) = schemas.filter(|_| layout.columns.is_empty() && layout.encoding.format.has_registry()) {
            layout.infer(&topic, part, schemas).map_err(|error| error.or_at(span))?;
            layout.make_declarable();
        }
    }
    relation.key.encoding.is_wrapped |= relation.key.columns.len() != 1;
    relation.time = options.time_column(&Vec::from_iter(relation.columns()))?;
    check_relation(&relation, span).map(|()| relation)
}

fn add_columns(relation: &mut Relation, create: &CreateRelation, types: &NamedTypes) -> Checked<()> {
    for column in &create.columns {
        refuse_json_parts(&column.of, types)?;
        let (name, of) = (column.name.name(), SqlType::resolve(&column.of, types)?);
        match &column.role {
            ColumnRole::Key => relation.key.columns.push((name, of)),
            ColumnRole::Value => {
                relation.json_columns.extend(names_json(&column.of, types).then(|| name.clone()));
                relation.value.columns.push((name, of));
            }
            ColumnRole::Header(header) => {
                let header = HeaderColumn { name, header: header.clone() };
                if of != header.of() {
                    return Err(column.name.span.error(format!("a column of headers must be {}", header.of())));
                }
                relation.headers.push(header);
            }
        }
    }
    Ok(())
}

impl RelationOptions<'_> {
    /// Returns whether the columns of a part are the fields of a record. By default, only a single key column is not.
    pub(crate) fn is_wrapped(self, part: Part, layout: &PartLayout, settings: &QuerySettings) -> Checked<bool> {
        let (given, usual) = match part {
            Part::Key => (self.flag("WRAP_SINGLE_KEY")?, layout.columns.len() > 1),
            Part::Value => {
                (self.flag("WRAP_SINGLE_VALUE")?, layout.columns.len() != 1 || settings.is(&WRAP_SINGLE, "true"))
            }
        };
        Ok(given.unwrap_or(usual || layout.encoding.format.is_always_wrapped()))
    }
}

impl PartLayout {
    /// Takes the columns from the schema with the layout's id, or else from the latest one. A key may have no schema.
    pub(crate) fn infer(&mut self, topic: &str, part: Part, schemas: &dyn SchemaStore) -> Checked<()> {
        let wrong = |why: String| crate::error::SqlError::new(format!("the subject {} {why}", subject(topic, part)));
        let Some(id) = self.encoding.schema_id.map_or_else(|| schemas.latest(topic, part), |id| Ok(Some(id)))? else {
            return if part == Part::Key {
                Ok(())
            } else {
                Err(wrong("has no schema; declare the columns".to_owned()))
            };
        };
        let schema = self.encoding.described((topic, part), id, schemas)?;
        let schema =
            schema.ok_or_else(|| wrong("has a schema that allows any value; declare the columns".to_owned()))?;
        self.encoding.schema_id = Some(id);
        self.columns = match sql_type(&schema) {
            of if of.is_too_large() => return Err(wrong("has too large a schema; declare the columns".to_owned())),
            SqlType::Struct(fields) if self.encoding.is_wrapped => fields,
            whole => {
                self.encoding.is_wrapped = false;
                vec![(if part == Part::Key { "ROWKEY" } else { "ROWVAL" }.to_owned(), whole)]
            }
        };
        Ok(())
    }
}

/// Checks what holds for every relation, whether it is declared or the result of a query.
pub(crate) fn check_relation(relation: &Relation, span: Span) -> Checked<()> {
    let is_legal = |letter: char| letter.is_ascii_alphanumeric() || "._-".contains(letter);
    let topic = &relation.topic;
    if !(1..=TOPIC_BYTES_MAX).contains(&topic.len()) || !topic.chars().all(is_legal) {
        return Err(span.error(format!("{topic:?} cannot be the name of a topic; give another as KAFKA_TOPIC")));
    }
    let mut seen = BTreeSet::new();
    for (name, of, _) in relation.described_columns() {
        if PSEUDO_COLUMNS.contains(&name) {
            return Err(span.error(format!("{name} is reserved; give the column another name")));
        } else if !seen.insert(name) {
            return Err(span.error(format!("there are two columns {name}; give one of them another name")));
        } else if of.contains(|of| *of == SqlType::Null) {
            return Err(span.error(format!("the type of the column {name} is unknown; write CAST(NULL AS type)")));
        } else if of.contains(|of| *of == SqlType::Interval) {
            return Err(span.error(format!("no topic holds the INTERVAL in {name}; store EXTRACT(EPOCH FROM …)")));
        }
    }
    let fault = if relation.value.columns.is_empty() {
        Some("a column beside the key is needed; AS_VALUE(key) copies a key column into the value".to_owned())
    } else if relation.kind == RelationKind::Table && relation.key.columns.is_empty() {
        Some("a table needs a column with PRIMARY KEY".to_owned())
    } else {
        [Part::Key, Part::Value].into_iter().find_map(|part| relation.part(part).misfit(part))
    };
    fault.map_or(Ok(()), |fault| Err(span.error(fault)))
}
