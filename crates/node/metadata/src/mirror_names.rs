//! The names of the settings of mirrors, which the catalogue of settings needs too. `mirror` exports them.

/// Beginning of every setting of a mirror or a mirror topic.
pub const PREFIX: &str = "ottla.mirror.";

/// Topic setting: the mirror that the topic belongs to.
pub const NAME: &str = "ottla.mirror.name";
/// Topic setting: a [`State`](crate::mirror::State).
pub const STATE: &str = "ottla.mirror.state";
/// Topic setting: the highest leader epoch among the source's partitions, as last seen.
pub const SOURCE_EPOCH: &str = "ottla.mirror.epoch";
/// Topic setting: the topic's id in the source; absent if the source has no topic ids.
pub const SOURCE_TOPIC_ID: &str = "ottla.mirror.source.topic.id";
/// Topic setting: the number of partitions in the source, up to which CreatePartitions is allowed.
pub const SOURCE_PARTITIONS: &str = "ottla.mirror.source.partitions";
/// Topic setting that only the controller writes: the leader epoch that all partitions got when the state last changed.
pub const STATE_EPOCH: &str = "ottla.mirror.state.epoch";
/// Topic setting that only the controller writes: the leader epoch in which a leader may truncate once.
pub const RECOVER_EPOCH: &str = "ottla.mirror.recover.epoch";
/// A command in the form of a topic setting, which is not stored: `true` lets failed partitions drop what the source lacks.
pub const RECOVER: &str = "ottla.mirror.recover";
/// A command of leaders, which is not stored: `partition:leader epoch,…` of stopping partitions whose markers are committed.
pub const SEALED: &str = "ottla.mirror.sealed";

/// Key of a mirror: where the source is.
pub const BOOTSTRAP_SERVERS: &str = "bootstrap.servers";
/// Key of a mirror: the id that the source must have.
pub const SOURCE_CLUSTER_ID: &str = "source.cluster.id";
/// Key of a mirror: patterns, separated by commas, of topic settings that are not copied.
pub const TOPIC_PROPERTIES_EXCLUDE: &str = "topic.properties.exclude";
/// Key of a mirror: `true` truncates without [`RECOVER`].
pub const UNCLEAN: &str = "mirror.unclean.leader.election.enable";

/// Key of a mirror: the most bytes of one response of the source.
pub const FETCH_BYTES: &str = "fetch.max.bytes";
/// Key of a mirror: the most bytes of one partition in a response of the source.
pub const PARTITION_FETCH_BYTES: &str = "max.partition.fetch.bytes";

/// Dynamic broker setting: bytes per second that one broker fetches for all mirrors.
pub const THROTTLED_RATE: &str = "mirror.replication.throttled.rate";
/// Feature that brokers with mirrors register as supported. It is never finalized.
pub const FEATURE: &str = "ottla.mirror.version";
/// Member id under which copied offsets are committed, with generation -1.
pub const MEMBER_ID: &str = "ottla-mirror";

/// Splits the name of a broker setting into the mirror's name and the key.
#[must_use]
pub fn split_key(setting: &str) -> Option<(&str, &str)> {
    setting.strip_prefix(PREFIX)?.split_once('.')
}
