//! The walk over a schema and a value: references, combinations, and the count of steps.

use crate::json::{Draft, JsonSchema, PatternError, Subschema, address};
use serde_json::Value;

/// The most schemas that apply inside each other. A reference that leads in a circle reaches it.
const DEPTH_MAX: usize = 200;
/// What a schema counts as before its first keyword.
const SCHEMA_STEPS: usize = 3;

/// Why a check has ended. Only a violation may be hidden by `not` or `anyOf`.
pub(super) enum Stop<'a> {
    /// `value` is an address. The keyword is empty for the schema `false`.
    Violation {
        value: usize,
        keyword: &'a str,
        rule: &'a Value,
    },
    OutOfSteps,
    Unusable(String),
}

pub(super) type Checked<'a, T = ()> = Result<T, Stop<'a>>;

/// A property that an object lacks, and its default.
pub(super) struct Missing<'a> {
    pub(super) object: usize,
    pub(super) name: &'a str,
    pub(super) value: &'a Value,
}

/// The state of the check of one value.
pub(super) struct Validator<'a> {
    whole: &'a JsonSchema,
    steps_left: usize,
    /// The resource of each schema on the way to the current one.
    scope: Vec<usize>,
    /// The addresses of the members of the current value that have passed a schema, if an `unevaluated` keyword needs them.
    pub(super) evaluated: Option<Vec<usize>>,
    pub(super) defaults: Vec<Missing<'a>>,
}

impl<'a> Validator<'a> {
    pub(super) fn new(whole: &'a JsonSchema, steps: usize) -> Validator<'a> {
        Validator { whole, steps_left: steps, scope: Vec::new(), evaluated: None, defaults: Vec::new() }
    }

    pub(super) fn check(&mut self, schema: Subschema<'a>, value: &Value) -> Checked<'a> {
        self.spend(SCHEMA_STEPS)?;
        if !schema.json.is_object() {
            return demand(schema.json != false, "", schema.json, value);
        }
        if self.scope.len() >= DEPTH_MAX {
            return Err(Stop::Unusable(format!(
                "the schema and the value are nested more than {DEPTH_MAX} levels deep"
            )));
        }
        self.scope.push(schema.resource);
        let checked = if schema.is_only_reference() {
            self.follow(schema, value)
        } else if let Some(rest) = unevaluated(schema, value) {
            self.check_with_rest(schema, rest, value)
        } else {
            self.keywords(schema, value)
        };
        self.scope.pop();
        checked
    }

    /// Checks an alternative. One that fails leaves no defaults and no evaluated members.
    pub(super) fn fits(&mut self, schema: Subschema<'a>, value: &Value) -> Checked<'a, bool> {
        let evaluated = self.evaluated.as_ref().map_or(0, Vec::len);
        let defaults = self.defaults.len();
        let fits = is_valid(self.check(schema, value))?;
        if !fits {
            self.evaluated.iter_mut().for_each(|all| all.truncate(evaluated));
            self.defaults.truncate(defaults);
        }
        Ok(fits)
    }

    pub(super) fn finds(&mut self, pattern: &str, text: &str) -> Checked<'a, bool> {
        self.whole.patterns.finds(pattern, text, &mut self.steps_left).map_err(|error| match error {
            PatternError::Invalid(why) => Stop::Unusable(format!("the pattern {pattern} cannot be used: {why}")),
            PatternError::OutOfSteps => Stop::OutOfSteps,
        })
    }

    pub(super) fn spend(&mut self, steps: usize) -> Checked<'a> {
        self.steps_left = self.steps_left.checked_sub(steps).ok_or(Stop::OutOfSteps)?;
        Ok(())
    }

    pub(super) fn keywords(&mut self, schema: Subschema<'a>, value: &Value) -> Checked<'a> {
        let draft = schema.draft();
        for (keyword, rule) in schema.json.as_object().into_iter().flatten() {
            self.spend(1)?;
            if draft >= first_draft(keyword) {
                let holds = self.keyword(schema, keyword, rule, value)?;
                demand(holds, keyword, rule, value)?;
            }
        }
        match value {
            Value::Array(items) => self.items(schema, items),
            Value::Object(members) => self.properties(schema, value, members),
            _ => Ok(()),
        }
    }

    /// Returns whether a keyword holds. A violation further inside is the error, because it has the better path.
    fn keyword(&mut self, schema: Subschema<'a>, keyword: &str, rule: &'a Value, value: &Value) -> Checked<'a, bool> {
        let mut branches = rule.as_array().into_iter().flatten().map(|json| schema.inner(json));
        match keyword {
            "$ref" if rule.is_string() => self.follow(schema, value)?,
            "$dynamicRef" | "$recursiveRef" => {
                self.spend((1 + self.scope.len()) * (2 + rule.as_str().map_or(0, str::len) / 16))?;
                let target = schema.dynamic_target(self.scope.iter().copied());
                self.check(target.ok_or_else(|| nowhere(rule))?, value)?;
            }
            "allOf" => branches.try_for_each(|branch| self.check(branch, value))?,
            "anyOf" => return Ok(self.count(branches, value)? > 0),
            "oneOf" => return Ok(self.count(branches, value)? == 1),
            "not" => return Ok(!self.fits(schema.inner(rule), value)?),
            "if" => {
                let branch = if self.fits(schema.inner(rule), value)? { "then" } else { "else" };
                self.check(schema.inner(&schema.json[branch]), value)?;
            }
            "contains" => return self.contains(schema, rule, value),
            "propertyNames" => return self.names(schema.inner(rule), value),
            "dependencies" | "dependentRequired" | "dependentSchemas" => return self.dependencies(schema, rule, value),
            _ => return self.asserts(schema, keyword, rule, value),
        }
        Ok(true)
    }

    fn count(&mut self, branches: impl Iterator<Item = Subschema<'a>>, value: &Value) -> Checked<'a, usize> {
        let mut count = 0;
        for branch in branches {
            count += usize::from(self.fits(branch, value)?);
        }
        Ok(count)
    }

    fn follow(&mut self, schema: Subschema<'a>, value: &Value) -> Checked<'a> {
        let rule = || &schema.json["$ref"];
        match schema.target() {
            Some(target) => self.check(target, value),
            // The meta-schemas are not built in, so only the form of a schema is checked.
            None if schema.refers_to_meta_schema() => {
                let is_whole = rule().as_str().is_some_and(|url| url.trim_end_matches('#').ends_with("/schema"));
                demand(!is_whole || value.is_object() || value.is_boolean(), "$ref", rule(), value)
            }
            None => Err(nowhere(rule())),
        }
    }
}

/// Returns false for a violation, and keeps the other errors.
pub(super) fn is_valid(checked: Checked<'_>) -> Checked<'_, bool> {
    match checked {
        Ok(()) => Ok(true),
        Err(Stop::Violation { .. }) => Ok(false),
        Err(stop @ (Stop::OutOfSteps | Stop::Unusable(_))) => Err(stop),
    }
}

fn demand<'a>(holds: bool, keyword: &'a str, rule: &'a Value, value: &Value) -> Checked<'a> {
    if holds { Ok(()) } else { Err(Stop::Violation { value: address(value), keyword, rule }) }
}

fn nowhere<'a>(reference: &Value) -> Stop<'a> {
    Stop::Unusable(format!("the reference {reference} leads to no schema"))
}

/// Returns the schema for the members of a value that no other keyword evaluates.
fn unevaluated<'a>(schema: Subschema<'a>, value: &Value) -> Option<Subschema<'a>> {
    let keyword = match value {
        Value::Array(_) if schema.draft() == Draft::Modern => "unevaluatedItems",
        Value::Object(_) if schema.draft() == Draft::Modern => "unevaluatedProperties",
        _ => return None,
    };
    schema.json.get(keyword).map(|json| schema.inner(json))
}

/// Returns the draft that has introduced a keyword. In earlier drafts it is a remark.
fn first_draft(keyword: &str) -> Draft {
    match keyword {
        "const" | "contains" | "propertyNames" => Draft::Six,
        "if" => Draft::Seven,
        "$dynamicRef" | "$recursiveRef" | "dependentRequired" | "dependentSchemas" => Draft::Modern,
        _ => Draft::Four,
    }
}
