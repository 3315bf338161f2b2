//! Settings of topics, brokers, loggers, groups and client metrics.

use super::Ended;
use super::changes::Changes;
use super::entity::{Entity, Kind};
use crate::failure::Failure;
use crate::output::{self, json};
use ottla_client::admin::{Brokers, ConfigKind, ConfigResources, Configs, Setting, SettingSource, Topics};
use ottla_client::{Admin, Groups, RequestError, Wait, pipelined};
use ottla_health::survey::{LETTERS_TOPIC, letters_fault};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// An entity that DescribeConfigs knows.
pub(super) struct Resource<'a> {
    kind: ConfigKind,
    /// Its kind's name in options.
    plural: &'static str,
    singular: &'static str,
    /// Where a value comes from that was set for it.
    source: SettingSource,
    /// None for all of the kind; empty for the default of the kind.
    name: Option<&'a str>,
}

impl<'a> Resource<'a> {
    /// The entity as a resource; None for those that have quotas and credentials instead.
    pub(super) fn of(entity: &'a Entity) -> Option<Resource<'a>> {
        let name = entity.name.as_deref();
        let (kind, source) = match entity.kind {
            Kind::Topics => (ConfigKind::Topic, SettingSource::Topic),
            Kind::Brokers => (ConfigKind::Broker, SettingSource::Broker),
            Kind::BrokerLoggers => (ConfigKind::BrokerLogger, SettingSource::BrokerLogger),
            Kind::ClientMetrics => (ConfigKind::ClientMetrics, SettingSource::ClientMetrics),
            Kind::Groups => (ConfigKind::Group, SettingSource::Group),
            Kind::Users | Kind::Clients | Kind::Ips => return None,
        };
        Some(Resource { kind, plural: entity.kind.name(), singular: entity.kind.singular(), source, name })
    }

    /// The names of all entities of the kind; for brokers also that of their default.
    fn all(&self, admin: &Admin) -> Result<Vec<String>, RequestError> {
        let mut names = BTreeSet::new();
        match self.kind {
            ConfigKind::Topic => names.extend(admin.list(Topics::all()).wait()?.into_iter().map(|topic| topic.name)),
            ConfigKind::Broker | ConfigKind::BrokerLogger => {
                names.extend(admin.list(Brokers::all()).wait()?.iter().map(|broker| broker.id.to_string()));
                return Ok(names.into_iter().chain([String::new()]).collect());
            }
            ConfigKind::Group => {
                names.extend(admin.list(Groups::all()).wait()?.into_iter().map(|listing| listing.name));
                names.extend(admin.list(ConfigResources::of(self.kind)).wait()?);
            }
            ConfigKind::ClientMetrics => names.extend(admin.list(ConfigResources::of(self.kind)).wait()?),
        }
        Ok(names.into_iter().collect())
    }
}

/// Prints the settings of the resource, or of all of its kind: those that were set for it, or really all.
pub(super) fn describe(admin: &Admin, resource: &Resource<'_>, all: bool) -> Result<(), Ended> {
    let mut names = match resource.name {
        Some(name) if all => vec![name.to_owned()],
        Some(_) | None => resource.all(admin)?,
    };
    if let Some(name) = resource.name {
        names.retain(|known| known == name);
        if names.is_empty() {
            let kind = resource.singular;
            output::problem(format_args!("The {kind} '{name}' doesn't exist and doesn't have dynamic config."));
        }
    }
    let described = pipelined(names.iter().map(|name| admin.describe(Configs::of(resource.kind, name)))).wait();
    for (name, settings) in names.into_iter().zip(described) {
        let settings = settings?;
        if name.is_empty() {
            output::line(format_args!("Default configs for {} in the cluster are:", resource.plural));
        } else {
            let which = if all { "All" } else { "Dynamic" };
            output::line(format_args!("{which} configs for {} {name} are:", resource.singular));
        }
        let of_default = name.is_empty() && resource.kind == ConfigKind::Broker;
        let source = if of_default { SettingSource::AllBrokers } else { resource.source };
        for setting in settings.iter().filter(|setting| all || setting.source == source) {
            json::item(|| as_json(resource.singular, &name, setting));
            output::line(line(setting));
        }
    }
    Ok(())
}

fn line(setting: &Setting) -> String {
    let synonyms: Vec<String> = setting
        .synonyms
        .iter()
        .map(|(name, value, of)| format!("{}:{name}={}", source(*of), value.as_deref().unwrap_or("null")))
        .collect();
    format!(
        "  {}={} sensitive={} synonyms={{{}}}",
        setting.name,
        setting.value.as_deref().unwrap_or("null"),
        setting.is_sensitive,
        synonyms.join(", ")
    )
}

/// Kafka's name of where a value comes from.
fn source(source: SettingSource) -> &'static str {
    match source {
        SettingSource::Unknown => "UNKNOWN",
        SettingSource::Topic => "DYNAMIC_TOPIC_CONFIG",
        SettingSource::Broker => "DYNAMIC_BROKER_CONFIG",
        SettingSource::AllBrokers => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        SettingSource::File => "STATIC_BROKER_CONFIG",
        SettingSource::Default => "DEFAULT_CONFIG",
        SettingSource::BrokerLogger => "DYNAMIC_BROKER_LOGGER_CONFIG",
        SettingSource::ClientMetrics => "DYNAMIC_CLIENT_METRICS_CONFIG",
        SettingSource::Group => "DYNAMIC_GROUP_CONFIG",
    }
}

/// Adds and removes settings of the resource.
pub(super) fn alter(admin: &Admin, resource: &Resource<'_>, changes: &Changes) -> Result<(), Ended> {
    let configs = Configs::of(resource.kind, resource.name.unwrap_or_default());
    if resource.kind == ConfigKind::BrokerLogger {
        let known = admin.describe(configs.clone()).wait()?;
        let unknown: Vec<&str> =
            changes.names().filter(|name| !known.iter().any(|logger| logger.name == *name)).collect();
        if !unknown.is_empty() {
            return Err(Failure::new(format!("Invalid broker logger(s): {}", unknown.join(","))).into());
        }
    }
    let removed = changes.removed.iter().fold(configs, |configs, name| configs.unset(name));
    admin.alter(changes.added.iter().fold(removed, |configs, (name, value)| configs.set(name, value))).wait()?;
    let letters = changes.added.iter().find(|(name, _)| *name == LETTERS_TOPIC && resource.kind == ConfigKind::Group);
    if let Some(fault) = letters.and_then(|(_, topic)| letters_fault(admin, topic.trim()).wait().ok()?) {
        output::note(format_args!("WARN Rejected records get no dead letter. {fault}"));
    }
    Ok(())
}

fn as_json(kind: &str, name: &str, setting: &Setting) -> Value {
    json!({
        "entity": { kind: Some(name).filter(|name| !name.is_empty()) },
        "name": setting.name,
        "value": setting.value,
        "source": source(setting.source),
        "sensitive": setting.is_sensitive,
    })
}

#[cfg(test)]
mod tests {
    use super::{Setting, SettingSource, line};

    #[test]
    fn a_line_has_the_value_and_where_it_comes_from() {
        let synonym = |name: &str, value: &str, source| (name.to_owned(), Some(value.to_owned()), source);
        let setting = Setting {
            name: "retention.ms".to_owned(),
            value: Some("5".to_owned()),
            source: SettingSource::Topic,
            is_read_only: false,
            is_sensitive: false,
            synonyms: vec![
                synonym("retention.ms", "5", SettingSource::Topic),
                synonym("log.retention.ms", "9", SettingSource::File),
            ],
        };
        let synonyms = "{DYNAMIC_TOPIC_CONFIG:retention.ms=5, STATIC_BROKER_CONFIG:log.retention.ms=9}";
        assert_eq!(line(&setting), format!("  retention.ms=5 sensitive=false synonyms={synonyms}"));
        let unset = Setting { name: "a".to_owned(), value: None, synonyms: Vec::new(), ..setting };
        assert_eq!(line(&unset), "  a=null sensitive=false synonyms={}");
    }
}
