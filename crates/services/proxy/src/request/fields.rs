//! The fields of a JSON object in a request. As in Confluent's proxy, a number or a boolean may stand in quotes.

use crate::error::{RestError, UNPROCESSABLE};
use serde_json::{Map, Value};
use std::str::FromStr;

/// An object of a request. A field that is null counts as absent.
#[derive(Clone, Copy)]
pub(crate) struct Fields<'a>(pub(crate) &'a Map<String, Value>);

impl<'a> Fields<'a> {
    pub(crate) fn of(value: &'a Value) -> Result<Fields<'a>, RestError> {
        value.as_object().map(Fields).ok_or_else(|| RestError::bad(format_args!("Expected an object. Got {value}")))
    }

    /// Refuses other fields than these. A misspelled `value` would otherwise write a record that deletes its key.
    pub(crate) fn only(self, known: &[&str]) -> Result<Fields<'a>, RestError> {
        let unknown = self.0.keys().find(|name| !known.contains(&name.as_str()));
        unknown.map_or(Ok(self), |name| Err(RestError::new(UNPROCESSABLE, format_args!("Unrecognized field: {name}"))))
    }

    pub(crate) fn raw(self, name: &str) -> &'a Value {
        self.0.get(name).unwrap_or(&Value::Null)
    }

    /// Returns a text, a number or a boolean.
    pub(crate) fn get<T: FromStr>(self, name: &str) -> Result<Option<T>, RestError> {
        scalar(name, self.raw(name))
    }

    pub(crate) fn need<T: FromStr>(self, name: &str) -> Result<T, RestError> {
        self.get(name)?.ok_or_else(|| absent(name))
    }

    pub(crate) fn object(self, name: &str) -> Result<Option<Fields<'a>>, RestError> {
        Some(self.raw(name)).filter(|value| !value.is_null()).map(Fields::of).transpose()
    }

    /// Returns an array of texts or numbers, or None if the field is absent.
    pub(crate) fn scalars<T: FromStr>(self, name: &str) -> Result<Option<Vec<T>>, RestError> {
        let items = self
            .array(name)?
            .map(|items| items.iter().map(|item| scalar(name, item)?.ok_or_else(|| wrong(name, item))).collect());
        items.transpose()
    }

    /// Returns an array of objects, which is empty if the field is absent.
    pub(crate) fn objects(self, name: &str) -> Result<Vec<Fields<'a>>, RestError> {
        self.array(name)?.unwrap_or_default().iter().map(Fields::of).collect()
    }

    pub(crate) fn need_objects(self, name: &str) -> Result<Vec<Fields<'a>>, RestError> {
        self.array(name)?.ok_or_else(|| absent(name))?;
        self.objects(name)
    }

    fn array(self, name: &str) -> Result<Option<&'a [Value]>, RestError> {
        match self.raw(name) {
            Value::Null => Ok(None),
            Value::Array(items) => Ok(Some(items)),
            other => Err(wrong(name, other)),
        }
    }
}

fn scalar<T: FromStr>(name: &str, value: &Value) -> Result<Option<T>, RestError> {
    let parsed = match value {
        Value::Null => return Ok(None),
        Value::String(text) => text.parse().ok(),
        Value::Bool(_) | Value::Number(_) => value.to_string().parse().ok(),
        Value::Array(_) | Value::Object(_) => None,
    };
    parsed.map(Some).ok_or_else(|| wrong(name, value))
}

fn wrong(name: &str, value: &Value) -> RestError {
    RestError::bad(format_args!("{name} cannot be {value}"))
}

fn absent(name: &str) -> RestError {
    RestError::bad(format_args!("{name} is missing."))
}
