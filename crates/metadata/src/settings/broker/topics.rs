//! Settings of topics and their replication.

use ottla_host::setting::{Kind, Setting, Valid};

const NO_PURGATORY: &str = "waiting requests are dropped as they end";
const NO_POLICIES: &str = "Java policies cannot be loaded; remove it";

/// The rows, one a line.
#[rustfmt::skip]
pub(super) const ROWS: &[Setting] = &[
    Setting::new("num.replica.alter.log.dirs.threads", Kind::Int, "").null().high().without_effect("threads are chosen by the number of processors"),
    Setting::new("delete.topic.enable", Kind::Boolean, "true").high().doc("Whether topics may be deleted."),
    Setting::new("default.replication.factor", Kind::Int, "1").doc("Replicas of a topic created without a count. If the setting is absent, it is 3 as soon as three brokers are registered."),
    Setting::new("replica.lag.time.max.ms", Kind::Long, "30000").high().doc("A follower that has not had everything of its leader for so long leaves the ISR."),
    Setting::new("replica.socket.timeout.ms", Kind::Int, "30000").high().doc("Longest time that a follower waits for an answer of its leader, besides the wait for records."),
    Setting::new("replica.socket.receive.buffer.bytes", Kind::Int, "65536").high().without_effect("the operating system sizes socket buffers"),
    Setting::new("replica.fetch.max.bytes", Kind::Int, "1048576").valid(Valid::AtLeast(0)).doc("Bytes of a partition that a follower fetches at once; a larger batch comes alone."),
    Setting::new("replica.fetch.wait.max.ms", Kind::Int, "500").high().doc("How long a leader may keep a follower's fetch waiting for records."),
    Setting::new("replica.fetch.backoff.ms", Kind::Int, "1000").valid(Valid::AtLeast(0)).doc("Pause before a partition is fetched again after an error. A new leader is asked sooner."),
    Setting::new("replica.fetch.min.bytes", Kind::Int, "1").high().doc("Bytes that a leader has to have before it answers a follower's fetch in time."),
    Setting::new("replica.fetch.response.max.bytes", Kind::Int, "10485760").valid(Valid::AtLeast(0)).doc("Bytes that a follower fetches at once."),
    Setting::new("num.replica.fetchers", Kind::Int, "1").valid(Valid::AtLeast(1)).high().cluster_wide().doc("Connections over which a broker copies from each leader. A change takes effect for each partition with its next leader epoch."),
    Setting::new("replica.high.watermark.checkpoint.interval.ms", Kind::Long, "5000").high().doc("Time between two writes of the high watermark checkpoint."),
    Setting::new("fetch.purgatory.purge.interval.requests", Kind::Int, "1000").without_effect(NO_PURGATORY),
    Setting::new("producer.purgatory.purge.interval.requests", Kind::Int, "1000").without_effect(NO_PURGATORY),
    Setting::new("delete.records.purgatory.purge.interval.requests", Kind::Int, "1").without_effect(NO_PURGATORY),
    Setting::new("auto.leader.rebalance.enable", Kind::Boolean, "true").high().doc("Whether the controller lets preferred leaders lead again."),
    Setting::new("leader.imbalance.check.interval.seconds", Kind::Long, "300").valid(Valid::AtLeast(1)).high().doc("Time between two looks for partitions whose preferred leader does not lead."),
    Setting::new("unclean.leader.election.interval.ms", Kind::Long, "300000").valid(Valid::AtLeast(1)).internal().without_effect("the controller looks for partitions without a leader after every change"),
    Setting::new("unclean.leader.election.enable", Kind::Boolean, "false").high().cluster_wide().doc("Whether a replica that lacks records may lead when no other is left."),
    Setting::new("replica.selector.class", Kind::String, "").null().doc("`org.apache.kafka.common.replica.RackAwareReplicaSelector` sends consumers with a `client.rack` to a replica whose `broker.rack` is the same. If the setting is absent, they read from the leader."),
    Setting::new("num.partitions", Kind::Int, "1").valid(Valid::AtLeast(1)).doc("Partitions of a topic created without a count."),
    Setting::new("auto.create.topics.enable", Kind::Boolean, "true").high().doc("Whether asking for the metadata of a missing topic creates it."),
    Setting::new("min.insync.replicas", Kind::Int, "1").valid(Valid::AtLeast(1)).high().cluster_wide().doc("Fewest in-sync replicas with which acks=all is accepted."),
    Setting::new("create.topic.policy.class.name", Kind::Class, "").null().low().refused(NO_POLICIES),
    Setting::new("alter.config.policy.class.name", Kind::Class, "").null().low().refused(NO_POLICIES),
];
