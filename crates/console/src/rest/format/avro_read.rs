//! Reads Avro's binary encoding into Avro's JSON encoding.

use super::budget::Budget;
use super::real::{double, float};
use ottla_registry::schema::avro::{AvroSchema, Kind, TypeId};
use serde_json::{Map, Value};

const DAMAGED: &str = "the bytes do not fit the Avro schema";

struct Reader<'a> {
    schema: &'a AvroSchema,
    rest: &'a [u8],
    budget: Budget,
}

/// Returns the value in `bytes`.
pub(super) fn read(schema: &AvroSchema, bytes: &[u8]) -> Result<Value, String> {
    if schema[schema.root()].kind == Kind::Bytes {
        return Ok(text_of_bytes(bytes));
    }
    Reader { schema, rest: bytes, budget: Budget::default() }.value(schema.root())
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
                while let count @ 1.. = self.block().ok_or(DAMAGED)? {
                    (0..count).try_for_each(|_| self.value(*item).map(|value| items.push(value)))?;
                }
                Value::Array(items)
            }
            Kind::Map(item) => {
                while let count @ 1.. = self.block().ok_or(DAMAGED)? {
                    for _ in 0..count {
                        let key = String::from_utf8_lossy(self.sized().ok_or(DAMAGED)?).into_owned();
                        self.entry(&mut entries, key, *item)?;
                    }
                }
                Value::Object(entries)
            }
            Kind::Union(branches) => match *self.size().and_then(|at| branches.get(at)).ok_or(DAMAGED)? {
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
            Kind::Boolean => (self.take(1)? != [0]).into(),
            Kind::Int | Kind::Long => self.long()?.into(),
            Kind::Float => float(f32::from_le_bytes(self.take(4)?.try_into().ok()?)),
            Kind::Double => double(f64::from_le_bytes(self.take(8)?.try_into().ok()?)),
            Kind::Bytes => text_of_bytes(self.sized()?),
            Kind::String => String::from_utf8_lossy(self.sized()?).into(),
            Kind::Enum { symbols, .. } => symbols.get(self.size()?)?.as_str().into(),
            Kind::Fixed(size) => text_of_bytes(self.take(*size)?),
            Kind::Record { .. } | Kind::Array(_) | Kind::Map(_) | Kind::Union(_) => return None,
        })
    }

    /// Returns the number of items in the next block. A negative number is followed by the block's size.
    fn block(&mut self) -> Option<u64> {
        let count = self.long()?;
        if count < 0 {
            self.long()?;
        }
        Some(count.unsigned_abs())
    }

    fn sized(&mut self) -> Option<&'a [u8]> {
        let size = self.size()?;
        self.take(size)
    }

    fn size(&mut self) -> Option<usize> {
        self.long()?.try_into().ok()
    }

    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.rest.split_off(..count)
    }

    fn long(&mut self) -> Option<i64> {
        let zigzag = prost_reflect::prost::encoding::decode_varint(&mut self.rest).ok()?;
        Some((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
    }
}

fn text_of_bytes(bytes: &[u8]) -> Value {
    bytes.iter().copied().map(char::from).collect::<String>().into()
}
