//! The checks of names and default values in a new Avro schema.

use super::model::{AvroSchema, Field, Kind, TypeId};
use crate::source::InvalidSchema;
use serde_json::Value;

/// The most comparisons of a value with a type. Nested unions of records could need exponentially many.
const STEPS_MAX: usize = 5_000_000;

struct Defaults<'a> {
    schema: &'a AvroSchema,
    steps: usize,
}

pub(crate) fn validate(schema: &AvroSchema) -> Result<(), InvalidSchema> {
    let mut defaults = Defaults { schema, steps: 0 };
    for of in &schema.types[schema.first_own..] {
        of.full_name().split('.').try_for_each(check_name)?;
        if let Kind::Enum { symbols, .. } = &of.kind {
            symbols.iter().try_for_each(|symbol| check_name(symbol))?;
        }
        if let Kind::Record { fields, .. } = &of.kind {
            fields.iter().try_for_each(|field| check_name(&field.name).and_then(|()| defaults.check(field)))?;
        }
    }
    Ok(())
}

fn check_name(name: &str) -> Result<(), InvalidSchema> {
    let is_word = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if is_word && name.starts_with(|first: char| !first.is_ascii_digit()) {
        return Ok(());
    }
    Err(InvalidSchema(format!("Illegal character in: \"{name}\"; use letters, digits and _, and no digit first")))
}

impl Defaults<'_> {
    fn check(&mut self, field: &Field) -> Result<(), InvalidSchema> {
        let Some(default) = field.default.as_ref().filter(|default| !self.fits(field.of, default)) else {
            return Ok(());
        };
        if self.steps > STEPS_MAX {
            return Err(InvalidSchema(format!(
                "checking the defaults takes over {STEPS_MAX} steps; make them simpler"
            )));
        }
        let default = default.to_string();
        let expected = self.schema[field.of].full_name();
        Err(InvalidSchema(format!(
            "Invalid default for field {}: {default:.200} is no value of the {expected}",
            field.name
        )))
    }

    fn fits(&mut self, of: TypeId, value: &Value) -> bool {
        self.steps += 1;
        if self.steps > STEPS_MAX {
            return false;
        }
        let schema = self.schema;
        match &schema[of].kind {
            Kind::Null => value.is_null(),
            Kind::Boolean => value.is_boolean(),
            Kind::Int => value.as_i64().is_some_and(|number| i32::try_from(number).is_ok()),
            Kind::Long => value.is_i64(),
            Kind::Float | Kind::Double => {
                value.is_number() || matches!(value.as_str(), Some("NaN" | "Infinity" | "-Infinity"))
            }
            Kind::Bytes | Kind::String | Kind::Fixed(_) | Kind::Enum { .. } => value.is_string(),
            Kind::Array(items) => value.as_array().is_some_and(|all| all.iter().all(|item| self.fits(*items, item))),
            Kind::Map(values) => value.as_object().is_some_and(|all| all.values().all(|one| self.fits(*values, one))),
            Kind::Union(branches) => branches.iter().any(|branch| self.fits(*branch, value)),
            Kind::Record { fields, .. } => {
                let fits = |field: &Field| {
                    self.steps += 1 + field.name.len() / 64;
                    value.get(&field.name).map_or(field.default.is_some(), |one| self.fits(field.of, one))
                };
                value.is_object() && fields.iter().all(fits)
            }
        }
    }
}
