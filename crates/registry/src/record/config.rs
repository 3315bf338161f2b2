//! The config and the mode of a subject or a context.

use super::{Metadata, RuleSet};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The value of a CONFIG record, without its subject.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Config {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) alias: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) alias_for_deks: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) normalize: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) validate_fields: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) validate_new_schemas: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) validate_rules: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) compatibility_level: Option<Level>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) compatibility_policy: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) compatibility_group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) default_metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) override_metadata: Option<Metadata>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) default_rule_set: Option<RuleSet>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) override_rule_set: Option<RuleSet>,
    /// Fields of other releases, which an update writes again.
    #[serde(flatten)]
    pub(crate) unknown: serde_json::Map<String, Value>,
}

/// Which earlier versions a new one is compared with, and in which direction.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Level {
    None,
    Backward,
    BackwardTransitive,
    Forward,
    ForwardTransitive,
    Full,
    FullTransitive,
}

/// Which changes a scope accepts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub(crate) enum Mode {
    Readwrite,
    Readonly,
    ReadonlyOverride,
    /// Requests bring their own ids and versions, and compatibility is not checked.
    Import,
    Forward,
}

impl Config {
    /// Fills the fields that a subject with a config of its own still takes from the default context.
    pub(crate) fn inherit(self, top: &Config) -> Config {
        Config {
            normalize: self.normalize.or(top.normalize),
            validate_fields: self.validate_fields.or(top.validate_fields),
            validate_new_schemas: self.validate_new_schemas.or(top.validate_new_schemas),
            validate_rules: self.validate_rules.or(top.validate_rules),
            compatibility_policy: self.compatibility_policy.or_else(|| top.compatibility_policy.clone()),
            compatibility_group: self.compatibility_group.or_else(|| top.compatibility_group.clone()),
            ..self
        }
    }

    pub(crate) fn has_defaults_or_overrides(&self) -> bool {
        let has_metadata = self.default_metadata.is_some() || self.override_metadata.is_some();
        has_metadata || self.default_rule_set.is_some() || self.override_rule_set.is_some()
    }
}

impl Level {
    /// Reads a name in any letter case.
    pub(crate) fn named(name: &str) -> Option<Level> {
        Level::deserialize(Value::from(name.to_ascii_uppercase())).ok()
    }

    pub(crate) fn is_backward(self) -> bool {
        matches!(self, Level::Backward | Level::BackwardTransitive | Level::Full | Level::FullTransitive)
    }

    pub(crate) fn is_forward(self) -> bool {
        matches!(self, Level::Forward | Level::ForwardTransitive | Level::Full | Level::FullTransitive)
    }

    pub(crate) fn is_transitive(self) -> bool {
        matches!(self, Level::BackwardTransitive | Level::ForwardTransitive | Level::FullTransitive)
    }
}

impl std::fmt::Display for Level {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.serialize(f)
    }
}

impl Mode {
    /// Reads a name in any letter case.
    pub(crate) fn named(name: &str) -> Option<Mode> {
        Mode::deserialize(Value::from(name.to_ascii_uppercase())).ok()
    }

    pub(crate) fn is_read_only(self) -> bool {
        matches!(self, Mode::Readonly | Mode::ReadonlyOverride)
    }

    pub(crate) fn imports(self) -> bool {
        matches!(self, Mode::Import | Mode::Forward)
    }
}
