//! The state of a whole topic, and which of its partitions need an explanation.

use super::Verdict;
use crate::facts::Partition;
use crate::words::counted;
use ottla_client::TopicPartition;

/// The states of a partition, the worst first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Health {
    NoLeader,
    UnderReplicated,
    Moving,
    NotPreferred,
    Healthy,
}

impl Health {
    fn of(partition: &Partition) -> Health {
        let adding = partition.moving.as_ref().map_or(&[][..], |moving| &moving.adding);
        if partition.leader.is_none() {
            Health::NoLeader
        } else if partition.replicas.iter().any(|id| !partition.isr.contains(id) && !adding.contains(id)) {
            Health::UnderReplicated
        } else if partition.moving.is_some() {
            Health::Moving
        } else if partition.leader.as_ref() != partition.replicas.first() {
            Health::NotPreferred
        } else {
            Health::Healthy
        }
    }

    fn words(self) -> &'static str {
        match self {
            Health::NoLeader => "without a leader",
            Health::UnderReplicated => "under-replicated",
            Health::Moving => "moving",
            Health::NotPreferred => "not led by the preferred broker",
            Health::Healthy => "in sync",
        }
    }
}

/// What there is to say about a topic.
pub(crate) struct Overview {
    /// Counts the partitions in each state.
    pub(crate) sentence: String,
    /// The partitions that are not healthy, the worst first.
    pub(crate) troubled: Vec<TopicPartition>,
}

impl Overview {
    /// Returns None if the topic has none of the partitions.
    pub(crate) fn of(topic: &str, partitions: &[Partition], verdict: &Verdict) -> Option<Overview> {
        let mut own: Vec<&Partition> = partitions.iter().filter(|partition| partition.place.topic == topic).collect();
        own.sort_by_key(|partition| (Health::of(partition), partition.isr.len()));
        let count = counted(own.len(), "partition");
        let is_whole = Health::of(own.first()?) == Health::Healthy;
        let sentence = if is_whole && verdict.has_findings {
            format!("{topic} has {count}, with all replicas in sync.")
        } else if is_whole {
            format!("{topic} is healthy: it has {count}, with all replicas in sync.\nThere is nothing to do.")
        } else {
            let states = own.chunk_by(|one, next| Health::of(one) == Health::of(next));
            let states: Vec<_> = states.map(|same| format!("{} {}", same.len(), Health::of(same[0]).words())).collect();
            format!("{topic} has {count}: {}.", states.join(", "))
        };
        own.retain(|partition| Health::of(partition) != Health::Healthy);
        Some(Overview { sentence, troubled: own.iter().map(|partition| partition.place.clone()).collect() })
    }
}

#[cfg(test)]
mod tests {
    use super::{Overview, Verdict};
    use crate::facts::Facts;
    use ottla_wire::ids::BrokerId;

    #[test]
    fn partitions_are_counted_by_state_and_the_worst_comes_first() {
        let mut partitions = Facts::of("---", &["1,2,3"; 5]).partitions;
        assert!(
            Overview::of("t", &partitions, &Verdict::default())
                .unwrap()
                .sentence
                .starts_with("t is healthy: it has 5 partitions")
        );
        partitions[1].leader = Some(BrokerId(2));
        partitions[2].isr.truncate(2);
        partitions[3].isr.truncate(1);
        partitions[4].leader = None;
        let Overview { sentence, troubled } = Overview::of("t", &partitions, &Verdict::default()).unwrap();
        let states = "1 without a leader, 2 under-replicated, 1 not led by the preferred broker, 1 in sync";
        assert_eq!(sentence, format!("t has 5 partitions: {states}."));
        assert_eq!(troubled.iter().map(|place| place.partition).collect::<Vec<_>>(), [4, 3, 2, 1]);
        assert!(Overview::of("other", &partitions, &Verdict::default()).is_none());
    }
}
