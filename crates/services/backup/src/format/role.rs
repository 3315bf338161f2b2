//! The topics of a schema registry and of Connect, recognized by their records because operators choose their names.

use ottla_wire::batch::{INFLATED_BYTES_MAX, ValidBatch};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// How the keys of Connect's config topic begin, each with a field of its value.
const CONFIG_KEYS: [(&str, &str); 8] = [
    ("connector-", "properties"),
    ("task-", "properties"),
    ("commit-", "tasks"),
    ("tasks-fencing-", "task-count"),
    ("target-state-", "state"),
    ("restart-connector-", "include-tasks"),
    ("logger-cluster-", "level"),
    ("session-key", "algorithm"),
];

/// What a compacted topic holds. A topic has the highest role among its partitions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Role {
    #[default]
    Records,
    /// The positions of source connectors. Its end is read before all others.
    SourceOffsets,
    /// The connectors, which a restore stops.
    Connectors,
    /// The schemas. Its end is read after all others, so that each id in a record is there.
    Schemas,
}

impl Role {
    /// Returns None if the batch has no record with a value.
    pub(crate) fn of_batch(bytes: &[u8]) -> Option<Role> {
        let batch = ValidBatch::trusted(bytes).ok().filter(|batch| !batch.header().is_control())?;
        let mut inflated = Vec::new();
        let mut records = batch.records(&mut inflated, INFLATED_BYTES_MAX).ok()?.map_while(Result::ok);
        records.find_map(|record| Role::of_record(record.key.unwrap_or_default(), record.value))
    }

    fn of_record(key: &[u8], value: Option<&[u8]>) -> Option<Role> {
        let json = |bytes| serde_json::from_slice::<Value>(bytes).unwrap_or_default();
        let parsed = json(key);
        if parsed["keytype"].is_string() && parsed["magic"].is_number() {
            return Some(Role::Schemas);
        }
        let value = json(value?);
        if CONFIG_KEYS.iter().any(|(prefix, field)| key.starts_with(prefix.as_bytes()) && value.get(field).is_some()) {
            return Some(Role::Connectors);
        }
        let is_position =
            matches!(parsed.as_array().map(Vec::as_slice), Some([Value::String(_), Value::Object(_) | Value::Null]));
        Some(if is_position && value.is_object() { Role::SourceOffsets } else { Role::Records })
    }
}

#[cfg(test)]
mod tests {
    use super::Role;

    #[test]
    fn role_follows_from_both_key_and_value() {
        let role = |key: &str, value: Option<&str>| Role::of_record(key.as_bytes(), value.map(str::as_bytes));
        assert_eq!(role(r#"{"keytype":"NOOP","magic":0}"#, None), Some(Role::Schemas));
        assert_eq!(role("connector-a", Some(r#"{"properties":{}}"#)), Some(Role::Connectors));
        assert_eq!(role("connector-a", Some(r#"{"pins":3}"#)), Some(Role::Records));
        assert_eq!(role("connector-a", None), None);
        assert_eq!(role(r#"["a",{"file":"f"}]"#, Some(r#"{"position":3}"#)), Some(Role::SourceOffsets));
    }
}
