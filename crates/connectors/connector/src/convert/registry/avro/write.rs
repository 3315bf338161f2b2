//! Writes Avro's binary encoding. It follows the registered schema, which `use.latest.version` may have chosen.

use super::define::scrubbed_name;
use super::derive::{logical, text};
use super::settings::UNION;
use crate::convert::registry::mapping::{Mapped, bad, chosen, position};
use crate::data::json::{Format, in_field};
use crate::data::{self, BadRecord, Decimal, Schema, Type, Value};
use ottla_schema::avro::{AvroSchema, Field, Kind, TypeId, write_bytes, write_long};
use ottla_schema::value::write_default;

/// The most work for one value beside its own parts: searches among branches, symbols and fields, and defaults.
const STEPS_MAX: usize = 100_000_000;
/// The steps for scrubbing the name of a field.
const SCRUB_STEPS: usize = 8;

pub(super) struct Writer<'a> {
    pub(super) avro: &'a AvroSchema,
    /// Whether null becomes the default of its schema.
    pub(super) nulls: Format,
    pub(super) out: &'a mut Vec<u8>,
    pub(super) steps: usize,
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
        self.spend(4 * branches.len())?;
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
                let at = symbols.iter().position(|symbol| symbol == text).ok_or_else(|| self.mismatch(id, value))?;
                self.spend(at * (1 + text.len() / 64))?;
                write_long(at as i64, self.out);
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
            let own = self.own_field(field, at, schema)?;
            let written = match own.and_then(|at| schema.fields().get(at).zip(values.get(at))) {
                Some((own, value)) => self.value(field.of, &own.schema, value),
                None => self.absent(field),
            };
            written.map_err(|error| in_field(&field.name, &error))?;
        }
        Ok(())
    }

    /// Returns the position of a registered field in the data. It is `likely`, unless another schema was chosen.
    fn own_field(&mut self, field: &Field, likely: usize, schema: &Schema) -> Mapped<Option<usize>> {
        let fields = schema.fields();
        if fields.get(likely).is_some_and(|own| *own.name == field.name) {
            return Ok(Some(likely));
        }
        for name in [&field.name].into_iter().chain(&field.aliases) {
            let is_scrubbed = |own: &data::Field| name.starts_with('_') && scrubbed_name(&own.name) == *name;
            let found = position(schema, name, likely).or_else(|| fields.iter().position(is_scrubbed));
            self.spend(found.unwrap_or(fields.len() * SCRUB_STEPS))?;
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Writes a field that the data lacks: its default, or else null. Older registries have not checked defaults.
    fn absent(&mut self, field: &Field) -> Mapped<()> {
        let start = self.out.len();
        let default = field.default.as_ref().or_else(|| self.avro[field.of].properties.get("connect.default"));
        for json in default.into_iter().chain([&serde_json::Value::Null]) {
            self.out.truncate(start);
            let written = write_default(self.avro, field.of, json, self.out);
            self.spend(written.work)?;
            if written.fits {
                return Ok(());
            }
        }
        Err(bad("null value for field that is required and has no default value"))
    }

    fn spend(&mut self, steps: usize) -> Mapped<()> {
        self.steps += steps;
        if self.steps > STEPS_MAX {
            return Err(bad(format!("writing the value with the registered schema takes over {STEPS_MAX} steps")));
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
