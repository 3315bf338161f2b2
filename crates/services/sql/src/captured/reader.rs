//! Turns change events into the changes of a table, and notices when the definition of that table has changed.

use super::names::{json_names, json_row_names, row_schema, schema_names};
use super::renames::{has_other_name, is_reused};
use super::survey::has_lsn;
use super::table::{ChangePosition, TableChange, TableHistory};
use super::unknown::UnknownValue;
use crate::bare::FetchedRecord;
use crate::catalog::Relation;
use crate::formats::{CodecError, RecordFormat};
use crate::plan::{PlannedSource, SourceField};
use crate::topology::{RecordReader, SourceRow, SqlRow, Surroundings};
use crate::types::{Computed, SqlType, bad, is_same};
use ottla_client::data::Part;
use ottla_connector::changes::{ChangeKind, ChangeValue, NEW_KEY, OLD_KEY, unavailable_field};
use ottla_connector::data::BadRecord;
use ottla_connector::{Schema, Value};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(crate) struct ChangeReader {
    relation: Relation,
    /// Those of `after`.
    fields: Vec<(String, SqlType)>,
    /// The positions of the fields that the query uses. All others are null in its rows.
    used: BTreeSet<usize>,
    /// Reads the key, the used fields of `after`, `op` and perhaps `source.lsn`. So any other column may change its type.
    events: RecordReader,
    /// Reads `source`.
    origins: RecordReader,
    /// The names of the key's fields, if they are known.
    key_names: Option<BTreeSet<String>>,
    primary_key: Vec<usize>,
    /// The last schema of a key that had those names.
    checked_key: Option<Arc<Schema>>,
    /// The last schema of a value, with the fields that it lacks.
    checked_value: Option<(Arc<Schema>, Vec<AbsentField>)>,
}

#[derive(thiserror::Error, Debug)]
pub(crate) enum ChangeError {
    #[error(transparent)]
    Record(#[from] CodecError),
    /// All later events lack the column too, so skipping this one would not help.
    #[error("the table of {topic} no longer has the column {column}")]
    LostColumn { topic: String, column: String, of: SqlType },
    #[error("another column of the table of {topic} may have got the name {column}")]
    ReusedName { topic: String, column: String },
}

impl From<BadRecord> for ChangeError {
    fn from(why: BadRecord) -> ChangeError {
        ChangeError::Record(why.into())
    }
}

/// A used field that an event does not have, or has for another column.
#[derive(Clone, Copy)]
struct AbsentField {
    position: usize,
    cause: AbsenceCause,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum AbsenceCause {
    AddedOrDropped,
    /// The event has another field in its place.
    Renamed,
    /// The event has its name for another column, if the event is older than the known definition of the table.
    ReusedAfterEvent,
    /// The same holds if the event is newer.
    ReusedBeforeEvent,
}

impl ChangeReader {
    /// The relation must have [`Relation::changed_fields`]. Without `used`, all fields are used.
    pub(crate) fn new(
        relation: &Relation,
        used: Option<&BTreeSet<usize>>,
        surroundings: &Surroundings,
    ) -> ChangeReader {
        let relation = relation.with_captured_key();
        let fields = relation.changed_fields().unwrap_or_default().to_vec();
        let used = BTreeSet::from_iter((0..fields.len()).filter(|at| used.is_none_or(|used| used.contains(at))));
        let reader = |columns: &[(&str, Option<SqlType>)]| {
            let mut narrow = relation.clone();
            let mut positions = Vec::new();
            for (at, of) in columns.iter().filter_map(|(name, of)| Some((relation.value_position(name)?, of))) {
                of.iter().for_each(|of| narrow.value.columns[at].1 = of.clone());
                positions.push(SourceField::Value(at));
            }
            surroundings.reader(&PlannedSource::of(narrow, positions))
        };
        let after = SqlType::Struct(used.iter().map(|at| fields[*at].clone()).collect());
        let mut columns = vec![("after", Some(after)), ("op", None)];
        if relation.captured.as_ref().is_some_and(|table| table.keeps_lsn) {
            columns.push(("source", Some(SqlType::Struct(vec![("lsn".to_owned(), SqlType::BigInt)]))));
        }
        let key_fields = match &relation.key.columns[..] {
            all if relation.key.encoding.is_wrapped && relation.key.encoding.format.has_names() => Some(all),
            [(_, SqlType::Struct(fields))] => Some(&fields[..]),
            _ => None,
        };
        ChangeReader {
            used,
            fields,
            events: reader(&columns),
            origins: reader(&[("source", None)]),
            key_names: key_fields.map(|fields| fields.iter().map(|(name, _)| name.clone()).collect()),
            primary_key: relation.primary_key().unwrap_or_default(),
            checked_key: None,
            checked_value: None,
            relation,
        }
    }

    /// `stamp` is the largest timestamp of the record's partition so far.
    pub(crate) fn read(
        &mut self,
        record: FetchedRecord<'_>,
        stamp: i64,
        history: &mut TableHistory,
    ) -> Result<(TableChange, ChangePosition), ChangeError> {
        let event = self.events.read(record);
        record.key.map_or(Ok(()), |key| self.check_key(key, history))?;
        let SourceRow { key, row, .. } = event?;
        let mut values = if let SqlRow::Values(values) = row { values } else { Vec::new() }.into_iter();
        let after = values.next();
        let operation = values.next().unwrap_or_default();
        // The row of a snapshot has no position of its own in the log.
        let lsn = values.next().filter(|_| operation.as_str() != Some("r")).and_then(|it| it.parts().next()?.as_i64());
        let change = match ((&operation).text().and_then(ChangeKind::of), key, after) {
            (Some(ChangeKind::Truncate), ..) => TableChange::Truncate,
            (_, SqlRow::Null | SqlRow::Failed(_), _) => {
                return Err(bad("it has no key, like the change of a table without a primary key").into());
            }
            (Some(ChangeKind::Put) | None, SqlRow::Values(key), Some(Value::Struct(used))) => {
                let mut fields = self.row(record, used);
                self.check_primary_key(&key, &fields)?;
                self.mark_absent(record, &mut fields, history)?;
                TableChange::Put { key, fields, link: self.link(record, OLD_KEY)? }
            }
            (_, SqlRow::Values(key), _) => TableChange::Delete { key, link: self.link(record, NEW_KEY)? },
        };
        Ok((change, ChangePosition { stamp, partition: record.partition, lsn }))
    }

    fn link(&mut self, record: FetchedRecord<'_>, header: &str) -> Result<Option<Value>, CodecError> {
        let origin = record.headers.last(header).map(|_| self.origins.read(record)).transpose()?;
        Ok(origin.and_then(|origin| origin.row.values().first().cloned()).filter(|source| *source != Value::Null))
    }

    /// Fails if the key of a row may differ from the key that the same row had in earlier events.
    fn check_key(&mut self, key: &[u8], history: &mut TableHistory) -> Computed<()> {
        let Some(expected) = &self.key_names else { return check_key_schema(key, history) };
        let schema = self.events.written_schema(Part::Key);
        let names = match schema {
            Some(schema) if self.checked_key.as_ref().is_some_and(|known| Arc::ptr_eq(known, schema)) => return Ok(()),
            Some(schema) => Some(schema_names(schema).into_iter().map(str::to_owned).collect()),
            None => json_names(key).filter(|_| self.relation.key.encoding.format == RecordFormat::Json),
        };
        if let Some(names) = names.map(BTreeSet::from_iter).filter(|names| names != expected) {
            let [own, expected] = [&names, expected].map(|names| Vec::from_iter(names.iter().cloned()).join(", "));
            return Err(bad(format!(
                "its key has ({own}) instead of ({expected}), so the table has got another primary key. Empty the topic, take a new snapshot of the table, and create each view anew"
            )));
        }
        self.checked_key = schema.cloned();
        Ok(())
    }

    /// A view relies on no two rows having the same values in these columns.
    fn check_primary_key(&self, key: &[Value], fields: &[Value]) -> Computed<()> {
        let differs = |(at, own): &(&usize, &Value)| {
            self.used.contains(*at)
                && fields.get(**at).is_some_and(|field| UnknownValue::of(field).is_none() && !is_same(field, own))
        };
        let different = self.primary_key.iter().zip(key).find(differs);
        different.map_or(Ok(()), |(at, _)| Err(bad(format!("its key and its row differ in {}", self.fields[*at].0))))
    }

    /// Returns all fields, with the used ones at their positions.
    fn row(&self, record: FetchedRecord<'_>, used: Vec<Value>) -> Vec<Value> {
        let is_marked =
            |name: &str| record.headers.iter().any(|it| unavailable_field(it.name.as_bytes()) == Some(name.as_bytes()));
        let mut fields = vec![Value::Null; self.fields.len()];
        for (at, value) in self.used.iter().zip(used) {
            let name = &self.fields[*at].0;
            fields[*at] = if value.is_placeholder() || is_marked(name) { UnknownValue::unchanged(name) } else { value };
        }
        fields
    }

    /// An event lacks a column because that was dropped before the event, or added after it.
    fn mark_absent(
        &mut self,
        record: FetchedRecord<'_>,
        fields: &mut [Value],
        history: &mut TableHistory,
    ) -> Result<(), ChangeError> {
        let absent = self.absent_fields(record);
        let table = self.relation.captured.as_ref();
        for at in self.used.iter().filter(|at| table.is_none() && absent.iter().all(|it| it.position != **at)) {
            history.has_changed |= !history.seen_ms.contains_key(at);
            history.seen_ms.entry(*at).or_insert(record.timestamp);
        }
        for AbsentField { position, cause } in absent {
            let (name, of) = &self.fields[position];
            let seen_ms = table.map(|table| table.newest_ms).or(history.seen_ms.get(&position).copied());
            let is_newer = seen_ms.is_some_and(|seen_ms| record.timestamp > seen_ms);
            let topic = || self.relation.topic.clone();
            let is_unknown = match (cause, is_newer) {
                (AbsenceCause::AddedOrDropped | AbsenceCause::Renamed, true) => {
                    return Err(ChangeError::LostColumn { topic: topic(), column: name.clone(), of: of.clone() });
                }
                (AbsenceCause::ReusedBeforeEvent, true) => {
                    return Err(ChangeError::ReusedName { topic: topic(), column: name.clone() });
                }
                (AbsenceCause::ReusedAfterEvent, true) | (AbsenceCause::ReusedBeforeEvent, false) => false,
                (AbsenceCause::Renamed | AbsenceCause::ReusedAfterEvent, false) => true,
                // Avro gives an old record the default of the newest schema. For `now()`, the connector declares the year 1970 there.
                (AbsenceCause::AddedOrDropped, false) => {
                    (fields[position] == Value::Null || of.is_temporal() || of.has_times())
                        && table.is_some_and(|table| table.filled.contains(name))
                }
            };
            if is_unknown {
                fields[position] = UnknownValue::older(name);
            }
        }
        Ok(())
    }

    fn absent_fields(&mut self, record: FetchedRecord<'_>) -> Vec<AbsentField> {
        let Some(schema) = self.events.written_schema(Part::Value) else {
            let is_plain = self.relation.value.encoding.format == RecordFormat::Json;
            let names = record.value.filter(|_| is_plain).and_then(json_row_names);
            return names
                .map_or(Vec::new(), |names| self.absent_among(&Vec::from_iter(names.iter().map(String::as_str))));
        };
        if let Some((_, absent)) = self.checked_value.as_ref().filter(|(known, _)| Arc::ptr_eq(known, schema)) {
            return absent.clone();
        }
        let absent = row_schema(schema).map_or(Vec::new(), |row| self.absent_among(&schema_names(row)));
        self.checked_value = Some((schema.clone(), absent.clone()));
        absent
    }

    fn absent_among(&self, names: &[&str]) -> Vec<AbsentField> {
        let table = self.relation.captured.as_ref();
        let columns = Vec::from_iter(table.iter().flat_map(|table| &table.columns).map(String::as_str));
        // Other databases can move a column.
        let may_have_reused = names != columns && has_lsn(&self.relation);
        let mut absent = Vec::new();
        for &position in &self.used {
            let name = &*self.fields[position].0;
            let mut note = |cause| absent.push(AbsentField { position, cause });
            if !names.contains(&name) {
                let is_renamed = table.is_some() && has_other_name(&columns, name, names);
                note(if is_renamed { AbsenceCause::Renamed } else { AbsenceCause::AddedOrDropped });
            }
            if may_have_reused && is_reused(name, names, &columns) {
                note(AbsenceCause::ReusedAfterEvent);
            }
            if may_have_reused && is_reused(name, &columns, names) {
                note(AbsenceCause::ReusedBeforeEvent);
            }
        }
        absent
    }
}

/// A view of an earlier release has the bytes of Connect's JSON as its keys, and those begin with their schema.
fn check_key_schema(key: &[u8], history: &mut TableHistory) -> Computed<()> {
    match &history.key_schema {
        Some(schema) if key.starts_with(schema.as_bytes()) => Ok(()),
        Some(_) => Err(bad("the schema of its key has changed, so its row could count twice; REFRESH the view")),
        None => {
            let envelope = str::from_utf8(key).ok().filter(|json| json.starts_with(r#"{"schema":{"#));
            history.key_schema = envelope.and_then(|json| Some(json.split_once(r#","payload":"#)?.0.to_owned()));
            history.has_changed |= history.key_schema.is_some();
            Ok(())
        }
    }
}
