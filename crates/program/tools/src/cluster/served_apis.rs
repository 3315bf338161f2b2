//! The versions of each API that a node serves, as Kafka's tools print them.

use crate::connection::Trouble;
use crate::output::{self, json};
use ottla_client::admin::{Broker, ServedApi, Versions, VersionsDescription};
use ottla_client::{Admin, OpenError, RequestError, Wait};
use ottla_host::CollectTree;
use ottla_messages::api::{API_TABLE, ApiKey};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Prints a node with a line for each API, or why they are not known.
pub(super) fn print(admin: &Admin, node: &Broker) {
    let Broker { id, host, port, rack, is_fenced } = node;
    let rack = rack.as_deref().unwrap_or("null");
    let name = format!("{host}:{port} (id: {id} rack: {rack} isFenced: {is_fenced})");
    let versions = describe(admin, node);
    let apis = || versions.as_ref().ok().map(|versions| versions.apis.iter().copied().map(as_json).collect::<Value>());
    json::item(|| json!({ "id": id.0, "host": host, "port": port, "apis": apis() }));
    match versions {
        Ok(versions) => output::line(format_args!("{name} -> (\n\t{}\n)", lines(&versions.apis).join(",\n\t"))),
        Err(error) => output::problem(format_args!("{name} -> ERROR: {}", Trouble::from(error))),
    }
}

/// Does not wait for a node that refuses, because health checks call the tool where advertised addresses cannot be reached.
/// A tool's first attempt to connect is short, so a slow node gets a second one.
fn describe(admin: &Admin, node: &Broker) -> Result<VersionsDescription, RequestError> {
    let attempt = || admin.describe(Versions::of(node.id).once()).wait();
    match attempt() {
        Err(RequestError::Unreachable(error)) if matches!(*error, OpenError::TimedOut { .. }) => attempt(),
        described => described,
    }
}

/// A line for each API that the node serves or that a client might want from it.
fn lines(served: &[ServedApi]) -> Vec<String> {
    let mut lines: BTreeMap<i16, String> = served.iter().map(|api| (api.key, line(*api))).collect_tree();
    for info in API_TABLE.iter().filter(|info| info.listeners.broker) {
        let key = info.key as i16;
        lines.entry(key).or_insert_with(|| format!("{}({key}): UNSUPPORTED", info.name));
    }
    lines.into_values().collect()
}

fn line(api: ServedApi) -> String {
    let ServedApi { key: number, min, max } = api;
    let range = if min == max { min.to_string() } else { format!("{min} to {max}") };
    let Ok(key) = ApiKey::try_from(number) else { return format!("UNKNOWN({number}): {range}") };
    let ours = key.info().versions;
    let usable = if ours.max < min {
        "unusable: node too new".to_owned()
    } else if max < ours.min {
        "unusable: node too old".to_owned()
    } else {
        format!("usable: {}", ours.max.min(max))
    };
    format!("{}({number}): {range} [{usable}]", key.info().name)
}

fn as_json(api: ServedApi) -> Value {
    json!({
        "key": api.key,
        "name": ApiKey::try_from(api.key).ok().map(|key| key.info().name),
        "min_version": api.min,
        "max_version": api.max,
    })
}

#[cfg(test)]
mod tests {
    use super::{ServedApi, line};

    #[test]
    fn an_api_has_a_range_and_the_version_that_would_be_used() {
        let shown = |key, min, max| line(ServedApi { key, min, max });
        assert_eq!(shown(0, 0, 13), "Produce(0): 0 to 13 [usable: 13]");
        assert_eq!(shown(0, 99, 99), "Produce(0): 99 [unusable: node too new]");
        assert_eq!(shown(0, 0, 1), "Produce(0): 0 to 1 [unusable: node too old]");
        assert_eq!(shown(999, 0, 1), "UNKNOWN(999): 0 to 1");
    }
}
