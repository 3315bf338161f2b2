//! The environment of a container, and the values of settings in it.

use crate::failure::{Failure, While};
use std::collections::BTreeMap;

/// Settings by Kafka's names.
pub(super) type Settings = BTreeMap<String, String>;

/// The variables of Debezium's image that mean the same as with `KAFKA_` before them.
const DEBEZIUM: [&str; 6] =
    ["ZOOKEEPER_CONNECT", "BROKER_ID", "HOST_NAME", "ADVERTISED_HOST_NAME", "ADVERTISED_PORT", "CREATE_TOPICS"];

/// Environment variables, without those that Kubernetes adds for its services.
#[derive(Clone, Debug)]
pub(super) struct Variables(BTreeMap<String, String>);

impl Variables {
    pub(super) fn of_process() -> Variables {
        let text = |word: std::ffi::OsString| word.to_string_lossy().into_owned();
        Variables::new(std::env::vars_os().map(|(name, value)| (text(name), text(value))).collect())
    }

    /// Removes service links: a service `kafka-ui` adds `KAFKA_UI_SERVICE_HOST`, `KAFKA_UI_PORT` and others to each pod.
    ///
    /// `ZOOKEEPER_CONNECT` or a quorum with `NODE_ROLE` or `NODE_ID` marks a container for Debezium's image, whose variables get their usual names.
    pub(super) fn new(mut all: BTreeMap<String, String>) -> Variables {
        let services: Vec<String> =
            all.keys().filter_map(|name| name.strip_suffix("_SERVICE_HOST")).map(str::to_owned).collect();
        let is_link = |rest: &str| {
            ["_SERVICE_HOST", "_SERVICE_PORT", "_PORT"].contains(&rest)
                || ["_SERVICE_PORT_", "_PORT_"].iter().any(|start| rest.starts_with(start))
        };
        all.retain(|name, _| !services.iter().any(|service| name.strip_prefix(service).is_some_and(is_link)));
        let has_role = ["NODE_ROLE", "NODE_ID"].iter().any(|name| all.contains_key(*name))
            && all.contains_key("KAFKA_CONTROLLER_QUORUM_VOTERS");
        if (has_role || all.contains_key(DEBEZIUM[0])) && !all.keys().any(|name| name.ends_with("PROCESS_ROLES")) {
            for name in DEBEZIUM {
                if let Some(value) = all.remove(name) {
                    all.entry(format!("KAFKA_{name}")).or_insert(value);
                }
            }
        }
        Variables(all)
    }

    /// Returns the value of a variable, which may be empty.
    pub(super) fn raw(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Returns the value of a variable. Like the scripts of Kafka's images, it treats an empty variable as unset.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.raw(name).filter(|value| !value.trim().is_empty())
    }

    /// Returns the variables whose names begin with `prefix`, as the rest of the name and the value.
    pub(super) fn below<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.0.iter().filter_map(move |(name, value)| Some((name.strip_prefix(prefix)?, value.as_str())))
    }
}

/// Returns the value that Kafka reads after its image has pasted `text` into a properties file.
///
/// Escapes and continued lines apply. A line break without a backslash stays in the value, where Kafka would cut it off.
pub(super) fn pasted(name: &str, text: &str) -> Result<String, Failure> {
    let mut line = "value=".to_owned();
    let mut rows = text.trim_end_matches(['\n', '\r']).lines().peekable();
    while let Some(row) = rows.next() {
        line.push_str(row);
        if rows.peek().is_some() {
            let is_continued = row.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1;
            line.push_str(if is_continued { "\n" } else { "\\n" });
        }
    }
    let mut parsed = ottla_host::properties::parse(&line).during(|| format!("read the value of {name}"))?;
    Ok(parsed.remove("value").unwrap_or_default())
}

/// Returns the items of a list with commas.
pub(super) fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// Sets a setting unless it has a value already.
pub(super) fn set_default(settings: &mut Settings, name: &str, value: &str) {
    settings.entry(name.to_owned()).or_insert_with(|| value.to_owned());
}
