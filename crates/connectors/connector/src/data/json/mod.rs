//! Values and schemas in the JSON of Kafka's `JsonConverter`. The bytes equal Java's, because keys choose partitions.

mod read;
mod schema;
pub mod split;
mod write;

pub(crate) use write::list;
pub use write::string;

use super::BadRecord;

/// The choices in reading and writing JSON.
#[derive(Clone, Copy)]
pub struct Format {
    /// Whether decimals are written as numbers, and not as the Base64 of their bytes.
    pub(crate) has_numeric_decimals: bool,
    /// Whether null becomes the default of its schema.
    pub(crate) uses_defaults: bool,
}

impl Format {
    /// For readers that do not look at schemas.
    pub const PLAIN: Format = Format { has_numeric_decimals: true, uses_defaults: false };
}

impl From<serde_json::Error> for BadRecord {
    fn from(error: serde_json::Error) -> BadRecord {
        BadRecord(format!("Converting byte[] to Kafka Connect data failed due to serialization error: {error}"))
    }
}

/// Returns the error with the name of the field in which it has occurred.
pub fn in_field(name: &str, error: &BadRecord) -> BadRecord {
    BadRecord(format!("field {name}: {error}"))
}
