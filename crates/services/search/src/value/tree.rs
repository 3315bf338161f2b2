//! A decoded key or value.

use super::number::Number;
use ottla_messages::json::quoted;
use serde_json::Value;
use std::fmt;

/// The values of JSON. Unlike `serde_json::Value`, it keeps the digits of numbers, and names that repeat.
/// Every reader limits its depth, so it can be walked by recursion.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) enum Tree {
    #[default]
    Null,
    Bool(bool),
    Number(Number),
    Text(String),
    List(Vec<Tree>),
    Object(Vec<(String, Tree)>),
    Logical(Box<Logical>),
}

/// A value of a logical type. It is shown as it is meant, and a filter may compare it in both forms.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Logical {
    pub(crate) meant: Tree,
    pub(crate) stored: Tree,
}

impl Tree {
    /// Returns this value with the meaning that its type gives it, if there is one.
    pub(crate) fn meaning(self, meant: Option<Tree>) -> Tree {
        match meant {
            Some(meant) => Tree::Logical(Box::new(Logical { meant, stored: self })),
            None => self,
        }
    }

    /// Returns a number, or its name if JSON has no such number.
    pub(crate) fn float(number: f64) -> Tree {
        serde_json::Number::from_f64(number).map_or_else(|| number.to_string().into(), |it| Value::Number(it).into())
    }

    /// Returns a 32-bit float with the digits that it was written with: 0.1, not 0.10000000149.
    pub(crate) fn short_float(number: f32) -> Tree {
        Tree::float(number.to_string().parse().unwrap_or(f64::NAN))
    }

    pub(crate) fn as_str(&self) -> Option<&str> {
        match self {
            Tree::Text(text) => Some(text),
            Tree::Logical(logical) => logical.meant.as_str(),
            Tree::Null | Tree::Bool(_) | Tree::Number(_) | Tree::List(_) | Tree::Object(_) => None,
        }
    }

    pub(crate) fn as_number(&self) -> Option<&Number> {
        match self {
            Tree::Number(number) => Some(number),
            Tree::Logical(logical) => logical.meant.as_number().or_else(|| logical.stored.as_number()),
            Tree::Null | Tree::Bool(_) | Tree::Text(_) | Tree::List(_) | Tree::Object(_) => None,
        }
    }

    pub(crate) fn as_bool(&self) -> Option<bool> {
        if let Tree::Bool(flag) = self { Some(*flag) } else { None }
    }

    pub(crate) fn as_list(&self) -> Option<&[Tree]> {
        if let Tree::List(items) = self { Some(items) } else { None }
    }

    pub(crate) fn as_object(&self) -> Option<&[(String, Tree)]> {
        match self {
            Tree::Object(members) => Some(members),
            Tree::Logical(logical) => logical.stored.as_object(),
            Tree::Null | Tree::Bool(_) | Tree::Number(_) | Tree::Text(_) | Tree::List(_) => None,
        }
    }

    /// Returns a member of an object. Of names that repeat, the last one counts.
    pub(crate) fn get(&self, name: &str) -> Option<&Tree> {
        self.as_object()?.iter().rfind(|(own, _)| own == name).map(|(_, member)| member)
    }

    /// Returns true if it is a list or an object.
    pub(crate) fn has_parts(&self) -> bool {
        matches!(self, Tree::List(_) | Tree::Object(_))
    }
}

/// Writes JSON without white space.
impl fmt::Display for Tree {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let comma = |at: usize| if at == 0 { "" } else { "," };
        match self {
            Tree::Null => out.write_str("null"),
            Tree::Bool(flag) => write!(out, "{flag}"),
            Tree::Number(number) => write!(out, "{number}"),
            Tree::Text(text) => out.write_str(&serde_json::to_string(text).map_err(|_| fmt::Error)?),
            Tree::List(items) => {
                out.write_str("[")?;
                for (at, item) in items.iter().enumerate() {
                    write!(out, "{}{item}", comma(at))?;
                }
                out.write_str("]")
            }
            Tree::Object(members) => {
                out.write_str("{")?;
                for (at, (name, member)) in members.iter().enumerate() {
                    write!(out, "{}{}:{member}", comma(at), quoted(name))?;
                }
                out.write_str("}")
            }
            Tree::Logical(logical) => write!(out, "{}", logical.meant),
        }
    }
}

impl From<Value> for Tree {
    fn from(value: Value) -> Tree {
        match value {
            Value::Null => Tree::Null,
            Value::Bool(flag) => Tree::Bool(flag),
            Value::Number(number) => {
                Tree::Number(number.as_i64().map_or_else(|| Number::spelled(&number.to_string()), Number::Integer))
            }
            Value::String(text) => Tree::Text(text),
            Value::Array(items) => Tree::List(items.into_iter().map(Tree::from).collect()),
            Value::Object(members) => Tree::Object(members.into_iter().map(|(name, it)| (name, it.into())).collect()),
        }
    }
}

impl From<bool> for Tree {
    fn from(flag: bool) -> Tree {
        Tree::Bool(flag)
    }
}

impl From<i64> for Tree {
    fn from(number: i64) -> Tree {
        Tree::Number(Number::Integer(number))
    }
}

impl From<String> for Tree {
    fn from(text: String) -> Tree {
        Tree::Text(text)
    }
}

impl From<&str> for Tree {
    fn from(text: &str) -> Tree {
        Tree::Text(text.to_owned())
    }
}
