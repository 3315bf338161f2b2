//! The rules of Debezium's image of a broker: `NODE_ID` and `NODE_ROLE` stand for a node's id, roles and listeners.

use super::single::{CONTROLLER_PORT, ONE_REPLICA, name_controller_listener, shares_quorum};
use super::sources::Sources;
use super::variables::{Settings, items, set_default};
use super::zookeeper;
use std::path::Path;

/// Returns the roles of a node that is a part of a larger cluster. Returns None for a single node, and for other images.
pub(super) fn cluster_roles(sources: &Sources<'_>, settings: &Settings) -> Option<&'static str> {
    let role = sources.variables.get("NODE_ROLE");
    let is_marked = role.is_some() || sources.variables.get("NODE_ID").is_some();
    let has_voter = settings.contains_key("controller.quorum.voters");
    match role.map(str::trim) {
        Some("broker") if has_voter || shares_quorum(settings) => Some("broker"),
        Some("controller") if has_voter || shares_quorum(settings) => Some("controller"),
        Some(_) | None => (is_marked && shares_quorum(settings)).then_some("broker,controller"),
    }
}

/// Takes the node's id from `NODE_ID`. A single node that has data keeps the id with which the data was written.
pub(super) fn name_single_node(sources: &Sources<'_>, settings: &mut Settings) {
    let Some(given) = sources.variables.get("NODE_ID").filter(|id| id.trim().parse::<i32>().is_ok()) else { return };
    if zookeeper::is_expected(sources.variables) || settings.contains_key("broker.id") {
        return;
    }
    let dir = settings.get("log.dirs").or(settings.get("log.dir")).and_then(|dirs| items(dirs).next());
    let meta = dir.and_then(|dir| sources.properties(&Path::new(dir).join("meta.properties")).ok()?);
    let stored = meta.and_then(|mut meta| meta.remove("node.id"));
    set_default(settings, "node.id", stored.as_deref().unwrap_or(given));
}

/// Adds what the properties files of Debezium's image have for these roles.
pub(super) fn complete(sources: &Sources<'_>, roles: &str, settings: &mut Settings) {
    zookeeper::modernize(sources, settings);
    let older_id = settings.remove("broker.id");
    set_default(settings, "node.id", sources.variables.get("NODE_ID").or(older_id.as_deref()).unwrap_or("1"));
    settings.insert("process.roles".to_owned(), roles.to_owned());
    if roles == "controller" {
        set_default(settings, "listeners", &format!("CONTROLLER://:{CONTROLLER_PORT}"));
        let first = settings["listeners"].split(':').next().unwrap_or_default().trim().to_owned();
        set_default(settings, "controller.listener.names", &first);
    } else if !settings.contains_key("listeners") {
        set_default(settings, "listeners", "PLAINTEXT://:9092");
        set_default(settings, "advertised.listeners", &format!("PLAINTEXT://{}:9092", zookeeper::own_address(sources)));
    }
    if let Some(name) = name_controller_listener(settings).filter(|_| roles != "broker") {
        let listeners = format!("{},{name}://:{CONTROLLER_PORT}", settings["listeners"]);
        settings.insert("listeners".to_owned(), listeners);
    }
    for name in ONE_REPLICA {
        set_default(settings, name, "1");
    }
}
