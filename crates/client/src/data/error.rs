//! Why a key or value cannot be encoded or decoded.

use super::Part;

/// A key or value that does not have the format of its type.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
#[error("the {part} of a record of topic {topic} {fault}")]
pub struct DataError {
    /// Topic of the record.
    pub topic: String,
    /// Key or value.
    pub part: Part,
    /// What is wrong with it.
    pub fault: DataFault,
}

/// What is wrong with a key or value. Each text continues "the value of a record".
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DataFault {
    /// The type has no null.
    #[error("is null: read it as Option<{type_name}> to get None, or as () to ignore it")]
    Null {
        /// Name of the Rust type.
        type_name: &'static str,
    },
    /// Numbers have a fixed size.
    #[error("has {got} bytes, but {type_name} takes {expected}: the topic holds another type")]
    Size {
        /// Name of the Rust type.
        type_name: &'static str,
        /// Bytes that the type takes.
        expected: usize,
        /// Bytes of the record.
        got: usize,
    },
    /// The bytes are no text.
    #[error("is not text in UTF-8 ({0}): read it as Vec<u8>, or as the type that the topic holds")]
    Text(std::str::Utf8Error),
    /// The bytes are not the JSON of this type, or the type cannot become JSON.
    #[error("does not fit {type_name} as JSON: {reason}")]
    Json {
        /// Name of the Rust type.
        type_name: &'static str,
        /// Reason and position.
        reason: String,
    },
    /// A format outside of this crate fails.
    #[error("{0}")]
    Other(String),
}

/// How the text of [`DataFault::unavailable`] begins.
const UNAVAILABLE: &str = "cannot be converted now: ";

impl DataFault {
    /// Returns the fault of a format whose service, such as a schema registry, is down. The record itself may be fine.
    pub fn unavailable(reason: impl std::fmt::Display) -> DataFault {
        DataFault::Other(format!("{UNAVAILABLE}{reason}"))
    }

    /// Returns whether another try may succeed, so that the record must not be skipped.
    #[must_use]
    pub fn is_unavailable(&self) -> bool {
        matches!(self, DataFault::Other(text) if text.starts_with(UNAVAILABLE))
    }
}
