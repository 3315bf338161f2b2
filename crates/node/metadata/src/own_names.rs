//! The names that Ottla's own servers and tools give to their topics, groups and clients.
//!
//! Any client can use such a name, so no name grants a right or changes a guarantee.

use crate::internal::{AUDIT, REMOTE_LOG_METADATA, SHARES, may_tier};

/// The topic of a schema registry, unless the registry is configured otherwise.
pub const SCHEMAS_TOPIC: &str = "_schemas";
/// The pattern of the groups in which a cluster's lake and backup keep their progress.
pub const PROGRESS_GROUPS: &str = "ottla-(lake|backup)([-.].*)?";

/// The topics that Ottla's servers create for themselves as clients.
const SERVER_TOPICS: [&str; 8] = [
    SCHEMAS_TOPIC,
    "_ottla_backups",
    "_ottla_mirrors",
    "__ottla_console",
    "__ottla_connect_configs",
    "__ottla_connect_offsets",
    "__ottla_connect_status",
    "__ottla_sql",
];
/// Beginnings of the topics that the servers of Kafka, Ottla and other platforms reserve.
const RESERVED_PREFIXES: [&str; 4] = ["__", "_ottla", "_confluent", "_redpanda"];
/// Beginnings of the client ids that copy or watch a log, and derive no state from its end.
const OBSERVERS: [&str; 7] =
    ["ottla-mirror", "ottla-migrate", "ottla-backup", "ottla-restore", "ottla-lake", "ottla-health", "ottla-console"];

/// Returns whether brokers or Ottla's servers create the topic for themselves.
#[must_use]
pub fn is_own_topic(topic: &str) -> bool {
    !may_tier(topic) || SERVER_TOPICS.contains(&topic)
}

/// Returns whether the topic belongs to a server of any platform.
#[must_use]
pub fn is_reserved_topic(topic: &str) -> bool {
    topic == SCHEMAS_TOPIC || RESERVED_PREFIXES.iter().any(|prefix| topic.starts_with(prefix))
}

/// Returns whether the topic describes only the cluster that stores it, so that a copy has no meaning.
#[must_use]
pub fn describes_its_cluster(topic: &str) -> bool {
    let prefixes = ["_ottla", AUDIT.name, REMOTE_LOG_METADATA, SHARES.name, "__cluster_metadata"];
    prefixes.iter().any(|prefix| topic.starts_with(prefix))
}

/// Returns whether the client only copies or watches logs. During a planned switch, these clients still read a topic that
/// applications have to wait for. They read from leaders, whatever their subnet.
#[must_use]
pub fn is_observer(client_id: &str) -> bool {
    // Coordinators request ends as `NODE-metrics`, to show the lag of their groups.
    let is_coordinator = client_id.strip_suffix("-metrics").is_some_and(|node| node.parse::<i32>().is_ok());
    is_coordinator || OBSERVERS.iter().any(|observer| client_id.starts_with(observer))
}

/// Returns whether the client id is that of a transaction coordinator of Ottla or Apache Kafka. The audit topic leaves out
/// its markers, if its principal has the rights of a broker.
#[must_use]
pub fn is_marker_sender(client_id: &str) -> bool {
    ["-markers", "-txn-marker-sender"].iter().any(|end| client_id.ends_with(end))
}
