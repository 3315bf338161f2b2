//! Turns typed JSON into Avro's JSON encoding, in which a union names its branch and a character stands for a byte.

use super::misfit::{FLOAT_MAX, Misfit, listed, real};
use crate::value::logical::{Clock, Decimal, is_uuid, uuid_bytes};
use crate::value::{Tree, json};
use base64::prelude::{BASE64_STANDARD, Engine};
use ottla_host::CollectTree;
use ottla_schema::avro::{AvroSchema, Field, Kind, Type, TypeId};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Write};

/// Unions inside of unions can be tried in exponentially many ways.
const STEPS_MAX: usize = 1 << 20;
const BYTES_PER_STEP: usize = 64;

struct Encoder<'s> {
    schema: &'s AvroSchema,
    steps: usize,
    /// The branches that the record had, by their paths.
    named: &'s BTreeMap<String, String>,
    takes_first: bool,
    /// The path of the present part. It stays empty if no branch is named.
    path: String,
    /// The paths of `named` that were reached.
    reached: BTreeSet<&'s str>,
    /// Whether several branches fit a part for which none is named.
    has_guessed: bool,
}

pub(super) fn encoded(
    schema: &AvroSchema,
    tree: &Tree,
    named: &BTreeMap<String, String>,
    takes_first: bool,
) -> Result<Value, Misfit> {
    let reached = BTreeSet::new();
    let mut encoder =
        Encoder { schema, steps: 0, named, takes_first, path: String::new(), reached, has_guessed: false };
    let value = encoder.value(schema.root(), tree);
    if encoder.steps > STEPS_MAX {
        return Err(too_costly());
    }
    // An edit has moved the parts, so the names may belong to those that were guessed.
    match named.keys().find(|path| encoder.has_guessed && !encoder.reached.contains(path.as_str())) {
        Some(path) if value.is_ok() => Err(Misfit::new(format!(
            "no longer has {path:.100}, whose branch its type names; correct the branches there"
        ))),
        Some(_) | None => value,
    }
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
                let count = items.len();
                let item = |(at, item)| {
                    self.part(format_args!("[{at}/{count}]"), *of, item).map_err(|misfit| misfit.in_item(at))
                };
                items.iter().enumerate().map(item).collect()
            }
            (Kind::Map(of), Tree::Object(entries)) => {
                let mut map = Map::new();
                for (key, item) in entries {
                    let item = self.part(format_args!(".{key}"), *of, item);
                    map.insert(key.clone(), item.map_err(|misfit| misfit.in_field(key))?);
                }
                Ok(map.into())
            }
            _ => scalar(of, tree).ok_or_else(|| Misfit::expected(&expectation(of), tree)),
        }
    }

    fn part(&mut self, step: fmt::Arguments<'_>, id: TypeId, tree: &Tree) -> Result<Value, Misfit> {
        let outer = self.path.len();
        if !self.named.is_empty() {
            let _ = self.path.write_fmt(step);
        }
        let value = self.value(id, tree);
        self.path.truncate(outer);
        value
    }

    fn record(&mut self, fields: &[Field], members: &[(String, Tree)]) -> Result<Value, Misfit> {
        let types: BTreeMap<&str, TypeId> = fields.iter().map(|field| (field.name.as_str(), field.of)).collect_tree();
        let mut record = Map::new();
        for (name, member) in members {
            let unknown = || Misfit::unknown(name, fields.iter().map(|field| field.name.as_str()));
            let of = *types.get(name.as_str()).ok_or_else(unknown)?;
            let member = self.part(format_args!(".{name}"), of, member);
            record.insert(name.clone(), member.map_err(|misfit| misfit.in_field(name))?);
        }
        match fields.iter().find(|field| field.default.is_none() && !record.contains_key(&field.name)) {
            Some(field) => Err(Misfit::new("is missing, and the schema has no default for it").in_field(&field.name)),
            None => Ok(record.into()),
        }
    }

    /// Takes the branch that the record had, or else the first that fits. A value may also name its branch: `{"long": 1}`.
    fn union(&mut self, branches: &[TypeId], tree: &Tree) -> Result<Value, Misfit> {
        let schema = self.schema;
        let find = |name: &str| branches.iter().copied().find(|branch| schema[*branch].full_name() == name);
        let tagged = if let Some([(name, inner)]) = tree.as_object() { find(name).zip(Some(inner)) } else { None };
        if let Some((path, name)) = self.named.get_key_value(&self.path) {
            self.reached.insert(path);
            let lacking = || Misfit::new(format!("was a {name:.100}, which the schema does not have there"));
            let written = find(name).ok_or_else(lacking).and_then(|branch| self.branch(branch, tree));
            // An edit may change the type of a plain value. A wrong field must not make a record another one.
            if written.is_ok() || tree.as_object().is_some() && tagged.is_none() {
                return written;
            }
        }
        let mut fitting = Vec::new();
        let mut misfits = Vec::new();
        let mut order = branches.to_vec();
        order.sort_by_key(|branch| reluctance(&schema[*branch]));
        for branch in order {
            match self.branch(branch, tree) {
                Ok(value) => fitting.push((&schema[branch], value)),
                Err(misfit) => misfits.push(misfit),
            }
            let may_have_rival = !self.named.is_empty() || !self.takes_first && tree.as_object().is_some();
            if !fitting.is_empty() && !may_have_rival {
                break;
            }
        }
        self.has_guessed |= fitting.len() > 1;
        refuse_rivals(fitting.iter().map(|(of, _)| *of), tree)?;
        if let Some((_, value)) = fitting.into_iter().next() {
            return Ok(value);
        }
        match tagged.map(|(branch, inner)| self.branch(branch, inner)) {
            Some(Ok(value)) => return Ok(value),
            failed => misfits.extend(failed.and_then(Result::err)),
        }
        let choices = || branches.iter().take(8).map(|it| expectation(&schema[*it])).collect::<Vec<_>>().join(", or ");
        let deepest = misfits.into_iter().rev().filter(|it| !it.path.is_empty()).max_by_key(|it| it.path.len());
        Err(deepest.unwrap_or_else(|| Misfit::expected(&choices(), tree)))
    }

    fn branch(&mut self, branch: TypeId, tree: &Tree) -> Result<Value, Misfit> {
        let value = self.value(branch, tree)?;
        Ok(if value.is_null() { value } else { Value::from_iter([(self.schema[branch].full_name(), value)]) })
    }
}

/// Fails if several records fit an object, unless only the first has just its fields.
fn refuse_rivals<'t>(fitting: impl Iterator<Item = &'t Type>, tree: &Tree) -> Result<(), Misfit> {
    let members = tree.as_object().map_or(0, <[_]>::len);
    let is_exact = |of: &Type| matches!(&of.kind, Kind::Record { fields, .. } if fields.len() == members);
    let records: Vec<&Type> = fitting.filter(|of| matches!(of.kind, Kind::Record { .. })).collect();
    let [first, others @ ..] = &records[..] else { return Ok(()) };
    if others.is_empty() || is_exact(first) && !others.iter().any(|of| is_exact(of)) {
        return Ok(());
    }
    let names: Vec<String> = records.iter().map(|of| of.full_name()).collect();
    let advice = format!("name one, as in {{\"{:.100}\": {{…}}}}", names[0]);
    Err(Misfit::new(format!("fits the types {}; {advice}", listed(names.iter().map(String::as_str)))))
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
