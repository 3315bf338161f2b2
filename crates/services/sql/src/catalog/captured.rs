//! What the newest change event in a topic has shown about its table. A view stores it, so its JSON is a stored format.

use crate::formats::RecordFormat;
use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CapturedTable {
    /// The timestamp of that event.
    pub(crate) newest_ms: i64,
    /// The fields of `after`, without those that only earlier events have.
    pub(crate) columns: Vec<String>,
    /// The columns that have a default or cannot be null. The database has filled those in rows that are older than the column.
    pub(crate) filled: Vec<String>,
    /// The columns that have a default and can be null. Connect's converters usually write that default in place of a null.
    pub(crate) defaulted: Vec<String>,
    /// Whether each row keeps `source.lsn` of its event. That orders it against a `TRUNCATE` in another partition.
    pub(crate) keeps_lsn: bool,
    /// None if the keys have no fields that can be read.
    pub(crate) key: Option<CapturedKey>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CapturedKey {
    pub(crate) format: RecordFormat,
    pub(crate) fields: Vec<String>,
    /// Whether each field has the value of the column with its name. A transform may add a field, or mask a column.
    pub(crate) is_in_rows: bool,
}
