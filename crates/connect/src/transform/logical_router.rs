//! Debezium's `ByLogicalTableRouter`: the changes of several tables share a topic, and their keys stay distinct.

use super::new_record_state::is_envelope;
use super::{Build, Side, Transform, editing};
use crate::data::names::Adjustment;
use crate::data::{BadRecord, Data, Field, Schema, Type, Value};
use crate::{Kind, Properties, Record, Setting, Settings, Valid, settings};
use ottla_connector::class::Invalid;
use ottla_connector::pattern::{Given, Rewrite, TOPICS_MAX};
use std::collections::BTreeMap;
use std::sync::Arc;

const KEY_FIELD: &str = "key.field.name";
const CACHE: &str = "the last schemas of each topic are kept";

settings! { pub(super) struct LogicalRouter {
    regex: String = Setting::new("topic.regex", Kind::String, "").required().high().doc("Must match the whole topic."),
    replacement: String = Setting::new("topic.replacement", Kind::String, "").required().high().valid(Valid::NotEmpty)
        .doc("The new topic, with `$1` or `${name}` for groups."),
    marks_keys: bool = Setting::new("key.enforce.uniqueness", Kind::Boolean, "true")
        .doc("Whether keys get a field that tells their tables apart."),
    key_field: Option<String> = Setting::new(KEY_FIELD, Kind::String, "").null().valid(Valid::NotEmpty)
        .doc("Name of that field: `__dbz__physicalTableIdentifier`, or for ToLogicalTopicRouter `__dbz__sourceIdentifier`."),
    key_regex: String = Setting::new("key.field.regex", Kind::String, "")
        .doc("If it matches the old topic, the field has `key.field.replacement` in place of that topic."),
    key_replacement: String = Setting::new("key.field.replacement", Kind::String, "").doc("Value of the field, with `$1` for groups."),
    schema_names: Adjustment = Setting::new("schema.name.adjustment.mode", Kind::String, "none").valid(Adjustment::NAMES)
        .doc("How the new names of schemas are made valid for Avro."),
    ;
    Setting::new("logical.table.cache.size", Kind::Int, "16").low().without_effect(CACHE),
    Setting::new("logical.destination.cache.size", Kind::Int, "16").low().without_effect(CACHE),
} }

struct Routing {
    topic: Rewrite,
    identifier: Option<Rewrite>,
    /// None if keys get no field.
    key_field: Option<String>,
    schema_names: Adjustment,
}

/// What becomes of the records of one old topic.
struct Route {
    topic: Arc<str>,
    identifier: String,
    key: LastSchema,
    envelope: LastSchema,
}

/// The last schema that was changed. Records share the result, which keeps the caches of converters effective.
#[derive(Default)]
struct LastSchema(Option<SchemaChange>);

struct SchemaChange {
    old: Arc<Schema>,
    new: Arc<Schema>,
}

/// Makes `ToLogicalTopicRouter`, the newer name of the class. It differs in the default name of the key's field.
pub(super) fn to_logical_topic(settings: &Properties) -> Result<Transform, Invalid> {
    let mut router = LogicalRouter::read(settings)?;
    router.key_field.get_or_insert_with(|| "__dbz__sourceIdentifier".to_owned());
    router.build(|record| &mut record.value)
}

impl Build for LogicalRouter {
    fn build(self, _: Side) -> Result<Transform, Invalid> {
        let topic = Rewrite::new(
            Given { setting: "topic.regex", text: &self.regex },
            Given { setting: "topic.replacement", text: &self.replacement },
        )?;
        let identifier = self.identifier()?;
        let key_field = self.key_field.unwrap_or_else(|| "__dbz__physicalTableIdentifier".to_owned());
        let routing = Routing {
            topic,
            identifier,
            key_field: self.marks_keys.then_some(key_field),
            schema_names: self.schema_names,
        };
        let mut routes = BTreeMap::<Arc<str>, Option<Route>>::new();
        Ok(editing(move |record| {
            if !routes.contains_key(&record.topic) {
                if routes.len() == TOPICS_MAX {
                    routes.clear();
                }
                routes.insert(record.topic.clone(), routing.route(&record.topic)?);
            }
            routes.get_mut(&record.topic).and_then(Option::as_mut).map_or(Ok(()), |route| routing.apply(route, record))
        }))
    }
}

impl LogicalRouter {
    fn identifier(&self) -> Result<Option<Rewrite>, Invalid> {
        let replacement = Given { setting: "key.field.replacement", text: &self.key_replacement };
        if self.key_regex.is_empty() {
            return Ok(None);
        }
        if replacement.text.is_empty() {
            return Err(Invalid::value(replacement.setting, "", "It must be set, because key.field.regex is"));
        }
        Rewrite::new(Given { setting: "key.field.regex", text: &self.key_regex }, replacement).map(Some)
    }
}

impl Routing {
    /// Returns None if the records of this topic stay as they are.
    fn route(&self, old: &str) -> Result<Option<Route>, BadRecord> {
        let Some(topic) = self.topic.apply(old)? else { return Ok(None) };
        if topic.is_empty() {
            tracing::warn!(topic = old, "topic.replacement gives an empty name, so the records keep their topic");
            return Ok(None);
        }
        let identifier = self.identifier.as_ref().map(|rewrite| rewrite.apply(old)).transpose()?.flatten();
        let identifier = identifier.unwrap_or_else(|| old.to_owned());
        Ok(Some(Route { topic: topic.into(), identifier, key: LastSchema::default(), envelope: LastSchema::default() }))
    }

    fn apply(&self, route: &mut Route, record: &mut Record) -> Result<(), BadRecord> {
        match &mut record.key {
            Data { schema, value: Value::Null } => *schema = None,
            Data { schema: Some(schema), value: Value::Struct(values) } => {
                route.key.change(schema, |old| self.key_schema(old, &route.topic))?;
                values.extend(self.key_field.as_ref().map(|_| Value::String(route.identifier.clone())));
            }
            Data { value, .. } => {
                let found = value.type_name();
                return Err(BadRecord(format!("Only Struct objects supported for [Updating schema], found: {found}")));
            }
        }
        if !record.value.is_null()
            && is_envelope(&record.value)
            && let Some(schema) = &mut record.value.schema
        {
            route.envelope.change(schema, |old| Ok(self.envelope_schema(old, &route.topic)))?;
        }
        record.topic = route.topic.clone();
        Ok(())
    }

    fn key_schema(&self, old: &Schema, topic: &str) -> Result<Schema, BadRecord> {
        let mut fields = old.fields().to_vec();
        if let Some(name) = &self.key_field {
            if fields.iter().any(|field| *field.name == **name) {
                return Err(BadRecord(format!("the key has a field {name} already; choose another {KEY_FIELD}")));
            }
            fields.push(Field::new(name.as_str(), Schema::of(Type::String)));
        }
        Ok(self.renamed(old, fields, &format!("{topic}.Key")))
    }

    fn envelope_schema(&self, old: &Schema, topic: &str) -> Schema {
        let mut fields = old.fields().to_vec();
        for row in fields.iter_mut().filter(|field| matches!(&*field.name, "before" | "after")) {
            if let Type::Struct(columns) = &row.schema.kind {
                row.schema = self.renamed(&row.schema, columns.clone(), &format!("{topic}.Value")).into();
            }
        }
        self.renamed(old, fields, &format!("{topic}.Envelope"))
    }

    fn renamed(&self, old: &Schema, fields: Vec<Field>, name: &str) -> Schema {
        Schema { is_optional: old.is_optional, ..old.retyped(Type::Struct(fields)) }
            .named(self.schema_names.schema(name))
    }
}

impl LastSchema {
    fn change(
        &mut self,
        schema: &mut Arc<Schema>,
        change: impl FnOnce(&Schema) -> Result<Schema, BadRecord>,
    ) -> Result<(), BadRecord> {
        let last = match self.0.take().filter(|last| last.old == *schema) {
            Some(last) => last,
            None => SchemaChange { old: schema.clone(), new: change(schema)?.into() },
        };
        *schema = self.0.insert(last).new.clone();
        Ok(())
    }
}
