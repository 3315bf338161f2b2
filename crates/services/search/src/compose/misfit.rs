//! The field that does not fit a schema, and the checks of numbers that all schemas share.

use crate::error::InputError;
use crate::value::Tree;
use ottla_client::data::Part;
use serde_json::Value;

/// The most names that an error lists.
const NAMES_MAX: usize = 30;

/// A field, and what is wrong with it.
#[derive(Debug)]
pub(super) struct Misfit {
    /// The steps below the key or value: `.items[0].count`.
    pub(super) path: String,
    /// Continues a sentence that begins with the field.
    why: String,
}

impl Misfit {
    pub(super) fn new(why: impl Into<String>) -> Misfit {
        Misfit { path: String::new(), why: why.into() }
    }

    pub(super) fn expected(what: &str, got: &Tree) -> Misfit {
        let got = match got {
            Tree::List(_) => "a list".to_owned(),
            Tree::Object(_) => "an object".to_owned(),
            Tree::Text(text) => format!("\"{text:.60}\""),
            Tree::Number(number) => format!("{:.60}", number.to_string()),
            Tree::Null | Tree::Bool(_) | Tree::Logical(_) => got.to_string(),
        };
        Misfit::new(format!("must be {what}, not {got}"))
    }

    pub(super) fn unknown<'n>(name: &str, known: impl Iterator<Item = &'n str>) -> Misfit {
        Misfit::new(format!("is not in the schema, which has these fields there: {}", listed(known))).in_field(name)
    }

    pub(super) fn in_field(self, name: &str) -> Misfit {
        Misfit { path: format!(".{name:.100}{}", self.path), ..self }
    }

    pub(super) fn in_item(self, at: usize) -> Misfit {
        Misfit { path: format!("[{at}]{}", self.path), ..self }
    }

    pub(super) fn of(self, part: Part) -> InputError {
        InputError::Misfit { field: format!("{part}{}", self.path), why: self.why }
    }
}

pub(super) fn listed<'n>(mut names: impl Iterator<Item = &'n str>) -> String {
    let first: Vec<String> = names.by_ref().take(NAMES_MAX).map(|name| format!("{name:.100}")).collect();
    first.join(", ") + if names.next().is_some() { ", …" } else { "" }
}

/// Returns a number, which may stand in quotes, if it is an integer of this type.
pub(super) fn whole<T: TryFrom<i128> + std::str::FromStr>(tree: &Tree) -> Option<T> {
    tree.as_number().map_or_else(|| tree.as_str()?.parse().ok(), |number| number.whole())
}

/// Returns a number up to `max`, or the name of one that JSON lacks.
pub(super) fn real(tree: &Tree, max: f64) -> Option<Value> {
    match tree.as_number() {
        Some(number) => Some(number.nearest()).filter(|number| number.abs() <= max).map(Value::from),
        None => tree
            .as_str()
            .filter(|name| !name.contains(char::is_numeric) && name.parse::<f64>().is_ok())
            .map(Value::from),
    }
}

/// The largest number that is rounded to a finite 32-bit float.
pub(super) const FLOAT_MAX: f64 = 3.402_823_5e38;

/// Returns a tree with the nearest numbers that `serde_json` can hold.
pub(super) fn nearest(tree: &Tree) -> Value {
    match tree {
        Tree::Null => Value::Null,
        Tree::Bool(flag) => (*flag).into(),
        Tree::Number(number) => {
            serde_json::from_str(&number.to_string()).unwrap_or_else(|_| f64::MAX.copysign(number.nearest()).into())
        }
        Tree::Text(text) => text.as_str().into(),
        Tree::List(items) => items.iter().map(nearest).collect(),
        Tree::Object(members) => members.iter().map(|(name, member)| (name, nearest(member))).collect(),
        Tree::Logical(logical) => nearest(&logical.stored),
    }
}
