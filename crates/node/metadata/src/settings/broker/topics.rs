//! Settings of topics and their replication.

use ottla_host::setting::{Kind, Setting, Valid};

const NO_PURGATORY: &str = "waiting requests are dropped as they end";
const NO_POLICIES: &str = "Java policies cannot be loaded; remove it, and limit names, replicas, partitions, retention and deletion by the settings ottla.rules.*";

/// The rows, one a line.
#[rustfmt::skip]
pub(super) const ROWS: &[Setting] = &[
    Setting::new("num.replica.alter.log.dirs.threads", Kind::Int, "").null().high().without_effect("threads are chosen by the number of processors"),
    Setting::new("delete.topic.enable", Kind::Boolean, "true").high().doc("Whether topics may be deleted."),
    Setting::new("default.replication.factor", Kind::Int, "1").doc("Replication factor of a topic that is created without one. If unset, it is 3 once three brokers are registered."),
    Setting::new("replica.lag.time.max.ms", Kind::Long, "30000").high().doc("A follower is removed from the ISR if it has not caught up with the leader's log end for this time."),
    Setting::new("replica.socket.timeout.ms", Kind::Int, "30000").high().doc("Timeout of a follower's requests to the leader, in addition to replica.fetch.wait.max.ms."),
    Setting::new("replica.socket.receive.buffer.bytes", Kind::Int, "65536").high().without_effect("the operating system sizes socket buffers"),
    Setting::new("replica.fetch.max.bytes", Kind::Int, "1048576").valid(Valid::AtLeast(0)).doc("Maximum bytes of one partition in a follower's fetch. The first batch is returned even if it is larger."),
    Setting::new("replica.fetch.wait.max.ms", Kind::Int, "500").high().doc("How long a leader may keep a follower's fetch waiting for records."),
    Setting::new("replica.fetch.backoff.ms", Kind::Int, "1000").valid(Valid::AtLeast(0)).doc("Delay before a follower fetches a partition again after an error. It is shorter for a new partition and after a change of leader."),
    Setting::new("replica.fetch.min.bytes", Kind::Int, "1").high().doc("Minimum bytes for which the leader waits, up to replica.fetch.wait.max.ms, before it responds to a follower's fetch."),
    Setting::new("replica.fetch.response.max.bytes", Kind::Int, "10485760").valid(Valid::AtLeast(0)).doc("Maximum size of the response to a follower's fetch."),
    Setting::new("num.replica.fetchers", Kind::Int, "1").valid(Valid::AtLeast(1)).high().cluster_wide().doc("Number of connections over which a broker replicates from each leader. If it is not set, a broker uses one for every four processors, at most 8."),
    Setting::new("replica.high.watermark.checkpoint.interval.ms", Kind::Long, "5000").high().doc("Interval between writes of the high watermark checkpoint."),
    Setting::new("fetch.purgatory.purge.interval.requests", Kind::Int, "1000").without_effect(NO_PURGATORY),
    Setting::new("producer.purgatory.purge.interval.requests", Kind::Int, "1000").without_effect(NO_PURGATORY),
    Setting::new("delete.records.purgatory.purge.interval.requests", Kind::Int, "1").without_effect(NO_PURGATORY),
    Setting::new("auto.leader.rebalance.enable", Kind::Boolean, "true").high().doc("Whether the controller moves leadership back to the preferred replicas."),
    Setting::new("leader.imbalance.check.interval.seconds", Kind::Long, "300").valid(Valid::AtLeast(1)).high().doc("Interval at which the controller checks for partitions that are not led by their preferred replica."),
    Setting::new("unclean.leader.election.interval.ms", Kind::Long, "300000").valid(Valid::AtLeast(1)).internal().without_effect("the controller looks for partitions without a leader after every change"),
    Setting::new("unclean.leader.election.enable", Kind::Boolean, "false").high().cluster_wide().doc("Whether an out-of-sync replica may be elected leader when no in-sync replica is available. This can lose acknowledged records."),
    Setting::new("replica.selector.class", Kind::String, "").null().doc("`org.apache.kafka.common.replica.RackAwareReplicaSelector` sends consumers with a `client.rack` to a replica whose `broker.rack` is the same. Without this setting and `ottla.rack.subnets`, they read from the leader."),
    Setting::new("num.partitions", Kind::Int, "1").valid(Valid::AtLeast(1)).doc("Number of partitions of a topic that is created without a partition count."),
    Setting::new("auto.create.topics.enable", Kind::Boolean, "true").high().doc("Whether a metadata request for a missing topic creates the topic."),
    Setting::new("min.insync.replicas", Kind::Int, "1").valid(Valid::AtLeast(1)).high().cluster_wide().doc("Minimum number of in-sync replicas for a write with acks=all to be accepted."),
    Setting::new("create.topic.policy.class.name", Kind::Class, "").null().low().refused(NO_POLICIES),
    Setting::new("alter.config.policy.class.name", Kind::Class, "").null().low().refused(NO_POLICIES),
];
