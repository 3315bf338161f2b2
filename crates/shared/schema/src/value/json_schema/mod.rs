//! Checks a value against a JSON Schema and writes it, as Confluent's REST Proxy does.
//!
//! The check is our own because it counts its steps. `jsonschema` and `boon` have no such limit, so a long `allOf`
//! for each item of a long array holds a thread as long as the two are large. Their patterns are not Java's either.

mod assertions;
mod containers;
mod formats;
#[cfg(test)]
mod tests;
mod validator;

use super::budget::WRITTEN_BYTES_MAX;
use super::json_text;
use crate::json::{JsonSchema, address, pointer_to};
use ottla_host::CollectTree;
use serde::ser::{Serialize, Serializer};
use serde_json::Value;
use std::collections::BTreeMap;
use validator::{Stop, Validator};

/// The most work on one value. A step is about the work for one keyword, or for one character in a pattern.
const STEPS_MAX: usize = 40_000_000;
/// The most bytes of a keyword's value in an error.
const EXCERPT_BYTES_MAX: usize = 200;

/// The default for each missing property, by the address of the object and the name.
type Defaults<'a> = BTreeMap<(usize, &'a str), &'a Value>;

/// A value with the defaults for its missing properties.
#[derive(Clone, Copy)]
struct Completed<'a> {
    value: &'a Value,
    defaults: &'a Defaults<'a>,
}

/// Appends a valid value. The error names the first violation.
pub(super) fn write(schema: &JsonSchema, value: &Value, out: &mut Vec<u8>) -> Result<(), String> {
    write_within(STEPS_MAX, schema, value, out)
}

fn write_within(steps: usize, schema: &JsonSchema, value: &Value, out: &mut Vec<u8>) -> Result<(), String> {
    let mut validator = Validator::new(schema, steps);
    let checked = validator.check(schema.root(), value);
    schema.patterns.trim();
    checked.map_err(|stop| explain(stop, value))?;
    // The first default for a property counts.
    let defaults = validator.defaults.into_iter().rev().map(|one| ((one.object, one.name), one.value)).collect_tree();
    json_text::append(&Completed { value, defaults: &defaults }, WRITTEN_BYTES_MAX, out)
}

fn explain(stop: Stop<'_>, root: &Value) -> String {
    match stop {
        Stop::Violation { value, keyword, rule } => {
            let pointer = pointer_to(root, value).unwrap_or_default();
            let rule = rule.to_string();
            match keyword {
                "" => format!("#{pointer}: the schema permits no value here"),
                _ => format!(
                    "#{pointer}: the value violates {keyword}: {}",
                    &rule[..rule.floor_char_boundary(EXCERPT_BYTES_MAX)]
                ),
            }
        }
        Stop::OutOfSteps => format!(
            "the check against the schema needs more than {STEPS_MAX} steps; simplify its patterns and alternatives"
        ),
        Stop::Unusable(why) => why,
    }
}

impl Serialize for Completed<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let completed = |value| Completed { value, ..*self };
        match self.value {
            Value::Array(items) => serializer.collect_seq(items.iter().map(completed)),
            Value::Object(members) => {
                let object = address(self.value);
                let added =
                    self.defaults.range((object, "")..(object + 1, "")).map(|((_, name), value)| (*name, *value));
                let all = members.iter().map(|(name, value)| (name.as_str(), value)).chain(added);
                serializer.collect_map(all.map(|(name, value)| (name, completed(value))))
            }
            plain => plain.serialize(serializer),
        }
    }
}
