//! Settings of tiered storage.

use ottla_host::setting::{Kind, Setting, Valid};

const BUILT_IN: &str = "the plug-ins are built in, and no Java class is loaded";
const INDEXES: &str = "remote indexes are cached in memory, not in files";
const FOLLOWERS: &str = "followers need no threads to learn what is copied";
const PACED: &str = "each part of an upload waits for the rate, so there are no windows";

/// The rows, one a line.
#[rustfmt::skip]
pub(super) const ROWS: &[Setting] = &[
    Setting::new("remote.log.storage.system.enable", Kind::Boolean, "false").doc("Lets topics with `remote.storage.enable` move closed segments to an object store. Set it on brokers and controllers."),
    Setting::new("remote.log.storage.manager.impl.prefix", Kind::String, "rsm.config.").valid(Valid::NotEmpty).doc("Prefix of the settings of the object store."),
    Setting::new("remote.log.metadata.manager.impl.prefix", Kind::String, "rlmm.config.").valid(Valid::NotEmpty).doc("Prefix of the settings of the topic `__remote_log_metadata`."),
    Setting::new("remote.log.storage.manager.class.name", Kind::String, "").null().valid(Valid::NotEmpty).doc("Selects the layout of objects by the name of Kafka's plug-in. Without it, the layout is that of Aiven's plug-in."),
    Setting::new("remote.log.storage.manager.class.path", Kind::String, "").null().without_effect(BUILT_IN),
    Setting::new("remote.log.metadata.manager.class.name", Kind::String, "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager").valid(Valid::NotEmpty).doc("Only the default is built in: the metadata of remote segments is in the topic `__remote_log_metadata`."),
    Setting::new("remote.log.metadata.manager.class.path", Kind::String, "").null().without_effect(BUILT_IN),
    Setting::new("remote.log.metadata.manager.listener.name", Kind::String, "").null().valid(Valid::NotEmpty).without_effect("brokers read and write the metadata topic over the listener between brokers"),
    Setting::new("remote.log.metadata.custom.metadata.max.bytes", Kind::Int, "128").valid(Valid::AtLeast(0)).low().doc("Largest custom metadata of a remote segment. More ends the partition's copies until its next leader epoch."),
    Setting::new("remote.log.index.file.cache.total.size.bytes", Kind::Long, "1073741824").valid(Valid::AtLeast(1)).low().cluster_wide().without_effect(INDEXES),
    Setting::new("remote.log.index.file.cache.ttl.ms", Kind::Long, "900000").valid(Valid::AtLeast(-1)).low().internal().without_effect(INDEXES),
    Setting::new("remote.log.manager.thread.pool.size", Kind::Int, "2").valid(Valid::AtLeast(1)).without_effect(FOLLOWERS),
    Setting::new("remote.log.manager.copier.thread.pool.size", Kind::Int, "10").valid(Valid::AtLeast(1)).cluster_wide().doc("Segments that a broker copies to the object store at a time."),
    Setting::new("remote.log.manager.expiration.thread.pool.size", Kind::Int, "10").valid(Valid::AtLeast(1)).cluster_wide().doc("Partitions whose remote segments a broker deletes at a time."),
    Setting::new("remote.log.manager.follower.thread.pool.size", Kind::Int, "2").valid(Valid::AtLeast(1)).cluster_wide().without_effect(FOLLOWERS),
    Setting::new("remote.log.manager.task.interval.ms", Kind::Long, "30000").valid(Valid::AtLeast(1)).low().doc("Time between two checks of the retention of remote segments."),
    Setting::new("remote.log.manager.task.retry.backoff.ms", Kind::Long, "500").valid(Valid::AtLeast(1)).low().internal().doc("First wait after a failed copy. It doubles with each failure."),
    Setting::new("remote.log.manager.task.retry.backoff.max.ms", Kind::Long, "30000").valid(Valid::AtLeast(1)).low().internal().doc("Longest wait after a failed copy."),
    Setting::new("remote.log.manager.task.retry.jitter", Kind::Double, "0.2").valid(Valid::Fraction(0.0, 0.5)).low().internal().doc("Fraction by which the wait after a failed copy varies."),
    Setting::new("remote.log.reader.threads", Kind::Int, "10").valid(Valid::AtLeast(1)).cluster_wide().doc("Downloads from the object store that a broker has in flight."),
    Setting::new("remote.log.reader.max.pending.tasks", Kind::Int, "100").valid(Valid::AtLeast(1)).without_effect("a remote read waits for its turn and is never rejected"),
    Setting::new("log.local.retention.ms", Kind::Long, "-2").valid(Valid::AtLeast(-2)).cluster_wide().doc("Default of `local.retention.ms`."),
    Setting::new("log.local.retention.bytes", Kind::Long, "-2").valid(Valid::AtLeast(-2)).cluster_wide().doc("Default of `local.retention.bytes`."),
    Setting::new("log.remote.copy.lag.ms", Kind::Long, "0").valid(Valid::AtLeast(-1)).cluster_wide().doc("Default of `remote.copy.lag.ms`."),
    Setting::new("log.remote.copy.lag.bytes", Kind::Long, "-1").valid(Valid::AtLeast(-1)).cluster_wide().doc("Default of `remote.copy.lag.bytes`."),
    Setting::new("remote.log.manager.copy.max.bytes.per.second", Kind::Long, "9223372036854775807").valid(Valid::AtLeast(1)).cluster_wide().doc("Bytes a second that a broker copies to the object store."),
    Setting::new("remote.log.manager.copy.quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).without_effect(PACED),
    Setting::new("remote.log.manager.copy.quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).without_effect(PACED),
    Setting::new("remote.log.manager.fetch.max.bytes.per.second", Kind::Long, "9223372036854775807").valid(Valid::AtLeast(1)).cluster_wide().doc("Bytes a second that consumers read from the object store through a broker."),
    Setting::new("remote.log.manager.fetch.quota.window.num", Kind::Int, "11").valid(Valid::AtLeast(1)).doc("Windows over which the rate of remote reads is taken."),
    Setting::new("remote.log.manager.fetch.quota.window.size.seconds", Kind::Int, "1").valid(Valid::AtLeast(1)).doc("Length of one such window."),
    Setting::new("remote.fetch.max.wait.ms", Kind::Int, "500").valid(Valid::AtLeast(1)).cluster_wide().doc("Longest time that a fetch waits for remote records."),
    Setting::new("remote.list.offsets.request.timeout.ms", Kind::Long, "30000").valid(Valid::AtLeast(1)).cluster_wide().doc("Longest search for a time in remote segments, if the request sets no limit."),
    Setting::new("follower.fetch.last.tiered.offset.enable", Kind::Boolean, "false").cluster_wide().doc("An empty follower copies only the records that are not yet in the object store (KIP-1023)."),
    Setting::new("ottla.remote.storage.default", Kind::Boolean, "false").doc("Gives each new topic `remote.storage.enable=true` if its other settings allow that. The controller reads it."),
    Setting::new("ottla.tier.memory.bytes", Kind::Long, "67108864").valid(Valid::AtLeast(1_048_576)).doc("Memory for remote records on their way to consumers."),
    Setting::new("ottla.tier.leftover.delay.ms", Kind::Long, "3600000").valid(Valid::AtLeast(1000)).low().doc("Time after which the objects of an interrupted copy, or those left of a deleted topic, are deleted. It must exceed the time that a request can be on its way to the store."),
];
