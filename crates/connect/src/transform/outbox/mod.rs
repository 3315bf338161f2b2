//! Debezium's `EventRouter`: a new row of an outbox table becomes the event that it describes.

mod expand;

use super::fields::Fields;
use super::new_record_state::is_envelope;
use super::{Build, Fate, Side, Transform};
use crate::data::{BadRecord, Data, Schema, Type};
use crate::{Kind, OldName, Record, Setting, Valid, settings};
use expand::Expansion;
use ottla_connector::class::Invalid;
use ottla_connector::pattern::{Given, Rewrite, Router};

const PLACEMENT: &str = "table.fields.additional.placement";

settings! { pub(super) struct EventRouter {
    id: String = Setting::new("table.field.event.id", Kind::String, "id").doc("Column for the header `id`."),
    key: String = Setting::new("table.field.event.key", Kind::String, "aggregateid").doc("Column for the key."),
    timestamp: Option<String> = Setting::new("table.field.event.timestamp", Kind::String, "").null()
        .doc("Column for the record's time, in place of the time of the change event."),
    payload: String = Setting::new("table.field.event.payload", Kind::String, "payload").doc("Column for the value."),
    version: Option<String> = Setting::new("table.field.event.schema.version", Kind::String, "").null().low()
        .doc("Column for the version of the envelope's schema."),
    placements: Vec<String> = Setting::new(PLACEMENT, Kind::List, "")
        .doc("Further columns as `column:place` or `column:place:name`. Places are header, envelope and partition."),
    needs_placed: bool = Setting::new("table.fields.additional.error.on.missing", Kind::Boolean, "true")
        .doc("Whether a row without such a column is a bad record."),
    expands: bool = Setting::new("table.expand.json.payload", Kind::Boolean, "false")
        .doc("Whether a payload of JSON text becomes a struct."),
    json_nulls: String = Setting::new("table.json.payload.null.behavior", Kind::String, "ignore")
        .valid(Valid::OneOfAnyCase(&["ignore", "optional_bytes"])).doc("What becomes of null members of that JSON."),
    on_update: String = Setting::new("table.op.invalid.behavior", Kind::String, "warn")
        .valid(Valid::OneOfAnyCase(&["warn", "error", "fatal"])).doc("What an update of the outbox table causes."),
    route_by: String = Setting::new("route.by.field", Kind::String, "aggregatetype").high()
        .doc("Column from which the topic is made."),
    regex: String = Setting::new("route.topic.regex", Kind::String, "(?<routedByValue>.*)").low()
        .doc("Must match that column as a whole."),
    replacement: String = Setting::new("route.topic.replacement", Kind::String, "outbox.event.${routedByValue}").high()
        .doc("The topic."),
    makes_tombstones: bool = Setting::new("route.tombstone.on.empty.payload", Kind::Boolean, "false")
        .doc("Whether an empty payload becomes a tombstone."),
    ;
    Setting::new("field.name.adjustment.mode", Kind::String, "none").low().refused("rename the fields in the payload"),
    Setting::new("table.field.event.payload.id", Kind::String, "").internal().doc("Debezium 1's name of `table.field.event.key`."),
    Setting::new("debezium.op.invalid.behavior", Kind::String, "").internal().doc("Debezium 1's name of `table.op.invalid.behavior`."),
} }

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Header,
    Envelope,
    Partition,
}

struct Placement {
    column: String,
    place: Place,
    name: String,
}

struct Outbox {
    settings: EventRouter,
    placements: Vec<Placement>,
    route: Router,
}

impl Build for EventRouter {
    const OLD_NAMES: &'static [OldName] = &[
        OldName::of("table.field.event.payload.id", "table.field.event.key"),
        OldName::of("debezium.op.invalid.behavior", "table.op.invalid.behavior"),
    ];

    fn build(self, _: Side) -> Result<Transform, Invalid> {
        let regex = Given { setting: "route.topic.regex", text: &self.regex };
        let replacement = Given { setting: "route.topic.replacement", text: &self.replacement };
        let route = Rewrite::new(regex, replacement)?.into_router();
        let placements = self.placements.iter().map(|spec| Placement::parse(spec)).collect::<Result<_, _>>()?;
        let mut outbox = Outbox { settings: self, placements, route };
        Ok(Box::new(move |record| outbox.apply(record)))
    }
}

impl Placement {
    fn parse(spec: &str) -> Result<Placement, Invalid> {
        let mut parts = spec.splitn(3, ':').map(str::trim);
        let column = parts.next().unwrap_or_default();
        let place = match parts.next().map(str::to_lowercase).as_deref() {
            Some("header") => Place::Header,
            Some("envelope") => Place::Envelope,
            Some("partition") => Place::Partition,
            _ => {
                return Err(Invalid::value(
                    PLACEMENT,
                    spec,
                    "Write column:header, column:envelope or column:partition",
                ));
            }
        };
        Ok(Placement { column: column.to_owned(), place, name: parts.next().unwrap_or(column).to_owned() })
    }
}

fn column(row: &Data, name: &str) -> Result<Data, BadRecord> {
    row.field(name).map(Data::or_default).ok_or_else(|| BadRecord(format!("Unable to find field {name} in event")))
}

fn int32(data: &Data, name: &str) -> Result<Option<i32>, BadRecord> {
    let number = data.value.as_i64().and_then(|number| number.try_into().ok());
    if number.is_some() || data.is_null() {
        Ok(number)
    } else {
        Err(BadRecord(format!("the column {name} is no int32")))
    }
}

impl Outbox {
    fn apply(&mut self, record: &mut Record) -> Result<Fate, BadRecord> {
        const UPDATE: &str = "a row of the outbox table was updated, which makes no event; only insert rows";
        if record.value.is_null() {
            return Ok(Fate::Drop);
        }
        if !is_envelope(&record.value) {
            return Ok(Fate::Keep);
        }
        match column(&record.value, "op")?.value.as_str() {
            Some("u") if self.settings.on_update.eq_ignore_ascii_case("fatal") => return Err(BadRecord(UPDATE.into())),
            Some("u") if self.settings.on_update.eq_ignore_ascii_case("error") => tracing::error!("{UPDATE}"),
            Some("u") => tracing::warn!("{UPDATE}"),
            Some("d" | "t") => {}
            _ => return self.emit(record).map(|()| Fate::Keep),
        }
        Ok(Fate::Drop)
    }

    fn emit(&mut self, record: &mut Record) -> Result<(), BadRecord> {
        let (settings, row) = (&self.settings, column(&record.value, "after")?);
        let kind = column(&row, &settings.route_by)?.value;
        let kind = kind.as_str().ok_or_else(|| BadRecord(format!("the column {} is no string", settings.route_by)))?;
        record.topic = (self.route)(kind)?;
        record.timestamp = self.time(&row)?.or_else(|| record.value.field("ts_ms")?.value.as_i64());
        (record.key, record.partition) = (column(&row, &settings.key)?, None);
        record.headers.push(("id".to_owned(), column(&row, &settings.id)?));
        let mut payload = column(&row, &settings.payload)?;
        let is_empty = payload.is_null() || payload.value.as_str().is_some_and(|text| text.trim().is_empty());
        if let Some(text) = payload.value.as_str().filter(|_| settings.expands && !is_empty) {
            let expansion = Expansion { keeps_nulls: !settings.json_nulls.eq_ignore_ascii_case("ignore") };
            match expansion.expand(&settings.payload, text) {
                Some(expanded) => payload = expanded,
                None => tracing::warn!(
                    "the payload of an outbox row stays text, because it is no JSON with one type for each field"
                ),
            }
        }
        let value = self.place(record, &row, kind, payload)?;
        record.value = if is_empty && settings.makes_tombstones { Data::default() } else { value };
        Ok(())
    }

    /// Puts further columns into their places. Returns the payload, in an envelope if a column goes there.
    fn place(&self, record: &mut Record, row: &Data, kind: &str, payload: Data) -> Result<Data, BadRecord> {
        let mut beside = Vec::new();
        for Placement { column: source, place, name } in &self.placements {
            match (place, column(row, source)) {
                (_, Err(_)) if !self.settings.needs_placed => {}
                (Place::Header, data) => record.headers.push((name.clone(), data?)),
                (Place::Envelope, data) => beside.push((name.as_str(), data?)),
                (Place::Partition, data) => record.partition = int32(&data?, source)?,
            }
        }
        if self.placements.iter().all(|placement| placement.place != Place::Envelope) {
            return Ok(payload);
        }
        let name = match row.schema.as_ref().and_then(|schema| schema.name.as_deref()) {
            Some(name) => name
                .rsplit_once('.')
                .map_or_else(|| format!("{kind}.{name}"), |(table, last)| format!("{table}.{kind}.{last}")),
            None => kind.to_owned(),
        };
        let version = self.settings.version.as_ref().map_or(Ok(None), |name| int32(&column(row, name)?, name))?;
        let origin = Schema { version, ..Schema::of(Type::Struct(Vec::new())).named(name) };
        let mut envelope = Fields { origin: Some(origin.into()), entries: vec![("payload".into(), payload)] };
        beside.into_iter().try_for_each(|(name, data)| envelope.put(name, data))?;
        Ok(envelope.close())
    }

    fn time(&self, row: &Data) -> Result<Option<i64>, BadRecord> {
        let Some(name) = &self.settings.timestamp else { return Ok(None) };
        let time = column(row, name)?;
        let units_per_ms = match time.schema.as_ref().and_then(|schema| schema.name.as_deref()) {
            Some("io.debezium.time.Timestamp" | "org.apache.kafka.connect.data.Timestamp") => 1,
            Some("io.debezium.time.MicroTimestamp") => 1000,
            Some("io.debezium.time.NanoTimestamp") => 1_000_000,
            _ if time.is_null() => return Ok(None),
            _ => return Err(BadRecord(format!("Unsupported field type for event timestamp in the column {name}"))),
        };
        Ok(time.value.as_i64().map(|units| units / units_per_ms))
    }
}
