//! Writes Avro's binary encoding from Avro's JSON encoding, in which a union names its branch.

use super::budget::Budget;
use crate::avro::{AvroSchema, Field, Kind, TypeId, write_bytes, write_long};
use serde_json::Value;
use std::cell::LazyCell;

/// How a value spells its unions.
#[derive(Clone, Copy)]
enum Unions {
    /// `{"string": "a"}`, as data does.
    Named,
    /// `"a"` for the first branch, as the default of a field does.
    First,
}

struct Writer<'a> {
    schema: &'a AvroSchema,
    out: &'a mut Vec<u8>,
    budget: Budget,
}

/// Appends `value` to `out`. The error names the field that does not fit.
pub(super) fn write(schema: &AvroSchema, value: &Value, out: &mut Vec<u8>) -> Result<(), String> {
    // Confluent's serializers write the schema "bytes" without a length.
    if schema[schema.root()].kind == Kind::Bytes {
        out.extend(bytes(value).ok_or_else(|| format!("Expected bytes. Got {value}"))?);
        return Ok(());
    }
    Writer { schema, out, budget: Budget::default() }.value(schema.root(), value, Unions::Named)
}

impl Writer<'_> {
    fn value(&mut self, id: TypeId, value: &Value, unions: Unions) -> Result<(), String> {
        self.budget.enter()?;
        let of = &self.schema[id];
        let wrong = || format!("Expected {}. Got {value}", of.full_name());
        match &of.kind {
            Kind::Record { fields, .. } if value.is_object() => self.record(fields, value, unions)?,
            Kind::Array(item) => {
                let items = value.as_array().ok_or_else(wrong)?;
                self.block(items.len());
                items.iter().try_for_each(|value| self.value(*item, value, unions))?;
                write_long(0, self.out);
            }
            Kind::Map(item) => {
                let entries = value.as_object().ok_or_else(wrong)?;
                self.block(entries.len());
                for (key, value) in entries {
                    self.budget.spend(key.len())?;
                    write_bytes(key.as_bytes(), self.out);
                    self.value(*item, value, unions)?;
                }
                write_long(0, self.out);
            }
            Kind::Union(branches) => self.union(branches, value, unions)?,
            kind => {
                let before = self.out.len();
                self.scalar(kind, value).ok_or_else(wrong)?;
                self.budget.spend(self.out.len() - before)?;
            }
        }
        self.budget.leave();
        Ok(())
    }

    fn record(&mut self, fields: &[Field], value: &Value, unions: Unions) -> Result<(), String> {
        let unknown = LazyCell::new(|| unknown(fields, value).filter(|_| matches!(unions, Unions::Named)));
        for Field { name, of, default, .. } in fields {
            let written = match (value.get(name), default) {
                (Some(given), _) => self.value(*of, given, unions),
                (None, Some(default)) => match *unknown {
                    Some(unknown) => return Err(format!("Unknown field: {unknown}. Is it meant to be {name}?")),
                    None => self.value(*of, default, Unions::First),
                },
                (None, None) => return Err(format!("Expected field name not found: {name}")),
            };
            written.map_err(|error| format!("{name}: {error}"))?;
        }
        Ok(())
    }

    fn union(&mut self, branches: &[TypeId], value: &Value, unions: Unions) -> Result<(), String> {
        let names: Vec<String> = branches.iter().map(|branch| self.schema[*branch].full_name()).collect();
        let named = value.as_object().filter(|object| object.len() == 1).and_then(|object| object.iter().next());
        let (name, inner) = match (unions, named) {
            (Unions::First, _) => (names.first().map_or("", String::as_str), value),
            (Unions::Named, Some((name, inner))) => (name.as_str(), inner),
            (Unions::Named, None) => (if value.is_null() { "null" } else { "" }, value),
        };
        let Some(position) = names.iter().position(|known| known == name) else {
            return Err(format!(
                "Expected a union as {{\"TYPE\": value}}, with one of {}. Got {value}",
                names.join(", ")
            ));
        };
        write_long(position as i64, self.out);
        self.value(branches[position], inner, unions)
    }

    fn scalar(&mut self, kind: &Kind, value: &Value) -> Option<()> {
        match kind {
            Kind::Null => value.as_null()?,
            Kind::Boolean => self.out.push(value.as_bool()?.into()),
            Kind::Int => write_long(i32::try_from(value.as_i64()?).ok()?.into(), self.out),
            Kind::Long => write_long(value.as_i64()?, self.out),
            Kind::Float => self.out.extend((real(value)? as f32).to_le_bytes()),
            Kind::Double => self.out.extend(real(value)?.to_le_bytes()),
            Kind::Bytes => write_bytes(&bytes(value)?, self.out),
            Kind::String => write_bytes(value.as_str()?.as_bytes(), self.out),
            Kind::Enum { symbols, .. } => {
                write_long(symbols.iter().position(|symbol| value == symbol)? as i64, self.out)
            }
            Kind::Fixed(size) => self.out.extend(bytes(value).filter(|bytes| bytes.len() == *size)?),
            Kind::Record { .. } | Kind::Array(_) | Kind::Map(_) | Kind::Union(_) => return None,
        }
        Some(())
    }

    fn block(&mut self, count: usize) {
        if count > 0 {
            write_long(count as i64, self.out);
        }
    }
}

/// Returns a name in `value` that is none of the fields. Where a field is missing too, that name is probably misspelled.
fn unknown<'v>(fields: &[Field], value: &'v Value) -> Option<&'v String> {
    value.as_object()?.keys().find(|name| fields.iter().all(|field| field.name != **name))
}

/// Reads a string in which each character stands for one byte.
fn bytes(value: &Value) -> Option<Vec<u8>> {
    value.as_str()?.chars().map(|char| u8::try_from(char).ok()).collect()
}

fn real(value: &Value) -> Option<f64> {
    value.as_f64().or_else(|| value.as_str()?.parse().ok().filter(|number: &f64| !number.is_finite()))
}
