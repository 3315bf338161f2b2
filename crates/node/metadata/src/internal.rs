//! Topics that belong to the cluster itself: their names, and how they are created when they are first needed.

use crate::new_topic::NewTopic;
use crate::settings::BrokerConfig;
use crate::settings::config::tiering::MetadataTopic;
pub use crate::settings::config::tiering::REMOTE_LOG_METADATA;

/// A topic whose records only brokers write. Its fields are broker settings that describe it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct InternalTopic {
    /// Its name.
    pub name: &'static str,
    /// Setting with the number of partitions.
    pub partitions: &'static str,
    /// Setting with the number of replicas.
    pub replication_factor: &'static str,
    /// Setting with `min.insync.replicas` of the topic; None where the topic has no value of its own.
    min_isr: Option<&'static str>,
    /// Setting with `segment.bytes` of the topic.
    pub segment_bytes: &'static str,
    /// Other settings of the topic, with their values.
    configs: &'static [(&'static str, &'static str)],
}

/// Groups and their offsets.
pub static OFFSETS: InternalTopic = InternalTopic {
    name: "__consumer_offsets",
    partitions: "offsets.topic.num.partitions",
    replication_factor: "offsets.topic.replication.factor",
    min_isr: None,
    segment_bytes: "offsets.topic.segment.bytes",
    configs: &[("cleanup.policy", "compact"), ("compression.type", "producer")],
};

/// Transactional ids and their transactions.
pub static TRANSACTIONS: InternalTopic = InternalTopic {
    name: "__transaction_state",
    partitions: "transaction.state.log.num.partitions",
    replication_factor: "transaction.state.log.replication.factor",
    min_isr: Some("transaction.state.log.min.isr"),
    segment_bytes: "transaction.state.log.segment.bytes",
    configs: &[
        ("cleanup.policy", "compact"),
        ("compression.type", "uncompressed"),
        ("unclean.leader.election.enable", "false"),
    ],
};

/// State of share groups (KIP-932).
pub static SHARES: InternalTopic = InternalTopic {
    name: "__share_group_state",
    partitions: "share.coordinator.state.topic.num.partitions",
    replication_factor: "share.coordinator.state.topic.replication.factor",
    min_isr: Some("share.coordinator.state.topic.min.isr"),
    segment_bytes: "share.coordinator.state.topic.segment.bytes",
    configs: &[("cleanup.policy", "delete"), ("compression.type", "producer"), ("retention.ms", "-1")],
};

/// The events of the audit. It has a value of its own for each setting by which a default could remove or refuse them.
pub static AUDIT: InternalTopic = InternalTopic {
    name: "__ottla_audit",
    partitions: "ottla.audit.topic.num.partitions",
    replication_factor: "offsets.topic.replication.factor",
    min_isr: None,
    segment_bytes: "offsets.topic.segment.bytes",
    configs: &[
        ("cleanup.policy", "delete"),
        ("compression.type", "producer"),
        ("max.message.bytes", "1048588"),
        ("message.timestamp.type", "LogAppendTime"),
        ("retention.bytes", "-1"),
        ("unclean.leader.election.enable", "false"),
    ],
};

/// The setting with the least `retention.ms` of [`AUDIT`].
pub const AUDIT_RETENTION: &str = "ottla.audit.retention.ms";

/// Every internal topic.
pub static TABLE: [&InternalTopic; 4] = [&OFFSETS, &TRANSACTIONS, &SHARES, &AUDIT];

/// Returns the internal topic with this name.
#[must_use]
pub fn find(name: &str) -> Option<&'static InternalTopic> {
    TABLE.into_iter().find(|topic| topic.name == name)
}

/// Returns whether a topic belongs to the cluster itself.
#[must_use]
pub fn is_internal_topic(name: &str) -> bool {
    find(name).is_some()
}

/// Returns whether `remote.storage.enable` has an effect on a topic. The cluster's own topics stay on local disks.
#[must_use]
pub fn may_tier(name: &str) -> bool {
    !is_internal_topic(name) && name != REMOTE_LOG_METADATA
}

/// Plans the creation of [`REMOTE_LOG_METADATA`]; see [`InternalTopic::creation`].
#[must_use]
pub fn remote_log_metadata(config: &MetadataTopic, is_alone: bool) -> NewTopic {
    let replication_factor = config.replication_factor.unwrap_or(if is_alone { 1 } else { 3 });
    let configs = [
        ("cleanup.policy", "delete".to_owned()),
        ("retention.ms", config.retention_ms.to_string()),
        ("retention.bytes", "-1".to_owned()),
        ("remote.storage.enable", "false".to_owned()),
        ("min.insync.replicas", config.min_isr.unwrap_or(replication_factor.min(2)).to_string()),
        ("unclean.leader.election.enable", "false".to_owned()),
        // A local segment is deleted because of a record here, so the record must survive a power loss as well.
        ("flush.messages", "1".to_owned()),
    ];
    NewTopic {
        name: REMOTE_LOG_METADATA.to_owned(),
        partitions: config.partitions,
        replication_factor,
        configs: configs.map(|(name, value)| (name.to_owned(), Some(value))).into(),
        ..NewTopic::default()
    }
}

/// How an internal topic is created.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Creation {
    /// The topic.
    pub topic: NewTopic,
    /// Settings that are absent and count as 1, because the node is alone.
    pub lowered: Vec<&'static str>,
}

impl InternalTopic {
    /// Number of replicas that the configuration wants, and the minimum in sync where the topic has one of its own.
    #[must_use]
    pub fn replicas(&self, config: &BrokerConfig) -> (i16, Option<i64>) {
        let factor = i16::try_from(config.number(self.replication_factor)).unwrap_or(i16::MAX);
        (factor, self.min_isr.map(|name| config.number(name)))
    }

    /// Plans the creation of the topic. If `is_alone`, this node is the only voter and the only broker: a replication
    /// factor or a minimum of in-sync replicas that the configuration does not give is then 1 instead of Kafka's default,
    /// with which the topic could not be created or written.
    #[must_use]
    pub fn creation(&self, config: &BrokerConfig, is_alone: bool) -> Creation {
        let mut lowered = Vec::new();
        let mut replicas = |name: &'static str| {
            if is_alone && !config.given.contains_key(name) {
                lowered.push(name);
                return 1;
            }
            config.number(name)
        };
        let replication_factor = i16::try_from(replicas(self.replication_factor)).unwrap_or(i16::MAX);
        let min_isr = self.min_isr.map(|name| ("min.insync.replicas", replicas(name).to_string()));
        let segment_bytes = ("segment.bytes", config.number(self.segment_bytes).to_string());
        let fixed = self.configs.iter().map(|(name, value)| (*name, (*value).to_owned()));
        let retention = (*self == AUDIT).then(|| ("retention.ms", config.number(AUDIT_RETENTION).to_string()));
        let configs = fixed.chain([segment_bytes]).chain(min_isr).chain(retention);
        let topic = NewTopic {
            name: self.name.to_owned(),
            partitions: i32::try_from(config.number(self.partitions)).unwrap_or(i32::MAX),
            replication_factor,
            configs: configs.map(|(name, value)| (name.to_owned(), Some(value))).collect(),
            ..NewTopic::default()
        };
        Creation { topic, lowered }
    }
}

#[cfg(test)]
mod tests {
    use super::{OFFSETS, TABLE, TRANSACTIONS};
    use crate::settings::describe::Configs;
    use crate::settings::{BrokerConfig, broker, topic_config};

    fn config(extra: &str) -> BrokerConfig {
        let needed = "process.roles=broker,controller node.id=1 controller.quorum.bootstrap.servers=a:1 log.dirs=/d \
                      listeners=PLAINTEXT://:1,CONTROLLER://:2 controller.listener.names=CONTROLLER ";
        let pairs = format!("{needed}{extra}");
        let pairs = pairs.split_whitespace().filter_map(|pair| pair.split_once('='));
        BrokerConfig::parse(&pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()).expect("valid")
    }

    #[test]
    fn rows_name_settings_that_exist() {
        for row in TABLE {
            let named = [row.partitions, row.replication_factor, row.segment_bytes].into_iter().chain(row.min_isr);
            named.for_each(|name| assert!(broker::find(name).is_some(), "{name}"));
            let configs: Configs = row.configs.iter().map(|(name, value)| ((*name).into(), (*value).into())).collect();
            topic_config::check_overrides(&Default::default(), &configs).expect("topics may have them");
        }
    }

    #[test]
    fn absent_replica_settings_are_one_on_a_single_node() {
        let alone = TRANSACTIONS.creation(&config(""), true);
        assert_eq!(alone.topic.replication_factor, 1);
        assert!(alone.topic.configs.contains(&("min.insync.replicas".to_owned(), Some("1".to_owned()))));
        assert_eq!(alone.lowered, ["transaction.state.log.replication.factor", "transaction.state.log.min.isr"]);
        assert_eq!(OFFSETS.creation(&config(""), true).lowered, ["offsets.topic.replication.factor"]);
    }

    #[test]
    fn replica_settings_hold_where_they_are_given_or_other_nodes_exist() {
        let among_others = TRANSACTIONS.creation(&config(""), false);
        assert_eq!((among_others.topic.replication_factor, among_others.topic.partitions), (3, 50));
        assert!(among_others.topic.configs.contains(&("min.insync.replicas".to_owned(), Some("2".to_owned()))));
        assert!(among_others.lowered.is_empty());
        let given = OFFSETS.creation(&config("offsets.topic.replication.factor=3"), true);
        assert_eq!((given.topic.replication_factor, given.lowered), (3, Vec::new()));
    }
}
