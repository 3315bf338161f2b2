//! What a registered schema demands of its writers, besides the form of the payload.

use super::stored::Version;
use crate::Format;
use serde_json::Value;

/// The setting of Confluent's serializers that turns all rules off.
pub const RULES_DISABLED: &str = "rule.executors._default_.disabled";

/// How records name a schema, and which rules their writer has to run.
#[derive(Clone, Debug, Default)]
pub struct WriteContract {
    /// The language of the schema.
    pub format: Format,
    /// None if the registry is older than GUIDs.
    pub guid: Option<u128>,
    /// The name and the type of each rule that checks or changes a record when it is written.
    pub rules: Vec<String>,
}

/// A data contract has rules, and Ottla runs none. The caller adds how its user writes all the same.
#[derive(Debug, thiserror::Error)]
#[error("the schema's data contract has {0}, which only Confluent's serializers can run")]
pub struct UnrunRules(String);

impl UnrunRules {
    /// Returns the refusal for a writer that is configured by the settings of the registry's client.
    #[must_use]
    pub fn with_setting(&self) -> String {
        format!("{self}; the registry client's setting {RULES_DISABLED}=true writes without that")
    }
}

impl WriteContract {
    pub(super) fn of(version: &Version, skips_rules: bool) -> WriteContract {
        let is_due = |rule: &&Value| !skips_rules && rule["mode"] != "READ";
        let text = |member: &Value| member.as_str().unwrap_or_default().to_owned();
        let named = |rule: &Value| format!("{:.100} ({:.30})", text(&rule["name"]), text(&rule["type"]));
        WriteContract {
            format: version.schema.format,
            guid: version.guid.as_str().and_then(|guid| u128::from_str_radix(&guid.replace('-', ""), 16).ok()),
            rules: enabled(&version.rule_set).filter(is_due).map(named).collect(),
        }
    }

    /// Fails if a writer has to run rules.
    pub fn check_rules(&self) -> Result<(), UnrunRules> {
        match &self.rules[..] {
            [] => Ok(()),
            [only] => Err(UnrunRules(format!("the rule {only}"))),
            all => Err(UnrunRules(format!("the rules {:.1000}", all.join(", ")))),
        }
    }
}

/// Readers cannot decrypt a field that was written in the clear, so no setting skips these rules.
pub(super) fn refuse_encryption(subject: &str, rule_set: &Value) -> Result<(), String> {
    if enabled(rule_set).any(|rule| rule["type"].as_str().is_some_and(|of| of.starts_with("ENCRYPT"))) {
        return Err(format!("the subject {subject} has rules for encryption; write it with Confluent's serializers"));
    }
    Ok(())
}

/// Confluent's serializers skip a rule set that is enabled only at a gateway or a server.
fn enabled(rule_set: &Value) -> impl Iterator<Item = &Value> {
    let is_for_clients = matches!(rule_set["enableAt"].as_str(), None | Some("ALL" | "CLIENT"));
    let rules = ["domainRules", "encodingRules"].into_iter().filter_map(|kind| rule_set[kind].as_array()).flatten();
    rules.filter(move |rule| is_for_clients && rule["disabled"] != true)
}

#[cfg(test)]
mod tests {
    use super::{Version, WriteContract};
    use serde_json::json;

    #[test]
    fn only_enabled_rules_for_writers_count() {
        let rule_set = json!({"migrationRules": [{"name": "up", "mode": "UPGRADE"}], "domainRules": [
            {"name": "mask", "type": "CEL_FIELD", "mode": "WRITE"}, {"name": "both", "type": "CEL"},
            {"name": "shown", "mode": "READ"}, {"name": "off", "disabled": true}]});
        let version = Version { rule_set, ..Version::default() };
        assert_eq!(WriteContract::of(&version, false).rules, ["mask (CEL_FIELD)", "both (CEL)"]);
        assert!(WriteContract::of(&version, true).check_rules().is_ok());
    }

    #[test]
    fn rule_set_counts_only_if_it_is_enabled_at_clients() {
        let count = |at| {
            let rule_set = json!({"enableAt": at, "domainRules": [{"name": "positive", "mode": "WRITE"}]});
            WriteContract::of(&Version { rule_set, ..Version::default() }, false).rules.len()
        };
        assert_eq!(["ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"].map(count), [1, 1, 0, 0, 0]);
    }
}
