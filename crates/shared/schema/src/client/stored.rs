//! Schemas and versions as the REST interface of a registry has them.

use super::naming::split_context;
use crate::Format;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

/// A schema in a subject. A schema that was requested by its id may lack the subject and the numbers.
#[derive(Clone, Default, Deserialize)]
pub struct Version {
    /// The name of the subject.
    #[serde(default, deserialize_with = "or_default")]
    pub subject: String,
    /// The number of the version.
    #[serde(default, rename = "version")]
    pub number: i32,
    /// The id that records carry.
    #[serde(default)]
    pub id: i32,
    /// What is registered.
    #[serde(flatten)]
    pub schema: Schema,
    /// The rules of its data contract.
    #[serde(default, rename = "ruleSet")]
    pub rule_set: Value,
    /// The id that is the same in all registries, or null.
    #[serde(default)]
    pub guid: Value,
}

/// What is registered.
#[derive(Clone, Default, Deserialize, Serialize)]
pub struct Schema {
    /// Its language.
    #[serde(default, rename = "schemaType", deserialize_with = "or_default")]
    pub format: Format,
    /// Its text.
    #[serde(rename = "schema")]
    pub text: String,
    /// The schemas that it imports directly.
    #[serde(default, deserialize_with = "or_default")]
    pub references: Vec<Reference>,
}

/// A schema that another one imports.
#[derive(Clone, PartialEq, Eq, Debug, Deserialize, Serialize)]
pub struct Reference {
    /// The name under which it is imported.
    pub name: String,
    /// Its subject.
    pub subject: String,
    /// Its version in that subject.
    pub version: i32,
}

impl Reference {
    /// Returns this reference with the context of the importing subject, unless it names a context itself.
    pub(super) fn within(self, importer: &str) -> Reference {
        match split_context(&self.subject) {
            ("", name) => Reference { subject: format!("{}{name}", split_context(importer).0), ..self },
            _ => self,
        }
    }
}

fn or_default<'de, D: Deserializer<'de>, T: Deserialize<'de> + Default>(from: D) -> Result<T, D::Error> {
    Option::deserialize(from).map(Option::unwrap_or_default)
}
