//! Debezium's `TimezoneConverter`: moves the times in a change event into another time zone.

mod shift;

use super::new_record_state::is_envelope;
use super::{Build, Side, Transform, editing};
use crate::data::{BadRecord, Field, Value};
use crate::{Kind, Record, Setting, settings};
use ottla_connector::class::Invalid;
use shift::Zone;
use std::collections::BTreeMap;

const ZONE: &str = "converted.timezone";
const INCLUDE: &str = "include.list";
const EXCLUDE: &str = "exclude.list";

settings! { pub(super) struct TimezoneConverter {
    zone: String = Setting::new(ZONE, Kind::String, "").required().high().doc("A name such as Europe/Berlin, or +05:30."),
    included: Vec<String> = Setting::new(INCLUDE, Kind::List, "")
        .doc("What is converted: `source:TABLE`, `topic:TOPIC`, each also with `:FIELD`, or `NAME:FIELD` for both."),
    excluded: Vec<String> = Setting::new(EXCLUDE, Kind::List, "").doc("What is not converted, in the same form."),
} }

/// What the name in an item of a list stands for.
#[derive(Clone, Copy)]
enum Subject {
    Topic,
    Table,
    Either,
}

struct Conversion {
    zone: Zone,
    /// By [`Subject`], the listed fields of each name. A name without fields stands for all fields.
    listed: [BTreeMap<String, Vec<String>>; 3],
    /// Whether the list names what is converted, and not the exceptions.
    is_including: bool,
}

/// The fields of one event that are converted.
#[derive(Clone, Copy)]
enum Choice<'a> {
    Only(&'a [String]),
    AllBut(&'a [String]),
}

impl Build for TimezoneConverter {
    fn build(self, _: Side) -> Result<Transform, Invalid> {
        let unknown =
            || Invalid::value(ZONE, &self.zone, "Use a name such as Europe/Berlin, or an offset such as +05:30");
        let zone = Zone::named(&self.zone).ok_or_else(unknown)?;
        let is_including = !self.included.is_empty();
        if is_including && !self.excluded.is_empty() {
            return Err(Invalid::value(
                EXCLUDE,
                self.excluded.join(","),
                "It must be empty, because include.list is set",
            ));
        }
        let listed = if is_including { parse(INCLUDE, &self.included) } else { parse(EXCLUDE, &self.excluded) }?;
        let conversion = Conversion { zone, listed, is_including };
        Ok(editing(move |record| conversion.apply(record)))
    }
}

/// As in Debezium, `source:` and `topic:` also hold for the later items that have neither.
fn parse(setting: &str, items: &[String]) -> Result<[BTreeMap<String, Vec<String>>; 3], Invalid> {
    let mut listed: [BTreeMap<String, Vec<String>>; 3] = Default::default();
    let mut subject = Subject::Either;
    for item in items {
        let mut rest = item.as_str();
        for (prefix, named) in [("source:", Subject::Table), ("topic:", Subject::Topic)] {
            if let Some(after) = item.strip_prefix(prefix) {
                subject = named;
                rest = after;
            }
        }
        let parts: Vec<&str> = rest.split(':').collect();
        // A first item of one word is probably a field, and would silently match no table.
        if parts.len() > 2 || parts.contains(&"") || !items[0].contains(':') {
            return Err(Invalid::value(setting, item, "Write source:TABLE:FIELD, topic:TOPIC:FIELD or NAME:FIELD"));
        }
        listed[subject as usize].entry(parts[0].to_owned()).or_default().extend(parts.get(1).map(ToString::to_string));
    }
    Ok(listed)
}

impl Conversion {
    fn apply(&self, record: &mut Record) -> Result<(), BadRecord> {
        if !is_envelope(&record.value) {
            return Ok(());
        }
        let table = record.value.field("source").and_then(|source| source.field("table")).unwrap_or_default();
        let choice = self.choose(&record.topic, table.value.as_str().unwrap_or_default());
        let now_ms = record.timestamp.unwrap_or_default();
        let parts = record.value.schema.iter().flat_map(|schema| schema.fields());
        for (part, row) in parts.zip(values(&mut record.value.value)) {
            for (field, value) in part.schema.fields().iter().zip(values(row)) {
                if choice.has(&part.name, &field.name) {
                    let named = |BadRecord(why)| BadRecord(format!("field {}.{}: {why}", part.name, field.name));
                    self.convert(&part.name, field, value, now_ms).map_err(named)?;
                }
            }
        }
        Ok(())
    }

    fn choose(&self, topic: &str, table: &str) -> Choice<'_> {
        let names =
            [(Subject::Topic, topic), (Subject::Table, table), (Subject::Either, topic), (Subject::Either, table)];
        let fields = names.into_iter().find_map(|(subject, name)| self.listed[subject as usize].get(name));
        match (fields.map(Vec::as_slice), self.is_including) {
            (Some([]), true) | (None, false) => Choice::AllBut(&[]),
            (Some([]), false) | (None, true) => Choice::Only(&[]),
            (Some(fields), true) => Choice::Only(fields),
            (Some(fields), false) => Choice::AllBut(fields),
        }
    }

    fn convert(&self, part: &str, field: &Field, value: &mut Value, now_ms: i64) -> Result<(), BadRecord> {
        match &field.schema.name {
            Some(logical) => self.zone.convert(logical, value, now_ms),
            None if part == "source" => self.zone.convert_source_time(&field.name, value),
            None => Ok(()),
        }
    }
}

impl Choice<'_> {
    /// A name without `before.` or `after.` means both. `source` is converted only if the list names one of its fields.
    fn has(self, part: &str, field: &str) -> bool {
        let (Choice::Only(listed) | Choice::AllBut(listed)) = self;
        let mut of_part = listed.iter().filter_map(|name| name.strip_prefix(part)?.strip_prefix('.')).peekable();
        let is_listed = match part {
            "before" | "after" => of_part.any(|name| name == field) || listed.iter().any(|name| name == field),
            "source" if of_part.peek().is_some() => of_part.any(|name| name == field),
            _ => return false,
        };
        is_listed == matches!(self, Choice::Only(_))
    }
}

/// Returns the values of a struct, and none for null.
fn values(value: &mut Value) -> &mut [Value] {
    if let Value::Struct(values) = value { values } else { &mut [] }
}
