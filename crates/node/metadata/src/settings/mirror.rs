//! The settings of mirrors and mirror topics as DescribeConfigs shows them, and which of them are secret.

use ottla_host::secrets::{is_secret_name, is_url_with_secret};
use ottla_host::setting::{Kind, Setting, Valid};

use super::describe::{Configs, Described, Source, Synonym};
use crate::mirror_names as names;

/// The settings that a mirror topic stores.
#[rustfmt::skip]
pub const TOPIC_ROWS: &[Setting] = &[
    Setting::new(names::NAME, Kind::String, "").null().doc("The mirror that copies this topic."),
    Setting::new(names::STATE, Kind::String, "").null().valid(Valid::OneOf(&["mirroring", "paused", "draining", "stopping", "stopped"])).doc("What the leaders of this mirror topic do. Only a stopped topic takes records from producers."),
    Setting::new(names::SOURCE_EPOCH, Kind::Int, "0").valid(Valid::Between(0, 2_147_000_000)).doc("The highest leader epoch of the source's partitions. The epochs here stay above it."),
    Setting::new(names::SOURCE_TOPIC_ID, Kind::String, "").doc("The id of the topic in the source; empty if the source has no topic ids."),
    Setting::new(names::SOURCE_PARTITIONS, Kind::Int, "").null().valid(Valid::AtLeast(1)).doc("The number of partitions in the source. Partitions can be added only up to it."),
    Setting::new(names::STATE_EPOCH, Kind::Int, "0").doc("The leader epoch in which the present state began. The controller sets it."),
    Setting::new(names::RECOVER_EPOCH, Kind::Int, "").null().doc("The leader epoch in which leaders may remove records that the source lacks. The controller sets it."),
];

/// The keys of a mirror that brokers read, besides those of a client. Each follows `ottla.mirror.NAME.`.
#[rustfmt::skip]
pub const KEY_ROWS: &[Setting] = &[
    Setting::new(names::SOURCE_CLUSTER_ID, Kind::String, "").null().doc("The id that the source must have. Nothing is copied until it is set."),
    Setting::new(names::UNCLEAN, Kind::Boolean, "false").doc("Whether records that the source has lost are removed here without `--recover`."),
    Setting::new(names::FETCH_BYTES, Kind::Int, "8388608").valid(Valid::AtLeast(1)).doc("Maximum bytes of one response from a broker of the source."),
    Setting::new(names::PARTITION_FETCH_BYTES, Kind::Int, "2097152").valid(Valid::AtLeast(1)).doc("Maximum bytes of one partition in a response from the source."),
];

/// The limit of all mirrors on one broker. It exists only as a dynamic setting.
pub const RATE: Setting = Setting::new(names::THROTTLED_RATE, Kind::Long, "9223372036854775807")
    .valid(Valid::AtLeast(0))
    .cluster_wide()
    .doc("Limit in bytes per second on what this broker fetches from the sources of all mirrors.");

/// Returns whether the value of a mirror's key is never shown.
#[must_use]
pub fn is_secret(key: &str, value: &str) -> bool {
    // The notes of a planned switch end with the name of a topic, which may have any word in it.
    !key.starts_with("migrate.") && (is_secret_name(key) || is_url_with_secret(value))
}

/// Describes the mirror settings among a topic's overrides. They count as read-only, so that tools which copy the settings of
/// a topic leave them out.
pub fn describe_topic(overrides: &Configs) -> impl Iterator<Item = Described> {
    TOPIC_ROWS.iter().filter_map(|row| {
        let value = overrides.get(row.name).cloned()?;
        Some(Described {
            name: row.name.into(),
            kind: Some(row.kind),
            value: Some(value.clone()),
            source: Source::Topic,
            synonyms: vec![Synonym { name: row.name.into(), value: Some(value), source: Source::Topic }],
            read_only: true,
            sensitive: false,
            doc: row.help(),
        })
    })
}
