//! Settings that limit what users may do with topics, and those of the registry against which records are checked.

use ottla_host::setting::{Fault, Kind, Setting, Valid};
use ottla_java::pattern::Pattern;
use std::collections::BTreeMap;

/// Begins the names of all rules.
pub const PREFIX: &str = "ottla.rules.";
pub(crate) const NAME_PATTERN: &str = "ottla.rules.name.pattern";
pub(crate) const EXEMPT_PATTERN: &str = "ottla.rules.exempt.pattern";
pub(crate) const REPLICAS_MIN: &str = "ottla.rules.replication.factor.min";
pub(crate) const INSYNC_MIN: &str = "ottla.rules.min.insync.replicas.min";
pub(crate) const PARTITIONS_MAX: &str = "ottla.rules.partitions.max";
pub(crate) const RETENTION_MS_MIN: &str = "ottla.rules.retention.ms.min";
pub(crate) const RETENTION_MS_MAX: &str = "ottla.rules.retention.ms.max";
pub(crate) const RETENTION_BYTES_MIN: &str = "ottla.rules.retention.bytes.min";
pub(crate) const RETENTION_BYTES_MAX: &str = "ottla.rules.retention.bytes.max";
pub(crate) const DELETE_ENABLE: &str = "ottla.rules.delete.enable";

const fn bound(name: &'static str) -> Setting {
    Setting::new(name, Kind::Long, "").null().valid(Valid::AtLeast(1)).cluster_wide()
}

/// The rows, one a line.
#[rustfmt::skip]
pub(super) const ROWS: &[Setting] = &[
    Setting::new(NAME_PATTERN, Kind::String, "").cluster_wide().doc("Regular expression that the whole name of a new topic must match; empty for any name."),
    Setting::new(EXEMPT_PATTERN, Kind::String, "").cluster_wide().doc("Regular expression for the whole names of topics to which no setting `ottla.rules.*` applies."),
    bound(REPLICAS_MIN).doc("Least replication factor that a new topic or a reassignment may have."),
    bound(INSYNC_MIN).doc("Least min.insync.replicas that a topic may be given. It needs at least as many replicas."),
    bound(PARTITIONS_MAX).doc("Most partitions that a topic may be given."),
    bound(RETENTION_MS_MIN).doc("Least retention.ms that a topic may be given."),
    bound(RETENTION_MS_MAX).doc("Most retention.ms that a topic may be given, unless it is only compacted."),
    bound(RETENTION_BYTES_MIN).doc("Least retention.bytes that a topic may be given."),
    bound(RETENTION_BYTES_MAX).doc("Most retention.bytes that a topic may be given, unless it is only compacted."),
    Setting::new(DELETE_ENABLE, Kind::Boolean, "true").cluster_wide().doc("Whether topics may be deleted that ottla.rules.exempt.pattern does not match."),
    Setting::new("confluent.schema.registry.url", Kind::Password, "").null().low().doc("URLs of the schema registry for topics with schema validation, separated by commas. Defaults to the registry of this node."),
    Setting::new("confluent.basic.auth.user.info", Kind::Password, "").null().low().doc("user:password for the registry in confluent.schema.registry.url."),
    Setting::new("confluent.bearer.auth.token", Kind::Password, "").null().low().doc("Token for the registry in confluent.schema.registry.url."),
    Setting::new("confluent.ssl.truststore.location", Kind::String, "").null().low().doc("As ssl.truststore.location, for connections to the registry in confluent.schema.registry.url."),
    Setting::new("confluent.ssl.truststore.type", Kind::String, "").null().low().doc("As ssl.truststore.type, for connections to the registry in confluent.schema.registry.url."),
    Setting::new("confluent.ssl.truststore.password", Kind::Password, "").null().low().doc("As ssl.truststore.password, for connections to the registry in confluent.schema.registry.url."),
    Setting::new("confluent.ssl.keystore.location", Kind::String, "").null().low().doc("As ssl.keystore.location, for connections to the registry in confluent.schema.registry.url."),
    Setting::new("confluent.ssl.keystore.type", Kind::String, "").null().low().doc("As ssl.keystore.type, for connections to the registry in confluent.schema.registry.url."),
    Setting::new("confluent.ssl.keystore.password", Kind::Password, "").null().low().doc("As ssl.keystore.password, for connections to the registry in confluent.schema.registry.url."),
    Setting::new("confluent.ssl.key.password", Kind::Password, "").null().low().doc("As ssl.key.password, for connections to the registry in confluent.schema.registry.url."),
];

/// Returns the regular expression of a rule, or None for an empty text.
pub(crate) fn pattern(rule: &str, text: &str) -> Result<Option<Pattern>, Fault> {
    let compiled = Some(text.trim()).filter(|text| !text.is_empty()).map(Pattern::new).transpose();
    compiled.map_err(|error| Fault(format!("Invalid value {text} for configuration {rule}: {error}")))
}

/// Checks the rules among `given`. A misspelt rule is an error, because its author would rely on it.
pub(crate) fn check(given: &BTreeMap<String, String>) -> Result<(), Fault> {
    let known = || ROWS.iter().map(|row| row.name).filter(|name| name.starts_with(PREFIX));
    if let Some(name) = given.keys().find(|name| name.starts_with(PREFIX) && known().all(|rule| rule != *name)) {
        return Err(Fault(format!(
            "There is no rule {name}. The rules are {}.",
            known().collect::<Vec<_>>().join(", ")
        )));
    }
    for rule in [NAME_PATTERN, EXEMPT_PATTERN] {
        pattern(rule, given.get(rule).map_or("", String::as_str))?;
    }
    let number = |rule: &str| given.get(rule)?.trim().parse::<i64>().ok();
    for [min, max] in [[RETENTION_MS_MIN, RETENTION_MS_MAX], [RETENTION_BYTES_MIN, RETENTION_BYTES_MAX]] {
        if number(max).is_some() && number(min) > number(max) {
            return Err(Fault(format!("{min} is above {max}, so no retention would be allowed.")));
        }
    }
    Ok(())
}
