//! Writes Avro's binary encoding from Avro's JSON encoding, in which a union names its branch.

use super::budget::{Budget, WRITTEN_BYTES_MAX, too_long};
use crate::avro::{AvroSchema, Field, Kind, Type, TypeId, write_bytes, write_long};
use ottla_host::CollectTree;
use serde_json::Value;
use std::cell::LazyCell;
use std::collections::BTreeSet;

/// What the budget counts for a comparison of two names, beside a share of their bytes.
const COMPARISON_BYTES: usize = 4;
/// The same for a lookup of a field.
const LOOKUP_BYTES: usize = 32;

/// How a value spells its unions.
#[derive(Clone, Copy, PartialEq)]
enum Unions {
    /// `{"string": "a"}`, as data does.
    Named,
    /// `"a"` for the first branch that fits, as the default of a field does.
    Plain,
}

/// The result of writing a default.
pub struct WrittenDefault {
    /// Whether it is a value of its type. Otherwise only a part of it was written.
    pub fits: bool,
    /// What the budget has counted for it, in bytes.
    pub work: usize,
}

struct Writer<'a> {
    schema: &'a AvroSchema,
    out: &'a mut Vec<u8>,
    /// The length of `out` before the value.
    start: usize,
    budget: Budget,
}

/// Appends `value` to `out`. The error names the field that does not fit.
pub(super) fn write(schema: &AvroSchema, value: &Value, out: &mut Vec<u8>) -> Result<(), String> {
    let root = &schema[schema.root()];
    // Confluent's serializers write the schema "bytes" without a length.
    if root.kind == Kind::Bytes {
        out.extend(bytes(value).ok_or_else(|| Unions::Named.mismatch(root, value))?);
        return Ok(());
    }
    Writer { schema, start: out.len(), out, budget: Budget::default() }.value(schema.root(), value, Unions::Named)
}

/// Appends the default of a field.
pub fn write_default(schema: &AvroSchema, of: TypeId, default: &Value, out: &mut Vec<u8>) -> WrittenDefault {
    let mut writer = Writer { schema, start: out.len(), out, budget: Budget::default() };
    let fits = writer.value(of, default, Unions::Plain).is_ok();
    WrittenDefault { fits, work: writer.budget.spent() }
}

impl Writer<'_> {
    fn value(&mut self, id: TypeId, value: &Value, unions: Unions) -> Result<(), String> {
        let written = self.budget.enter().and_then(|()| self.content(&self.schema[id], value, unions));
        self.budget.leave();
        written
    }

    fn content(&mut self, of: &Type, value: &Value, unions: Unions) -> Result<(), String> {
        self.admit(value.as_str().unwrap_or_default())?;
        match (&of.kind, value) {
            (Kind::Record { fields, .. }, Value::Object(_)) => self.record(fields, value, unions)?,
            (Kind::Array(item), Value::Array(items)) => {
                self.block(items.len());
                items.iter().try_for_each(|value| self.value(*item, value, unions))?;
                write_long(0, self.out);
            }
            (Kind::Map(item), Value::Object(entries)) => {
                self.block(entries.len());
                for (key, value) in entries {
                    self.admit(key)?;
                    write_bytes(key.as_bytes(), self.out);
                    self.value(*item, value, unions)?;
                }
                write_long(0, self.out);
            }
            (Kind::Enum { symbols, .. }, Value::String(name)) => {
                let found = self.select(symbols, name, |symbol| symbol == name)?;
                found.ok_or_else(|| unions.mismatch(of, value))?;
            }
            (Kind::Union(branches), _) if unions == Unions::Named => self.named_branch(branches, value)?,
            (Kind::Union(branches), _) => {
                self.fitting_branch(branches, value)?.ok_or_else(|| unions.mismatch(of, value))?
            }
            (kind, _) => self.scalar(kind, value).ok_or_else(|| unions.mismatch(of, value))?,
        }
        Ok(())
    }

    /// Checks that there is room for the text of a part, before the output grows.
    fn admit(&mut self, text: &str) -> Result<(), String> {
        if self.out.len() - self.start + text.len() > WRITTEN_BYTES_MAX {
            // The budget is used up, so that no other branch of a union is tried instead.
            return self.budget.spend(usize::MAX).map_err(|_| too_long(WRITTEN_BYTES_MAX));
        }
        self.budget.spend(text.len())
    }

    fn record(&mut self, fields: &[Field], value: &Value, unions: Unions) -> Result<(), String> {
        let unknown = LazyCell::new(|| (unions == Unions::Named).then(|| unknown(fields, value)).flatten());
        for field @ Field { name, of, default, .. } in fields {
            self.budget.spend(names(field).map(|name| LOOKUP_BYTES + name.len()).sum())?;
            let written = match (names(field).find_map(|name| value.get(name)), default) {
                (Some(given), _) => self.value(*of, given, unions),
                (None, Some(default)) => match *unknown {
                    Some(unknown) => return Err(format!("Unknown field: {unknown}. Is it meant to be {name}?")),
                    None => self.value(*of, default, Unions::Plain),
                },
                (None, None) => return Err(format!("Expected field name not found: {name:.100}")),
            };
            written.map_err(|error| format!("{name:.100}: {error}"))?;
        }
        Ok(())
    }

    fn named_branch(&mut self, branches: &[TypeId], value: &Value) -> Result<(), String> {
        let schema = self.schema;
        let named = value.as_object().filter(|object| object.len() == 1).and_then(|object| object.iter().next());
        let plain = (if value.is_null() { "null" } else { "" }, value);
        let (name, inner) = named.map_or(plain, |(name, inner)| (name.as_str(), inner));
        let parts = name.rsplit_once('.').unwrap_or(("", name));
        let has_name =
            |of: &Type| of.name.as_ref().map_or(of.kind.word() == name, |own| (&*own.space, &*own.simple) == parts);
        let Some(branch) = self.select(branches, name, |branch| has_name(&schema[*branch]))? else {
            let names: Vec<String> = branches.iter().take(100).map(|branch| schema[*branch].full_name()).collect();
            let names = names.join(", ");
            return Err(format!(
                "Expected a union as {{\"TYPE\": value}}, with one of {names}. Got {:.200}",
                value.to_string()
            ));
        };
        self.value(*branch, inner, Unions::Named)
    }

    /// Returns None if the value fits no branch.
    fn fitting_branch(&mut self, branches: &[TypeId], value: &Value) -> Result<Option<()>, String> {
        let start = self.out.len();
        for (at, branch) in branches.iter().enumerate() {
            write_long(at as i64, self.out);
            let Err(error) = self.value(*branch, value, Unions::Plain) else { return Ok(Some(())) };
            self.budget.spend(error.len())?;
            self.out.truncate(start);
        }
        Ok(None)
    }

    /// Writes the position of the symbol or the branch with this name, and returns it.
    fn select<'t, T>(&mut self, all: &'t [T], name: &str, is_it: impl Fn(&T) -> bool) -> Result<Option<&'t T>, String> {
        let at = all.iter().position(is_it);
        self.budget.spend(at.unwrap_or(all.len()) * (COMPARISON_BYTES + name.len() / 16))?;
        Ok(at.inspect(|at| write_long(*at as i64, self.out)).map(|at| &all[at]))
    }

    fn scalar(&mut self, kind: &Kind, value: &Value) -> Option<()> {
        match kind {
            Kind::Null => value.as_null()?,
            Kind::Boolean => self.out.push(value.as_bool()?.into()),
            Kind::Int => write_long(i32::try_from(whole(value)?).ok()?.into(), self.out),
            Kind::Long => write_long(whole(value)?, self.out),
            Kind::Float => self.out.extend((real(value)? as f32).to_le_bytes()),
            Kind::Double => self.out.extend(real(value)?.to_le_bytes()),
            Kind::Bytes => write_bytes(&bytes(value)?, self.out),
            Kind::String => write_bytes(value.as_str()?.as_bytes(), self.out),
            Kind::Fixed(size) => self.out.extend(bytes(value).filter(|bytes| bytes.len() == *size)?),
            Kind::Enum { .. } | Kind::Record { .. } | Kind::Array(_) | Kind::Map(_) | Kind::Union(_) => return None,
        }
        Some(())
    }

    fn block(&mut self, count: usize) {
        if count > 0 {
            write_long(count as i64, self.out);
        }
    }
}

impl Unions {
    fn mismatch(self, of: &Type, value: &Value) -> String {
        match self {
            Unions::Named => format!("Expected {}. Got {:.200}", of.full_name(), value.to_string()),
            // A default is tried with many branches, so this text must be cheap.
            Unions::Plain => format!("the default in the schema is no {}", of.kind.word()),
        }
    }
}

/// Returns the names under which a value may have a field.
fn names(field: &Field) -> impl Iterator<Item = &String> {
    [&field.name].into_iter().chain(&field.aliases)
}

/// Returns a name in `value` that is none of the fields. Where a field is missing too, that name is probably misspelled.
fn unknown<'v>(fields: &[Field], value: &'v Value) -> Option<&'v String> {
    let known: BTreeSet<&String> = fields.iter().flat_map(names).collect_tree();
    value.as_object()?.keys().find(|name| !known.contains(name))
}

/// Reads a string in which each character stands for one byte.
fn bytes(value: &Value) -> Option<Vec<u8>> {
    value.as_str()?.chars().map(|char| u8::try_from(char).ok()).collect()
}

/// Reads a number without a fraction, however it is spelled: `2`, `2.0` or `2e0`.
fn whole(value: &Value) -> Option<i64> {
    let is_whole = |number: &f64| number.fract() == 0.0 && number.abs() < i64::MAX as f64;
    value.as_i64().or_else(|| value.as_f64().filter(is_whole).map(|number| number as i64))
}

fn real(value: &Value) -> Option<f64> {
    value.as_f64().or_else(|| value.as_str()?.parse().ok().filter(|number: &f64| !number.is_finite()))
}
