//! Reads Avro's binary encoding. The recursion follows Connect's schema, whose depth is limited.

use crate::convert::registry::mapping::{Mapped, bad, integer, only};
use crate::data::{Decimal, Logical, Schema, Type, Value};
use ottla_schema::avro::{AvroSchema, Cursor, Kind, TypeId};

/// Nulls and empty records take no bytes, so a few bytes can announce any number of them.
const VALUES_PER_BYTE_MAX: usize = 8;
const FURTHER_VALUES_MAX: usize = 1 << 18;

struct Reader<'a> {
    avro: &'a AvroSchema,
    cursor: Cursor<'a>,
    values_left: usize,
}

pub(super) fn read(avro: &AvroSchema, schema: &Schema, bytes: &[u8]) -> Mapped<Value> {
    let mut reader = Reader {
        avro,
        cursor: Cursor::new(bytes),
        values_left: bytes.len() * VALUES_PER_BYTE_MAX + FURTHER_VALUES_MAX,
    };
    // Confluent's serializers write a value that is only bytes without its length.
    let value =
        if avro[avro.root()].kind == Kind::Bytes { binary(schema, bytes) } else { reader.value(avro.root(), schema) };
    value.ok_or_else(|| {
        bad(format!("the Avro payload does not follow its schema at byte {}", bytes.len() - reader.cursor.remaining()))
    })
}

impl<'a> Reader<'a> {
    fn value(&mut self, id: TypeId, schema: &Schema) -> Option<Value> {
        self.spend(1)?;
        Some(match &self.avro[id].kind {
            Kind::Null => Value::Null,
            Kind::Boolean => Value::Boolean(self.cursor.boolean()?),
            Kind::Int | Kind::Long => integer(schema, self.cursor.long()?)?,
            Kind::Float => Value::Float32(self.cursor.float()?),
            Kind::Double => Value::Float64(self.cursor.double()?),
            Kind::Bytes => binary(schema, self.cursor.bytes()?)?,
            Kind::Fixed(size) => binary(schema, self.cursor.fixed(*size)?)?,
            Kind::String => Value::String(self.cursor.string()?),
            Kind::Enum { symbols, .. } => {
                let symbol = symbols.get(self.cursor.count()?)?;
                self.spend(symbol.len() / size_of::<Value>())?;
                Value::String(symbol.clone())
            }
            Kind::Record { fields, .. } => {
                let values = fields.iter().zip(schema.fields()).map(|(field, own)| self.value(field.of, &own.schema));
                Value::Struct(values.collect::<Option<_>>()?)
            }
            Kind::Array(items) => self.array(*items, schema)?,
            Kind::Map(values) => Value::Map(self.blocks(|reader| {
                Some((Value::String(reader.cursor.string()?), reader.value(*values, schema.items()?)?))
            })?),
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
        let (avro, at) = (self.avro, self.cursor.count()?);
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
            let count = self.cursor.block()?.items;
            if count == 0 {
                return Some(items);
            }
            for _ in 0..count {
                items.push(item(self)?);
            }
        }
    }

    fn spend(&mut self, values: usize) -> Option<()> {
        self.values_left.checked_sub(values).map(|left| self.values_left = left)
    }
}

pub(super) fn binary(schema: &Schema, bytes: &[u8]) -> Option<Value> {
    let Some(Logical::Decimal(scale)) = schema.logical() else { return Some(Value::Bytes(bytes.to_vec())) };
    Decimal::from_bytes(bytes, scale).ok().map(Value::from)
}
