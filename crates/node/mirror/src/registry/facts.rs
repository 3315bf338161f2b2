//! The content of a schema registry.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The settings of a subject or a context, with the names that `GET /config` gives them.
pub type Config = BTreeMap<String, Value>;

/// The content of a registry. A scope is a subject, a context such as `:.name:`, or empty for the default context.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct Schemas {
    /// All versions by subject and number, soft-deleted ones included.
    pub versions: Vec<Version>,
    /// The settings of the scopes that have their own.
    pub configs: BTreeMap<String, Config>,
    /// The scopes whose own mode is read-only.
    pub read_only: BTreeSet<String>,
}

/// A version as a registry lists it, and as an import sends it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Version {
    /// Its subject, with the context.
    pub subject: String,
    /// Its number in the subject.
    pub version: i32,
    /// The id by which records refer to it.
    pub id: i32,
    /// The text of the schema.
    pub schema: String,
    /// Its format. None means Avro.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub schema_type: Option<String>,
    /// The versions that it refers to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub references: Option<Value>,
    /// The metadata of its data contract.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Value>,
    /// The rules of its data contract.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Value>,
    /// Whether it is soft-deleted. Its id is still served then.
    #[serde(default)]
    pub is_deleted: bool,
}

impl Version {
    /// Compares the schemas, which registries print with their own spaces and order of keys.
    #[must_use]
    pub fn has_same_text(&self, other: &Version) -> bool {
        let plain = |text: &str| {
            serde_json::from_str(text).unwrap_or_else(|_| Value::String(text.split_whitespace().collect()))
        };
        self.schema == other.schema || plain(&self.schema) == plain(&other.schema)
    }
}

impl Schemas {
    /// Returns the default context, and each other one that has a version.
    #[must_use]
    pub fn contexts(&self) -> BTreeSet<&str> {
        let mut contexts = BTreeSet::from([""]);
        contexts.extend(self.versions.iter().map(|version| context(&version.subject)));
        contexts
    }

    /// Returns the contexts, and the subjects that are not deleted.
    pub(crate) fn scopes(&self) -> BTreeSet<&str> {
        let mut scopes = self.contexts();
        scopes.extend(self.versions.iter().filter(|it| !it.is_deleted).map(|version| version.subject.as_str()));
        scopes
    }
}

/// Returns the scope of a subject's context: `:.name:`, or nothing for the default context.
#[must_use]
pub fn context(subject: &str) -> &str {
    let end = subject.strip_prefix(":.").and_then(|rest| rest.find(':'));
    end.map_or("", |end| &subject[..end + 3])
}
