//! Validates a value against a JSON Schema. `format` and the `unevaluated` keywords are not checked.

use super::budget::Budget;
use crate::json::{JsonSchema, Subschema};
use regex_lite::Regex;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The keyword that a value violates, behind the path to that value. None if the value is valid.
type Violation = Option<String>;
/// The error means that the schema cannot be applied, which `not` and `anyOf` must not hide.
type Checked = Result<Violation, String>;

#[derive(Default)]
struct Validator<'a> {
    budget: Budget,
    patterns: BTreeMap<&'a str, Regex>,
}

/// Returns an error that names the first violation.
pub(super) fn validate(schema: &JsonSchema, value: &Value) -> Result<(), String> {
    Validator::default().check(schema.root(), value)?.map_or(Ok(()), |violation| Err(format!("#{violation}")))
}

impl<'a> Validator<'a> {
    fn check(&mut self, schema: Subschema<'a>, value: &Value) -> Checked {
        let schema = schema.resolved();
        let Some(keywords) = schema.json.as_object() else {
            return Ok((*schema.json == false).then(|| ": the schema permits no value here".to_owned()));
        };
        self.budget.enter()?;
        let mut violation = None;
        for (keyword, rule) in keywords {
            if !(holds(keyword, rule, schema.json, value)
                && self.combines(keyword, schema.inner(rule), schema, value)?)
            {
                violation = Some(format!(": the value violates {keyword}: {rule}"));
                break;
            }
        }
        let violation = match value {
            _ if violation.is_some() => violation,
            Value::Array(items) => self.items(schema, items)?,
            Value::Object(entries) => self.properties(schema, entries)?,
            _ => None,
        };
        self.budget.leave();
        Ok(violation)
    }

    fn fits(&mut self, schema: Subschema<'a>, value: &Value) -> Result<bool, String> {
        Ok(self.check(schema, value)?.is_none())
    }

    /// Returns whether a keyword holds that needs other schemas or a pattern.
    fn combines(
        &mut self,
        keyword: &str,
        rule: Subschema<'a>,
        schema: Subschema<'a>,
        value: &Value,
    ) -> Result<bool, String> {
        let branches = rule.json.as_array().map_or(&[][..], Vec::as_slice);
        Ok(match (keyword, value) {
            ("allOf", _) => self.count(rule, branches, value)? == branches.len(),
            ("anyOf", _) => self.count(rule, branches, value)? > 0,
            ("oneOf", _) => self.count(rule, branches, value)? == 1,
            ("not", _) => !self.fits(rule, value)?,
            ("if", _) => {
                let branch = if self.fits(rule, value)? { "then" } else { "else" };
                self.fits(schema.inner(&schema.json[branch]), value)?
            }
            ("pattern", Value::String(text)) => self.matches(rule.json.as_str().unwrap_or_default(), text)?,
            ("contains", Value::Array(items)) => {
                let count = items
                    .iter()
                    .try_fold(0, |count, item| self.fits(rule, item).map(|fits| count + u64::from(fits)))?;
                count >= schema.json["minContains"].as_u64().unwrap_or(1)
                    && count <= schema.json["maxContains"].as_u64().unwrap_or(count)
            }
            ("propertyNames", Value::Object(entries)) => entries
                .keys()
                .try_fold(true, |all, name| self.fits(rule, &name.as_str().into()).map(|fits| all && fits))?,
            ("dependencies" | "dependentRequired" | "dependentSchemas", Value::Object(entries)) => {
                let mut present =
                    rule.json.as_object().into_iter().flatten().filter(|(name, _)| entries.contains_key(*name));
                present.try_fold(true, |all, (_, needs)| {
                    self.fits(rule.inner(needs), value).map(|fits| all && fits && has_all(needs, entries))
                })?
            }
            _ => true,
        })
    }

    fn count(&mut self, schema: Subschema<'a>, branches: &'a [Value], value: &Value) -> Result<usize, String> {
        branches
            .iter()
            .try_fold(0, |count, branch| self.fits(schema.inner(branch), value).map(|fits| count + usize::from(fits)))
    }

    fn items(&mut self, schema: Subschema<'a>, items: &[Value]) -> Checked {
        let json = schema.json;
        let (first, others) = match json["items"].as_array() {
            Some(first) => (Some(first), &json["additionalItems"]),
            None => (json["prefixItems"].as_array(), &json["items"]),
        };
        for (at, item) in items.iter().enumerate() {
            let rule = first.and_then(|first| first.get(at)).unwrap_or(others);
            if let Some(violation) = self.check(schema.inner(rule), item)? {
                return Ok(Some(format!("/{at}{violation}")));
            }
        }
        Ok(None)
    }

    fn properties(&mut self, schema: Subschema<'a>, entries: &Map<String, Value>) -> Checked {
        for (name, value) in entries {
            let mut rules = Vec::from_iter(schema.json["properties"].get(name));
            for (pattern, rule) in schema.json["patternProperties"].as_object().into_iter().flatten() {
                rules.extend(self.matches(pattern, name)?.then_some(rule));
            }
            if rules.is_empty() {
                rules.push(&schema.json["additionalProperties"]);
            }
            for rule in rules {
                if let Some(violation) = self.check(schema.inner(rule), value)? {
                    return Ok(Some(format!("/{name}{violation}")));
                }
            }
        }
        Ok(None)
    }

    fn matches(&mut self, pattern: &'a str, text: &str) -> Result<bool, String> {
        self.budget.spend(text.len() + pattern.len())?;
        if !self.patterns.contains_key(pattern) {
            let compiled =
                Regex::new(pattern).map_err(|error| format!("the pattern {pattern} cannot be used: {error}"))?;
            self.patterns.insert(pattern, compiled);
        }
        Ok(self.patterns[pattern].is_match(text))
    }
}

/// Returns whether a keyword holds that needs no other schema.
fn holds(keyword: &str, rule: &Value, schema: &Value, value: &Value) -> bool {
    let size = match (keyword.get(3..), value) {
        (Some("Length"), Value::String(text)) => Some(text.chars().count()),
        (Some("Items"), Value::Array(items)) => Some(items.len()),
        (Some("Properties"), Value::Object(entries)) => Some(entries.len()),
        _ => None,
    };
    if let Some((size, bound)) = size.map(|size| size as u64).zip(rule.as_u64()) {
        return if keyword.starts_with("min") { size >= bound } else { size <= bound };
    }
    match (keyword, value) {
        ("type", _) => {
            rule.as_array().map_or_else(|| is_of(rule, value), |types| types.iter().any(|one| is_of(one, value)))
        }
        ("enum", _) => rule.as_array().is_none_or(|values| values.iter().any(|one| is_equal(one, value))),
        ("const", _) => is_equal(rule, value),
        ("required", Value::Object(entries)) => has_all(rule, entries),
        ("uniqueItems", Value::Array(items)) if *rule == true => {
            let mut seen = BTreeMap::new();
            items.iter().all(|item| seen.insert(canonical(item), ()).is_none())
        }
        _ => value.as_f64().zip(rule.as_f64()).is_none_or(|(number, bound)| is_within(keyword, number, bound, schema)),
    }
}

fn is_within(keyword: &str, number: f64, bound: f64, schema: &Value) -> bool {
    match keyword {
        // In draft 4, the exclusive keywords are flags.
        "minimum" => number > bound || (number == bound && schema["exclusiveMinimum"] != true),
        "maximum" => number < bound || (number == bound && schema["exclusiveMaximum"] != true),
        "exclusiveMinimum" => number > bound,
        "exclusiveMaximum" => number < bound,
        "multipleOf" => {
            let times = number / bound;
            (times - times.round()).abs() <= 4.0 * f64::EPSILON * times.abs()
        }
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

fn has_all(names: &Value, entries: &Map<String, Value>) -> bool {
    names.as_array().into_iter().flatten().filter_map(Value::as_str).all(|name| entries.contains_key(name))
}

fn is_equal(left: &Value, right: &Value) -> bool {
    left == right || ((left.is_f64() || right.is_f64()) && left.as_f64() == right.as_f64())
}

/// Returns the same text for objects that differ only in the order of their properties.
fn canonical(value: &Value) -> String {
    let mut sorted = value.clone();
    sorted.sort_all_objects();
    sorted.to_string()
}
