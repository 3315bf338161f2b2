//! Debezium's `ExtractNewRecordState`: a change event becomes the row after the change.

use super::fields::{Fields, Nulls, USE_DEFAULTS, optional};
use super::{Build, Fate, Side, Transform};
use crate::data::{BadRecord, Data, Value};
use crate::{Kind, Properties, Record, Setting, Settings, Valid, settings};
use ottla_connector::class::Invalid;
use std::mem::take;

const PURPOSE: &str = "unwrapping a change event";

settings! { pub(super) struct ExtractNewRecordState {
    mode: Option<String> = Setting::new("delete.tombstone.handling.mode", Kind::String, "").null()
        .valid(Valid::OneOfAnyCase(&["drop", "tombstone", "rewrite", "rewrite-with-tombstone", "delete-to-tombstone"]))
        .doc("What becomes of a delete and of the tombstone after it; `tombstone` if nothing is given."),
    old_mode: Option<String> = Setting::new("delete.handling.mode", Kind::String, "").null().low()
        .valid(Valid::OneOfAnyCase(&["drop", "rewrite", "none"])).doc("Debezium 2's setting for deletes."),
    drops_tombstones: Option<bool> = Setting::new("drop.tombstones", Kind::Boolean, "").null().low()
        .doc("Debezium 2's setting for tombstones."),
    route_by: String = Setting::new("route.by.field", Kind::String, "").low().doc("Column that names the topic."),
    fields: Vec<String> = Setting::new("add.fields", Kind::List, "").low()
        .doc("Fields of the event to add to the row, such as `op`, `table` or `source.ts_ms:time`."),
    fields_prefix: String = Setting::new("add.fields.prefix", Kind::String, "__").low().doc("Begins their names."),
    headers: Vec<String> = Setting::new("add.headers", Kind::List, "").low().doc("Fields to add as headers."),
    headers_prefix: String = Setting::new("add.headers.prefix", Kind::String, "__").low().doc("Begins their names."),
    drop_header: Option<String> = Setting::new("drop.fields.header.name", Kind::String, "").null().low()
        .doc("Header that lists columns to remove."),
    drops_from_key: bool = Setting::new("drop.fields.from.key", Kind::Boolean, "false").low()
        .doc("Whether they are removed from the key, too."),
    keeps_required: bool = Setting::new("drop.fields.keep.schema.compatible", Kind::Boolean, "true").low()
        .doc("Whether only optional columns are removed."),
    nulls: Nulls = USE_DEFAULTS,
    drops_deletes: bool = Setting::new("drop.deletes", Kind::Boolean, "true").internal()
        .doc("For `UnwrapFromEnvelope`, false stands for `delete.handling.mode=none`."),
    source_fields: Vec<String> = Setting::new("add.source.fields", Kind::List, "").internal()
        .doc("Debezium 1.0's setting for fields of `source` to add to the row."),
    has_operation_header: bool = Setting::new("operation.header", Kind::Boolean, "false").internal()
        .doc("Debezium 1.0's setting for the header `__debezium-operation`."),
} }

/// What becomes of a delete.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Delete {
    Drop,
    /// Null with the schema of the row.
    Null,
    /// Null without a schema.
    Tombstone,
    /// The old row. All rows get the field `__deleted`.
    Rewrite,
}

/// A field of the event that is added to the row or to the headers.
struct Addition {
    parent: Option<String>,
    field: String,
    name: String,
}

struct Unwrap {
    settings: ExtractNewRecordState,
    delete: Delete,
    tombstone: Fate,
    fields: Vec<Addition>,
    headers: Vec<Addition>,
}

/// Returns whether the data is a change event, and not a heartbeat or a change of the schema.
pub(super) fn is_envelope(data: &Data) -> bool {
    data.schema.as_ref().and_then(|schema| schema.name.as_ref()).is_some_and(|name| name.ends_with(".Envelope"))
}

/// Makes `UnwrapFromEnvelope`, the name of the class before Debezium 1.2. By default it drops deletes.
pub(super) fn unwrap_from_envelope(settings: &Properties) -> Result<Transform, Invalid> {
    let mut unwrap = ExtractNewRecordState::read(settings)?;
    unwrap.old_mode.get_or_insert_with(|| if unwrap.drops_deletes { "drop" } else { "none" }.to_owned());
    unwrap.build(|record| &mut record.value)
}

impl Build for ExtractNewRecordState {
    fn build(self, _: Side) -> Result<Transform, Invalid> {
        let (delete, tombstone) = self.handling();
        let mut fields: Vec<_> = self.fields.iter().map(|spec| Addition::parse(spec, &self.fields_prefix)).collect();
        fields.extend(self.source_fields.iter().map(|field| Addition::parse(&format!("source.{field}:{field}"), "__")));
        let mut headers: Vec<_> = self.headers.iter().map(|spec| Addition::parse(spec, &self.headers_prefix)).collect();
        headers.extend(self.has_operation_header.then(|| Addition::parse("op:debezium-operation", "__")));
        let unwrap = Unwrap { settings: self, delete, tombstone, fields, headers };
        Ok(Box::new(move |record| unwrap.apply(record)))
    }
}

impl ExtractNewRecordState {
    fn handling(&self) -> (Delete, Fate) {
        let [mode, old_mode] = [&self.mode, &self.old_mode].map(|mode| mode.as_deref().map(str::to_lowercase));
        let old_tombstone = if self.drops_tombstones == Some(false) { Fate::Keep } else { Fate::Drop };
        match (mode.as_deref(), old_mode.as_deref()) {
            (Some("drop"), _) => (Delete::Drop, Fate::Drop),
            (Some("rewrite"), _) => (Delete::Rewrite, Fate::Drop),
            (Some("rewrite-with-tombstone"), _) => (Delete::Rewrite, Fate::Keep),
            (Some("delete-to-tombstone"), _) => (Delete::Tombstone, Fate::Drop),
            (None, Some("none")) => (Delete::Null, old_tombstone),
            (None, Some("rewrite")) => (Delete::Rewrite, old_tombstone),
            (None, old) if old.is_some() || self.drops_tombstones.is_some() => (Delete::Drop, old_tombstone),
            _ => (Delete::Null, Fate::Drop),
        }
    }
}

impl Addition {
    fn parse(spec: &str, prefix: &str) -> Addition {
        let (path, alias) = spec.split_once(':').map_or((spec, None), |(path, alias)| (path, Some(alias)));
        let (parent, field) = match (path.split_once('.'), path) {
            (Some((parent, field)), _) => (Some(parent), field),
            (None, "op" | "ts_ms" | "ts_us" | "ts_ns") => (None, path),
            (None, "id" | "total_order" | "data_collection_order") => (Some("transaction"), path),
            (None, _) => (Some("source"), path),
        };
        let name = format!("{prefix}{}", alias.map_or_else(|| path.replace('.', "_"), str::to_owned));
        Addition { parent: parent.map(str::to_owned), field: field.to_owned(), name }
    }

    fn get(&self, event: &mut Fields) -> Option<Data> {
        let nested = self.parent.as_ref().and_then(|parent| event.get(parent)?.field(&self.field));
        nested.or_else(|| event.get(&self.field).cloned()).map(optional)
    }
}

impl Unwrap {
    fn apply(&self, record: &mut Record) -> Result<Fate, BadRecord> {
        if record.value.is_null() {
            let operations = self.headers.iter().filter(|header| header.field == "op");
            record.headers.extend(operations.map(|header| (header.name.clone(), "d".into())));
            return Ok(self.tombstone);
        }
        if !is_envelope(&record.value) {
            return Ok(Fate::Keep);
        }
        let mut event = Fields::open(take(&mut record.value), Nulls::Keep, PURPOSE)?;
        record
            .headers
            .extend(self.headers.iter().filter_map(|header| Some((header.name.clone(), header.get(&mut event)?))));
        let mut added: Vec<_> =
            self.fields.iter().filter_map(|field| Some((&*field.name, field.get(&mut event)?))).collect();
        let [before, after] = ["before", "after"].map(|name| event.get(name).map(take).unwrap_or_default());
        let (is_delete, row) = if after.is_null() { (true, before) } else { (false, after) };
        let is_truncate = event.get("op").is_some_and(|op| op.value.as_str() == Some("t"));
        if is_truncate || (is_delete && self.delete == Delete::Drop) {
            return Ok(Fate::Drop);
        }
        self.route(record, &row)?;
        if self.delete == Delete::Rewrite {
            added.insert(0, ("__deleted", optional(is_delete.to_string().into())));
        }
        record.value = match self.delete {
            Delete::Null if is_delete => Data { value: Value::Null, ..row },
            Delete::Tombstone if is_delete => Data::default(),
            Delete::Drop | Delete::Null | Delete::Tombstone | Delete::Rewrite => self.extend(row, added)?,
        };
        self.drop_columns(record);
        Ok(Fate::Keep)
    }

    fn route(&self, record: &mut Record, row: &Data) -> Result<(), BadRecord> {
        let column = &self.settings.route_by;
        if !column.is_empty() {
            let topic = row.field(column).ok_or_else(|| BadRecord(format!("route.by.field={column} is no column")))?;
            record.topic = topic.value.as_str().unwrap_or(&record.topic).into();
        }
        Ok(())
    }

    fn extend(&self, row: Data, added: Vec<(&str, Data)>) -> Result<Data, BadRecord> {
        if row.is_null() {
            return Ok(row);
        }
        // Debezium fills in defaults only while it adds `__deleted`.
        let nulls = if self.delete == Delete::Rewrite { self.settings.nulls } else { Nulls::Keep };
        let mut columns = Fields::open(row, nulls, PURPOSE)?;
        added.into_iter().try_for_each(|(name, data)| columns.put(name, data))?;
        Ok(columns.close())
    }

    fn drop_columns(&self, record: &mut Record) {
        let header = record.headers.iter().find(|(name, _)| Some(name) == self.settings.drop_header.as_ref());
        let Some((_, Data { value: Value::Array(names), .. })) = header else { return };
        let key = self.settings.drops_from_key.then_some(&mut record.key);
        for data in key.into_iter().chain([&mut record.value]).filter(|data| matches!(data.value, Value::Struct(_))) {
            let mut columns = Fields::of(take(data), self.settings.nulls);
            columns.entries.retain(|(name, column)| {
                let is_required = column.schema.as_ref().is_some_and(|schema| !schema.is_optional);
                (is_required && self.settings.keeps_required)
                    || names.iter().all(|listed| listed.as_str() != Some(name))
            });
            *data = columns.close();
        }
    }
}
