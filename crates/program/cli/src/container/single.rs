//! Settings without `process.roles`: the node becomes a cluster of its own.
//!
//! Kafka 4 refuses such settings. They come from users of ZooKeeper, as most Testcontainers modules are by default, and
//! from users of `confluentinc/confluent-local`, which has defaults.

use super::sources::Sources;
use super::variables::{Settings, items, set_default};
use super::zookeeper;
use crate::failure::Failure;

/// Settings that let one broker hold Kafka's own topics.
pub(super) const ONE_REPLICA: [&str; 5] = [
    "offsets.topic.replication.factor",
    "transaction.state.log.replication.factor",
    "transaction.state.log.min.isr",
    "share.coordinator.state.topic.replication.factor",
    "share.coordinator.state.topic.min.isr",
];
const PROTOCOL_MAP: &str = "listener.security.protocol.map";
const PROTOCOLS: &str =
    "PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL";
const CONTROLLER_NAMES: &str = "controller.listener.names";
const VOTERS: &str = "controller.quorum.voters";
/// The first port that is tried for the controller.
pub(super) const CONTROLLER_PORT: u16 = 9093;

/// Adds what the node lacks to be the only broker and controller. Returns a warning that says so.
pub(super) fn complete(sources: &Sources<'_>, settings: &mut Settings) -> Result<String, Failure> {
    refuse_quorum(settings)?;
    let warning = zookeeper::check_alone(settings)?;
    zookeeper::modernize(sources, settings);
    settings.insert("process.roles".to_owned(), "broker,controller".to_owned());
    let id = settings.get("node.id").or(settings.get("broker.id")).map_or("1", |id| id.trim()).to_owned();
    set_default(settings, "node.id", &id);
    if !settings.contains_key("listeners") {
        set_default(settings, "listeners", "PLAINTEXT://:9092");
        set_default(settings, "advertised.listeners", "PLAINTEXT://localhost:9092");
    }
    let port = add_controller_listener(settings);
    set_default(settings, VOTERS, &format!("{id}@localhost:{port}"));
    for name in ONE_REPLICA {
        set_default(settings, name, "1");
    }
    let plain =
        "process.roles is not set, so this node is a cluster of its own, with a controller and without ZooKeeper";
    Ok(warning.unwrap_or_else(|| plain.to_owned()))
}

/// Returns whether the settings name a quorum that other nodes may share.
pub(super) fn shares_quorum(settings: &Settings) -> bool {
    let listed = |name: &str| items(settings.get(name).map_or("", String::as_str));
    listed(VOTERS).count() > 1 || listed("controller.quorum.bootstrap.servers").count() > 0
}

/// Refuses a shared quorum. Each of its nodes would silently become a separate cluster.
fn refuse_quorum(settings: &Settings) -> Result<(), Failure> {
    if shares_quorum(settings) {
        let text = "Missing required configuration \"process.roles\": set KAFKA_PROCESS_ROLES to broker, controller or \
                    broker,controller";
        return Err(Failure::new(text));
    }
    Ok(())
}

/// Gives the controllers' listener a name and a protocol. Returns the name if the node has no such listener.
pub(super) fn name_controller_listener(settings: &mut Settings) -> Option<String> {
    set_default(settings, CONTROLLER_NAMES, "CONTROLLER");
    set_default(settings, PROTOCOL_MAP, PROTOCOLS);
    let name = items(&settings[CONTROLLER_NAMES]).next().unwrap_or_default().to_owned();
    if of_controller(settings, PROTOCOL_MAP).is_none() {
        settings.insert(PROTOCOL_MAP.to_owned(), format!("{},{name}:PLAINTEXT", settings[PROTOCOL_MAP]));
    }
    of_controller(settings, "listeners").is_none().then_some(name)
}

/// Returns the item of a list that begins with the name of the controllers' listener.
fn of_controller<'a>(settings: &'a Settings, list: &str) -> Option<&'a str> {
    let name = items(settings.get(CONTROLLER_NAMES)?).next()?;
    let is_own = |item: &&str| item.split(':').next().is_some_and(|first| first.trim().eq_ignore_ascii_case(name));
    items(settings.get(list)?).find(is_own)
}

/// Adds a listener for the controller on loopback, unless there is one. Returns its port.
fn add_controller_listener(settings: &mut Settings) -> u16 {
    let port_of = |address: &str| address.rsplit_once(':')?.1.trim().parse::<u16>().ok();
    let Some(name) = name_controller_listener(settings) else {
        return of_controller(settings, "listeners").and_then(port_of).unwrap_or(CONTROLLER_PORT);
    };
    let listeners = settings["listeners"].clone();
    let voter_port = settings.get(VOTERS).and_then(|voter| port_of(voter));
    let is_free = |port: &u16| items(&listeners).all(|listener| port_of(listener) != Some(*port));
    let port = voter_port.or_else(|| (CONTROLLER_PORT..u16::MAX).find(is_free)).unwrap_or(CONTROLLER_PORT);
    settings.insert("listeners".to_owned(), format!("{listeners},{name}://127.0.0.1:{port}"));
    port
}
