//! `InsertField`: adds the record's topic, partition, offset or time, or a fixed text.

use super::fields::{Fields, Nulls, USE_DEFAULTS};
use super::{Build, Side, Transform, editing};
use crate::data::{BadRecord, Data, Field, Logical, Schema, Type, Value};
use crate::{Kind, Record, Setting, settings};
use ottla_connector::class::Invalid;

const fn field(name: &'static str) -> Setting {
    Setting::new(name, Kind::String, "")
        .null()
        .doc("Name of the new field. With `!` at its end, the field is required.")
}

settings! { pub(super) struct InsertField {
    topic: Option<String> = field("topic.field"),
    partition: Option<String> = field("partition.field"),
    offset: Option<String> = field("offset.field"),
    timestamp: Option<String> = field("timestamp.field"),
    fixed: Option<String> = field("static.field"),
    text: Option<String> = Setting::new("static.value", Kind::String, "").null().doc("Text of `static.field`."),
    nulls: Nulls = USE_DEFAULTS,
} }

enum Content {
    Topic,
    Partition,
    Offset,
    Timestamp,
    Text(String),
}

impl Build for InsertField {
    fn build(self, side: Side) -> Result<Transform, Invalid> {
        let (nulls, insertions) = (self.nulls, self.insertions()?);
        Ok(editing(move |record| {
            if side(record).is_null() {
                return Ok(());
            }
            let mut fields = Fields::open(std::mem::take(side(record)), nulls, "field insertion")?;
            for (Field { name, schema }, content) in &insertions {
                match (content.of(record)?, &fields.origin) {
                    (Value::Null, None) => {}
                    (Value::Timestamp(ms), None) => fields.put(name.clone(), ms.into())?,
                    (value, _) => fields.put(name.clone(), Data::new(schema.clone(), value))?,
                }
            }
            *side(record) = fields.close();
            Ok(())
        }))
    }
}

impl InsertField {
    fn insertions(self) -> Result<Vec<(Field, Content)>, Invalid> {
        if self.fixed.is_some() && self.text.is_none() {
            return Err(Invalid::value("static.value", "null", "No value specified for static field"));
        }
        let all = [
            (self.topic, Schema::of(Type::String), Content::Topic),
            (self.partition, Schema::of(Type::Int32), Content::Partition),
            (self.offset, Schema::of(Type::Int64), Content::Offset),
            (self.timestamp, Logical::Timestamp.into(), Content::Timestamp),
            (self.fixed, Schema::of(Type::String), Content::Text(self.text.unwrap_or_default())),
        ];
        let given = all.into_iter().filter_map(|(name, schema, content)| {
            let name = name?;
            let schema = Schema { is_optional: !name.ends_with('!'), ..schema };
            Some((Field::new(name.strip_suffix(['!', '?']).unwrap_or(&name), schema), content))
        });
        let given: Vec<_> = given.collect();
        if given.is_empty() { Err(Invalid::new("type", "No field insertion configured")) } else { Ok(given) }
    }
}

impl Content {
    fn of(&self, record: &Record) -> Result<Value, BadRecord> {
        Ok(match self {
            Content::Topic => Value::String(record.topic.to_string()),
            Content::Partition => record.partition.map_or(Value::Null, Value::Int32),
            Content::Offset => {
                Value::Int64(record.offset.ok_or_else(|| BadRecord("offset.field needs a sink".into()))?)
            }
            Content::Timestamp => record.timestamp.map_or(Value::Null, Value::Timestamp),
            Content::Text(text) => Value::String(text.clone()),
        })
    }
}
