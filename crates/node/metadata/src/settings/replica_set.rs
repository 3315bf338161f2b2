//! Replicas that a setting names.

use ottla_host::CollectTree;
use std::collections::BTreeSet;

use ottla_wire::ids::BrokerId;

/// What `leader.replication.throttled.replicas` and its counterpart for followers name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplicaSet {
    /// Every replica of the topic.
    All,
    /// These, each by its partition and its broker.
    Some(BTreeSet<(i32, i32)>),
}

impl ReplicaSet {
    /// Reads the items of a checked list: `partition:broker`, or `*` alone. Others, such as `none`, name nothing.
    pub(super) fn read(items: &[String]) -> ReplicaSet {
        if items == ["*"] {
            return ReplicaSet::All;
        }
        let replica = |item: &String| {
            let (partition, broker) = item.split_once(':')?;
            Some((partition.trim().parse().ok()?, broker.trim().parse().ok()?))
        };
        ReplicaSet::Some(items.iter().filter_map(replica).collect_tree())
    }

    /// Whether a partition's replica on a broker is among them.
    #[must_use]
    pub fn has(&self, partition: i32, broker: BrokerId) -> bool {
        match self {
            ReplicaSet::All => true,
            ReplicaSet::Some(replicas) => replicas.contains(&(partition, broker.0)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{BrokerId, ReplicaSet};

    #[test]
    fn a_star_names_all_replicas_and_pairs_name_single_ones() {
        let has = |items: &[&str], partition, broker| {
            let items: Vec<String> = items.iter().map(|item| (*item).to_owned()).collect();
            ReplicaSet::read(&items).has(partition, BrokerId(broker))
        };
        assert!(has(&["*"], 7, 1));
        assert!(has(&["0:1", "7:2"], 7, 2));
        assert!(!has(&["0:1", "7:2"], 7, 1) && !has(&["none"], 0, 0) && !has(&[], 0, 0));
    }
}
