//! Who votes, where controllers are found, and whether that fits the roles of this process. Refusals have Kafka's texts.

use std::collections::BTreeMap;

use ottla_host::setting::Fault;
use ottla_wire::ids::BrokerId;

use super::Given;
use crate::settings::config::{QuorumConfig, Roles};
use crate::settings::listener::{Endpoint, Listener, ListenerTexts, SecurityProtocol, protocol_of};

pub(super) fn roles(read: &Given<'_>) -> Roles {
    let roles = read.list("process.roles");
    let has = |role: &str| roles.iter().any(|given| given == role);
    Roles { broker: has("broker"), controller: has("controller") }
}

pub(super) fn quorum(read: &Given<'_>, texts: &ListenerTexts<'_>) -> Result<QuorumConfig, Fault> {
    let listener = read.list("controller.listener.names").first().map(|name| name.to_uppercase()).unwrap_or_default();
    Ok(QuorumConfig {
        // Without a name, `check` refuses the configuration with Kafka's text.
        protocol: match listener.as_str() {
            "" => SecurityProtocol::Plaintext,
            named => protocol_of(texts, named)?,
        },
        listener,
        voters: voters(&read.list("controller.quorum.voters"))?,
        bootstrap_servers: bootstrap_servers(&read.list("controller.quorum.bootstrap.servers"))?,
        joins_by_itself: read.flag("controller.quorum.auto.join.enable"),
        election_timeout_ms: read.unsigned("controller.quorum.election.timeout.ms"),
        fetch_timeout_ms: read.unsigned("controller.quorum.fetch.timeout.ms"),
        election_backoff_max_ms: read.unsigned("controller.quorum.election.backoff.max.ms"),
        request_timeout_ms: read.unsigned("controller.quorum.request.timeout.ms"),
        retry_backoff_ms: read.unsigned("controller.quorum.retry.backoff.ms"),
        idle_interval_ms: read.unsigned("metadata.max.idle.interval.ms"),
        segment_bytes: read.int("metadata.log.segment.bytes"),
        segment_ms: read.number("metadata.log.segment.ms"),
        snapshot_bytes: read.unsigned("metadata.log.max.record.bytes.between.snapshots"),
        snapshot_interval_ms: read.unsigned("metadata.log.max.snapshot.interval.ms"),
        retention_bytes: read.number("metadata.max.retention.bytes"),
        retention_ms: read.number("metadata.max.retention.ms"),
        heartbeat_interval_ms: read.unsigned("broker.heartbeat.interval.ms"),
        session_timeout_ms: read.unsigned("broker.session.timeout.ms"),
        registration_timeout_ms: read.unsigned("initial.broker.registration.timeout.ms"),
    })
}

fn voters(entries: &[String]) -> Result<BTreeMap<BrokerId, Endpoint>, Fault> {
    const SHAPE: &str = "Each entry should be in the form `{id}@{host}:{port}`.";
    let mut voters = BTreeMap::new();
    for entry in entries {
        let parts: Vec<&str> = entry.split('@').collect();
        let [id, address] = parts[..] else {
            return Err(Fault(format!("Invalid configuration value for controller.quorum.voters. {SHAPE}")));
        };
        let id = id.trim().parse();
        let id = id.map_err(|_| Fault(format!("Failed to parse voter ID as an integer from {}", parts[0])))?;
        let address = Endpoint::parse(address).ok_or_else(|| {
            Fault(format!(
                "Failed to parse host port from entry {entry} for the configuration controller.quorum.voters. {SHAPE}"
            ))
        })?;
        if address.host == "0.0.0.0" {
            return Err(Fault(format!("Host string ({}) is not routeable", address.host)));
        }
        voters.insert(BrokerId(id), address);
    }
    Ok(voters)
}

fn bootstrap_servers(entries: &[String]) -> Result<Vec<Endpoint>, Fault> {
    let parsed = entries.iter().map(|entry| {
        Endpoint::parse(entry).ok_or_else(|| {
            Fault(format!(
                "Failed to parse host port from {entry} for the configuration controller.quorum.bootstrap.servers. Each \
                 entry should be in the form \"{{host}}:{{port}}\""
            ))
        })
    });
    parsed.collect()
}

/// Checks the voters and the listeners of the roles against each other, in Kafka's order.
pub(super) fn check(
    read: &Given<'_>,
    roles: Roles,
    quorum: &QuorumConfig,
    listeners: &[Listener],
) -> Result<(), Fault> {
    if quorum.voters.is_empty() && quorum.bootstrap_servers.is_empty() {
        return refuse(
            "If using process.roles, either controller.quorum.bootstrap.servers must contain the set of bootstrap \
             controllers or controller.quorum.voters must contain a parseable set of controllers.",
        );
    }
    if quorum.joins_by_itself && !roles.controller {
        return refuse(
            "controller.quorum.auto.join.enable is only supported when process.roles contains the 'controller' role.",
        );
    }
    if !roles.controller {
        return check_broker_alone(read, quorum, listeners);
    }
    if !roles.broker {
        check_controller_alone(read, listeners)?;
    }
    let node = BrokerId(read.int("node.id"));
    if !quorum.voters.is_empty() && !quorum.voters.contains_key(&node) {
        return refuse(format!(
            "If process.roles contains the 'controller' role, the node id {node} must be included in the set of voters \
             controller.quorum.voters={}",
            set(&quorum.voters)
        ));
    }
    if !listeners.iter().any(|listener| listener.controller) {
        return refuse(
            "controller.listener.names must contain at least one value appearing in the 'listeners' configuration when \
             running the KRaft controller role",
        );
    }
    let is_there = |name: &String| listeners.iter().any(|one| one.controller && one.name.eq_ignore_ascii_case(name));
    if !read.list("controller.listener.names").iter().all(is_there) {
        return refuse(
            "controller.listener.names must only contain values appearing in the 'listeners' configuration when running \
             the KRaft controller role",
        );
    }
    Ok(())
}

fn check_broker_alone(read: &Given<'_>, quorum: &QuorumConfig, listeners: &[Listener]) -> Result<(), Fault> {
    let node = BrokerId(read.int("node.id"));
    if quorum.voters.contains_key(&node) {
        return refuse(format!(
            "If process.roles contains just the 'broker' role, the node id {node} must not be included in the set of \
             voters controller.quorum.voters={}",
            set(&quorum.voters)
        ));
    }
    if quorum.listener.is_empty() {
        return refuse(
            "controller.listener.names must contain at least one value when running KRaft with just the broker role",
        );
    }
    if listeners.iter().any(|listener| listener.controller) {
        return refuse(
            "controller.listener.names must not contain a value appearing in the 'listeners' configuration when running \
             KRaft with just the broker role",
        );
    }
    Ok(())
}

fn check_controller_alone(read: &Given<'_>, listeners: &[Listener]) -> Result<(), Fault> {
    if listeners.iter().any(|listener| !listener.controller) {
        return refuse(
            "The listeners config must only contain KRaft controller listeners from controller.listener.names when \
             process.roles=controller",
        );
    }
    let inter_broker = read.text("inter.broker.listener.name");
    let controllers = read.list("controller.listener.names");
    if inter_broker.is_some_and(|name| controllers.iter().any(|other| other.eq_ignore_ascii_case(&name))) {
        return refuse(
            "controller.listener.names must not contain an explicitly set inter.broker.listener.name configuration value \
             when process.roles=controller'",
        );
    }
    Ok(())
}

/// What does not stop the start, but is probably not meant.
pub(super) fn warnings(read: &Given<'_>, roles: Roles, quorum: &QuorumConfig) -> Vec<String> {
    let mut warnings = Vec::new();
    let (beat, session) = (quorum.heartbeat_interval_ms, quorum.session_timeout_ms);
    if beat.saturating_mul(2) > session {
        warnings.push(format!(
            "broker.heartbeat.interval.ms ({beat} ms) must be less than or equal to half of the \
             broker.session.timeout.ms ({session} ms): a broker is fenced if one heartbeat is late"
        ));
    }
    let controllers = read.list("controller.listener.names");
    if !roles.controller && controllers.len() > 1 {
        warnings.push(format!(
            "controller.listener.names has multiple entries; only the first will be used since process.roles=broker: {}",
            controllers.join(",")
        ));
    }
    warnings
}

fn refuse(text: impl Into<String>) -> Result<(), Fault> {
    Err(Fault(text.into()))
}

/// The voters as Kafka prints them.
fn set(voters: &BTreeMap<BrokerId, Endpoint>) -> String {
    let ids: Vec<String> = voters.keys().map(ToString::to_string).collect();
    format!("Set({})", ids.join(", "))
}
