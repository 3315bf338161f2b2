//! The two halves of an access control list, with Kafka's numbers, as Kafka's tool prints them.

use ottla_metadata::acl::{Filter, Operation, PatternType, Permission, ResourceType};
use serde_json::{Value, json};
use std::fmt;

/// Which resources are meant.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Pattern {
    pub(super) resource_type: i8,
    pub(super) name: String,
    /// In a filter also [`Filter::ANY`] and [`Filter::MATCH`].
    pub(super) pattern_type: i8,
}

/// Who is allowed or denied what.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Entry {
    pub(super) principal: String,
    pub(super) host: String,
    pub(super) operation: i8,
    pub(super) permission: i8,
}

/// Returns the name of a value that a cluster of a later release may have and this tool does not know.
fn name(value: Option<impl fmt::Display>) -> String {
    value.map_or_else(|| "UNKNOWN".to_owned(), |value| value.to_string())
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let resource_type = name(ResourceType::from_code(self.resource_type));
        let pattern_type = match self.pattern_type {
            Filter::ANY => "ANY".to_owned(),
            Filter::MATCH => "MATCH".to_owned(),
            code => name(PatternType::from_code(code)),
        };
        write!(f, "ResourcePattern(resourceType={resource_type}, name={}, patternType={pattern_type})", self.name)
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let operation = name(Operation::from_code(self.operation));
        let permission = name(Permission::from_code(self.permission));
        write!(
            f,
            "(principal={}, host={}, operation={operation}, permissionType={permission})",
            self.principal, self.host
        )
    }
}

/// Returns an ACL for `--json`.
pub(super) fn as_json(pattern: &Pattern, entry: &Entry) -> Value {
    json!({
        "resource_type": name(ResourceType::from_code(pattern.resource_type)),
        "name": pattern.name,
        "pattern_type": name(PatternType::from_code(pattern.pattern_type)),
        "principal": entry.principal,
        "host": entry.host,
        "operation": name(Operation::from_code(entry.operation)),
        "permission": name(Permission::from_code(entry.permission)),
    })
}
