//! Metadata and rules of a schema. The registry stores them, and clients run the rules.

use super::lenient::{nullable, texts};
use md5::{Digest, Md5};
use ottla_host::CollectTree;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

const RULE_NAME_CHARS_MAX: usize = 64;
const MIGRATION_MODES: [&str; 3] = ["UPGRADE", "DOWNGRADE", "UPDOWN"];
const DATA_MODES: [&str; 3] = ["WRITE", "READ", "WRITEREAD"];
const ENVIRONMENTS: [&str; 5] = ["ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"];

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Metadata {
    #[serde(deserialize_with = "nullable", skip_serializing_if = "BTreeMap::is_empty")]
    tags: BTreeMap<String, BTreeSet<String>>,
    #[serde(deserialize_with = "texts", skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) properties: BTreeMap<String, String>,
    /// Names of properties that are secrets.
    #[serde(deserialize_with = "nullable", skip_serializing_if = "BTreeSet::is_empty")]
    sensitive: BTreeSet<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RuleSet {
    #[serde(deserialize_with = "nullable", skip_serializing_if = "Vec::is_empty")]
    migration_rules: Vec<Rule>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "Vec::is_empty")]
    domain_rules: Vec<Rule>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "Vec::is_empty")]
    encoding_rules: Vec<Rule>,
    #[serde(skip_serializing_if = "Option::is_none")]
    enable_at: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Rule {
    name: String,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "String::is_empty")]
    doc: String,
    #[serde(default = "Rule::default_kind")]
    kind: String,
    #[serde(default = "Rule::default_mode")]
    mode: String,
    r#type: String,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "BTreeSet::is_empty")]
    tags: BTreeSet<String>,
    #[serde(deserialize_with = "texts", skip_serializing_if = "BTreeMap::is_empty")]
    params: BTreeMap<String, String>,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "String::is_empty")]
    expr: String,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "String::is_empty")]
    on_success: String,
    #[serde(deserialize_with = "nullable", skip_serializing_if = "String::is_empty")]
    on_failure: String,
    disabled: bool,
}

/// A value that is made of layers: a default, the schema's own, and an override.
pub(crate) trait Merge: Clone {
    /// Adds the entries of `upper`, which replace those of the same name.
    fn merge(self, upper: Self) -> Self;

    fn layered(layers: [Option<&Self>; 3]) -> Option<Box<Self>> {
        layers.into_iter().flatten().cloned().reduce(Self::merge).map(Box::new)
    }
}

impl Merge for Metadata {
    fn merge(mut self, upper: Metadata) -> Metadata {
        self.tags.extend(upper.tags);
        self.properties.extend(upper.properties);
        self.sensitive.extend(upper.sensitive);
        self
    }
}

impl Merge for RuleSet {
    fn merge(self, upper: RuleSet) -> RuleSet {
        let merge = |mut lower: Vec<Rule>, upper: Vec<Rule>| {
            let replaced: BTreeSet<&String> = upper.iter().map(|rule| &rule.name).collect_tree();
            lower.retain(|rule| !replaced.contains(&rule.name));
            [lower, upper].concat()
        };
        RuleSet {
            migration_rules: merge(self.migration_rules, upper.migration_rules),
            domain_rules: merge(self.domain_rules, upper.domain_rules),
            encoding_rules: merge(self.encoding_rules, upper.encoding_rules),
            enable_at: upper.enable_at.or(self.enable_at),
        }
    }
}

impl Metadata {
    pub(crate) fn has_secrets(&self) -> bool {
        self.sensitive.iter().any(|name| self.properties.contains_key(name))
    }

    pub(super) fn feed(&self, digest: &mut Md5) {
        let tags = self.tags.iter().flat_map(|(path, tags)| std::iter::once(path).chain(tags));
        tags.chain(pairs(&self.properties)).chain(&self.sensitive).for_each(|text| digest.update(text));
    }
}

fn pairs(map: &BTreeMap<String, String>) -> impl Iterator<Item = &String> {
    map.iter().flat_map(|(name, value)| [name, value])
}

impl RuleSet {
    fn rules(&self) -> impl Iterator<Item = &Rule> {
        self.migration_rules.iter().chain(&self.domain_rules).chain(&self.encoding_rules)
    }

    pub(crate) fn has_type(&self, wanted: &str) -> bool {
        self.rules().any(|rule| rule.r#type == wanted)
    }

    pub(super) fn feed(&self, digest: &mut Md5) {
        for rule in self.rules() {
            let head = [&rule.name, &rule.doc, &rule.kind, &rule.mode, &rule.r#type].into_iter();
            let tail = [&rule.expr, &rule.on_success, &rule.on_failure];
            head.chain(&rule.tags).chain(pairs(&rule.params)).chain(tail).for_each(|text| digest.update(text));
            if rule.disabled {
                digest.update([1]);
            }
        }
        digest.update(self.enable_at.as_deref().unwrap_or_default());
    }

    /// Checks the rules of a request. Confluent's nodes could not read a record with other kinds or modes.
    pub(crate) fn validate(&self) -> Result<(), String> {
        let mut names = BTreeSet::new();
        if let Some(rule) = self.rules().find(|rule| !names.insert(&rule.name)) {
            return Err(format!("Found rule with duplicate name '{}'", rule.name));
        }
        for (phase, rules, modes) in [
            ("Migration", &self.migration_rules, MIGRATION_MODES),
            ("Domain", &self.domain_rules, DATA_MODES),
            ("Encoding", &self.encoding_rules, DATA_MODES),
        ] {
            if rules.iter().any(|rule| !modes.contains(&rule.mode.as_str())) {
                return Err(format!("{phase} rules can only be {}", modes.join(", ")));
            }
        }
        if self.enable_at.as_deref().is_some_and(|place| !ENVIRONMENTS.contains(&place)) {
            return Err(format!("enableAt can only be {}", ENVIRONMENTS.join(", ")));
        }
        self.rules().try_for_each(Rule::validate)
    }
}

impl Rule {
    fn default_kind() -> String {
        "TRANSFORM".to_owned()
    }

    fn default_mode() -> String {
        "WRITEREAD".to_owned()
    }

    fn validate(&self) -> Result<(), String> {
        let name = &self.name;
        let has_two_actions = self.on_success.contains(',') || self.on_failure.contains(',');
        let has_two_directions = ["WRITEREAD", "UPDOWN"].contains(&self.mode.as_str());
        let starts_well = name.starts_with(|first: char| first.is_alphabetic() || first == '_');
        let is_word = name.chars().all(|char| char.is_alphanumeric() || "_-".contains(char));
        let faults = [
            (name.is_empty(), "Missing rule name"),
            (name.chars().count() > RULE_NAME_CHARS_MAX, "Rule name too long"),
            (!starts_well, &format!("Illegal initial character in rule name: {name}")),
            (!is_word, &format!("Illegal character in rule name: {name}")),
            (self.r#type.is_empty(), "Missing rule type"),
            (!["TRANSFORM", "CONDITION"].contains(&self.kind.as_str()), "Rule kind can only be TRANSFORM, CONDITION"),
            (has_two_actions && !has_two_directions, "Multiple actions only valid with WRITEREAD and UPDOWN"),
        ];
        faults.iter().find(|(is_fault, _)| *is_fault).map_or(Ok(()), |(_, text)| Err((*text).to_owned()))
    }
}
