//! Makes up a value of a schema, which a person then edits.

use super::protobuf::{is_free_form, wrapped};
use crate::value::logical::{Clock, Decimal, Dial, is_uuid};
use crate::value::well_known::WellKnown;
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_schema::avro::{AvroSchema, Kind, Type, TypeId};
use ottla_schema::json::Subschema;
use ottla_schema::protobuf::declared_name;
use ottla_schema::value::Codec;
use prost_reflect::{FieldDescriptor, Kind as FieldKind, MessageDescriptor};
use serde_json::{Map, Value, json};

/// From this depth or this number of parts on, a sample leaves out what is optional.
const OPTIONAL_DEPTH_MAX: usize = 8;
const OPTIONAL_PARTS_MAX: usize = 500;
/// From here on it leaves out everything, because a schema can demand an endless value.
const DEPTH_MAX: usize = 32;
const PARTS_MAX: usize = 5000;
const BYTES_MAX: usize = 1 << 20;
const UUID: &str = "00000000-0000-4000-8000-000000000000";

struct Sampler {
    now_ms: i64,
    parts: usize,
    /// The bytes of the names and values that were copied from the schema.
    bytes: usize,
    /// What identifies the type of each part that is being made, the outermost first.
    open: Vec<String>,
}

/// Returns JSON in lines. It fits the schema, unless that has rules such as patterns. Its times are `now_ms`.
pub fn sample(codec: &Codec, now_ms: i64) -> String {
    let mut sampler = Sampler { now_ms, parts: 0, bytes: 0, open: Vec::new() };
    let value = match codec {
        Codec::Avro(schema) => sampler.avro(schema, schema.root()),
        Codec::Protobuf(file) => file.messages().next().map_or(Value::Null, |message| sampler.message(&message)),
        Codec::Json(schema) => sampler.json(schema.root()),
    };
    format!("{value:#}")
}

impl Sampler {
    fn part(&mut self, identity: String, make: impl FnOnce(&mut Sampler) -> Value) -> Value {
        self.parts += 1;
        if self.open.len() >= DEPTH_MAX || self.is_full() {
            return Value::Null;
        }
        self.open.push(identity);
        let value = make(self);
        self.open.pop();
        self.bytes += value.as_str().map_or(0, str::len);
        value
    }

    fn is_full(&self) -> bool {
        self.parts > PARTS_MAX || self.bytes > BYTES_MAX
    }

    /// Returns true if an optional part of this type is made. A type is not shown inside of itself.
    fn wants(&self, identity: &str) -> bool {
        let has_room = self.open.len() < OPTIONAL_DEPTH_MAX && self.parts < OPTIONAL_PARTS_MAX;
        has_room && !self.open.iter().any(|open| open == identity)
    }

    fn add(&mut self, object: &mut Map<String, Value>, name: &str, make: impl FnOnce(&mut Sampler) -> Value) {
        if !self.is_full() {
            self.bytes += name.len();
            object.insert(name.to_owned(), make(self));
        }
    }

    fn avro(&mut self, schema: &AvroSchema, id: TypeId) -> Value {
        let identity = |id: &TypeId| format!("{id:?}");
        self.part(identity(&id), |this| match &schema[id].kind {
            Kind::Record { fields, .. } => {
                let mut record = Map::new();
                for field in fields {
                    this.add(&mut record, &field.name, |this| this.avro(schema, field.of));
                }
                record.into()
            }
            Kind::Array(of) if this.wants(&identity(of)) => json!([this.avro(schema, *of)]),
            Kind::Map(of) if this.wants(&identity(of)) => json!({"key": this.avro(schema, *of)}),
            Kind::Union(branches) => {
                let rank = |branch: &&TypeId| match schema[**branch].kind {
                    Kind::Null => 1,
                    _ if this.wants(&identity(branch)) => 0,
                    Kind::Record { .. } => 3,
                    _ => 2,
                };
                branches.iter().min_by_key(rank).map_or(Value::Null, |branch| this.avro(schema, *branch))
            }
            _ => this.avro_leaf(&schema[id]),
        })
    }

    fn avro_leaf(&self, of: &Type) -> Value {
        match &of.kind {
            Kind::Int | Kind::Long => Clock::of(of).map_or(0.into(), |clock| clock.example(self.now_ms).into()),
            Kind::Bytes | Kind::Fixed(_) if Decimal::of(of).is_some() => json!(0.0),
            Kind::String | Kind::Fixed(16) if is_uuid(of) => UUID.into(),
            Kind::Boolean => false.into(),
            Kind::Float | Kind::Double => json!(0.0),
            Kind::String | Kind::Bytes => "".into(),
            Kind::Fixed(size) => BASE64_STANDARD.encode(vec![0; BYTES_MAX.min(*size)]).into(),
            Kind::Enum { symbols, .. } => symbols.first().map(String::as_str).into(),
            Kind::Array(_) => json!([]),
            Kind::Map(_) => json!({}),
            Kind::Null | Kind::Record { .. } | Kind::Union(_) => Value::Null,
        }
    }

    fn message(&mut self, of: &MessageDescriptor) -> Value {
        if let Some(known) = WellKnown::of(of) {
            return known.clock().map_or(json!(0.0), |clock| clock.example(self.now_ms).into());
        }
        if let Some(field) = wrapped(of) {
            return self.single(&field.kind());
        }
        if is_free_form(of) {
            return if of.name() == "ListValue" { json!([]) } else { json!({}) };
        }
        self.part(of.full_name().to_owned(), |this| {
            let is_first_choice = |field: &FieldDescriptor| {
                field.containing_oneof().is_none_or(|it| it.fields().next().as_ref() == Some(field))
            };
            let mut fields = Map::new();
            for field in of.fields().filter(is_first_choice) {
                this.add(&mut fields, declared_name(field.name()), |this| this.field(&field));
            }
            fields.into()
        })
    }

    fn field(&mut self, field: &FieldDescriptor) -> Value {
        let kind = field.kind();
        let entry = kind.as_message().filter(|_| field.is_map());
        let item = entry.map_or_else(|| kind.clone(), |entry| entry.map_entry_value_field().kind());
        if item.as_message().is_some_and(|of| !self.wants(of.full_name())) {
            return Value::Null;
        }
        match entry.map(|entry| entry.map_entry_key_field().kind()) {
            Some(FieldKind::String) => json!({"key": self.single(&item)}),
            Some(key) => Value::from_iter([(self.single(&key).to_string(), self.single(&item))]),
            None if field.is_list() => json!([self.single(&item)]),
            None => self.single(&item),
        }
    }

    fn single(&mut self, kind: &FieldKind) -> Value {
        self.parts += 1;
        match kind {
            FieldKind::Message(of) => self.message(of),
            FieldKind::Enum(of) => declared_name(of.default_value().name()).into(),
            FieldKind::String | FieldKind::Bytes => "".into(),
            FieldKind::Bool => false.into(),
            FieldKind::Float | FieldKind::Double => json!(0.0),
            _ => 0.into(),
        }
    }

    fn json(&mut self, schema: Subschema<'_>) -> Value {
        let schema = schema.resolved();
        let rules = schema.json;
        let stated = [&rules["const"], &rules["default"], &rules["examples"][0], &rules["enum"][0]];
        self.part(address(schema), |this| {
            if let Some(value) = stated.into_iter().find(|value| !value.is_null()) {
                this.bytes += value.to_string().len();
                return value.clone();
            }
            let choices = ["oneOf", "anyOf"].into_iter().filter_map(|name| rules[name].as_array()).flatten();
            let choice = choices.map(|json| schema.inner(json)).min_by_key(|choice| choice.json["type"] == "null");
            let all = rules["allOf"].as_array().into_iter().flatten().map(|json| schema.inner(json));
            let mut value = this.typed(schema);
            for other in schema.base().into_iter().chain(choice).chain(all) {
                match (&mut value, this.json(other)) {
                    (Value::Object(own), Value::Object(more)) => own.extend(more),
                    (own @ Value::Null, more) => *own = more,
                    _ => {}
                }
            }
            value
        })
    }

    fn typed(&mut self, schema: Subschema<'_>) -> Value {
        let rules = schema.json;
        let listed = || rules["type"].as_array()?.iter().filter_map(Value::as_str).find(|name| *name != "null");
        match rules["type"].as_str().or_else(listed).or(rules.get("properties").map(|_| "object")) {
            Some("object") => self.properties(schema),
            Some("array") => {
                let item = rules.get("items").filter(|item| item.is_object()).map(|item| schema.inner(item));
                item.filter(|item| self.wants(&address(*item))).map(|item| self.json(item)).into_iter().collect()
            }
            Some("string") => self.string(rules["format"].as_str().unwrap_or_default()).into(),
            Some("integer" | "number") => {
                let above = || rules["exclusiveMinimum"].as_i64()?.checked_add(1).map(Value::from);
                rules.get("minimum").filter(|least| least.is_number()).cloned().or_else(above).unwrap_or(0.into())
            }
            Some("boolean") => false.into(),
            Some(_) | None => Value::Null,
        }
    }

    fn properties(&mut self, schema: Subschema<'_>) -> Value {
        let required = schema.json["required"].as_array().map_or(&[][..], Vec::as_slice);
        let mut object = Map::new();
        for (name, json) in schema.json["properties"].as_object().into_iter().flatten().take(PARTS_MAX) {
            let property = schema.inner(json);
            if self.wants(&address(property)) || required.iter().take(PARTS_MAX).any(|own| own == name) {
                self.add(&mut object, name, |this| this.json(property));
            }
        }
        object.into()
    }

    fn string(&self, format: &str) -> String {
        match format {
            "date-time" => Clock::exact(Dial::Instant).example(self.now_ms),
            "date" => Clock::exact(Dial::Date).example(self.now_ms),
            "time" => Clock::exact(Dial::Time).example(self.now_ms) + "Z",
            "uuid" => UUID.to_owned(),
            "email" => "name@example.com".to_owned(),
            "uri" => "https://example.com/".to_owned(),
            _ => String::new(),
        }
    }
}

/// Returns what identifies a part of a JSON Schema, whatever references lead to it.
fn address(schema: Subschema<'_>) -> String {
    format!("{:p}", schema.resolved().json)
}
