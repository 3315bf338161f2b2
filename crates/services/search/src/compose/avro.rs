//! Turns typed JSON into Avro's JSON encoding, in which a union names its branch and a character stands for a byte.

use super::misfit::{FLOAT_MAX, Misfit, listed, real};
use crate::value::logical::{Clock, Decimal, is_uuid, uuid_bytes};
use crate::value::{Tree, json};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_host::CollectTree;
use ottla_schema::avro::{AvroSchema, Field, Kind, Type, TypeId};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// Unions inside of unions can be tried in exponentially many ways.
const STEPS_MAX: usize = 1 << 20;
const BYTES_PER_STEP: usize = 64;

struct Encoder<'s> {
    schema: &'s AvroSchema,
    steps: usize,
}

pub(super) fn encoded(schema: &AvroSchema, tree: &Tree) -> Result<Value, Misfit> {
    let mut encoder = Encoder { schema, steps: 0 };
    let value = encoder.value(schema.root(), tree);
    if encoder.steps > STEPS_MAX { Err(too_costly()) } else { value }
}

fn too_costly() -> Misfit {
    Misfit::new("has too many parts to be checked against the schema")
}

impl Encoder<'_> {
    fn value(&mut self, id: TypeId, tree: &Tree) -> Result<Value, Misfit> {
        let of = &self.schema[id];
        self.steps += 1 + work(of, tree);
        match (&of.kind, tree) {
            _ if self.steps > STEPS_MAX => Err(too_costly()),
            (Kind::Union(branches), _) => self.union(branches, tree),
            (Kind::Record { fields, .. }, Tree::Object(members)) => self.record(fields, members),
            (Kind::Array(of), Tree::List(items)) => {
                let item = |(at, item)| self.value(*of, item).map_err(|misfit| misfit.in_item(at));
                items.iter().enumerate().map(item).collect()
            }
            (Kind::Map(of), Tree::Object(entries)) => {
                let mut map = Map::new();
                for (key, item) in entries {
                    map.insert(key.clone(), self.value(*of, item).map_err(|misfit| misfit.in_field(key))?);
                }
                Ok(map.into())
            }
            _ => scalar(of, tree).ok_or_else(|| Misfit::expected(&expectation(of), tree)),
        }
    }

    fn record(&mut self, fields: &[Field], members: &[(String, Tree)]) -> Result<Value, Misfit> {
        let types: BTreeMap<&str, TypeId> = fields.iter().map(|field| (field.name.as_str(), field.of)).collect_tree();
        let mut record = Map::new();
        for (name, member) in members {
            let unknown = || Misfit::unknown(name, fields.iter().map(|field| field.name.as_str()));
            let of = *types.get(name.as_str()).ok_or_else(unknown)?;
            record.insert(name.clone(), self.value(of, member).map_err(|misfit| misfit.in_field(name))?);
        }
        match fields.iter().find(|field| field.default.is_none() && !record.contains_key(&field.name)) {
            Some(field) => Err(Misfit::new("is missing, and the schema has no default for it").in_field(&field.name)),
            None => Ok(record.into()),
        }
    }

    /// Takes the first branch that fits. A value may also name its branch: `{"long": 1}`.
    fn union(&mut self, branches: &[TypeId], tree: &Tree) -> Result<Value, Misfit> {
        let schema = self.schema;
        let mut tries: Vec<(TypeId, &Tree)> = branches.iter().map(|branch| (*branch, tree)).collect();
        tries.sort_by_key(|(branch, _)| reluctance(&schema[*branch]));
        if let Some([(name, inner)]) = tree.as_object() {
            tries.extend(branches.iter().find(|it| schema[**it].full_name() == *name).map(|branch| (*branch, inner)));
        }
        let mut deepest: Option<Misfit> = None;
        for (branch, tree) in tries {
            match self.value(branch, tree) {
                Ok(Value::Null) => return Ok(Value::Null),
                Ok(value) => return Ok(Value::from_iter([(schema[branch].full_name(), value)])),
                Err(misfit) if misfit.path.len() > deepest.as_ref().map_or(0, |it| it.path.len()) => {
                    deepest = Some(misfit)
                }
                Err(_) => {}
            }
        }
        let choices = || branches.iter().take(8).map(|it| expectation(&schema[*it])).collect::<Vec<_>>().join(", or ");
        Err(deepest.unwrap_or_else(|| Misfit::expected(&choices(), tree)))
    }
}

/// Returns the steps that a part takes apart from its inner parts.
fn work(of: &Type, tree: &Tree) -> usize {
    let names = tree.as_object().unwrap_or_default().iter().map(|(name, _)| 1 + name.len() / BYTES_PER_STEP);
    let bytes = tree.as_str().map_or(0, str::len) + tree.as_number().map_or(0, |number| number.size());
    let choices = match &of.kind {
        Kind::Record { fields, .. } => fields.len(),
        Kind::Enum { symbols, .. } => symbols.len() / BYTES_PER_STEP,
        Kind::Union(branches) => branches.len(),
        _ => 0,
    };
    names.sum::<usize>() + bytes / BYTES_PER_STEP + choices
}

/// A branch that would round a number, or read a text as Base64, is tried after the others.
fn reluctance(of: &Type) -> u8 {
    match of.kind {
        Kind::Float => 3,
        Kind::Double => 2,
        Kind::Bytes | Kind::Fixed(_) => 1,
        _ => 0,
    }
}

/// Returns a value that has no inner parts, or None if it does not fit.
pub(super) fn scalar(of: &Type, tree: &Tree) -> Option<Value> {
    let integer = || tree.as_number().map_or_else(|| Clock::of(of)?.units(tree.as_str()?), |number| number.whole());
    Some(match &of.kind {
        Kind::Null => (*tree == Tree::Null).then_some(Value::Null)?,
        Kind::Boolean => tree.as_bool()?.into(),
        Kind::Int => i32::try_from(integer()?).ok()?.into(),
        Kind::Long => i64::try_from(integer()?).ok()?.into(),
        Kind::Float => real(tree, FLOAT_MAX)?,
        Kind::Double => real(tree, f64::MAX)?,
        Kind::String => tree.as_str().filter(|text| !is_uuid(of) || uuid_bytes(text).is_some())?.into(),
        Kind::Enum { symbols, .. } => tree.as_str().filter(|name| symbols.iter().any(|own| own == name))?.into(),
        Kind::Bytes | Kind::Fixed(_) => binary(of, tree)?.into_iter().map(char::from).collect::<String>().into(),
        Kind::Record { .. } | Kind::Array(_) | Kind::Map(_) | Kind::Union(_) => return None,
    })
}

fn binary(of: &Type, tree: &Tree) -> Option<Vec<u8>> {
    let size = if let Kind::Fixed(size) = of.kind { Some(size) } else { None };
    let bytes = match Decimal::of(of) {
        Some(decimal) => {
            let quoted = tree.as_str().and_then(|text| json::read(text).ok());
            let bytes = decimal.bytes(quoted.as_ref().unwrap_or(tree).as_number()?)?;
            let sign = if bytes.first()? >> 7 == 0 { 0 } else { 0xff };
            let padding = size.map_or(0, |size| size.saturating_sub(bytes.len()).min(json::BYTES_MAX));
            [vec![sign; padding], bytes].concat()
        }
        None if is_uuid(of) && size == Some(16) => uuid_bytes(tree.as_str()?)?.into(),
        None => BASE64_STANDARD.decode(tree.as_str()?).ok()?,
    };
    size.is_none_or(|size| size == bytes.len()).then_some(bytes)
}

/// Returns what a person has to type for a type.
fn expectation(of: &Type) -> String {
    if let Some(clock) = Clock::of(of) {
        return clock.expectation();
    }
    match (&of.kind, Decimal::of(of)) {
        (Kind::Bytes | Kind::Fixed(_), Some(Decimal { precision, scale })) => {
            format!(
                "a decimal with at most {} digits before the point and {scale} after it",
                precision.saturating_sub(scale)
            )
        }
        (Kind::String | Kind::Fixed(16), _) if is_uuid(of) => "a UUID".to_owned(),
        (Kind::Null, _) => "null".to_owned(),
        (Kind::Boolean, _) => "true or false".to_owned(),
        (Kind::Int, _) => "a 32-bit integer".to_owned(),
        (Kind::Long, _) => "a 64-bit integer".to_owned(),
        (Kind::Float, _) => "a 32-bit float".to_owned(),
        (Kind::Double, _) => "a 64-bit float".to_owned(),
        (Kind::String, _) => "a string".to_owned(),
        (Kind::Bytes, None) => "bytes in Base64".to_owned(),
        (Kind::Fixed(size), None) => format!("{size} bytes in Base64"),
        (Kind::Enum { symbols, .. }, _) => format!("one of {}", listed(symbols.iter().map(String::as_str))),
        (Kind::Array(_), _) => "a list".to_owned(),
        (Kind::Record { .. } | Kind::Map(_) | Kind::Union(_), _) => "an object".to_owned(),
    }
}
