//! Which replicas a throttle of reassignments names (KIP-73).

use ottla_client::TopicPartition;
use ottla_client::admin::Reassignment;
use ottla_host::CollectTree;
use std::collections::{BTreeMap, BTreeSet};

/// The broker's setting for bytes a second that it sends of throttled replicas.
pub const LEADER_RATE: &str = "leader.replication.throttled.rate";
/// The broker's setting for bytes a second that it copies of throttled replicas.
pub const FOLLOWER_RATE: &str = "follower.replication.throttled.rate";
/// The topic's list of replicas that are throttled while they lead.
pub const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
/// The topic's list of replicas that are throttled while they follow.
pub const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";

/// The brokers of each partition, the preferred leader first.
pub type Assignment = BTreeMap<TopicPartition, Vec<i32>>;
/// The partitions that are moving.
pub type Moving = BTreeMap<TopicPartition, Reassignment>;

/// A partition's way: the brokers that have it and those that get it.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Way {
    sources: BTreeSet<i32>,
    destinations: BTreeSet<i32>,
}

/// Every partition that moves, those that are moving already included.
pub struct Ways(BTreeMap<TopicPartition, Way>);

impl Ways {
    /// The ways from `current` to `proposed`. A partition on its way keeps its sources.
    #[must_use]
    pub fn new(moving: &Moving, proposed: &Assignment, current: &Assignment) -> Ways {
        let mut ways: BTreeMap<TopicPartition, Way> = BTreeMap::new();
        for (place, moving) in moving {
            let destinations: BTreeSet<i32> = moving.adding.iter().map(|id| id.0).collect_tree();
            let sources = moving.replicas.iter().map(|id| id.0).filter(|id| !destinations.contains(id)).collect_tree();
            ways.insert(place.clone(), Way { sources, destinations });
        }
        for (place, replicas) in proposed {
            let sources: BTreeSet<i32> = match ways.get(place) {
                Some(way) => way.sources.clone(),
                None => current.get(place).into_iter().flatten().copied().collect_tree(),
            };
            let destinations = replicas.iter().copied().filter(|broker| !sources.contains(broker)).collect_tree();
            ways.insert(place.clone(), Way { sources, destinations });
        }
        Ways(ways)
    }

    /// The brokers that send or receive.
    #[must_use]
    pub fn brokers(&self) -> BTreeSet<i32> {
        self.0.values().flat_map(|way| way.sources.iter().chain(&way.destinations)).copied().collect_tree()
    }

    /// Per topic the throttled replicas of leaders and of followers, `partition:broker,…`, with `zeros` before each broker.
    #[must_use]
    pub fn replicas(&self, zeros: &str) -> BTreeMap<&str, [String; 2]> {
        let mut topics: BTreeMap<&str, [BTreeSet<String>; 2]> = BTreeMap::new();
        for (place, way) in &self.0 {
            let [leaders, followers] = topics.entry(&place.topic).or_default();
            let replica = |broker: &i32| format!("{}:{zeros}{broker}", place.partition);
            leaders.extend(way.sources.iter().map(replica));
            followers.extend(way.destinations.iter().map(replica));
        }
        let joined = |replicas: BTreeSet<String>| replicas.into_iter().collect::<Vec<_>>().join(",");
        topics.into_iter().map(|(topic, both)| (topic, both.map(joined))).collect_tree()
    }
}

#[cfg(test)]
mod tests {
    use super::{Assignment, Moving, Reassignment, TopicPartition, Ways};
    use ottla_wire::ids::BrokerId;

    fn assignment<const N: usize>(partitions: [(i32, &[i32]); N]) -> Assignment {
        partitions.iter().map(|(index, brokers)| (TopicPartition::new("a", *index), brokers.to_vec())).collect()
    }

    #[test]
    fn sources_are_throttled_as_leaders_and_new_replicas_as_followers() {
        let [four, five] = [4, 5].map(BrokerId);
        let moving = Reassignment { replicas: vec![four, five], adding: vec![five], removing: vec![four] };
        let moving = Moving::from([(TopicPartition::new("a", 1), moving)]);
        let current = assignment([(0, &[1, 2]), (1, &[4, 5])]);
        let proposed = assignment([(0, &[2, 3]), (1, &[6])]);
        let ways = Ways::new(&moving, &proposed, &current);
        assert_eq!(ways.replicas("")["a"], ["0:1,0:2,1:4", "0:3,1:6"]);
        assert_eq!(ways.brokers().into_iter().collect::<Vec<_>>(), [1, 2, 3, 4, 6]);
    }
}
