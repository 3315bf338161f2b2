//! `schema.compatibility`: which values join a file of another schema, and how they are converted.

use ottla_connector::convert::FIELD_ALIASES;
use ottla_connector::data::{Field, Type};
use ottla_connector::{Schema, Value};

/// Each number can become one of those behind it.
const NUMBERS: [Type; 6] = [Type::Int8, Type::Int16, Type::Int32, Type::Int64, Type::Float32, Type::Float64];
/// The start of the parameters that only describe a schema.
const DESCRIPTIONS: [&str; 5] = [
    FIELD_ALIASES,
    "io.confluent.connect.avro.record.doc",
    "io.confluent.connect.avro.field.doc.",
    "io.confluent.connect.avro.enum.doc.",
    "io.confluent.connect.avro.field.default",
];
const ENUM: &str = "io.confluent.connect.avro.Enum";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Compatibility {
    None,
    /// Older versions are converted. `FULL` is the same.
    Backward,
    /// Newer versions are converted.
    Forward,
}

/// Whether a conversion may drop fields that the file lacks.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Loss {
    Allowed,
    Forbidden,
}

impl Compatibility {
    pub(super) fn named(name: &str) -> Compatibility {
        match name.to_uppercase().as_str() {
            "BACKWARD" | "FULL" => Compatibility::Backward,
            "FORWARD" => Compatibility::Forward,
            _ => Compatibility::None,
        }
    }

    /// Returns whether values of a schema are converted for a file of another one.
    pub(super) fn converts(self, own: &Schema, file: &Schema) -> bool {
        match (self, own.version.zip(file.version).filter(|(own, file)| own != file)) {
            (Compatibility::None, _) => false,
            (Compatibility::Backward, Some((older, newer))) | (Compatibility::Forward, Some((newer, older))) => {
                older < newer && fits(own, file, Loss::Allowed)
            }
            // Nothing tells which schema is the newer one, so no field is given up.
            (Compatibility::Backward | Compatibility::Forward, None) => fits(own, file, Loss::Forbidden),
        }
    }

    /// Returns whether a value that does not join a file closes it, because a file of its schema would take both kinds.
    /// Otherwise both files stay open, since producers of two versions would cause a cut at each record.
    pub(super) fn supersedes(self, own: Option<&Schema>, file: Option<&Schema>) -> bool {
        self == Compatibility::None || own.zip(file).is_some_and(|(own, file)| own != file && self.converts(file, own))
    }
}

fn fits(own: &Schema, file: &Schema, loss: Loss) -> bool {
    let may_be_absent = |schema: &Schema| schema.is_optional || schema.default != Value::Null;
    let rank = |schema: &Schema| NUMBERS.iter().position(|kind| *kind == schema.kind);
    if own.name != file.name || !has_parameters(own, file) || (own.is_optional && !may_be_absent(file)) {
        return false;
    }
    match (&own.kind, &file.kind) {
        (Type::Struct(owns), Type::Struct(fields)) => {
            let is_filled = |field: &Field| match position(owns, field) {
                Some(at) => fits(&owns[at].schema, &field.schema, loss),
                None => may_be_absent(&field.schema),
            };
            fields.iter().all(is_filled)
                && (loss == Loss::Allowed || owns.iter().all(|own| position(fields, own).is_some()))
        }
        (Type::Array(own), Type::Array(items)) => fits(own, items, loss),
        (Type::Map(own_keys, own), Type::Map(keys, items)) => fits(own_keys, keys, loss) && fits(own, items, loss),
        (one, other) => one == other || rank(own).zip(rank(file)).is_some_and(|(narrow, wide)| narrow < wide),
    }
}

/// An enum of the file may have more symbols.
fn has_parameters(own: &Schema, file: &Schema) -> bool {
    let has_all = |all: &Schema, of: &Schema| {
        let is_description = |name: &str| DESCRIPTIONS.iter().any(|start| name.starts_with(start));
        of.parameters.iter().all(|parameter| is_description(&parameter.0) || all.parameters.contains(parameter))
    };
    has_all(file, own) && (own.parameters.iter().any(|(name, _)| name == ENUM) || has_all(own, file))
}

fn position(fields: &[Field], wanted: &Field) -> Option<usize> {
    fields.iter().position(|field| field.name == wanted.name)
}

/// Converts a value for which [`Compatibility::converts`] holds.
pub(super) fn project(value: &Value, own: &Schema, file: &Schema) -> Value {
    let value = if *value == Value::Null && !(own.is_optional && file.is_optional) { &own.default } else { value };
    match (value, &own.kind, &file.kind) {
        (Value::Null, ..) if !file.is_optional => file.default.clone(),
        (Value::Struct(values), Type::Struct(owns), Type::Struct(fields)) => {
            let convert = |field: &Field| match position(owns, field).and_then(|at| Some((values.get(at)?, &owns[at])))
            {
                Some((value, own)) => project(value, &own.schema, &field.schema),
                None => field.schema.default.clone(),
            };
            Value::Struct(fields.iter().map(convert).collect())
        }
        (Value::Array(values), Type::Array(own), Type::Array(items)) => {
            Value::Array(values.iter().map(|value| project(value, own, items)).collect())
        }
        (Value::Map(entries), Type::Map(own_keys, own), Type::Map(keys, items)) => Value::Map(
            entries.iter().map(|(key, value)| (project(key, own_keys, keys), project(value, own, items))).collect(),
        ),
        (Value::Float32(number), _, Type::Float64) => Value::Float64((*number).into()),
        (_, one, other) => match (value.as_i64().filter(|_| one != other), other) {
            (Some(number), Type::Int16) => Value::Int16(number as i16),
            (Some(number), Type::Int32) => Value::Int32(number as i32),
            (Some(number), Type::Int64) => Value::Int64(number),
            (Some(number), Type::Float32) => Value::Float32(number as f32),
            (Some(number), Type::Float64) => Value::Float64(number as f64),
            _ => value.clone(),
        },
    }
}
