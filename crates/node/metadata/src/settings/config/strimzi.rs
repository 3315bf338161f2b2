//! Strimzi's Java classes whose work is built in, and the settings of its quota plug-in.

use std::collections::BTreeSet;
use std::time::Duration;

use super::BrokerConfig;

pub(super) const QUOTA_CALLBACK: &str = "io.strimzi.kafka.quotas.StaticQuotaCallback";
/// Begins the settings of the plug-in's own client. The broker uses its connections to other brokers instead.
pub(super) const QUOTA_CLIENT: &str = "client.quota.callback.static.kafka.admin.";
const REPORTERS: &str = "io.strimzi.kafka.metrics.";

/// Quotas that all clients of a broker share. They replace the quotas of users and client ids.
#[derive(Clone, PartialEq, Debug)]
pub struct StaticQuotas {
    /// Bytes per second of all producers.
    pub produce: Option<f64>,
    /// Bytes per second of all consumers.
    pub fetch: Option<f64>,
    /// Percent of one thread.
    pub request: Option<f64>,
    /// Names of the users without a quota.
    pub excluded: BTreeSet<String>,
    /// None if the free space is not checked.
    pub storage: Option<StorageQuota>,
}

/// Holds producers while any volume of the cluster is nearly full.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct StorageQuota {
    /// A volume with at most this free space is nearly full.
    pub floor: SpaceFloor,
    /// Time between two checks.
    pub interval: Duration,
    /// How long a check counts if later ones fail.
    pub validity: Duration,
    /// The part of their quota that producers get after that.
    pub fallback_factor: f64,
}

/// An amount of free space.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum SpaceFloor {
    /// In bytes.
    Bytes(i64),
    /// As a part of the volume.
    Ratio(f64),
}

impl BrokerConfig {
    /// Returns whether the settings name Strimzi's Metrics Reporter, whose dashboards need its names of metrics.
    #[must_use]
    pub fn has_strimzi_reporter(&self) -> bool {
        self.given.get("metric.reporters").is_some_and(|classes| classes.contains(REPORTERS))
    }
}

/// Returns whether the value of a setting names only classes whose work is built in.
pub(super) fn is_built_in(setting: &str, classes: &str) -> bool {
    classes.split(',').map(str::trim).all(|class| match setting {
        "client.quota.callback.class" => class == QUOTA_CALLBACK,
        // It builds the same names as Kafka's, and only attaches the token for Java authorizers.
        "principal.builder.class" => class == "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder",
        "metric.reporters" | "kafka.metrics.reporters" => class.starts_with(REPORTERS),
        _ => false,
    })
}
