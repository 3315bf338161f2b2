//! The parts into which a comparison splits a JSON Schema.
//!
//! A schema may make several demands at once, such as a `type` and an `enum`. It then counts as `allOf` these demands.

use super::document::Subschema;
use super::keywords::keyword;
use serde_json::Value;
use std::hash::{Hash, Hasher};

/// A schema, or one of its demands.
#[derive(Clone, Copy)]
pub(super) struct Part<'a> {
    schema: Subschema<'a>,
    pub(super) demand: Demand<'a>,
}

/// What a part demands of a value.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Demand<'a> {
    /// `true` or `{}`.
    Nothing,
    /// `false`.
    Impossible,
    /// A `$ref` that leads out of the registry.
    Unknown(&'a str),
    /// One type, with the keywords of that type.
    Type(&'a str),
    /// A list of types.
    Types,
    /// `enum` or `const`.
    Values,
    Not,
    /// `allOf`, `anyOf` or `oneOf`.
    Combination(&'static str),
    /// More than one of the above.
    Several,
}

impl<'a> Part<'a> {
    pub(super) fn of(schema: Subschema<'a>) -> Part<'a> {
        let schema = schema.resolved();
        let demand = match demands(schema.json).as_slice() {
            [] => Demand::Nothing,
            [one] => *one,
            _ => Demand::Several,
        };
        Part { schema, demand }
    }

    /// Returns the value of a keyword.
    pub(super) fn get(self, keyword: &str) -> Option<&'a Value> {
        self.schema.json.get(keyword)
    }

    /// Returns the values of a keyword that has a list.
    pub(super) fn list(self, keyword: &str) -> &'a [Value] {
        self.get(keyword).and_then(Value::as_array).map_or(&[], Vec::as_slice)
    }

    /// Returns the members of a keyword that has an object.
    pub(super) fn members(self, keyword: &str) -> impl Iterator<Item = (&'a String, &'a Value)> + use<'a> {
        self.get(keyword).and_then(Value::as_object).into_iter().flatten()
    }

    /// Returns the part for a schema inside this one.
    pub(super) fn inner(self, json: &'a Value) -> Part<'a> {
        Part::of(self.schema.inner(json))
    }

    /// Returns the part for a keyword that has a schema.
    pub(super) fn under(self, keyword: &str) -> Option<Part<'a>> {
        self.get(keyword).map(|json| self.inner(json))
    }

    /// Returns the keyword and the members of a part that combines others.
    pub(super) fn combination(self) -> Option<(&'static str, Vec<Part<'a>>)> {
        let with = |demand| Part { demand, ..self };
        match self.demand {
            Demand::Several => Some(("allOf", demands(self.schema.json).into_iter().map(with).collect())),
            Demand::Types => Some((
                "anyOf",
                self.list("type").iter().filter_map(Value::as_str).map(Demand::Type).map(with).collect(),
            )),
            Demand::Combination(keyword) => {
                let mut seen = std::collections::BTreeSet::new();
                let distinct = self.list(keyword).iter().filter(|json| seen.insert(json.to_string()));
                Some((keyword, distinct.map(|json| self.inner(json)).collect()))
            }
            Demand::Nothing
            | Demand::Impossible
            | Demand::Unknown(_)
            | Demand::Type(_)
            | Demand::Values
            | Demand::Not => None,
        }
    }
}

fn demands(json: &Value) -> Vec<Demand<'_>> {
    let Some(keywords) = json.as_object() else {
        return Vec::from_iter((json == false).then_some(Demand::Impossible));
    };
    let mut demands = Vec::new();
    for (name, value) in keywords {
        let demand = match (name.as_str(), value.as_str()) {
            ("$ref", Some(target)) => return vec![Demand::Unknown(target)],
            ("type", word) => Some(word.map_or(Demand::Types, Demand::Type)),
            ("enum" | "const", _) => Some(Demand::Values),
            ("not", _) => Some(Demand::Not),
            ("allOf", _) => Some(Demand::Combination("allOf")),
            ("anyOf", _) => Some(Demand::Combination("anyOf")),
            ("oneOf", _) => Some(Demand::Combination("oneOf")),
            (name, _) => {
                keyword(name).and_then(|(_, of)| of).filter(|_| !keywords.contains_key("type")).map(Demand::Type)
            }
        };
        demands.extend(demand.filter(|demand| !demands.contains(demand)));
    }
    demands
}

impl PartialEq for Part<'_> {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.schema.json, other.schema.json) && self.demand == other.demand
    }
}

impl Eq for Part<'_> {}

impl Hash for Part<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (std::ptr::from_ref(self.schema.json), self.demand).hash(state);
    }
}
