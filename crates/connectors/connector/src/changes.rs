//! What a change event of a database means. The lake and SQL both read Debezium's envelopes by these rules.
//!
//! The log of a database omits a large value that an update has not changed. The event then has a placeholder in that field, or
//! a header that names the field. A reader takes such a value from the former row.

use crate::Value;

/// The default of `unavailable.value.placeholder`.
pub const PLACEHOLDER: &[u8] = b"__debezium_unavailable_value";
/// The same in Base64, in hexadecimal digits, as a JSON object for `hstore`, and as a UUID in text and in bytes.
const OTHER_PLACEHOLDERS: [&[u8]; 5] = [
    b"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==",
    b"5f5f646562657a69756d5f756e617661696c61626c655f76616c7565",
    br#"{"__debezium_unavailable_value":"__debezium_unavailable_value"}"#,
    b"b68a35a7-17ad-35b3-af2a-ae46edb4545a",
    b"\xb6\x8a\x35\xa7\x17\xad\x35\xb3\xaf\x2a\xae\x46\xed\xb4\x54\x5a",
];

/// A header of this name and a field's name says that the field lacks its value, although it holds no placeholder.
pub const UNAVAILABLE: &str = "__ottla.unavailable.";
/// The header with the new key on the delete of a row whose key has changed.
pub const NEW_KEY: &str = "__debezium.newkey";
/// The header with the old key on the create that follows that delete.
pub const OLD_KEY: &str = "__debezium.oldkey";

/// What an event does to its table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ChangeKind {
    /// The field `after` becomes the row of the record's key.
    Put,
    Delete,
    /// All rows are deleted. The record has no key.
    Truncate,
}

/// A value of an event, in the form in which a reader has decoded it.
pub trait ChangeValue: Copy {
    /// Returns the bytes of a string or of a binary value.
    fn text(&self) -> Option<&[u8]>;

    fn integer(self) -> Option<i64>;

    /// Returns the members of a struct, the items of a list, or the keys and values of a map. Other values have no parts.
    fn parts(self) -> impl Iterator<Item = Self>;

    /// Returns whether it stands for the value of the former row.
    fn is_placeholder(self) -> bool {
        let is_text =
            |value: Self| value.text().is_some_and(|it| it == PLACEHOLDER || OTHER_PLACEHOLDERS.contains(&it));
        if self.parts().next().is_none() {
            return is_text(self);
        }
        self.parts().all(is_text)
            || self.parts().map(Self::integer).eq(PLACEHOLDER.iter().map(|byte| Some(i64::from(*byte))))
    }
}

impl ChangeKind {
    /// Returns the kind that the field `op` names.
    pub fn of(operation: &[u8]) -> Option<ChangeKind> {
        match operation {
            b"c" | b"r" | b"u" => Some(ChangeKind::Put),
            b"d" => Some(ChangeKind::Delete),
            b"t" => Some(ChangeKind::Truncate),
            _ => None,
        }
    }
}

/// Returns the field that a header with this name marks as unchanged.
pub fn unavailable_field(header: &[u8]) -> Option<&[u8]> {
    header.strip_prefix(UNAVAILABLE.as_bytes())
}

impl ChangeValue for &Value {
    fn text(&self) -> Option<&[u8]> {
        if let Value::Bytes(bytes) = self { Some(bytes) } else { self.as_str().map(str::as_bytes) }
    }

    fn integer(self) -> Option<i64> {
        self.as_i64()
    }

    fn parts(self) -> impl Iterator<Item = Self> {
        let items: &[Value] = if let Value::Array(items) | Value::Struct(items) = self { items } else { &[] };
        let entries: &[(Value, Value)] = if let Value::Map(entries) = self { entries } else { &[] };
        items.iter().chain(entries.iter().flat_map(|(key, value)| [key, value]))
    }
}

#[cfg(test)]
mod tests {
    use super::{ChangeValue, PLACEHOLDER, Value};

    #[test]
    fn placeholder_has_a_form_for_each_type_of_column() {
        let text = || Value::String("__debezium_unavailable_value".to_owned());
        let numbers = Value::Array(PLACEHOLDER.iter().map(|byte| Value::Int32((*byte).into())).collect());
        let forms = [text(), Value::Bytes(PLACEHOLDER.to_vec()), Value::Array(vec![text()]), numbers];
        let others = [Value::Null, Value::Array(Vec::new()), Value::Array(vec![text(), Value::Null]), Value::Int32(95)];

        assert!(forms.iter().chain([&Value::Map(vec![(text(), text())])]).all(ChangeValue::is_placeholder));
        assert!(!others.iter().any(ChangeValue::is_placeholder));
    }
}
