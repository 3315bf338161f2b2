//! What a topic's settings mean to its logs.

/// Settings of a log; partitions of a topic share one value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LogConfig {
    /// `segment.bytes`: maximum size of a segment.
    pub segment_bytes: u32,
    /// `segment.ms`: time by record timestamps after which a segment is closed.
    pub segment_ms: i64,
    /// `segment.jitter.ms`: maximum time by which `segment_ms` is reduced, so that not all logs roll at once.
    pub segment_jitter_ms: i64,
    /// `segment.index.bytes`: bytes of an index after which a segment is closed.
    pub index_bytes_max: u32,
    /// `index.interval.bytes`: bytes of batches per index entry.
    pub index_interval_bytes: u32,
    /// `max.message.bytes`: bytes of a batch from a client.
    pub message_bytes_max: u32,
    /// `message.timestamp.type=LogAppendTime`: the leader's clock is written into batches.
    pub append_time: bool,
    /// `flush.messages`: records after which a sync is due.
    pub flush_messages: i64,
    /// `flush.ms`: time after which a sync is due.
    pub flush_ms: i64,
    /// `retention.ms`, -1 for ever.
    pub retention_ms: i64,
    /// `retention.bytes` of the partition, -1 for no limit.
    pub retention_bytes: i64,
    /// `cleanup.policy` has `delete`.
    pub delete: bool,
    /// `cleanup.policy` has `compact`: offsets may be missing.
    pub compact: bool,
    /// `min.cleanable.dirty.ratio` in millionths: a log is compacted when more than this share of its bytes has not
    /// been compacted yet.
    pub min_dirty_ppm: u32,
    /// `min.compaction.lag.ms`: records younger than this are not compacted.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`: records older than this are compacted whatever the share is.
    pub max_compaction_lag_ms: i64,
    /// `delete.retention.ms`: time that tombstones and transaction markers are kept after the records that they delete
    /// or end are removed.
    pub delete_retention_ms: i64,
    /// `file.delete.delay.ms`: time between the deletion of a segment from the log and the removal of its files.
    pub delete_delay_ms: i64,
    /// `preallocate`: disk space for a segment is reserved when it is created.
    pub preallocate: bool,
    /// `producer.id.expiration.ms` of the broker.
    pub producer_expiration_ms: i64,
    /// `ottla.durable.acks`: appends and truncations are also written to the log directory's journal.
    pub journal: bool,
    /// `remote.storage.enable`: older records may be in remote storage only (KIP-405).
    pub tiering: Option<Tiering>,
}

/// Settings of a log with remote storage.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Tiering {
    /// Closed segments are copied: `remote.log.copy.disable` is false.
    pub copies: bool,
    /// `local.retention.ms`, -1 for ever. The caller has replaced -2 with `retention.ms`.
    pub local_retention_ms: i64,
    /// `local.retention.bytes`, -1 for no limit. The caller has replaced -2 with `retention.bytes`.
    pub local_retention_bytes: i64,
}

impl LogConfig {
    /// Returns the time after which a segment is closed. The active segment is never compacted, so in a compacted log
    /// `max.compaction.lag.ms` limits this time too (KIP-354).
    pub(crate) fn roll_ms(&self) -> i64 {
        match self.compact && self.max_compaction_lag_ms > 0 {
            true => self.segment_ms.min(self.max_compaction_lag_ms),
            false => self.segment_ms,
        }
    }
}

impl Default for LogConfig {
    /// Kafka's defaults.
    fn default() -> LogConfig {
        LogConfig {
            segment_bytes: 1 << 30,
            segment_ms: 7 * 24 * 3_600_000,
            segment_jitter_ms: 0,
            index_bytes_max: 10 << 20,
            index_interval_bytes: 4096,
            message_bytes_max: (1 << 20) + 12,
            append_time: false,
            flush_messages: i64::MAX,
            flush_ms: i64::MAX,
            retention_ms: 7 * 24 * 3_600_000,
            retention_bytes: -1,
            delete: true,
            compact: false,
            min_dirty_ppm: 500_000,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            delete_retention_ms: 24 * 3_600_000,
            delete_delay_ms: 60_000,
            preallocate: false,
            producer_expiration_ms: 24 * 3_600_000,
            journal: false,
            tiering: None,
        }
    }
}
