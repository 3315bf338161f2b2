//! Writes Avro's binary encoding. It follows the registered schema, which `use.latest.version` may have chosen.

use super::derive::{Deriver, logical, text};
use super::settings::{Avro, UNION};
use crate::convert::registry::mapping::{Budget, Mapped, bad, chosen, position};
use crate::data::json::{Format, in_field};
use crate::data::{BadRecord, Decimal, Schema, Type, Value};
use ottla_schema::avro::{AvroSchema, Field, Kind, TypeId, write_bytes, write_long};

pub(super) struct Writer<'a> {
    pub(super) settings: &'a Avro,
    pub(super) avro: &'a AvroSchema,
    /// Whether null becomes the default of its schema.
    pub(super) nulls: Format,
    pub(super) out: &'a mut Vec<u8>,
}

impl Writer<'_> {
    pub(super) fn value(&mut self, id: TypeId, schema: &Schema, value: &Value) -> Mapped<()> {
        let (schema, value) = match self.nulls.checked(schema, value)? {
            Value::Struct(branches) if schema.name.as_deref() == Some(UNION) => {
                chosen(schema, branches).unwrap_or((schema, &Value::Null))
            }
            value => (schema, value),
        };
        let Kind::Union(branches) = &self.avro[id].kind else { return self.single(id, schema, value) };
        let fitting =
            branches.iter().enumerate().filter_map(|(at, branch)| Some((self.distance(*branch, schema, value)?, at)));
        let (_, at) = fitting.min().ok_or_else(|| self.mismatch(id, value))?;
        write_long(at as i64, self.out);
        self.single(branches[at], schema, value)
    }

    /// Returns how far a value is from a type that can hold it. Its own type has the distance 0.
    fn distance(&self, id: TypeId, schema: &Schema, value: &Value) -> Option<u8> {
        let of = &self.avro[id];
        if *value == Value::Null {
            return (of.kind == Kind::Null).then_some(0);
        }
        let is_named = || {
            let own = schema.name.as_deref().map(|own| own.rsplit_once('.').unwrap_or(("", own)));
            own.is_some()
                && (own == of.name.as_ref().map(|name| (&*name.space, &*name.simple))
                    || schema.name.as_deref() == text(of, "connect.name"))
        };
        Some(match (&schema.kind, &of.kind) {
            (Type::Struct(_), Kind::Record { .. })
            | (Type::String, Kind::Enum { .. })
            | (Type::Bytes, Kind::Fixed(_)) => {
                if is_named() {
                    0
                } else {
                    2
                }
            }
            (Type::Int8 | Type::Int16 | Type::Int32, Kind::Int) | (Type::Int64, Kind::Long) => 0,
            (own, kind) if own.name() == kind.word() => 1,
            (Type::Int8 | Type::Int16 | Type::Int32, Kind::Long)
            | (Type::Float32, Kind::Double)
            | (Type::Map(..), Kind::Array(_)) => 2,
            _ => return None,
        })
    }

    fn single(&mut self, id: TypeId, schema: &Schema, value: &Value) -> Mapped<()> {
        match (&self.avro[id].kind, value, &schema.kind) {
            (Kind::Null, Value::Null, _) => {}
            (Kind::Boolean, Value::Boolean(flag), _) => self.out.push((*flag).into()),
            (kind @ (Kind::Int | Kind::Long), _, _) => {
                let number = value.as_i64().filter(|number| *kind == Kind::Long || i32::try_from(*number).is_ok());
                write_long(number.ok_or_else(|| self.mismatch(id, value))?, self.out);
            }
            (Kind::Float, Value::Float32(number), _) => self.out.extend(number.to_le_bytes()),
            (Kind::Double, Value::Float32(number), _) => self.out.extend(f64::from(*number).to_le_bytes()),
            (Kind::Double, Value::Float64(number), _) => self.out.extend(number.to_le_bytes()),
            (Kind::String, Value::String(text), _) => write_bytes(text.as_bytes(), self.out),
            (Kind::Enum { symbols, .. }, Value::String(text), _) => {
                write_long(
                    symbols.iter().position(|symbol| symbol == text).ok_or_else(|| self.mismatch(id, value))? as i64,
                    self.out,
                );
            }
            (Kind::Bytes | Kind::Fixed(_), Value::Bytes(bytes), _) => self.binary(id, bytes)?,
            (Kind::Bytes | Kind::Fixed(_), Value::Decimal(number), _) => self.decimal(id, schema, number)?,
            (Kind::Record { fields, .. }, Value::Struct(values), _) => self.record(fields, schema, values)?,
            (Kind::Array(of), Value::Array(all), Type::Array(items)) => {
                self.block(all, |writer, item| writer.value(*of, items, item))?
            }
            (Kind::Array(_) | Kind::Map(_), Value::Map(all), Type::Map(keys, values)) => {
                self.block(all, |writer, (key, value)| {
                    let of = writer.key(id, keys, key)?;
                    writer.value(of, values, value)
                })?;
            }
            _ => return Err(self.mismatch(id, value)),
        }
        Ok(())
    }

    /// Writes the key of an entry in a map or in an array of entries, and returns the type of its value.
    fn key(&mut self, map: TypeId, keys: &Schema, key: &Value) -> Mapped<TypeId> {
        if let (Kind::Map(values), Some(text)) = (&self.avro[map].kind, key.as_str()) {
            write_bytes(text.as_bytes(), self.out);
            return Ok(*values);
        }
        if let Kind::Array(entry) = self.avro[map].kind
            && let Kind::Record { fields, .. } = &self.avro[entry].kind
            && let [first, second] = fields.as_slice()
        {
            return self.value(first.of, keys, key).map(|()| second.of);
        }
        Err(self.mismatch(map, key))
    }

    fn record(&mut self, fields: &[Field], schema: &Schema, values: &[Value]) -> Mapped<()> {
        for (at, field) in fields.iter().enumerate() {
            let own = [&field.name].into_iter().chain(&field.aliases).find_map(|name| position(schema, name, at));
            let written = match own.and_then(|at| schema.fields().get(at).zip(values.get(at))) {
                Some((own, value)) => self.value(field.of, &own.schema, value),
                None => {
                    let absent =
                        Deriver { settings: self.settings, avro: self.avro }.field(field, &mut Budget::default())?;
                    self.value(field.of, &absent.schema, &absent.schema.default)
                }
            };
            written.map_err(|error| in_field(&field.name, &error))?;
        }
        Ok(())
    }

    fn decimal(&mut self, id: TypeId, schema: &Schema, number: &Decimal) -> Mapped<()> {
        let mut bytes = number.bytes_as(logical(&self.avro[id]).or_else(|| schema.logical()))?;
        if let Kind::Fixed(size @ ..=0xffff) = self.avro[id].kind {
            let sign = if bytes.first().is_some_and(|first| *first >= 0x80) { 0xff } else { 0 };
            bytes = [vec![sign; size.saturating_sub(bytes.len())], bytes].concat();
        }
        self.binary(id, &bytes)
    }

    fn binary(&mut self, id: TypeId, bytes: &[u8]) -> Mapped<()> {
        match self.avro[id].kind {
            Kind::Fixed(size) if size != bytes.len() => {
                return Err(bad(format!("{} bytes are no fixed of {size}", bytes.len())));
            }
            Kind::Bytes if id != self.avro.root() => write_bytes(bytes, self.out),
            _ => self.out.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn block<T>(&mut self, items: &[T], write: impl Fn(&mut Self, &T) -> Mapped<()>) -> Mapped<()> {
        if !items.is_empty() {
            write_long(items.len() as i64, self.out);
        }
        items.iter().try_for_each(|item| write(self, item))?;
        write_long(0, self.out);
        Ok(())
    }

    fn mismatch(&self, id: TypeId, value: &Value) -> BadRecord {
        bad(format!(
            "the {} does not fit the {} of the registered schema",
            value.type_name(),
            self.avro[id].full_name()
        ))
    }
}
