//! Settings of the metadata quorum, and the part that this process takes in the cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use ottla_wire::ids::BrokerId;

use crate::settings::listener::{Endpoint, SecurityProtocol};

/// `process.roles`: at least one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Roles {
    /// It serves clients.
    pub broker: bool,
    /// It votes in the metadata quorum, or may come to.
    pub controller: bool,
}

/// The metadata quorum and its log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QuorumConfig {
    /// `controller.quorum.voters`; empty if the metadata log says who votes (`kraft.version` 1).
    pub voters: BTreeMap<BrokerId, Endpoint>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_servers: Vec<Endpoint>,
    /// First of `controller.listener.names`: where other nodes reach a controller.
    pub listener: String,
    /// How the connections to it are protected.
    pub protocol: SecurityProtocol,
    /// `controller.quorum.election.timeout.ms`.
    pub election_timeout_ms: u64,
    /// A controller without a vote gets one by itself (`controller.quorum.auto.join.enable`).
    pub joins_by_itself: bool,
    /// `controller.quorum.fetch.timeout.ms`.
    pub fetch_timeout_ms: u64,
    /// `controller.quorum.election.backoff.max.ms`.
    pub election_backoff_max_ms: u64,
    /// `controller.quorum.request.timeout.ms`.
    pub request_timeout_ms: u64,
    /// `controller.quorum.retry.backoff.ms`.
    pub retry_backoff_ms: u64,
    /// `metadata.max.idle.interval.ms`; 0 for never.
    pub idle_interval_ms: u64,
    /// `metadata.log.segment.bytes`.
    pub segment_bytes: i32,
    /// `metadata.log.segment.ms`.
    pub segment_ms: i64,
    /// `metadata.log.max.record.bytes.between.snapshots`.
    pub snapshot_bytes: u64,
    /// `metadata.log.max.snapshot.interval.ms`; 0 for never.
    pub snapshot_interval_ms: u64,
    /// `metadata.max.retention.bytes`.
    pub retention_bytes: i64,
    /// `metadata.max.retention.ms`.
    pub retention_ms: i64,
    /// `broker.heartbeat.interval.ms`.
    pub heartbeat_interval_ms: u64,
    /// `broker.session.timeout.ms`.
    pub session_timeout_ms: u64,
    /// `initial.broker.registration.timeout.ms`.
    pub registration_timeout_ms: u64,
}

impl QuorumConfig {
    /// Returns how long a broker waits for the response to a heartbeat. A second attempt still fits into its session.
    #[must_use]
    pub fn heartbeat_timeout(&self) -> Duration {
        Duration::from_millis(self.session_timeout_ms / 2)
    }
}
