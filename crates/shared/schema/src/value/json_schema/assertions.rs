//! The keywords that need no other schema.

use super::formats;
use super::validator::{Checked, Validator};
use crate::json::{Draft, Subschema, is_multiple, order, spelling};
use serde_json::{Number, Value};
use std::cmp::Ordering::{Equal, Greater, Less};
use std::collections::HashSet;

/// What a division of decimal digits counts as.
const DIVISION_STEPS: usize = 24;
/// What keeping an item for `uniqueItems` counts as. It bounds their memory.
const UNIQUE_STEPS: usize = 24;

impl<'a> Validator<'a> {
    /// Returns whether a keyword holds. An unknown keyword does, and so does one for another type.
    pub(super) fn asserts(
        &mut self,
        schema: Subschema<'a>,
        keyword: &str,
        rule: &Value,
        value: &Value,
    ) -> Checked<'a, bool> {
        Ok(match (keyword, rule, value) {
            ("type", Value::Array(types), _) => {
                self.spend(types.len())?;
                types.iter().any(|one| is_of(one, value))
            }
            ("type", ..) => is_of(rule, value),
            ("enum", ..) => {
                let own = self.spell(value)?;
                schema.spellings(rule).is_none_or(|all| all.contains(&own))
            }
            ("const", Value::String(text), _) => {
                self.spend(text.len() / 64)?;
                rule == value
            }
            ("const", ..) => self.spell(rule)? == self.spell(value)?,
            ("required", ..) => self.has_all(rule, value)?,
            ("uniqueItems", Value::Bool(true), Value::Array(items)) => self.are_unique(items)?,
            ("pattern", Value::String(pattern), Value::String(text)) => self.finds(pattern, text)?,
            ("format", Value::String(format), Value::String(text)) if schema.draft() < Draft::Modern => {
                self.spend(formats::steps(format, text))?;
                formats::has_format(text, format, schema.draft())
            }
            ("multipleOf", Value::Number(of), Value::Number(number)) => {
                self.spend(DIVISION_STEPS)?;
                is_multiple(number, of)
            }
            ("minLength" | "maxLength", _, Value::String(text)) => {
                self.spend(text.len() / 64)?;
                has_size(keyword, rule, text.chars().count())
            }
            ("minItems" | "maxItems", _, Value::Array(items)) => has_size(keyword, rule, items.len()),
            ("minProperties" | "maxProperties", _, Value::Object(members)) => has_size(keyword, rule, members.len()),
            (_, Value::Number(bound), Value::Number(number)) => is_within(keyword, number, bound, schema.json),
            _ => true,
        })
    }

    fn are_unique(&mut self, items: &[Value]) -> Checked<'a, bool> {
        let mut seen = HashSet::new();
        for item in items {
            self.spend(UNIQUE_STEPS)?;
            if !seen.insert(self.spell(item)?) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn spell(&mut self, value: &Value) -> Checked<'a, String> {
        let text = spelling(value);
        self.spend(4 + if value.is_string() { text.len() / 16 } else { text.len() })?;
        Ok(text)
    }
}

fn has_size(keyword: &str, bound: &Value, size: usize) -> bool {
    bound
        .as_f64()
        .is_none_or(|bound| if keyword.starts_with("min") { size as f64 >= bound } else { size as f64 <= bound })
}

fn is_within(keyword: &str, number: &Number, bound: &Number, schema: &Value) -> bool {
    match (keyword, order(number, bound)) {
        // In draft 4, the exclusive keywords are flags.
        ("minimum", Some(Equal)) => schema["exclusiveMinimum"] != true,
        ("maximum", Some(Equal)) => schema["exclusiveMaximum"] != true,
        ("minimum" | "exclusiveMinimum", order) => order == Some(Greater),
        ("maximum" | "exclusiveMaximum", order) => order == Some(Less),
        _ => true,
    }
}

fn is_of(name: &Value, value: &Value) -> bool {
    match value {
        Value::Null => name == "null",
        Value::Bool(_) => name == "boolean",
        Value::Number(number) => {
            name == "number" || (name == "integer" && number.as_f64().is_some_and(|real| real.fract() == 0.0))
        }
        Value::String(_) => name == "string",
        Value::Array(_) => name == "array",
        Value::Object(_) => name == "object",
    }
}
