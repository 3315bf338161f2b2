//! Settings of consumer and streams groups.

use ottla_host::setting::{Kind, Setting, Valid};

const NO_PLUGIN: &str = "Java classes cannot be loaded, so descriptions of topologies are not stored";
const NO_THREADS: &str = "each partition of __consumer_offsets is a task of its own on the broker's threads";
const NO_BUFFERS: &str = "a batch in the making is freed when it is written";
const INLINE: &str = "partitions are assigned on the task of the group's partition";

/// The rows, one a line.
#[rustfmt::skip]
pub(super) const ROWS: &[Setting] = &[
    Setting::new("group.coordinator.rebalance.protocols", Kind::List, "classic,consumer,streams").valid(Valid::Several(&["consumer", "classic", "share", "streams"])).doc("Protocols that groups may use: classic always, consumer (KIP-848), streams (KIP-1071)."),
    Setting::new("group.coordinator.threads", Kind::Int, "4").valid(Valid::AtLeast(1)).high().without_effect(NO_THREADS),
    Setting::new("group.coordinator.background.threads", Kind::Int, "2").valid(Valid::AtLeast(1)).high().without_effect(NO_THREADS),
    Setting::new("group.coordinator.append.linger.ms", Kind::Int, "-1").valid(Valid::AtLeast(-1)).doc("Time for which the group coordinator collects records before it writes them; with -1 it writes when no more requests are waiting."),
    Setting::new("offsets.commit.timeout.ms", Kind::Int, "5000").valid(Valid::AtLeast(1)).high().doc("Maximum time for which a request to the group coordinator waits for its records to be replicated."),
    Setting::new("offsets.load.buffer.size", Kind::Int, "5242880").valid(Valid::AtLeast(1)).high().doc("Size of each read from __consumer_offsets while a coordinator loads. Values above 1 MiB count as 1 MiB."),
    Setting::new("offsets.topic.replication.factor", Kind::Short, "3").valid(Valid::AtLeast(1)).high().doc("Replication factor of __consumer_offsets; the topic is not created while fewer brokers serve. If the setting is absent and the node is alone, the topic has one replica."),
    Setting::new("offsets.topic.num.partitions", Kind::Int, "50").valid(Valid::AtLeast(1)).high().doc("Number of partitions with which __consumer_offsets is created. Do not change it afterwards."),
    Setting::new("offsets.topic.segment.bytes", Kind::Int, "104857600").valid(Valid::AtLeast(1)).high().doc("Segment size with which __consumer_offsets is created."),
    Setting::new("offsets.topic.compression.codec", Kind::Int, "0").high().doc("Codec of the batches that coordinators write: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd."),
    Setting::new("group.coordinator.cached.buffer.max.bytes", Kind::Int, "1048588").valid(Valid::AtLeast(524_288)).cluster_wide().without_effect(NO_BUFFERS),
    Setting::new("offset.metadata.max.bytes", Kind::Int, "4096").high().doc("Maximum size of the metadata of a committed offset."),
    Setting::new("offsets.retention.minutes", Kind::Int, "10080").valid(Valid::AtLeast(1)).high().doc("How long offsets are kept once their group has no members, or since their commit for consumers that are in no group."),
    Setting::new("offsets.retention.check.interval.ms", Kind::Long, "600000").valid(Valid::AtLeast(1)).high().doc("Interval at which the group coordinator checks for expired offsets."),
    Setting::new("group.min.session.timeout.ms", Kind::Int, "6000").doc("Minimum session timeout that a member of a classic group may request."),
    Setting::new("group.max.session.timeout.ms", Kind::Int, "1800000").doc("Maximum session timeout that a member of a classic group may request."),
    Setting::new("group.initial.rebalance.delay.ms", Kind::Int, "3000").doc("How long a new classic group waits for more members before its first rebalance. If the setting is absent and the cluster has one broker, the group does not wait."),
    Setting::new("group.max.size", Kind::Int, "2147483647").valid(Valid::AtLeast(1)).doc("Maximum number of members of a classic group."),
    Setting::new("group.consumer.session.timeout.ms", Kind::Int, "45000").valid(Valid::AtLeast(1)).doc("A member of a KIP-848 group is removed if it sends no heartbeat for this time."),
    Setting::new("group.consumer.min.session.timeout.ms", Kind::Int, "45000").valid(Valid::AtLeast(1)).doc("Minimum consumer.session.timeout.ms that a group may set."),
    Setting::new("group.consumer.max.session.timeout.ms", Kind::Int, "60000").valid(Valid::AtLeast(1)).doc("Maximum consumer.session.timeout.ms that a group may set."),
    Setting::new("group.consumer.heartbeat.interval.ms", Kind::Int, "5000").valid(Valid::AtLeast(1)).doc("Interval between heartbeats of a member of a KIP-848 group."),
    Setting::new("group.consumer.min.heartbeat.interval.ms", Kind::Int, "5000").valid(Valid::AtLeast(1)).doc("Minimum consumer.heartbeat.interval.ms that a group may set."),
    Setting::new("group.consumer.max.heartbeat.interval.ms", Kind::Int, "15000").valid(Valid::AtLeast(1)).doc("Maximum consumer.heartbeat.interval.ms that a group may set."),
    Setting::new("group.consumer.max.size", Kind::Int, "2147483647").valid(Valid::AtLeast(1)).doc("Maximum number of members of a KIP-848 group."),
    Setting::new("group.consumer.assignors", Kind::List, "uniform,range").doc("Assignors of KIP-848 groups, the default first: uniform, range."),
    Setting::new("group.consumer.migration.policy", Kind::String, "bidirectional").valid(Valid::OneOfAnyCase(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"])).doc("Direction in which a group with members may change its protocol: `disabled`, `upgrade` (to KIP-848), `downgrade` or `bidirectional`."),
    Setting::new("group.consumer.assignment.interval.ms", Kind::Int, "1000").valid(Valid::AtLeast(0)).cluster_wide().doc("Minimum interval between assignments of a KIP-848 group."),
    Setting::new("group.consumer.min.assignment.interval.ms", Kind::Int, "0").valid(Valid::AtLeast(0)).doc("Minimum consumer.assignment.interval.ms that a group may set."),
    Setting::new("group.consumer.max.assignment.interval.ms", Kind::Int, "15000").valid(Valid::AtLeast(0)).doc("Maximum consumer.assignment.interval.ms that a group may set."),
    Setting::new("group.consumer.assignor.offload.enable", Kind::Boolean, "true").cluster_wide().internal().without_effect(INLINE),
    Setting::new("group.consumer.regex.refresh.interval.ms", Kind::Int, "600000").valid(Valid::AtLeast(10_000)).internal().doc("Minimum interval between looks at which topics the patterns of a group match."),
    Setting::new("group.streams.session.timeout.ms", Kind::Int, "45000").valid(Valid::AtLeast(1)).doc("A member of a streams group is removed if it sends no heartbeat for this time."),
    Setting::new("group.streams.min.session.timeout.ms", Kind::Int, "45000").valid(Valid::AtLeast(1)).doc("Minimum streams.session.timeout.ms that a group may set."),
    Setting::new("group.streams.max.session.timeout.ms", Kind::Int, "60000").valid(Valid::AtLeast(1)).doc("Maximum streams.session.timeout.ms that a group may set."),
    Setting::new("group.streams.heartbeat.interval.ms", Kind::Int, "5000").valid(Valid::AtLeast(1)).doc("Interval between heartbeats of a member of a streams group."),
    Setting::new("group.streams.min.heartbeat.interval.ms", Kind::Int, "5000").valid(Valid::AtLeast(1)).doc("Minimum streams.heartbeat.interval.ms that a group may set."),
    Setting::new("group.streams.max.heartbeat.interval.ms", Kind::Int, "15000").valid(Valid::AtLeast(1)).doc("Maximum streams.heartbeat.interval.ms that a group may set."),
    Setting::new("group.streams.max.size", Kind::Int, "2147483647").valid(Valid::AtLeast(1)).doc("Maximum number of members of a streams group."),
    Setting::new("group.streams.num.standby.replicas", Kind::Int, "0").valid(Valid::AtLeast(0)).doc("Number of standby tasks for each task with state in a streams group."),
    Setting::new("group.streams.max.standby.replicas", Kind::Int, "2").valid(Valid::AtLeast(0)).doc("Maximum streams.num.standby.replicas that a group may set."),
    Setting::new("group.streams.initial.rebalance.delay.ms", Kind::Int, "3000").valid(Valid::AtLeast(0)).doc("Time for which the first members of a streams group wait for others."),
    Setting::new("group.streams.assignment.interval.ms", Kind::Int, "1000").valid(Valid::AtLeast(0)).cluster_wide().doc("Minimum interval between assignments of a streams group."),
    Setting::new("group.streams.min.assignment.interval.ms", Kind::Int, "0").valid(Valid::AtLeast(0)).doc("Minimum streams.assignment.interval.ms that a group may set."),
    Setting::new("group.streams.max.assignment.interval.ms", Kind::Int, "15000").valid(Valid::AtLeast(0)).doc("Maximum streams.assignment.interval.ms that a group may set."),
    Setting::new("group.streams.assignors", Kind::List, "sticky").without_effect("the only assignor is sticky, because Java classes cannot be loaded"),
    Setting::new("group.streams.assignor.offload.enable", Kind::Boolean, "true").cluster_wide().internal().without_effect(INLINE),
    Setting::new("group.streams.task.offset.interval.ms", Kind::Int, "60000").valid(Valid::AtLeast(1)).internal().doc("Interval between reports of task offsets by a member of a streams group."),
    Setting::new("group.streams.min.task.offset.interval.ms", Kind::Int, "15000").valid(Valid::AtLeast(1)).internal().doc("Minimum streams.task.offset.interval.ms that a group may set."),
    Setting::new("group.streams.num.warmup.replicas", Kind::Int, "2").valid(Valid::AtLeast(0)).internal().doc("Maximum number of tasks of a streams group that warm up at once; with 0, tasks move without a warm-up."),
    Setting::new("group.streams.max.warmup.replicas", Kind::Int, "20").valid(Valid::AtLeast(0)).internal().doc("Maximum streams.num.warmup.replicas that a group may set."),
    Setting::new("group.streams.rack.aware.assignment.tags", Kind::List, "").low().doc("Client tags over whose values the standby tasks of a streams group are spread."),
    Setting::new("group.streams.topology.description.plugin.class", Kind::Class, "").null().without_effect(NO_PLUGIN),
    Setting::new("group.streams.acceptable.recovery.lag", Kind::Long, "10000").valid(Valid::AtLeast(0)).internal().doc("Maximum number of records that a task of a streams group may still have to restore when it moves."),
];
