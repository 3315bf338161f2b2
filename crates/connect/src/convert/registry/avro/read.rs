//! Reads Avro's binary encoding. The recursion follows Connect's schema, whose depth is limited.

use crate::convert::registry::mapping::{Mapped, bad, integer, only};
use crate::data::{Decimal, Logical, Schema, Type, Value};
use ottla_registry::schema::avro::{AvroSchema, Kind, TypeId};
use prost_reflect::prost::encoding::decode_varint;

/// Nulls and empty records take no bytes, so a few bytes can announce any number of them.
const VALUES_PER_BYTE_MAX: usize = 8;
const FURTHER_VALUES_MAX: usize = 1 << 18;

struct Reader<'a> {
    avro: &'a AvroSchema,
    rest: &'a [u8],
    values_left: usize,
}

pub(super) fn read(avro: &AvroSchema, schema: &Schema, bytes: &[u8]) -> Mapped<Value> {
    let mut reader = Reader { avro, rest: bytes, values_left: bytes.len() * VALUES_PER_BYTE_MAX + FURTHER_VALUES_MAX };
    // Confluent's serializers write a value that is only bytes without its length.
    let value =
        if avro[avro.root()].kind == Kind::Bytes { binary(schema, bytes) } else { reader.value(avro.root(), schema) };
    value.ok_or_else(|| {
        bad(format!("the Avro payload does not follow its schema at byte {}", bytes.len() - reader.rest.len()))
    })
}

impl<'a> Reader<'a> {
    fn value(&mut self, id: TypeId, schema: &Schema) -> Option<Value> {
        self.spend(1)?;
        Some(match &self.avro[id].kind {
            Kind::Null => Value::Null,
            Kind::Boolean => Value::Boolean(self.take(1)? != [0]),
            Kind::Int | Kind::Long => integer(schema, self.long()?)?,
            Kind::Float => Value::Float32(f32::from_le_bytes(self.take(4)?.try_into().ok()?)),
            Kind::Double => Value::Float64(f64::from_le_bytes(self.take(8)?.try_into().ok()?)),
            Kind::Bytes => binary(schema, self.bytes()?)?,
            Kind::Fixed(size) => binary(schema, self.take(*size)?)?,
            Kind::String => self.string()?,
            Kind::Enum { symbols, .. } => {
                let symbol = symbols.get(self.count()?)?;
                self.spend(symbol.len() / size_of::<Value>())?;
                Value::String(symbol.clone())
            }
            Kind::Record { fields, .. } => {
                let values = fields.iter().zip(schema.fields()).map(|(field, own)| self.value(field.of, &own.schema));
                Value::Struct(values.collect::<Option<_>>()?)
            }
            Kind::Array(items) => self.array(*items, schema)?,
            Kind::Map(values) => {
                Value::Map(self.blocks(|reader| Some((reader.string()?, reader.value(*values, schema.items()?)?)))?)
            }
            Kind::Union(branches) => self.union(branches, schema)?,
        })
    }

    fn array(&mut self, items: TypeId, schema: &Schema) -> Option<Value> {
        let (Type::Map(keys, values), Kind::Record { fields, .. }) = (&schema.kind, &self.avro[items].kind) else {
            return self.blocks(|reader| reader.value(items, schema.items()?)).map(Value::Array);
        };
        self.blocks(|reader| Some((reader.value(fields.first()?.of, keys)?, reader.value(fields.last()?.of, values)?)))
            .map(Value::Map)
    }

    fn union(&mut self, branches: &[TypeId], schema: &Schema) -> Option<Value> {
        let (avro, at) = (self.avro, self.count()?);
        let with_value = |branches: &[TypeId]| branches.iter().filter(|id| avro[**id].kind != Kind::Null).count();
        let branch = *branches.get(at)?;
        if avro[branch].kind == Kind::Null || with_value(branches) == 1 {
            return self.value(branch, schema);
        }
        self.spend(branches.len())?;
        let field = with_value(&branches[..at]);
        Some(only(field, self.value(branch, &schema.fields().get(field)?.schema)?, schema))
    }

    fn blocks<T>(&mut self, mut item: impl FnMut(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        loop {
            let count = self.long()?;
            if count == 0 {
                return Some(items);
            }
            if count < 0 {
                // The size of the block in bytes follows.
                self.long()?;
            }
            for _ in 0..count.unsigned_abs() {
                items.push(item(self)?);
            }
        }
    }

    fn string(&mut self) -> Option<Value> {
        Some(Value::String(String::from_utf8_lossy(self.bytes()?).into_owned()))
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = self.count()?;
        self.take(length)
    }

    fn count(&mut self) -> Option<usize> {
        self.long()?.try_into().ok()
    }

    fn long(&mut self) -> Option<i64> {
        let zigzag = decode_varint(&mut self.rest).ok()?;
        Some((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
    }

    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        self.rest.split_off(..length)
    }

    fn spend(&mut self, values: usize) -> Option<()> {
        self.values_left.checked_sub(values).map(|left| self.values_left = left)
    }
}

pub(super) fn binary(schema: &Schema, bytes: &[u8]) -> Option<Value> {
    let Some(Logical::Decimal(scale)) = schema.logical() else { return Some(Value::Bytes(bytes.to_vec())) };
    Decimal::from_bytes(bytes, scale).ok().map(Value::from)
}
