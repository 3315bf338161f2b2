//! What groups and their offsets go by, as plain numbers.

use std::time::Duration;

/// Least and greatest value that clients or a group's own settings may choose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DurationRange {
    /// Least value.
    pub min: Duration,
    /// Greatest value.
    pub max: Duration,
}

/// Groups, their offsets, and the topic that both live in.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupsConfig {
    /// `group.coordinator.rebalance.protocols` names `consumer`.
    pub consumer_protocol: bool,
    /// `group.coordinator.rebalance.protocols` names `streams`.
    pub streams_protocol: bool,
    /// `group.coordinator.append.linger.ms`; None for -1, as long as commands wait.
    pub append_linger: Option<Duration>,
    /// `group.min.session.timeout.ms` and `group.max.session.timeout.ms`.
    pub classic_session: DurationRange,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay: Duration,
    /// `group.max.size`.
    pub classic_size_max: usize,
    /// KIP-848 groups.
    pub consumer: ConsumerGroupsConfig,
    /// KIP-1071 groups.
    pub streams: StreamsGroupsConfig,
    /// Committed offsets.
    pub offsets: OffsetsConfig,
}

/// KIP-848 groups.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConsumerGroupsConfig {
    /// `group.consumer.session.timeout.ms`.
    pub session: Duration,
    /// `group.consumer.min.session.timeout.ms` and `max`.
    pub session_range: DurationRange,
    /// `group.consumer.heartbeat.interval.ms`.
    pub heartbeat: Duration,
    /// `group.consumer.min.heartbeat.interval.ms` and `max`.
    pub heartbeat_range: DurationRange,
    /// `group.consumer.max.size`.
    pub size_max: usize,
    /// `group.consumer.assignors`, the default first.
    pub assignors: Vec<String>,
    /// `group.consumer.migration.policy` in lower case.
    pub migration: String,
    /// `group.consumer.assignment.interval.ms`.
    pub assignment_interval: Duration,
    /// `group.consumer.min.assignment.interval.ms` and `max`.
    pub assignment_interval_range: DurationRange,
    /// `group.consumer.regex.refresh.interval.ms`.
    pub regex_refresh: Duration,
}

/// The broker's settings of streams groups. A group's own settings change some of them within the bounds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StreamsGroupsConfig {
    /// `group.streams.session.timeout.ms`.
    pub session: Duration,
    /// `group.streams.min.session.timeout.ms` and `max`.
    pub session_range: DurationRange,
    /// `group.streams.heartbeat.interval.ms`.
    pub heartbeat: Duration,
    /// `group.streams.min.heartbeat.interval.ms` and `max`.
    pub heartbeat_range: DurationRange,
    /// `group.streams.max.size`.
    pub size_max: usize,
    /// `group.streams.initial.rebalance.delay.ms`.
    pub initial_delay: Duration,
    /// `group.streams.assignment.interval.ms`.
    pub assignment_interval: Duration,
    /// `group.streams.min.assignment.interval.ms` and `max`.
    pub assignment_interval_range: DurationRange,
    /// `group.streams.task.offset.interval.ms`.
    pub task_offset_interval: Duration,
    /// `group.streams.min.task.offset.interval.ms`.
    pub task_offset_interval_min: Duration,
    /// `group.streams.num.standby.replicas`.
    pub standbys: usize,
    /// `group.streams.max.standby.replicas`.
    pub standbys_max: usize,
    /// `group.streams.num.warmup.replicas`.
    pub warmups: usize,
    /// `group.streams.max.warmup.replicas`.
    pub warmups_max: usize,
    /// `group.streams.acceptable.recovery.lag`, in records.
    pub acceptable_lag: i64,
    /// `group.streams.rack.aware.assignment.tags`.
    pub tags: Vec<String>,
}

impl Default for StreamsGroupsConfig {
    fn default() -> StreamsGroupsConfig {
        let seconds = Duration::from_secs;
        StreamsGroupsConfig {
            session: seconds(45),
            session_range: DurationRange { min: seconds(45), max: seconds(60) },
            heartbeat: seconds(5),
            heartbeat_range: DurationRange { min: seconds(5), max: seconds(15) },
            size_max: i32::MAX as usize,
            initial_delay: seconds(3),
            assignment_interval: seconds(1),
            assignment_interval_range: DurationRange { min: seconds(0), max: seconds(15) },
            task_offset_interval: seconds(60),
            task_offset_interval_min: seconds(15),
            standbys: 0,
            standbys_max: 2,
            warmups: 2,
            warmups_max: 20,
            acceptable_lag: 10_000,
            tags: Vec::new(),
        }
    }
}

/// Committed offsets and their coordinators.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OffsetsConfig {
    /// `offset.metadata.max.bytes`.
    pub metadata_bytes_max: usize,
    /// `offsets.retention.minutes`.
    pub retention: Duration,
    /// `offsets.retention.check.interval.ms`.
    pub check_interval: Duration,
    /// `offsets.commit.timeout.ms`.
    pub commit_timeout: Duration,
    /// `offsets.load.buffer.size`.
    pub load_bytes: usize,
    /// `offsets.topic.compression.codec`: number of the codec of batches, 0 for none.
    pub topic_codec: u8,
}
