//! The broker's settings of tiered storage (KIP-405).

use super::Windows;
use crate::settings::broker;
use crate::settings::describe::Configs;
use ottla_host::CollectTree;
use std::time::Duration;

/// The topic with the metadata of remote segments (KIP-405). As in Kafka, clients do not see it as internal.
pub const REMOTE_LOG_METADATA: &str = "__remote_log_metadata";
/// The setting with the prefix of the object store's settings.
pub(super) const STORAGE_PREFIX: &str = "remote.log.storage.manager.impl.prefix";
/// The setting with the prefix of the metadata topic's settings.
pub(super) const METADATA_PREFIX: &str = "remote.log.metadata.manager.impl.prefix";

/// Tiered storage on this broker.
#[derive(Clone, PartialEq, Debug)]
pub struct TieringConfig {
    /// `ottla.remote.storage.default`.
    pub is_default: bool,
    /// `remote.log.storage.manager.class.name`.
    pub storage_class: Option<String>,
    /// `remote.log.storage.manager.impl.prefix`.
    pub storage_prefix: String,
    /// The settings with that prefix or the metadata topic's, under their whole names. Some are secret.
    pub plugin_settings: Configs,
    /// The topic with the metadata of remote segments.
    pub metadata_topic: MetadataTopic,
    /// `remote.log.metadata.custom.metadata.max.bytes`.
    pub custom_metadata_bytes_max: usize,
    /// `remote.log.manager.copier.thread.pool.size`.
    pub copies_max: usize,
    /// `remote.log.manager.expiration.thread.pool.size`.
    pub deletions_max: usize,
    /// `remote.log.reader.threads`.
    pub downloads_max: usize,
    /// `remote.log.manager.task.interval.ms`.
    pub task_interval: Duration,
    /// `remote.log.manager.task.retry.backoff.ms`.
    pub backoff: Duration,
    /// `remote.log.manager.task.retry.backoff.max.ms`.
    pub backoff_max: Duration,
    /// `remote.log.manager.task.retry.jitter`.
    pub jitter: f64,
    /// `remote.log.manager.copy.max.bytes.per.second`.
    pub copy_bytes_per_second: u64,
    /// `remote.log.manager.fetch.max.bytes.per.second`.
    pub fetch_bytes_per_second: u64,
    /// The time over which the rate of remote reads is taken.
    pub fetch_windows: Windows,
    /// `remote.fetch.max.wait.ms`.
    pub fetch_wait_max: Duration,
    /// `remote.list.offsets.request.timeout.ms`.
    pub list_offsets_timeout: Duration,
    /// `follower.fetch.last.tiered.offset.enable`.
    pub follower_starts_at_last_tiered: bool,
    /// `ottla.tier.memory.bytes`.
    pub memory_bytes: u64,
    /// `ottla.tier.leftover.delay.ms`.
    pub leftover_delay: Duration,
}

/// The settings of `__remote_log_metadata`. Their names begin with the prefix and `remote.log.metadata.`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MetadataTopic {
    /// `remote.log.metadata.manager.impl.prefix`.
    pub prefix: String,
    /// `topic.num.partitions`.
    pub partitions: i32,
    /// `topic.replication.factor`, if it is given.
    pub replication_factor: Option<i16>,
    /// `topic.min.isr`, if it is given.
    pub min_isr: Option<i16>,
    /// `topic.retention.ms`.
    pub retention_ms: i64,
    /// `consume.wait.ms`: how long a broker tries to write a record and read it back.
    pub consume_wait: Duration,
}

/// Returns the settings that Kafka hands to the two plug-ins of tiered storage.
pub(super) fn plugin_settings(texts: &Configs) -> Configs {
    let prefix = |name| texts.get(name).map(|text| text.trim()).or_else(|| broker::find(name)?.default.text());
    let prefixes = [prefix(STORAGE_PREFIX), prefix(METADATA_PREFIX)];
    let is_of_plugin = |name: &str| prefixes.iter().flatten().any(|prefix| name.starts_with(prefix));
    texts.iter().filter(|(name, _)| is_of_plugin(name)).map(|(name, text)| (name.clone(), text.clone())).collect_tree()
}
