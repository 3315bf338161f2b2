//! Settings of consumers.

use ottla_host::setting::{Kind, Setting, Valid};

/// `group.id`.
pub const GROUP_ID: Setting = Setting::new("group.id", Kind::String, "")
    .null()
    .high()
    .without_effect("the group is the argument of client.consumer(group)");
/// `group.instance.id`.
pub const GROUP_INSTANCE_ID: Setting = Setting::new("group.instance.id", Kind::String, "")
    .null()
    .valid(Valid::NotEmpty)
    .doc("Name of a static member, which keeps its partitions over a restart (KIP-345).");
/// `group.protocol`.
pub const GROUP_PROTOCOL: Setting = Setting::new("group.protocol", Kind::String, "classic")
    .high()
    .valid(Valid::OneOfAnyCase(&["classic", "consumer"]))
    .doc("Who assigns partitions: a member (classic) or the broker (consumer, KIP-848). If it is not set, the one that the group has; for a new group the newer one that the broker has.");
/// `group.remote.assignor`.
pub const GROUP_REMOTE_ASSIGNOR: Setting = Setting::new("group.remote.assignor", Kind::String, "")
    .null()
    .doc("Assignor that the broker uses for the group (KIP-848).");
/// `session.timeout.ms`.
pub const SESSION_TIMEOUT_MS: Setting = Setting::new("session.timeout.ms", Kind::Int, "45000")
    .high()
    .valid(Valid::AtLeast(1))
    .doc("The broker reassigns a member's partitions if it sends no heartbeat for this time. Setting it selects the classic protocol.");
/// `heartbeat.interval.ms`.
pub const HEARTBEAT_INTERVAL_MS: Setting = Setting::new("heartbeat.interval.ms", Kind::Int, "3000")
    .high()
    .valid(Valid::AtLeast(1))
    .doc("Interval between heartbeats of a classic member.");
/// `max.poll.interval.ms`.
pub const MAX_POLL_INTERVAL_MS: Setting = Setting::new("max.poll.interval.ms", Kind::Int, "300000")
    .valid(Valid::AtLeast(1))
    .doc("Maximum time for processing records. A member that takes longer leaves its group.");
/// `max.poll.records`.
pub const MAX_POLL_RECORDS: Setting = Setting::new("max.poll.records", Kind::Int, "500")
    .valid(Valid::AtLeast(1))
    .doc("Maximum number of records that one call returns.");
/// `partition.assignment.strategy`.
pub const PARTITION_ASSIGNMENT_STRATEGY: Setting =
    Setting::new("partition.assignment.strategy", Kind::List, "range,cooperative-sticky")
        .doc("Assignors of a classic member, the preferred one first.");
/// `enable.auto.commit`.
pub const ENABLE_AUTO_COMMIT: Setting = Setting::new("enable.auto.commit", Kind::Boolean, "true")
    .doc("Whether the offsets of finished records are committed automatically.");
/// `auto.commit.interval.ms`.
pub const AUTO_COMMIT_INTERVAL_MS: Setting = Setting::new("auto.commit.interval.ms", Kind::Int, "5000")
    .low()
    .valid(Valid::AtLeast(0))
    .doc("Interval between automatic commits.");
/// `auto.offset.reset`.
pub const AUTO_OFFSET_RESET: Setting = Setting::new("auto.offset.reset", Kind::String, "latest")
    .doc("Where to begin without a committed offset: earliest, latest, by_duration:PnDTnHnMn.nS or none.");
/// `isolation.level`.
pub const ISOLATION_LEVEL: Setting = Setting::new("isolation.level", Kind::String, "read_uncommitted")
    .valid(Valid::OneOf(&["read_committed", "read_uncommitted"]))
    .doc("With `read_committed`, the consumer skips aborted records and waits for open transactions.");
/// `fetch.min.bytes`.
pub const FETCH_MIN_BYTES: Setting = Setting::new("fetch.min.bytes", Kind::Int, "1")
    .high()
    .valid(Valid::AtLeast(0))
    .doc("Bytes that a broker waits for before it answers a fetch.");
/// `fetch.max.bytes`.
pub const FETCH_MAX_BYTES: Setting = Setting::new("fetch.max.bytes", Kind::Int, "52428800")
    .valid(Valid::AtLeast(0))
    .doc("Maximum size of a fetch response. The first batch is returned even if it is larger.");
/// `fetch.max.wait.ms`.
pub const FETCH_MAX_WAIT_MS: Setting = Setting::new("fetch.max.wait.ms", Kind::Int, "500")
    .low()
    .valid(Valid::AtLeast(0))
    .doc("Time that a broker waits for fetch.min.bytes.");
/// `max.partition.fetch.bytes`.
pub const MAX_PARTITION_FETCH_BYTES: Setting = Setting::new("max.partition.fetch.bytes", Kind::Int, "1048576")
    .high()
    .valid(Valid::AtLeast(0))
    .doc("Maximum bytes of one partition in a fetch response. The first batch is returned even if it is larger.");
/// `check.crcs`.
pub const CHECK_CRCS: Setting =
    Setting::new("check.crcs", Kind::Boolean, "true").low().doc("Whether the checksums of batches are checked.");
/// `allow.auto.create.topics`.
pub const ALLOW_AUTO_CREATE_TOPICS: Setting = Setting::new("allow.auto.create.topics", Kind::Boolean, "true")
    .doc("Whether a topic that is subscribed to is created if the brokers allow it.");
/// `exclude.internal.topics`.
pub const EXCLUDE_INTERNAL_TOPICS: Setting = Setting::new("exclude.internal.topics", Kind::Boolean, "true")
    .doc("Whether patterns leave out topics such as __consumer_offsets.");
/// `share.acquire.mode`.
pub const SHARE_ACQUIRE_MODE: Setting = Setting::new("share.acquire.mode", Kind::String, "batch_optimized")
    .valid(Valid::OneOfAnyCase(&["batch_optimized", "record_limit"]))
    .doc("Whether a share consumer acquires whole batches, or at most max.poll.records records (KIP-1206).");

/// Rows of consumers besides the common ones.
pub const ROWS: &[Setting] = &[
    GROUP_ID,
    GROUP_INSTANCE_ID,
    GROUP_PROTOCOL,
    GROUP_REMOTE_ASSIGNOR,
    SESSION_TIMEOUT_MS,
    HEARTBEAT_INTERVAL_MS,
    MAX_POLL_INTERVAL_MS,
    MAX_POLL_RECORDS,
    PARTITION_ASSIGNMENT_STRATEGY,
    ENABLE_AUTO_COMMIT,
    AUTO_COMMIT_INTERVAL_MS,
    AUTO_OFFSET_RESET,
    ISOLATION_LEVEL,
    FETCH_MIN_BYTES,
    FETCH_MAX_BYTES,
    FETCH_MAX_WAIT_MS,
    MAX_PARTITION_FETCH_BYTES,
    CHECK_CRCS,
    ALLOW_AUTO_CREATE_TOPICS,
    EXCLUDE_INTERNAL_TOPICS,
    SHARE_ACQUIRE_MODE,
    Setting::new("share.acknowledgement.mode", Kind::String, "implicit")
        .without_effect("a record that the application does not decide is accepted by its next call"),
    Setting::new("enable.auto.offset.store", Kind::Boolean, "true")
        .low()
        .refused("remove it, because only finished records are committed; with stream(), record.done() finishes one"),
    Setting::new("enable.partition.eof", Kind::Boolean, "false")
        .low()
        .refused("consumer.lag(partition) is 0 at the end of a partition"),
    Setting::new("key.deserializer", Kind::Class, "").null().high().without_effect("the type of a key has its format"),
    Setting::new("value.deserializer", Kind::Class, "")
        .null()
        .high()
        .without_effect("the type of a value has its format"),
];
