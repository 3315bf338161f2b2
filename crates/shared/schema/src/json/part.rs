//! The parts into which a comparison splits a JSON Schema.
//!
//! A schema may make several demands at once, such as a `type` and an `enum`. It then counts as `allOf` these demands.

use super::document::Subschema;
use super::index::ByAddress;
use super::keywords::{Draft, TYPES, keyword, restricts};
use super::values::address;
use foldhash::fast::FixedState;
use serde_json::Value;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hash, Hasher};
use std::rc::Rc;

/// Keywords that often change between two versions, and never decide which alternatives belong together.
const REMARKS: [&str; 5] = ["title", "description", "$comment", "examples", "default"];

/// The parts of one comparison. Each schema is split only once, however often it is compared.
#[derive(Default)]
pub(super) struct Parts<'a> {
    all: RefCell<Vec<Entry<'a>>>,
    positions: RefCell<ByAddress<usize>>,
    combinations: RefCell<BTreeMap<usize, Combination<'a>>>,
}

#[derive(Clone, Copy)]
struct Entry<'a> {
    schema: Subschema<'a>,
    demand: Demand,
    steps: usize,
}

/// A schema, or one of its demands.
#[derive(Clone, Copy)]
pub(super) struct Part<'a> {
    parts: &'a Parts<'a>,
    position: usize,
}

/// A part that combines others with `allOf`, `anyOf` or `oneOf`.
#[derive(Clone)]
pub(super) struct Combination<'a> {
    pub(super) keyword: &'static str,
    pub(super) members: Rc<[Member<'a>]>,
}

#[derive(Clone, Copy)]
pub(super) struct Member<'a> {
    pub(super) part: Part<'a>,
    /// Members with the same number are probably two versions of one alternative.
    pub(super) likeness: u64,
}

/// What a part demands of a value.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Demand {
    /// `true` or `{}`.
    Nothing,
    /// `false`.
    Impossible,
    /// A `$ref` that leads out of the registry.
    Unknown,
    /// A `$ref` beside other demands.
    Base,
    /// One type, with the keywords of that type.
    Type(&'static str),
    /// A list of types.
    Types,
    /// `enum` or `const`.
    Values,
    Not,
    /// `if`, `then` and `else`. As in Confluent's registry, their schemas are not compared.
    Condition,
    /// `allOf`, `anyOf` or `oneOf`.
    Combination(&'static str),
    /// More than one of the above.
    Several,
}

impl<'a> Parts<'a> {
    pub(super) fn of(&'a self, schema: Subschema<'a>) -> Part<'a> {
        let schema = schema.resolved();
        let position = *self.positions.borrow_mut().entry(address(schema.json)).or_insert_with(|| {
            let demand = match demands(schema).as_slice() {
                [] => Demand::Nothing,
                [one] if *one != Demand::Base => *one,
                _ => Demand::Several,
            };
            self.add(Entry { schema, demand, steps: steps(schema.json) }).position
        });
        Part { parts: self, position }
    }

    fn add(&'a self, entry: Entry<'a>) -> Part<'a> {
        let mut all = self.all.borrow_mut();
        all.push(entry);
        Part { parts: self, position: all.len() - 1 }
    }
}

impl<'a> Part<'a> {
    pub(super) fn demand(self) -> Demand {
        self.entry().demand
    }

    pub(super) fn schema(self) -> Subschema<'a> {
        self.entry().schema
    }

    /// Returns what a look at all keywords of the part counts as in a comparison.
    pub(super) fn steps(self) -> usize {
        self.entry().steps
    }

    /// Returns the value of a keyword.
    pub(super) fn get(self, keyword: &str) -> Option<&'a Value> {
        self.schema().json.get(keyword)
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
        self.parts.of(self.schema().inner(json))
    }

    /// Returns the part for a keyword that has a schema.
    pub(super) fn under(self, keyword: &str) -> Option<Part<'a>> {
        self.get(keyword).map(|json| self.inner(json))
    }

    /// Returns the keyword and the members of a part that combines others.
    pub(super) fn combination(self) -> Option<Combination<'a>> {
        if let Some(known) = self.parts.combinations.borrow().get(&self.position) {
            return Some(known.clone());
        }
        let (keyword, members) = match self.demand() {
            Demand::Several => ("allOf", demands(self.schema()).into_iter().map(|one| self.only(one)).collect()),
            Demand::Types => {
                let named = TYPES.into_iter().filter(|word| self.list("type").iter().any(|one| one == word));
                ("anyOf", named.map(|word| self.only(Demand::Type(word))).collect())
            }
            Demand::Combination(keyword) => (keyword, self.distinct(keyword)),
            Demand::Nothing
            | Demand::Impossible
            | Demand::Unknown
            | Demand::Base
            | Demand::Type(_)
            | Demand::Values
            | Demand::Not
            | Demand::Condition => return None,
        };
        let combination = Combination { keyword, members };
        self.parts.combinations.borrow_mut().insert(self.position, combination.clone());
        Some(combination)
    }

    fn only(self, demand: Demand) -> Member<'a> {
        let part = match self.schema().base().filter(|_| demand == Demand::Base) {
            Some(base) => self.parts.of(base),
            None => self.parts.add(Entry { demand, ..self.entry() }),
        };
        Member { part, likeness: FixedState::default().hash_one(demand) }
    }

    fn distinct(self, keyword: &str) -> Rc<[Member<'a>]> {
        let mut firsts = BTreeMap::new();
        let member = |json| {
            let likeness = likeness(json);
            let first: &Value = firsts.entry(likeness).or_insert(json);
            (address(first) == address(json) || first != json).then(|| Member { part: self.inner(json), likeness })
        };
        self.list(keyword).iter().filter_map(member).collect()
    }

    fn entry(self) -> Entry<'a> {
        self.parts.all.borrow()[self.position]
    }
}

fn demands(schema: Subschema<'_>) -> Vec<Demand> {
    let Some(keywords) = schema.json.as_object() else {
        return Vec::from_iter((schema.json == false).then_some(Demand::Impossible));
    };
    if schema.is_only_reference() {
        return vec![Demand::Unknown];
    }
    let mut demands = Vec::new();
    for (name, value) in keywords {
        let demand = match (name.as_str(), value.as_str()) {
            ("$ref", Some(_)) => Some(schema.base().map_or(Demand::Unknown, |_| Demand::Base)),
            ("type", Some(word)) => Some(Demand::Type(TYPES.into_iter().find(|known| *known == word).unwrap_or(""))),
            ("type", None) => Some(Demand::Types),
            ("enum" | "const", _) => Some(Demand::Values),
            ("not", _) => Some(Demand::Not),
            ("if" | "then" | "else", _) => (schema.draft() >= Draft::Seven).then_some(Demand::Condition),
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

/// Counts the names and values that the check of a schema reads. The schemas inside it count on their own.
fn steps(json: &Value) -> usize {
    fn size(value: &Value, depth: usize) -> usize {
        4 + match value {
            Value::String(text) => text.len() / 16,
            Value::Array(items) if depth > 0 => items.iter().map(|item| size(item, depth - 1)).sum(),
            Value::Object(all) if depth > 0 => {
                all.iter().map(|(name, one)| name.len() / 8 + size(one, depth - 1)).sum()
            }
            _ => 0,
        }
    }
    let depth = |name: &str| match name {
        "enum" | "const" => usize::MAX,
        "dependencies" | "dependentRequired" => 2,
        _ => 1,
    };
    let read = json.as_object().into_iter().flatten().filter(|(name, _)| restricts(name) || *name == "$ref");
    read.map(|(name, value)| size(value, depth(name))).sum()
}

/// Returns a hash that depends neither on remarks nor on the order of keywords.
fn likeness(json: &Value) -> u64 {
    let state = FixedState::default();
    match json {
        Value::Array(items) => items.iter().fold(1, |hash, item| state.hash_one((hash, likeness(item)))),
        Value::Object(members) => members
            .iter()
            .filter(|(name, _)| !REMARKS.contains(&name.as_str()))
            .fold(0, |sum, (name, member)| sum.wrapping_add(state.hash_one((name, likeness(member))))),
        plain => state.hash_one(plain),
    }
}

impl PartialEq for Part<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.position == other.position
    }
}

impl Eq for Part<'_> {}

impl Hash for Part<'_> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.position.hash(state);
    }
}
