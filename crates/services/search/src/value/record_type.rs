//! What the JSON of a key or value does not say about its type.

use ottla_schema::value::Codec;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The member `key_type` or `value_type` of an exported record.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct RecordType {
    /// The full name of its record or message, or the title of its JSON Schema.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) name: Option<String>,
    /// It tells schemas apart in any registry, which an id does not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) fingerprint: Option<String>,
    /// The branch of each union in which another could take the value too. A list in a path names its length: `.items[0/2]`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) branches: BTreeMap<String, String>,
    /// In CSV, the columns whose cells do not show their type.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) cells: BTreeMap<String, CellType>,
}

/// What a cell of CSV stands for.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum CellType {
    /// A string, although the cell is empty or looks like JSON.
    Text,
    /// A number that is marked as text, because a spreadsheet would round it.
    Number,
    /// Something that the cell does not give back.
    Altered,
}

impl RecordType {
    pub(crate) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("it has only texts")
    }
}

pub(crate) fn fingerprint(codec: &Codec) -> String {
    format!("{:08x}", ottla_wire::batch::crc(codec.identity().as_bytes()))
}
