//! The keywords that apply schemas to the members of arrays and objects.

use super::validator::{Checked, Missing, Validator, is_valid};
use crate::json::{Draft, Subschema, address};
use serde_json::{Map, Value};

/// What noting an evaluated member counts as. It bounds their memory, and covers sorting them.
const EVALUATED_STEPS: usize = 8;
/// What a default counts as besides its bytes. It bounds the memory for all defaults.
const DEFAULT_STEPS: usize = 32;

impl<'a> Validator<'a> {
    pub(super) fn items(&mut self, schema: Subschema<'a>, items: &[Value]) -> Checked<'a> {
        let json = schema.json;
        let (first, others) = match json.get("items") {
            Some(Value::Array(first)) => (Some(first), json.get("additionalItems")),
            others => (json["prefixItems"].as_array().filter(|_| schema.draft() == Draft::Modern), others),
        };
        let rules = first.into_iter().flatten().chain(others.into_iter().cycle());
        rules.zip(items).try_for_each(|(rule, item)| self.member(schema.inner(rule), item))
    }

    pub(super) fn properties(
        &mut self,
        schema: Subschema<'a>,
        object: &Value,
        members: &Map<String, Value>,
    ) -> Checked<'a> {
        let [listed, patterns] = ["properties", "patternProperties"].map(|keyword| schema.json[keyword].as_object());
        let others = schema.json.get("additionalProperties");
        self.spend(3)?;
        if listed.is_none() && patterns.is_none() && others.is_none() {
            return Ok(());
        }
        for (name, member) in members {
            self.spend(name_steps(name))?;
            let rule = listed.and_then(|listed| listed.get(name));
            let mut is_additional = rule.is_none();
            for (pattern, rule) in patterns.into_iter().flatten() {
                if self.finds(pattern, name)? {
                    is_additional = false;
                    self.member(schema.inner(rule), member)?;
                }
            }
            if let Some(rule) = if is_additional { others } else { rule } {
                self.member(schema.inner(rule), member)?;
            }
        }
        // Confluent's proxy adds defaults only up to draft 7.
        listed.filter(|_| schema.draft() < Draft::Modern).map_or(Ok(()), |listed| self.note_defaults(listed, object))
    }

    fn note_defaults(&mut self, listed: &'a Map<String, Value>, object: &Value) -> Checked<'a> {
        for (name, property) in listed {
            self.spend(name_steps(name))?;
            if let Some(value) = property.get("default").filter(|_| object.get(name).is_none()) {
                self.spend(DEFAULT_STEPS + 2 * (name.len() + value.to_string().len()))?;
                self.defaults.push(Missing { object: address(object), name, value });
            }
        }
        Ok(())
    }

    pub(super) fn contains(&mut self, schema: Subschema<'a>, rule: &'a Value, value: &Value) -> Checked<'a, bool> {
        let Some(items) = value.as_array() else { return Ok(true) };
        let mut count = 0.0;
        for item in items {
            let defaults = self.defaults.len();
            count += f64::from(is_valid(self.member(schema.inner(rule), item))?);
            self.defaults.truncate(defaults);
        }
        let bound = |keyword: &str| schema.json[keyword].as_f64().filter(|_| schema.draft() == Draft::Modern);
        Ok(count >= bound("minContains").unwrap_or(1.0) && count <= bound("maxContains").unwrap_or(count))
    }

    pub(super) fn names(&mut self, rule: Subschema<'a>, value: &Value) -> Checked<'a, bool> {
        for (name, _) in value.as_object().into_iter().flatten() {
            self.spend(name_steps(name))?;
            if !self.fits(rule, &name.as_str().into())? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    pub(super) fn dependencies(&mut self, schema: Subschema<'a>, rule: &'a Value, value: &Value) -> Checked<'a, bool> {
        for (name, needs) in rule.as_object().into_iter().flatten() {
            self.spend(name_steps(name))?;
            if value.get(name).is_some() {
                self.check(schema.inner(needs), value)?;
                if !self.has_all(needs, value)? {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }

    /// Returns whether a value has all properties in a list of names, or is no object.
    pub(super) fn has_all(&mut self, names: &Value, value: &Value) -> Checked<'a, bool> {
        let Some((names, members)) = names.as_array().zip(value.as_object()) else { return Ok(true) };
        for name in names.iter().map(Value::as_str) {
            self.spend(name.map_or(1, name_steps))?;
            if name.is_some_and(|name| !members.contains_key(name)) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Checks a schema, and then applies `rest` to the members that neither it nor its alternatives have evaluated.
    pub(super) fn check_with_rest(&mut self, schema: Subschema<'a>, rest: Subschema<'a>, value: &Value) -> Checked<'a> {
        let outer = self.evaluated.replace(Vec::new());
        let checked = self.keywords(schema, value);
        let mut evaluated = std::mem::replace(&mut self.evaluated, outer).unwrap_or_default();
        checked?;
        evaluated.sort_unstable();
        for member in value.as_array().into_iter().flatten().chain(value.as_object().into_iter().flat_map(Map::values))
        {
            match evaluated.binary_search(&address(member)) {
                Ok(_) => self.note_evaluated(member)?,
                Err(_) => self.member(rest, member)?,
            }
        }
        Ok(())
    }

    /// Checks an item or a property, which counts as evaluated if it passes.
    fn member(&mut self, schema: Subschema<'a>, member: &Value) -> Checked<'a> {
        let outer = self.evaluated.take();
        let checked = self.check(schema, member);
        self.evaluated = outer;
        checked?;
        self.note_evaluated(member)
    }

    fn note_evaluated(&mut self, member: &Value) -> Checked<'a> {
        let Some(evaluated) = &mut self.evaluated else { return Ok(()) };
        evaluated.push(address(member));
        self.spend(EVALUATED_STEPS)
    }
}

/// Returns what looking up a name counts as.
fn name_steps(name: &str) -> usize {
    2 + name.len() / 16
}
