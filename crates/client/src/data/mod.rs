//! How the keys and values of records become Rust types and back: one format per type.

mod error;
mod json;
mod kafka;
#[cfg(test)]
mod tests;

pub use error::{DataError, DataFault};
pub use json::{decode_json, encode_json};
use std::fmt;

/// Which part of a record is encoded or decoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part {
    /// The key.
    Key,
    /// The value.
    Value,
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Part::Key => "key",
            Part::Value => "value",
        })
    }
}

/// Where data come from or go to. Formats with a schema registry derive their subject from it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Place<'a> {
    /// Topic of the record. It is empty if the bytes are decoded at once, to copy a value.
    pub topic: &'a str,
    /// Key or value.
    pub part: Part,
    /// Milliseconds from the start to the end of the windows in the keys, as the bytes of a window hold its start only.
    pub window_ms: Option<i64>,
}

impl<'a> Place<'a> {
    /// Returns the place of a record's key.
    pub fn key(topic: &'a str) -> Place<'a> {
        Place { topic, part: Part::Key, window_ms: None }
    }

    /// Returns the place of a record's value.
    pub fn value(topic: &'a str) -> Place<'a> {
        Place { topic, part: Part::Value, window_ms: None }
    }

    /// Returns the place with the size of its windows.
    pub fn with_windows(self, window_ms: Option<i64>) -> Place<'a> {
        Place { window_ms, ..self }
    }

    /// Returns the error for data at this place.
    pub fn error(&self, fault: DataFault) -> DataError {
        DataError { topic: self.topic.to_owned(), part: self.part, fault }
    }
}

/// What an encoder has produced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[must_use]
pub enum Encoded {
    /// The bytes that were appended to the buffer, possibly none.
    Bytes,
    /// Null, which deletes a row in a compacted topic. Nothing was appended.
    Null,
}

/// A type that can be written as a key or a value.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no format, so it cannot be written to a topic or a store",
    label = "this operation writes `{Self}`",
    note = "add `json!({Self});` beside the type, which must derive `serde::Serialize` and `serde::Deserialize`"
)]
pub trait Encode {
    /// Appends the encoded data to `out`, or returns [`Encoded::Null`].
    fn encode(&self, at: &Place<'_>, out: &mut Vec<u8>) -> Result<Encoded, DataError>;

    /// Whether the data is null, as `None` is. Kafka Streams leaves out records with null values in joins and
    /// aggregates.
    fn is_null(&self) -> bool {
        false
    }

    /// Returns the part of an encoded key that chooses the partition: all of it, except for keys that carry more than
    /// the records of their partition have in common, such as a window.
    fn partitioned_by<'b>(&self, encoded: &'b [u8]) -> &'b [u8] {
        encoded
    }
}

/// A type that can be read from a key or a value. It may borrow from the record's bytes.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no format, so it cannot be read from a topic or a store",
    label = "this operation reads `{Self}`",
    note = "add `json!({Self});` beside the type, which must derive `serde::Serialize` and `serde::Deserialize`"
)]
pub trait Decode<'a>: Sized {
    /// Returns the decoded data. `bytes` is `None` if the record has null there.
    fn decode(at: &Place<'_>, bytes: Option<&'a [u8]>) -> Result<Self, DataError>;
}
