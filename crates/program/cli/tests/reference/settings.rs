//! The tables of settings, from their declarations.

use crate::page::{cell, keep_part};
use ottla_backup::settings::BackupConfig;
use ottla_client::config::{admin, client, consumer, producer};
use ottla_connect::Connector;
use ottla_connect::catalogue::PluginType;
use ottla_host::setting::{Default as SettingDefault, Effect, Reach, Setting};
use ottla_metadata::settings::{broker, dynamic, group, mirror, topic};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

/// A table refers to another for settings with another prefix if they are so many.
const RENAMED_SETTINGS_MIN: usize = 5;
const BACKUPS: &str = "[backups](backup.md)";
const LAKE_TOPICS: &str = "[the lake](lake.md#topics)";

/// Names of settings by the text that they share.
type Reasons<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

fn keep_settings<'a>(page: &str, part: &str, settings: impl IntoIterator<Item = &'a Setting>) {
    keep_part(&format!("settings/{page}.md"), part, &table_of(settings));
}

/// Only names the settings that another table, at the link `place`, describes in the same words.
fn keep_settings_beside<'a>(
    page: &str,
    part: &str,
    settings: impl IntoIterator<Item = &'a Setting>,
    place: &str,
    described: impl IntoIterator<Item = &'a Setting>,
) {
    let mut own = Vec::from_iter(settings);
    let mut repeated = BTreeMap::<_, BTreeSet<&str>>::new();
    for model in described {
        let facts = |setting: &Setting| (setting.default, setting.effect, setting.doc);
        for setting in own.iter().filter(|setting| facts(setting) == facts(model)) {
            repeated.entry(prefixes(setting.name, model.name)).or_default().insert(setting.name);
        }
    }
    let mut text = String::new();
    let is_referred =
        |key: &(&str, &str), names: &BTreeSet<&str>| key.0 == key.1 || names.len() >= RENAMED_SETTINGS_MIN;
    for ((prefix, other), names) in repeated.iter().filter(|(key, names)| is_referred(key, names)) {
        let renamed = match (*prefix, *other) {
            ("", "") => String::new(),
            (prefix, "") => format!(", after `{prefix}`"),
            (prefix, other) => format!(", with `{prefix}` in place of `{other}`"),
        };
        let _ = writeln!(text, "As for {place}{renamed}: {}.\n", listed(names));
        own.retain(|setting| !names.contains(setting.name));
    }
    keep_part(&format!("settings/{page}.md"), part, &(text + &table_of(own)));
}

/// Returns both names without the words in which they end alike.
fn prefixes<'a>(left: &'a str, right: &'a str) -> (&'a str, &'a str) {
    let words = |name: &'a str| name.split_inclusive('.').rev();
    let end: usize =
        words(left).zip(words(right)).take_while(|(one, other)| one == other).map(|(one, _)| one.len()).sum();
    (&left[..left.len() - end], &right[..right.len() - end])
}

/// Writes the settings of a connector that repeats some of another's.
fn keep_connector_beside(page: &str, connector: &Connector, place: &str, model: &Connector) {
    keep_settings_beside(page, connector.about.name, connector.rows, place, model.rows);
}

fn lake_rows() -> impl Iterator<Item = &'static Setting> {
    broker::lake::TOPIC_ROWS.iter().map(|row| &row.setting)
}

/// Returns the settings that have an effect, followed by those that are refused or ignored.
pub(crate) fn table_of<'a>(settings: impl IntoIterator<Item = &'a Setting>) -> String {
    let mut honoured = BTreeMap::new();
    let mut refused = Reasons::new();
    let mut ignored = Reasons::new();
    for setting in settings {
        match setting.effect {
            Effect::Honoured => _ = honoured.insert(setting.name, setting),
            Effect::Refused(remedy) => _ = refused.entry(remedy).or_default().insert(setting.name),
            Effect::None(why) => _ = ignored.entry(why).or_default().insert(setting.name),
        }
    }
    let mut text = "| setting | default | description |\n|---|---|---|\n".to_owned();
    for (name, setting) in honoured {
        assert!(!setting.doc.is_empty(), "{name} has no description");
        let _ = writeln!(text, "| `{name}` | {} | {} |", default(setting), cell(setting.doc));
    }
    text += &by_reason("These settings are refused with any value but their default:", &refused);
    text + &by_reason("These settings are accepted and have no effect:", &ignored)
}

fn default(setting: &Setting) -> String {
    match setting.default {
        SettingDefault::Text("") => "empty".to_owned(),
        SettingDefault::Text(text) => format!("`{text}`"),
        SettingDefault::Null => "unset".to_owned(),
        SettingDefault::Required => "required".to_owned(),
    }
}

fn by_reason(introduction: &str, reasons: &Reasons<'_>) -> String {
    if reasons.is_empty() {
        return String::new();
    }
    let mut text = format!("\n{introduction}\n\n| reason | settings |\n|---|---|\n");
    for (why, names) in reasons {
        let _ = writeln!(text, "| {} | {} |", cell(why), listed(names));
    }
    text
}

fn listed(names: &BTreeSet<&str>) -> String {
    names.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ")
}

/// Returns whether a running broker takes a new value. Kafka changes some settings that this broker does not.
fn is_dynamic(setting: &Setting) -> bool {
    let changed = BTreeMap::from([(setting.name.to_owned(), setting.default.text().unwrap_or_default().to_owned())]);
    setting.reach != Reach::ReadOnly
        && setting.effect == Effect::Honoured
        && !dynamic::check(&changed, false).is_err_and(|fault| fault.to_string().contains("dynamically"))
}

#[test]
fn broker_page_has_the_declared_settings() {
    let rows = broker::all().filter(|setting| !setting.internal);
    keep_settings_beside("broker", "settings", rows, LAKE_TOPICS, lake_rows());
    keep_settings("broker", "rates", dynamic::RATES);
    let names = broker::all().filter(|setting| is_dynamic(setting)).map(|setting| setting.name).collect();
    keep_part("settings/broker.md", "dynamic settings", &listed(&names));
}

#[test]
fn object_store_page_has_the_declared_settings() {
    keep_settings_beside(
        "object-store",
        "settings",
        ottla_tier::storage::StorageSettings::rows(),
        BACKUPS,
        BackupConfig::rows(),
    );
}

#[test]
#[cfg(feature = "lake")]
fn lake_page_has_the_declared_settings() {
    keep_settings("lake", "topics", lake_rows());
    keep_settings_beside("lake", "nodes", ottla_lake::LakeConfig::rows(), BACKUPS, BackupConfig::rows());
}

#[test]
fn backup_page_has_the_declared_settings() {
    keep_settings("backup", "settings", BackupConfig::rows());
}

#[test]
fn topic_and_group_pages_have_the_declared_settings() {
    let rows = topic::ROWS.iter().map(|row| &row.setting).chain(lake_rows()).filter(|setting| !setting.internal);
    keep_settings_beside("topic", "settings", rows, LAKE_TOPICS, lake_rows());
    keep_settings("group", "settings", group::ROWS.iter().map(|row| &row.setting));
}

#[test]
fn mirror_page_has_the_declared_settings() {
    let keys = <ottla_mirror::settings::Keys as ottla_host::setting::Settings>::ROWS.iter().chain(mirror::KEY_ROWS);
    keep_settings("mirror", "keys", keys.filter(|setting| !setting.internal));
    keep_settings("mirror", "topics", mirror::TOPIC_ROWS);
    keep_settings("mirror", "brokers", [&mirror::RATE]);
}

#[test]
fn client_page_has_the_declared_settings() {
    keep_settings("client", "all clients", client::ROWS.iter().filter(|setting| !setting.internal));
    keep_settings("client", "producers", producer::ROWS);
    keep_settings("client", "consumers", consumer::ROWS);
    keep_settings("client", "admin", admin::ROWS);
    keep_settings("client", "serializers", ottla_registry::client::ROWS);
}

#[test]
fn connect_page_has_the_declared_settings() {
    keep_settings("connect", "workers", ottla_connect::WORKER_SETTINGS.into_iter().flatten());
    let of = ottla_connect::connector_settings;
    let has = |kind, setting: &Setting| of(kind).any(|other| other.name == setting.name);
    keep_settings("connect", "connectors", of(PluginType::Source).filter(|setting| has(PluginType::Sink, setting)));
    keep_settings("connect", "sources", of(PluginType::Source).filter(|setting| !has(PluginType::Sink, setting)));
    keep_settings("connect", "sinks", of(PluginType::Sink).filter(|setting| !has(PluginType::Source, setting)));
}

#[test]
fn pages_of_the_http_servers_have_the_declared_settings() {
    keep_settings("schema-registry", "settings", ottla_registry::RegistryConfig::rows());
    let place = "[the schema registry](schema-registry.md)";
    keep_settings_beside(
        "rest-proxy",
        "settings",
        ottla_proxy::RestConfig::rows(),
        place,
        ottla_registry::RegistryConfig::rows(),
    );
    keep_settings("console", "settings", ottla_console::ConsoleConfig::rows());
}

#[test]
#[cfg(feature = "lake")]
fn page_of_the_s3_sink_has_the_declared_settings() {
    keep_settings("s3-sink", "S3Sink", ottla_lake::s3_sink().rows);
}

#[test]
fn pages_of_the_sinks_have_the_declared_settings() {
    let [elasticsearch, opensearch, http, aiven_http] = &ottla_http_sinks::connectors()[..] else {
        panic!("a connector has no page");
    };
    keep_settings("http-sink", http.about.name, http.rows);
    keep_connector_beside("http-sink", aiven_http, "Confluent's class", http);
    keep_connector_beside("search-sink", elasticsearch, "[Confluent's HTTP sink](http-sink.md)", http);
    keep_connector_beside("search-sink", opensearch, "Confluent's class", elasticsearch);
    let mqtt = ottla_mqtt::connector();
    keep_settings("mqtt-source", mqtt.about.name, mqtt.rows);
}

#[test]
#[cfg(feature = "mongodb")]
fn page_of_mongodb_has_the_declared_settings() {
    let [sink, source] = &ottla_mongodb::connectors()[..] else { panic!("a connector has no page") };
    keep_settings("mongodb", sink.about.name, sink.rows);
    keep_connector_beside("mongodb", source, "the sink", sink);
}
