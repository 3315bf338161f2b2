//! The settings of a topic, each with the broker settings that give its default.

use ottla_host::setting::{Kind, Setting, Valid};
use std::collections::BTreeMap;

use super::Conversion::{self, Hours, Minutes, Same};
use Travel::{Always, IfSet, Never};

/// Whether a copy of a topic in another cluster gets a setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Travel {
    /// Applications depend on it, so the copy gets the effective value, also if that is a default of the brokers.
    Always,
    /// The copy has a value of its own exactly if the original has one.
    IfSet,
    /// The copy gets the original's own value. If the original has none, the copy may have one.
    Additive,
    /// It describes the replicas or the storage of one cluster.
    Never,
}

/// A topic setting and the broker settings that stand in for it, best first.
#[derive(Clone, Copy, Debug)]
pub struct TopicSetting {
    /// The row.
    pub setting: Setting,
    /// Broker settings and what makes their value this one's.
    pub synonyms: &'static [(&'static str, Conversion)],
    /// Whether mirrors and restores copy it.
    pub travel: Travel,
}

/// The setting that keeps a topic and its records from being deleted.
pub const DELETE_PROTECTION: &str = "ottla.delete.protection";
/// The setting that lists the racks in which a topic wants its leaders.
pub const LEADER_RACKS: &str = "ottla.leader.racks";

const BY_TOPIC: &str = "io.confluent.kafka.serializers.subject.TopicNameStrategy";
pub(super) const BY_RECORD: &str = "io.confluent.kafka.serializers.subject.RecordNameStrategy";
pub(super) const BY_BOTH: &str = "io.confluent.kafka.serializers.subject.TopicRecordNameStrategy";
const STRATEGIES: Valid = Valid::OneOf(&[BY_TOPIC, BY_RECORD, BY_BOTH]);

/// Returns whether a topic with these overrides has [`DELETE_PROTECTION`].
#[must_use]
pub fn is_protected(overrides: &BTreeMap<String, String>) -> bool {
    overrides.get(DELETE_PROTECTION).is_some_and(|text| text.trim().eq_ignore_ascii_case("true"))
}

/// Returns the rows that DescribeConfigs shows. A topic without a setting of ours looks as it does in Kafka.
pub fn described(overrides: Option<&BTreeMap<String, String>>) -> impl Iterator<Item = &'static TopicSetting> {
    let is_added = |name: &str| [DELETE_PROTECTION, LEADER_RACKS].contains(&name) || name.starts_with("confluent.");
    let is_shown = move |name: &str| !is_added(name) || overrides.is_some_and(|own| own.contains_key(name));
    ROWS.iter().filter(move |row| !row.setting.internal && is_shown(row.setting.name))
}

const fn row(travel: Travel, setting: Setting, synonyms: &'static [(&'static str, Conversion)]) -> TopicSetting {
    TopicSetting { setting, synonyms, travel }
}

/// The rows.
#[rustfmt::skip]
pub const ROWS: &[TopicSetting] = &[
    row(IfSet, Setting::new("segment.bytes", Kind::Int, "1073741824").valid(Valid::AtLeast(1_048_576)).doc("Size at which a segment is closed and a new one begins."), &[("log.segment.bytes", Same)]),
    row(IfSet, Setting::new("segment.ms", Kind::Long, "604800000").valid(Valid::AtLeast(1)).doc("Age at which a segment is closed even when it is not full."), &[("log.roll.ms", Same), ("log.roll.hours", Hours)]),
    row(IfSet, Setting::new("segment.jitter.ms", Kind::Long, "0").valid(Valid::AtLeast(0)).doc("Maximum random time that is subtracted from segment.ms, so that partitions do not all roll at once."), &[("log.roll.jitter.ms", Same), ("log.roll.jitter.hours", Hours)]),
    row(IfSet, Setting::new("segment.index.bytes", Kind::Int, "10485760").valid(Valid::AtLeast(4)).doc("Maximum size of the offset or time index of a segment; a full index closes its segment."), &[("log.index.size.max.bytes", Same)]),
    row(IfSet, Setting::new("flush.messages", Kind::Long, "9223372036854775807").valid(Valid::AtLeast(1)).doc("Number of records after which the log is flushed to disk."), &[("log.flush.interval.messages", Same)]),
    row(IfSet, Setting::new("flush.ms", Kind::Long, "9223372036854775807").valid(Valid::AtLeast(0)).doc("Maximum time for which a record stays unflushed."), &[("log.flush.interval.ms", Same), ("log.flush.scheduler.interval.ms", Same)]),
    row(Always, Setting::new("retention.bytes", Kind::Long, "-1").doc("Size of a partition beyond which its oldest segments are deleted; -1 for no limit."), &[("log.retention.bytes", Same)]),
    row(Always, Setting::new("retention.ms", Kind::Long, "604800000").valid(Valid::AtLeast(-1)).doc("Age beyond which segments are deleted; -1 keeps them for ever."), &[("log.retention.ms", Same), ("log.retention.minutes", Minutes), ("log.retention.hours", Hours)]),
    row(Always, Setting::new("max.message.bytes", Kind::Int, "1048588").valid(Valid::AtLeast(0)).doc("Maximum size of a record batch, after compression."), &[("message.max.bytes", Same)]),
    row(Always, Setting::new("max.decompressed.message.bytes", Kind::Int, "2147483639").valid(Valid::Between(1, 2_147_483_639)).doc("Maximum size of one record after decompression."), &[("max.decompressed.message.bytes", Same)]),
    row(IfSet, Setting::new("index.interval.bytes", Kind::Int, "4096").valid(Valid::AtLeast(0)).doc("Bytes of records between two index entries."), &[("log.index.interval.bytes", Same)]),
    row(Always, Setting::new("delete.retention.ms", Kind::Long, "86400000").valid(Valid::AtLeast(0)).doc("Time for which a compacted topic keeps a tombstone. A consumer that reads from the start must finish within this time to see every deletion."), &[("log.cleaner.delete.retention.ms", Same)]),
    row(Always, Setting::new("min.compaction.lag.ms", Kind::Long, "0").valid(Valid::AtLeast(0)).doc("Minimum age of a record before it can be compacted."), &[("log.cleaner.min.compaction.lag.ms", Same)]),
    row(Always, Setting::new("max.compaction.lag.ms", Kind::Long, "9223372036854775807").valid(Valid::AtLeast(1)).doc("Maximum time for which a record stays uncompacted, whatever the dirty ratio is."), &[("log.cleaner.max.compaction.lag.ms", Same)]),
    row(IfSet, Setting::new("file.delete.delay.ms", Kind::Long, "60000").valid(Valid::AtLeast(0)).doc("Time that a deleted file stays on disk under its .deleted name."), &[("log.segment.delete.delay.ms", Same)]),
    row(IfSet, Setting::new("min.cleanable.dirty.ratio", Kind::Double, "0.5").valid(Valid::Fraction(0.0, 1.0)).doc("The log is compacted when its uncompacted part exceeds this fraction of its size."), &[("log.cleaner.min.cleanable.ratio", Same)]),
    row(Always, Setting::new("cleanup.policy", Kind::List, "delete").valid(Valid::Several(&["compact", "delete"])).doc("How old records are removed: `delete` removes segments by age and size, and `compact` keeps the last record of each key. Set both, or neither to keep everything."), &[("log.cleanup.policy", Same)]),
    row(Never, Setting::new("unclean.leader.election.enable", Kind::Boolean, "false").doc("Whether an out-of-sync replica may be elected leader when no in-sync replica is available. This can lose acknowledged records."), &[("unclean.leader.election.enable", Same)]),
    row(Never, Setting::new("min.insync.replicas", Kind::Int, "1").valid(Valid::AtLeast(1)).doc("Minimum number of in-sync replicas for a write with acks=all to be accepted."), &[("min.insync.replicas", Same)]),
    row(Always, Setting::new("compression.type", Kind::String, "producer").valid(Valid::OneOf(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"])).doc("Compression of batches on disk. `producer` keeps the producer's codec. With any other value, the broker recompresses batches that use a different codec."), &[("compression.type", Same)]),
    row(IfSet, Setting::new("compression.gzip.level", Kind::Int, "-1").valid(Valid::BetweenOrMinusOne(1, 9)).doc("Compression level if `compression.type` is `gzip`; -1 selects gzip's default."), &[("compression.gzip.level", Same)]),
    row(IfSet, Setting::new("compression.lz4.level", Kind::Int, "9").valid(Valid::Between(1, 17)).without_effect("lz4 is written at one strength, that of level 9"), &[("compression.lz4.level", Same)]),
    row(IfSet, Setting::new("compression.zstd.level", Kind::Int, "3").valid(Valid::Between(-131_072, 22)).doc("Compression level if `compression.type` is `zstd`."), &[("compression.zstd.level", Same)]),
    row(IfSet, Setting::new("preallocate", Kind::Boolean, "false").without_effect("segments grow as they are written"), &[("log.preallocate", Same)]),
    row(Always, Setting::new("message.timestamp.type", Kind::String, "CreateTime").valid(Valid::OneOf(&["CreateTime", "LogAppendTime"])).doc("Source of record timestamps: `CreateTime` keeps the producer's, and `LogAppendTime` uses the broker's clock."), &[("log.message.timestamp.type", Same)]),
    row(Always, Setting::new("message.timestamp.before.max.ms", Kind::Long, "9223372036854775807").valid(Valid::AtLeast(0)).doc("How far a record's timestamp may lie in the past, with CreateTime."), &[("log.message.timestamp.before.max.ms", Same)]),
    row(Always, Setting::new("message.timestamp.after.max.ms", Kind::Long, "3600000").valid(Valid::AtLeast(0)).doc("How far a record's timestamp may lie in the future, with CreateTime."), &[("log.message.timestamp.after.max.ms", Same)]),
    row(Never, Setting::new("leader.replication.throttled.replicas", Kind::List, "").valid(Valid::ThrottledReplicas).doc("Leaders, as `partition:broker,…` or `*`, that are limited to leader.replication.throttled.rate when they serve out-of-sync followers."), &[]),
    row(Never, Setting::new("follower.replication.throttled.replicas", Kind::List, "").valid(Valid::ThrottledReplicas).doc("Followers, as `partition:broker,…` or `*`, that are limited to follower.replication.throttled.rate while they are out of sync."), &[]),
    row(Never, Setting::new("remote.storage.enable", Kind::Boolean, "false").doc("Whether closed segments are copied to the object store, so that the local disk keeps only recent records."), &[]),
    row(Never, Setting::new("local.retention.ms", Kind::Long, "-2").valid(Valid::AtLeast(-2)).doc("Age at which a copied segment is deleted from the local disk; -2 for `retention.ms`."), &[("log.local.retention.ms", Same)]),
    row(Never, Setting::new("local.retention.bytes", Kind::Long, "-2").valid(Valid::AtLeast(-2)).doc("Bytes of a partition above which copied segments are deleted from the local disk; -2 for `retention.bytes`."), &[("log.local.retention.bytes", Same)]),
    row(Never, Setting::new("remote.log.copy.disable", Kind::Boolean, "false").doc("Whether copying to the object store is stopped. Remote segments stay readable until they expire."), &[]),
    row(Never, Setting::new("remote.copy.lag.ms", Kind::Long, "0").valid(Valid::AtLeast(-1)).doc("Age at which a closed segment is copied; 0 for at once, -1 for the local retention."), &[("log.remote.copy.lag.ms", Same)]),
    row(Never, Setting::new("remote.copy.lag.bytes", Kind::Long, "-1").valid(Valid::AtLeast(-1)).doc("Bytes of newer records at which a closed segment is copied; 0 for at once, -1 for the local retention. A segment is copied when either this lag or `remote.copy.lag.ms` is reached."), &[("log.remote.copy.lag.bytes", Same)]),
    row(Never, Setting::new("remote.log.delete.on.disable", Kind::Boolean, "false").doc("Allows `remote.storage.enable=false` on a tiered topic, which deletes its remote records."), &[]),
    row(IfSet, Setting::new("errors.deadletterqueue.group.enable", Kind::Boolean, "false").doc("Whether share groups may write their dead letters to this topic."), &[]),
    row(Never, Setting::new(LEADER_RACKS, Kind::List, "").doc("Racks in which the leaders should be, in order of preference. If none of them has a replica in sync, another rack leads."), &[]),
    row(Travel::Additive, Setting::new(DELETE_PROTECTION, Kind::Boolean, "false").doc("Whether it is refused to delete the topic or its records, to shorten its retention, and to turn its compaction on."), &[]),
    row(Travel::Additive, Setting::new("confluent.key.schema.validation", Kind::Boolean, "false").doc("Whether each key that is not null must name a schema that is registered under its subject."), &[]),
    row(Travel::Additive, Setting::new("confluent.key.subject.name.strategy", Kind::String, BY_TOPIC).valid(STRATEGIES).doc("Class that names the subject for confluent.key.schema.validation."), &[]),
    row(Travel::Additive, Setting::new("confluent.value.schema.validation", Kind::Boolean, "false").doc("Whether each value that is not null must name a schema that is registered under its subject."), &[]),
    row(Travel::Additive, Setting::new("confluent.value.subject.name.strategy", Kind::String, BY_TOPIC).valid(STRATEGIES).doc("Class that names the subject for confluent.value.schema.validation."), &[]),
    row(Never, Setting::new("internal.segment.bytes", Kind::Int, "").null().internal().without_effect("it serves Kafka's own tests"), &[]),
];
