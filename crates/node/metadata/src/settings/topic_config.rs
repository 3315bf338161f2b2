//! The settings of one topic, typed, after every layer has had its say.

mod tiering;

use ottla_host::CollectTree;
use std::collections::BTreeMap;
use std::sync::LazyLock;

use ottla_host::setting::{Effect, Fault, Value};

use ottla_wire::codec::{Codec, Compression};

use super::broker::lake;
use super::describe::Layers;
use super::replica_set::ReplicaSet;
use super::topic::{self, TopicSetting};
pub use tiering::TopicTiering;
pub(crate) use tiering::{REMOTE_STORAGE, check_disabling, check_local_retention, is_tiered};

/// Whose clock stamps records (`message.timestamp.type`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TimestampType {
    /// The producer's.
    CreateTime,
    /// The broker's.
    LogAppendTime,
}

/// How the subject of a key or a value is named.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum SubjectStrategy {
    /// `TopicNameStrategy`.
    Topic,
    /// `RecordNameStrategy`.
    Record,
    /// `TopicRecordNameStrategy`.
    TopicAndRecord,
}

/// The parts of a record that must name a schema of their subject.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SchemaValidation {
    /// None without `confluent.key.schema.validation`.
    pub key: Option<SubjectStrategy>,
    /// None without `confluent.value.schema.validation`.
    pub value: Option<SubjectStrategy>,
}

/// What a topic's log is run by. Names and units are Kafka's topic settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TopicConfig {
    /// `segment.bytes`.
    pub segment_bytes: i32,
    /// `segment.ms`.
    pub segment_ms: i64,
    /// `segment.jitter.ms`.
    pub segment_jitter_ms: i64,
    /// `segment.index.bytes`.
    pub segment_index_bytes: i32,
    /// `flush.messages`; `i64::MAX` for never.
    pub flush_messages: i64,
    /// `flush.ms`; `i64::MAX` for never.
    pub flush_ms: i64,
    /// `retention.bytes`; negative for no limit.
    pub retention_bytes: i64,
    /// `retention.ms`; negative for no limit.
    pub retention_ms: i64,
    /// `max.message.bytes`.
    pub max_message_bytes: i32,
    /// `max.decompressed.message.bytes`.
    pub max_decompressed_message_bytes: i32,
    /// `index.interval.bytes`.
    pub index_interval_bytes: i32,
    /// `file.delete.delay.ms`.
    pub file_delete_delay_ms: i64,
    /// `cleanup.policy` has `delete`.
    pub delete: bool,
    /// `cleanup.policy` has `compact`.
    pub compact: bool,
    /// `min.cleanable.dirty.ratio`, in millionths.
    pub min_cleanable_dirty_ppm: u32,
    /// `min.compaction.lag.ms`.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`; `i64::MAX` for none.
    pub max_compaction_lag_ms: i64,
    /// `delete.retention.ms`.
    pub delete_retention_ms: i64,
    /// `min.insync.replicas`.
    pub min_insync_replicas: i32,
    /// `leader.replication.throttled.replicas`.
    pub leader_throttled: ReplicaSet,
    /// `follower.replication.throttled.replicas`.
    pub follower_throttled: ReplicaSet,
    /// `compression.type` with the level of its codec; None where batches stay as their producers compressed them.
    pub compression: Option<Compression>,
    /// `errors.deadletterqueue.group.enable`.
    pub accepts_dead_letters: bool,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// None without `remote.storage.enable`.
    pub tiering: Option<TopicTiering>,
    /// None if neither keys nor values are checked.
    pub schema_validation: Option<SchemaValidation>,
}

impl Default for TopicConfig {
    fn default() -> TopicConfig {
        TopicConfig::effective(&Layers::default())
    }
}

impl TopicConfig {
    /// What holds for a topic under these layers. A value that cannot be read falls back to the layer below, as values
    /// are checked where they enter.
    #[must_use]
    pub fn effective(layers: &Layers<'_>) -> TopicConfig {
        let read = Reader { layers };
        let policy = read.list("cleanup.policy");
        let tiering = TopicTiering::read(&read);
        TopicConfig {
            segment_bytes: read.int("segment.bytes"),
            segment_ms: read.long("segment.ms"),
            segment_jitter_ms: read.long("segment.jitter.ms"),
            segment_index_bytes: read.int("segment.index.bytes"),
            flush_messages: read.long("flush.messages"),
            flush_ms: read.long("flush.ms"),
            retention_bytes: read.long("retention.bytes"),
            retention_ms: read.long("retention.ms"),
            max_message_bytes: read.int("max.message.bytes"),
            max_decompressed_message_bytes: read.int("max.decompressed.message.bytes"),
            index_interval_bytes: read.int("index.interval.bytes"),
            file_delete_delay_ms: read.long("file.delete.delay.ms"),
            delete: policy.iter().any(|one| one == "delete"),
            // The default policy can change under a tiered topic. Compaction would then hide its remote records.
            compact: policy.iter().any(|one| one == "compact") && tiering.is_none(),
            min_cleanable_dirty_ppm: match read.value("min.cleanable.dirty.ratio") {
                Value::Fraction(ratio) => (ratio * 1e6) as u32,
                Value::Boolean(_) | Value::Number(_) | Value::Text(_) | Value::List(_) => {
                    unreachable!("the ratio is a fraction")
                }
            },
            min_compaction_lag_ms: read.long("min.compaction.lag.ms"),
            max_compaction_lag_ms: read.long("max.compaction.lag.ms"),
            delete_retention_ms: read.long("delete.retention.ms"),
            min_insync_replicas: read.int("min.insync.replicas"),
            leader_throttled: ReplicaSet::read(&read.list("leader.replication.throttled.replicas")),
            follower_throttled: ReplicaSet::read(&read.list("follower.replication.throttled.replicas")),
            compression: read.compression(),
            accepts_dead_letters: read.value("errors.deadletterqueue.group.enable") == Value::Boolean(true),
            timestamp_type: match read.value("message.timestamp.type") {
                Value::Text(text) if text == "LogAppendTime" => TimestampType::LogAppendTime,
                _ => TimestampType::CreateTime,
            },
            timestamp_before_max_ms: read.long("message.timestamp.before.max.ms"),
            timestamp_after_max_ms: read.long("message.timestamp.after.max.ms"),
            tiering,
            schema_validation: read.schema_validation(),
        }
    }

    /// Returns `retention`, in milliseconds or bytes, or `i64::MAX` if it deletes nothing.
    pub(crate) fn limit(&self, retention: i64) -> i64 {
        if self.delete && retention >= 0 { retention } else { i64::MAX }
    }
}

/// What elections of a topic's leaders go by. The controller needs it for many topics at once and reads nothing else.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ElectionConfig {
    /// `min.insync.replicas`.
    pub min_insync_replicas: i32,
    /// `unclean.leader.election.enable`.
    pub allows_unclean: bool,
}

impl ElectionConfig {
    /// What holds for a topic under these layers.
    #[must_use]
    pub fn effective(layers: &Layers<'_>) -> ElectionConfig {
        let read = Reader { layers };
        ElectionConfig {
            min_insync_replicas: read.int("min.insync.replicas"),
            allows_unclean: read.value("unclean.leader.election.enable") == Value::Boolean(true),
        }
    }
}

struct Reader<'a> {
    layers: &'a Layers<'a>,
}

impl Reader<'_> {
    fn value(&self, name: &'static str) -> Value {
        let row = find(name).expect("the names read here are rows of the table, as a test shows");
        let text = self.layers.topic_value(row);
        let checked = text.and_then(|text| row.setting.check(&text).ok());
        checked.unwrap_or_else(|| {
            let default = row.setting.default.text().unwrap_or_default();
            row.setting.check(default).expect("defaults of the table pass their own check, as a test shows")
        })
    }

    fn long(&self, name: &'static str) -> i64 {
        match self.value(name) {
            Value::Number(number) => number,
            Value::Boolean(_) | Value::Fraction(_) | Value::Text(_) | Value::List(_) => {
                unreachable!("{name} is a number")
            }
        }
    }

    fn flag(&self, name: &'static str) -> bool {
        self.value(name) == Value::Boolean(true)
    }

    fn int(&self, name: &'static str) -> i32 {
        i32::try_from(self.long(name)).unwrap_or(i32::MAX)
    }

    fn compression(&self) -> Option<Compression> {
        let Value::Text(name) = self.value("compression.type") else { return None };
        let level = |name| i32::try_from(self.long(name)).unwrap_or(i32::MAX);
        let at = |codec, name| Compression::at_level(codec, level(name)).unwrap_or(Compression::of(codec));
        match name.as_str() {
            "uncompressed" => Some(Compression::NONE),
            "gzip" => Some(at(Codec::Gzip, "compression.gzip.level")),
            "lz4" => Some(at(Codec::Lz4, "compression.lz4.level")),
            "zstd" => Some(at(Codec::Zstd, "compression.zstd.level")),
            "snappy" => Some(Compression::of(Codec::Snappy)),
            _ => None,
        }
    }

    fn schema_validation(&self) -> Option<SchemaValidation> {
        let strategy = |name| match self.value(name).to_string().as_str() {
            topic::BY_RECORD => SubjectStrategy::Record,
            topic::BY_BOTH => SubjectStrategy::TopicAndRecord,
            _ => SubjectStrategy::Topic,
        };
        let key = self.flag("confluent.key.schema.validation").then(|| strategy("confluent.key.subject.name.strategy"));
        let value =
            self.flag("confluent.value.schema.validation").then(|| strategy("confluent.value.subject.name.strategy"));
        key.or(value).map(|_| SchemaValidation { key, value })
    }

    fn list(&self, name: &'static str) -> Vec<String> {
        match self.value(name) {
            Value::List(items) => items,
            Value::Boolean(_) | Value::Number(_) | Value::Fraction(_) | Value::Text(_) => Vec::new(),
        }
    }
}

/// The rows by name; settings are looked up for every topic.
static BY_NAME: LazyLock<BTreeMap<&str, &TopicSetting>> =
    LazyLock::new(|| topic::ROWS.iter().chain(lake::TOPIC_ROWS).map(|row| (row.setting.name, row)).collect_tree());

/// The topic setting of this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static TopicSetting> {
    BY_NAME.get(name).copied()
}

/// Checks the overrides that a user wants to give a topic, on top of `layers` (whose topic layer is ignored).
///
/// # Errors
/// What is wrong with the first bad one, in Kafka's words where Kafka refuses it too.
pub fn check_overrides(layers: &Layers<'_>, overrides: &BTreeMap<String, String>) -> Result<(), Fault> {
    // The controller checks the settings of a mirror topic together with their former values.
    let ordinary = || overrides.iter().filter(|(name, _)| !name.starts_with(crate::mirror_names::PREFIX));
    for (name, _) in ordinary() {
        if find(name).is_none() {
            return Err(Fault(format!("Unknown topic config name: {name}")));
        }
    }
    for (name, text) in ordinary() {
        let row = find(name).expect("every name was found above");
        let value = row.setting.check(text)?;
        refuse_unhonoured(row, &value)?;
    }
    check_together(&Layers { topic: Some(overrides), ..layers.clone() })
}

fn refuse_unhonoured(row: &TopicSetting, value: &Value) -> Result<(), Fault> {
    let Effect::Refused(remedy) = row.setting.effect else {
        return Ok(());
    };
    if Some(value.to_string().as_str()) == row.setting.default.text() {
        return Ok(());
    }
    Err(Fault(format!("Invalid value {value} for configuration {}: {remedy}", row.setting.name)))
}

fn check_together(layers: &Layers<'_>) -> Result<(), Fault> {
    let read = Reader { layers };
    let (min, max) = (read.long("min.compaction.lag.ms"), read.long("max.compaction.lag.ms"));
    if min > max {
        return Err(Fault(format!(
            "conflict topic config setting min.compaction.lag.ms ({min}) > max.compaction.lag.ms ({max})"
        )));
    }
    lake::check(layers)?;
    tiering::check(&read)
}
