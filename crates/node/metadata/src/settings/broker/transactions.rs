//! Settings of producers and transactions.

use ottla_host::setting::{Kind, Setting, Valid};

/// The rows, one a line.
#[rustfmt::skip]
pub(super) const ROWS: &[Setting] = &[
    Setting::new("transaction.state.log.min.isr", Kind::Int, "2").valid(Valid::AtLeast(1)).high().doc("min.insync.replicas of __transaction_state when it is created; 1 if it is absent and the node is alone."),
    Setting::new("transaction.state.log.load.buffer.size", Kind::Int, "5242880").valid(Valid::AtLeast(1)).high().doc("Size of each read from __transaction_state while a coordinator loads. Values above 1 MiB count as 1 MiB."),
    Setting::new("transaction.state.log.replication.factor", Kind::Short, "3").valid(Valid::AtLeast(1)).high().doc("Replication factor of __transaction_state; the topic is not created while fewer brokers serve. If the setting is absent and the node is alone, the topic has one replica."),
    Setting::new("transaction.state.log.num.partitions", Kind::Int, "50").valid(Valid::AtLeast(1)).high().doc("Number of partitions of __transaction_state when it is created; not to be changed afterwards."),
    Setting::new("transaction.state.log.segment.bytes", Kind::Int, "104857600").valid(Valid::AtLeast(1)).high().doc("Size of the segments of __transaction_state when it is created."),
    Setting::new("transaction.partition.verification.enable", Kind::Boolean, "true").low().cluster_wide().doc("Whether records of a transaction are accepted only if their partition has been added to it; newer clients are always checked (KIP-890)."),
    Setting::new("ottla.metadata.memory.bytes", Kind::Long, "0").valid(Valid::AtLeast(0)).cluster_wide().doc("Memory of a node for topics, their idle replicas, ACLs, users and settings. Beyond it, the active controller refuses new ones; 0 for half of what the memory of the process has above 80 MiB."),
    Setting::new("ottla.ids.memory.bytes", Kind::Long, "0").valid(Valid::AtLeast(0)).cluster_wide().doc("Memory for producers, and as much each for transactional ids and for groups. Beyond it, a broker begins to refuse new ones; 0 for an eighth of the memory of the process."),
    Setting::new("producer.id.expiration.ms", Kind::Int, "86400000").valid(Valid::AtLeast(1)).low().cluster_wide().doc("Time after which an idle producer's state is forgotten."),
    Setting::new("producer.id.expiration.check.interval.ms", Kind::Int, "600000").valid(Valid::AtLeast(1)).low().internal().doc("Interval between looks for idle producers."),
    Setting::new("transactional.id.expiration.ms", Kind::Int, "604800000").valid(Valid::AtLeast(1)).high().doc("Time after which an unused transactional id is forgotten."),
    Setting::new("transaction.max.timeout.ms", Kind::Int, "900000").valid(Valid::AtLeast(1)).high().doc("Maximum transaction timeout that a client may ask for."),
    Setting::new("transaction.abort.timed.out.transaction.cleanup.interval.ms", Kind::Int, "10000").valid(Valid::AtLeast(1)).low().doc("Interval at which the coordinator aborts transactions that have exceeded their timeout."),
    Setting::new("transaction.remove.expired.transaction.cleanup.interval.ms", Kind::Int, "3600000").valid(Valid::AtLeast(1)).low().doc("Interval at which the coordinator removes expired transactional ids."),
    Setting::new("transaction.two.phase.commit.enable", Kind::Boolean, "false").low().refused("transactions cannot be prepared for an external coordinator (KIP-939); remove it"),
    Setting::new("add.partitions.to.txn.retry.backoff.max.ms", Kind::Int, "100").valid(Valid::AtLeast(0)).high().doc("Maximum time for which the broker retries adding a partition to a transaction while the producer's previous transaction is being completed."),
    Setting::new("add.partitions.to.txn.retry.backoff.ms", Kind::Int, "20").valid(Valid::AtLeast(1)).high().doc("Time between the broker's attempts to add a partition to a transaction."),
];
