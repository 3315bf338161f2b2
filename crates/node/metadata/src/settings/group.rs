//! The settings of a group (KIP-848, KIP-932, KIP-1071), each with the broker settings that give its default and its bounds.

use ottla_host::setting::{Kind, Setting, Valid};

/// The setting with the time for which records may wait for a group.
pub const DELAY_MAX: &str = "ottla.health.delay.max.ms";

const INLINE: &str = "partitions are assigned on the task of the group's partition";

/// Broker settings that a group's own value must keep to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bounds {
    /// None.
    Free,
    /// From the one to the other.
    Between(&'static str, &'static str),
    /// At least this.
    AtLeast(&'static str),
    /// At most this.
    AtMost(&'static str),
}

/// A group setting, and the broker settings that it depends on.
#[derive(Clone, Copy, Debug)]
pub struct GroupSetting {
    /// The row.
    pub setting: Setting,
    /// The broker setting that holds for groups without a value of their own.
    pub synonym: Option<&'static str>,
    /// What values must keep to.
    pub bounds: Bounds,
}

const fn row(setting: Setting, synonym: &'static str, bounds: Bounds) -> GroupSetting {
    GroupSetting { setting, synonym: Some(synonym), bounds }
}

const fn own(setting: Setting) -> GroupSetting {
    GroupSetting { setting, synonym: None, bounds: Bounds::Free }
}

/// The rows.
#[rustfmt::skip]
pub const ROWS: &[GroupSetting] = &[
    row(Setting::new("consumer.session.timeout.ms", Kind::Int, "45000").valid(Valid::AtLeast(1)).doc("A member of this consumer group is removed if it sends no heartbeat for this time."), "group.consumer.session.timeout.ms", Bounds::Between("group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms")),
    row(Setting::new("consumer.heartbeat.interval.ms", Kind::Int, "5000").valid(Valid::AtLeast(1)).doc("Interval between heartbeats of a member of this group."), "group.consumer.heartbeat.interval.ms", Bounds::Between("group.consumer.min.heartbeat.interval.ms", "group.consumer.max.heartbeat.interval.ms")),
    row(Setting::new("consumer.assignment.interval.ms", Kind::Int, "1000").valid(Valid::AtLeast(0)).doc("Minimum interval between assignments of this group."), "group.consumer.assignment.interval.ms", Bounds::Between("group.consumer.min.assignment.interval.ms", "group.consumer.max.assignment.interval.ms")),
    row(Setting::new("consumer.assignor.offload.enable", Kind::Boolean, "true").internal().without_effect(INLINE), "group.consumer.assignor.offload.enable", Bounds::Free),
    row(Setting::new("share.session.timeout.ms", Kind::Int, "45000").valid(Valid::AtLeast(1)).doc("A member of this share group is removed if it sends no heartbeat for this time."), "group.share.session.timeout.ms", Bounds::Between("group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms")),
    row(Setting::new("share.heartbeat.interval.ms", Kind::Int, "5000").valid(Valid::AtLeast(1)).doc("Interval between heartbeats of a member of this share group."), "group.share.heartbeat.interval.ms", Bounds::Between("group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms")),
    row(Setting::new("share.record.lock.duration.ms", Kind::Int, "30000").valid(Valid::AtLeast(1000)).doc("How long a member of this share group holds a record before it is delivered again."), "group.share.record.lock.duration.ms", Bounds::Between("group.share.min.record.lock.duration.ms", "group.share.max.record.lock.duration.ms")),
    row(Setting::new("share.delivery.count.limit", Kind::Int, "5").valid(Valid::AtLeast(2)).doc("Maximum number of times that this share group delivers a record."), "group.share.delivery.count.limit", Bounds::Between("group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit")),
    row(Setting::new("share.partition.max.record.locks", Kind::Int, "2000").valid(Valid::AtLeast(100)).doc("Maximum number of unfinished records that this share group has in flight in one partition."), "group.share.partition.max.record.locks", Bounds::Between("group.share.min.partition.max.record.locks", "group.share.max.partition.max.record.locks")),
    own(Setting::new("share.auto.offset.reset", Kind::String, "latest").doc("Where this share group starts in a topic that is new to it: latest, earliest or by_duration:PnDTnHnMn.nS.")),
    own(Setting::new("share.isolation.level", Kind::String, "read_uncommitted").valid(Valid::OneOf(&["read_committed", "read_uncommitted"])).doc("With read_committed this share group skips aborted records and waits for open transactions.")),
    own(Setting::new("share.renew.acknowledge.enable", Kind::Boolean, "true").doc("Whether members of this share group may renew their locks.")),
    row(Setting::new("share.assignment.interval.ms", Kind::Int, "1000").valid(Valid::AtLeast(0)).doc("Minimum interval between assignments of this share group."), "group.share.assignment.interval.ms", Bounds::Between("group.share.min.assignment.interval.ms", "group.share.max.assignment.interval.ms")),
    row(Setting::new("share.assignor.offload.enable", Kind::Boolean, "true").internal().without_effect("partitions are assigned on the task of the group's partition"), "group.share.assignor.offload.enable", Bounds::Free),
    row(Setting::new("streams.session.timeout.ms", Kind::Int, "45000").valid(Valid::AtLeast(1)).doc("A member of this streams group is removed if it sends no heartbeat for this time."), "group.streams.session.timeout.ms", Bounds::Between("group.streams.min.session.timeout.ms", "group.streams.max.session.timeout.ms")),
    row(Setting::new("streams.heartbeat.interval.ms", Kind::Int, "5000").valid(Valid::AtLeast(1)).doc("Interval between heartbeats of a member of this group."), "group.streams.heartbeat.interval.ms", Bounds::Between("group.streams.min.heartbeat.interval.ms", "group.streams.max.heartbeat.interval.ms")),
    row(Setting::new("streams.num.standby.replicas", Kind::Int, "0").valid(Valid::AtLeast(0)).doc("Number of standby tasks for each task with state in this group."), "group.streams.num.standby.replicas", Bounds::AtMost("group.streams.max.standby.replicas")),
    row(Setting::new("streams.initial.rebalance.delay.ms", Kind::Int, "3000").valid(Valid::AtLeast(0)).doc("Time for which the first members of this group wait for others."), "group.streams.initial.rebalance.delay.ms", Bounds::Free),
    row(Setting::new("streams.assignment.interval.ms", Kind::Int, "1000").valid(Valid::AtLeast(0)).doc("Minimum interval between assignments of this group."), "group.streams.assignment.interval.ms", Bounds::Between("group.streams.min.assignment.interval.ms", "group.streams.max.assignment.interval.ms")),
    row(Setting::new("streams.assignor.offload.enable", Kind::Boolean, "true").internal().without_effect(INLINE), "group.streams.assignor.offload.enable", Bounds::Free),
    row(Setting::new("streams.task.offset.interval.ms", Kind::Int, "60000").valid(Valid::AtLeast(1)).internal().doc("Interval between reports of task offsets by a member of this group."), "group.streams.task.offset.interval.ms", Bounds::AtLeast("group.streams.min.task.offset.interval.ms")),
    row(Setting::new("streams.num.warmup.replicas", Kind::Int, "2").valid(Valid::AtLeast(0)).internal().doc("Maximum number of tasks of this group that warm up at once; with 0, tasks move without a warm-up."), "group.streams.num.warmup.replicas", Bounds::AtMost("group.streams.max.warmup.replicas")),
    row(Setting::new("streams.rack.aware.assignment.tags", Kind::List, "").low().doc("Client tags over whose values the standby tasks of this group are spread."), "group.streams.rack.aware.assignment.tags", Bounds::Free),
    row(Setting::new("streams.acceptable.recovery.lag", Kind::Long, "10000").valid(Valid::AtLeast(0)).internal().doc("Maximum number of records that a task of this group may still have to restore when it moves."), "group.streams.acceptable.recovery.lag", Bounds::Free),
    row(Setting::new("streams.assignor.name", Kind::String, "").null().doc("Assignor of this streams group. The only one is `sticky`."), "group.streams.assignors", Bounds::Free),
    own(Setting::new("errors.deadletterqueue.topic.name", Kind::String, "").doc("Topic that gets a dead letter for each record that this share group rejects or gives up on; empty for none.")),
    own(Setting::new("errors.deadletterqueue.copy.record.enable", Kind::Boolean, "false").doc("Whether dead letters of this share group hold the key and value of their record.")),
    own(Setting::new("ottla.share.ordering", Kind::String, "none").valid(Valid::OneOf(&["none", "key"])).doc("With key, a record is delivered only when the earlier records of its key in its partition are finished.")),
    own(Setting::new("ottla.share.retry.backoff.ms", Kind::Int, "0").valid(Valid::AtLeast(0)).doc("Delay before a record is delivered a second time. It doubles with each further delivery.")),
    own(Setting::new("ottla.share.retry.backoff.max.ms", Kind::Int, "60000").valid(Valid::AtLeast(0)).doc("Maximum wait before a record is delivered again.")),
    own(Setting::new("ottla.share.delay.ms", Kind::Long, "-1").valid(Valid::Between(-1, 315_360_000_000)).doc("A record is delivered once its timestamp plus this time has passed; -1 delivers at once.")),
    own(Setting::new(DELAY_MAX, Kind::Long, "-1").valid(Valid::AtLeast(-1)).doc("Time for which a record may wait for this group before the health check reports it, whether or not the group has members. Values below 10 s count as 10 s; -1 leaves it to ottla.health.group.delays and the usual rules.")),
];
