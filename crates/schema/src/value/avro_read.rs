//! Reads Avro's binary encoding into Avro's JSON encoding.

use super::budget::Budget;
use super::real::{double, float};
use crate::avro::{AvroSchema, Cursor, Kind, TypeId};
use serde_json::{Map, Value};

const DAMAGED: &str = "the bytes do not fit the Avro schema";

struct Reader<'a> {
    schema: &'a AvroSchema,
    cursor: Cursor<'a>,
    budget: Budget,
}

/// Returns the value in `bytes`.
pub(super) fn read(schema: &AvroSchema, bytes: &[u8]) -> Result<Value, String> {
    if schema[schema.root()].kind == Kind::Bytes {
        return Ok(text_of_bytes(bytes));
    }
    Reader { schema, cursor: Cursor::new(bytes), budget: Budget::default() }.value(schema.root())
}

impl<'a> Reader<'a> {
    fn value(&mut self, id: TypeId) -> Result<Value, String> {
        self.budget.enter()?;
        let (mut items, mut entries) = (Vec::new(), Map::new());
        let value = match &self.schema[id].kind {
            Kind::Record { fields, .. } => {
                for field in fields {
                    self.entry(&mut entries, field.name.clone(), field.of)?;
                }
                Value::Object(entries)
            }
            Kind::Array(item) => {
                while let count @ 1.. = self.cursor.block().ok_or(DAMAGED)?.items {
                    (0..count).try_for_each(|_| self.value(*item).map(|value| items.push(value)))?;
                }
                Value::Array(items)
            }
            Kind::Map(item) => {
                while let count @ 1.. = self.cursor.block().ok_or(DAMAGED)?.items {
                    for _ in 0..count {
                        let key = self.cursor.string().ok_or(DAMAGED)?;
                        self.entry(&mut entries, key, *item)?;
                    }
                }
                Value::Object(entries)
            }
            Kind::Union(branches) => match *self.cursor.count().and_then(|at| branches.get(at)).ok_or(DAMAGED)? {
                branch if self.schema[branch].kind == Kind::Null => Value::Null,
                branch => {
                    self.entry(&mut entries, self.schema[branch].full_name(), branch)?;
                    Value::Object(entries)
                }
            },
            kind => self.scalar(kind).ok_or(DAMAGED)?,
        };
        self.budget.spend(value.as_str().map_or(0, str::len))?;
        self.budget.leave();
        Ok(value)
    }

    fn entry(&mut self, entries: &mut Map<String, Value>, name: String, of: TypeId) -> Result<(), String> {
        self.budget.spend(name.len())?;
        entries.insert(name, self.value(of)?);
        Ok(())
    }

    fn scalar(&mut self, kind: &Kind) -> Option<Value> {
        Some(match kind {
            Kind::Null => Value::Null,
            Kind::Boolean => self.cursor.boolean()?.into(),
            Kind::Int | Kind::Long => self.cursor.long()?.into(),
            Kind::Float => float(self.cursor.float()?),
            Kind::Double => double(self.cursor.double()?),
            Kind::Bytes => text_of_bytes(self.cursor.bytes()?),
            Kind::String => self.cursor.string()?.into(),
            Kind::Enum { symbols, .. } => symbols.get(self.cursor.count()?)?.as_str().into(),
            Kind::Fixed(size) => text_of_bytes(self.cursor.fixed(*size)?),
            Kind::Record { .. } | Kind::Array(_) | Kind::Map(_) | Kind::Union(_) => return None,
        })
    }
}

fn text_of_bytes(bytes: &[u8]) -> Value {
    bytes.iter().copied().map(char::from).collect::<String>().into()
}
