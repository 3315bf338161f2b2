//! Settings of producers.

use ottla_host::setting::{Kind, Setting, Valid};

/// `acks`.
pub const ACKS: Setting = Setting::new("acks", Kind::String, "all")
    .valid(Valid::OneOf(&["all", "-1", "0", "1"]))
    .doc("Replicas that must have a record before it is acknowledged: all in-sync replicas (`all`), the leader (`1`) or none (`0`).");
/// `enable.idempotence`.
pub const ENABLE_IDEMPOTENCE: Setting = Setting::new("enable.idempotence", Kind::Boolean, "true").low().doc(
    "Whether retries are free of duplicates and keep the order. Requires acks=all and at most 5 requests in flight.",
);
/// `linger.ms`.
pub const LINGER_MS: Setting = Setting::new("linger.ms", Kind::Long, "5").valid(Valid::AtLeast(0)).doc(
    "Time for which a batch waits for more records. If unset, a batch is sent at once unless its partition has a batch in flight.",
);
/// `batch.size`.
pub const BATCH_SIZE: Setting = Setting::new("batch.size", Kind::Int, "16384")
    .valid(Valid::AtLeast(0))
    .doc("Size at which a batch is full. If unset, a batch that cannot be sent yet grows up to max.request.size.");
/// `compression.type`.
pub const COMPRESSION_TYPE: Setting = Setting::new("compression.type", Kind::String, "none")
    .high()
    .valid(Valid::OneOf(&["none", "gzip", "snappy", "lz4", "zstd"]))
    .doc("How batches are compressed.");
/// `compression.level` of librdkafka.
pub const COMPRESSION_LEVEL: Setting = Setting::new("compression.level", Kind::Int, "-1")
    .valid(Valid::Between(-1, 12))
    .doc("Level of gzip or Zstandard if the codec's own setting is unset; -1 and 0 select the codec's default.");
/// `compression.gzip.level`.
pub const COMPRESSION_GZIP_LEVEL: Setting = Setting::new("compression.gzip.level", Kind::Int, "-1")
    .valid(Valid::BetweenOrMinusOne(1, 9))
    .doc("Compression level of gzip; -1 selects gzip's default.");
/// `compression.lz4.level`.
pub const COMPRESSION_LZ4_LEVEL: Setting = Setting::new("compression.lz4.level", Kind::Int, "9")
    .valid(Valid::Between(1, 17))
    .refused("LZ4 is written at one strength");
/// `compression.zstd.level`.
pub const COMPRESSION_ZSTD_LEVEL: Setting = Setting::new("compression.zstd.level", Kind::Int, "3")
    .valid(Valid::Between(-131_072, 22))
    .doc("Compression level of Zstandard.");
/// `buffer.memory`.
pub const BUFFER_MEMORY: Setting = Setting::new("buffer.memory", Kind::Long, "33554432")
    .high()
    .valid(Valid::AtLeast(0))
    .doc("Maximum size of all unacknowledged records. At the limit, enqueue waits.");
/// `max.block.ms`.
pub const MAX_BLOCK_MS: Setting = Setting::new("max.block.ms", Kind::Long, "60000")
    .valid(Valid::AtLeast(0))
    .doc("Maximum time for which enqueue and send wait for buffer memory or for the metadata of a new topic.");
/// `delivery.timeout.ms`.
pub const DELIVERY_TIMEOUT_MS: Setting = Setting::new("delivery.timeout.ms", Kind::Int, "120000")
    .valid(Valid::AtLeast(0))
    .doc("Time after which a record that was not acknowledged has failed, over all retries.");
/// `max.request.size`.
pub const MAX_REQUEST_SIZE: Setting = Setting::new("max.request.size", Kind::Int, "1048576")
    .valid(Valid::AtLeast(0))
    .doc("Maximum size of a record and of a request. The topic's max.message.bytes bounds batches too.");
/// `max.in.flight.requests.per.connection`.
pub const MAX_IN_FLIGHT: Setting = Setting::new("max.in.flight.requests.per.connection", Kind::Int, "5")
    .low()
    .valid(Valid::AtLeast(1))
    .doc("Maximum number of unanswered produce requests to one broker.");
/// `retries`.
pub const RETRIES: Setting = Setting::new("retries", Kind::Int, "2147483647")
    .high()
    .valid(Valid::Between(0, i32::MAX as i64))
    .doc("Maximum number of times that a batch is retried. Prefer delivery.timeout.ms.");
/// `partitioner` of librdkafka.
pub const PARTITIONER: Setting = Setting::new("partitioner", Kind::String, "murmur2_random")
    .valid(Valid::OneOf(&[
        "random",
        "consistent",
        "consistent_random",
        "murmur2",
        "murmur2_random",
        "fnv1a",
        "fnv1a_random",
    ]))
    .doc("How keys choose partitions, as in librdkafka. The default is Java's; librdkafka's own is consistent_random.");
/// `partitioner.ignore.keys`.
pub const PARTITIONER_IGNORE_KEYS: Setting = Setting::new("partitioner.ignore.keys", Kind::Boolean, "false")
    .doc("Whether records with a key are spread like those without one.");
/// `partitioner.adaptive.partitioning.enable`.
pub const PARTITIONER_ADAPTIVE: Setting =
    Setting::new("partitioner.adaptive.partitioning.enable", Kind::Boolean, "true")
        .low()
        .doc("Whether records without a key are sent less often to partitions that have a backlog (KIP-794).");
/// `partitioner.rack.aware`.
pub const PARTITIONER_RACK_AWARE: Setting = Setting::new("partitioner.rack.aware", Kind::Boolean, "false")
    .low()
    .doc("Whether records without a key go to leaders in the producer's `client.rack`, as long as there are some.");
/// `transactional.id`.
pub const TRANSACTIONAL_ID: Setting = Setting::new("transactional.id", Kind::String, "")
    .low()
    .null()
    .valid(Valid::NotEmpty)
    .refused("begin with client.transactional(id)");
/// `transaction.timeout.ms`.
pub const TRANSACTION_TIMEOUT_MS: Setting = Setting::new("transaction.timeout.ms", Kind::Int, "60000")
    .low()
    .doc("Time after which the broker aborts a transaction that was not ended.");

/// Rows of producers besides the common ones.
pub const ROWS: &[Setting] = &[
    ACKS,
    ENABLE_IDEMPOTENCE,
    LINGER_MS,
    BATCH_SIZE,
    COMPRESSION_TYPE,
    COMPRESSION_LEVEL,
    COMPRESSION_GZIP_LEVEL,
    COMPRESSION_LZ4_LEVEL,
    COMPRESSION_ZSTD_LEVEL,
    BUFFER_MEMORY,
    MAX_BLOCK_MS,
    DELIVERY_TIMEOUT_MS,
    MAX_REQUEST_SIZE,
    MAX_IN_FLIGHT,
    RETRIES,
    PARTITIONER,
    PARTITIONER_IGNORE_KEYS,
    PARTITIONER_ADAPTIVE,
    PARTITIONER_RACK_AWARE,
    TRANSACTIONAL_ID,
    TRANSACTION_TIMEOUT_MS,
    Setting::new("metadata.max.idle.ms", Kind::Long, "300000")
        .low()
        .without_effect("a topic stays known for 5 minutes after its last use"),
    Setting::new("partitioner.availability.timeout.ms", Kind::Long, "0")
        .low()
        .refused("partitions whose leader does not answer get fewer records anyway"),
    Setting::new("partitioner.class", Kind::Class, "")
        .null()
        .refused("pass a function to partitioner(), or give each record its partition"),
    Setting::new("transaction.two.phase.commit.enable", Kind::Boolean, "false")
        .low()
        .refused("transactions of other systems cannot take part"),
    Setting::new("enable.gapless.guarantee", Kind::Boolean, "false")
        .low()
        .refused("write in transactions, which abort if a record fails"),
    Setting::new("key.serializer", Kind::Class, "").null().high().without_effect("the type of a key has its format"),
    Setting::new("value.serializer", Kind::Class, "")
        .null()
        .high()
        .without_effect("the type of a value has its format"),
];
