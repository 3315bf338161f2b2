//! What the planner knows of a cluster.

use ottla_client::TopicPartition;
use ottla_client::admin::Reassignment;
use ottla_wire::ids::BrokerId;
use std::sync::Arc;

/// A cluster at one moment.
#[derive(Clone, Default, Debug)]
pub(crate) struct Facts {
    /// Sorted by id. Every broker that a partition names is among them.
    pub(crate) brokers: Vec<Broker>,
    /// Sorted by topic and number.
    pub(crate) partitions: Vec<Partition>,
    /// Replicas in log directories that the metadata does not show. It leaves out the topics that the user may not describe.
    pub(crate) hidden: Vec<(BrokerId, TopicPartition)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Broker {
    pub(crate) id: BrokerId,
    pub(crate) rack: Option<String>,
    pub(crate) state: State,
    /// Bytes of its visible replicas plus the free space of its disks. Moves do not change this sum.
    pub(crate) capacity: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum State {
    /// It serves and takes replicas.
    Open,
    /// It serves, but all its log directories are cordoned (KIP-1066).
    Cordoned,
    /// It is registered and does not serve.
    Fenced,
    /// Only partitions still name it.
    Unregistered,
}

#[derive(Clone, Debug)]
pub(crate) struct Partition {
    pub(crate) place: TopicPartition,
    /// The preferred leader first. During a reassignment, these are its target.
    pub(crate) replicas: Vec<BrokerId>,
    pub(crate) isr: Vec<BrokerId>,
    pub(crate) leader: Option<BrokerId>,
    pub(crate) moving: Option<Reassignment>,
    /// Size of the largest replica.
    pub(crate) bytes: u64,
    /// Bytes a second by which the log grows.
    pub(crate) traffic: u64,
    /// Whether a move would stop its producers. Brokers cap `min.insync.replicas` at the number of replicas, so a new replica
    /// that is not in sync yet can raise it above the ISR.
    pub(crate) is_pinned: bool,
    /// The brokers in the racks of `ottla.leader.racks`, each with the position of its rack. None if the topic lists no rack.
    pub(crate) leader_ranks: Option<Arc<[(BrokerId, usize)]>>,
}

impl State {
    pub(crate) fn serves(self) -> bool {
        matches!(self, State::Open | State::Cordoned)
    }

    /// Whether the controller accepts a reassignment that names the broker, also as a replica that stays.
    pub(crate) fn may_be_named(self) -> bool {
        matches!(self, State::Open | State::Fenced)
    }
}

/// Returns the [`Partition::leader_ranks`] of a topic with these racks.
pub(crate) fn leader_ranks(brokers: &[Broker], racks: &[&str]) -> Option<Arc<[(BrokerId, usize)]>> {
    let rank =
        |broker: &Broker| Some((broker.id, racks.iter().position(|rack| broker.rack.as_deref() == Some(*rack))?));
    (!racks.is_empty()).then(|| brokers.iter().filter_map(rank).collect())
}

impl Facts {
    pub(crate) fn state(&self, id: BrokerId) -> State {
        self.broker_at(id).map_or(State::Unregistered, |at| self.brokers[at].state)
    }

    pub(crate) fn broker_at(&self, id: BrokerId) -> Option<usize> {
        self.brokers.binary_search_by_key(&id, |broker| broker.id).ok()
    }

    pub(crate) fn partition_at(&self, place: &TopicPartition) -> Option<usize> {
        self.partitions.binary_search_by(|partition| partition.place.cmp(place)).ok()
    }

    pub(crate) fn partition(&self, place: &TopicPartition) -> Option<&Partition> {
        self.partition_at(place).map(|at| &self.partitions[at])
    }

    pub(crate) fn serving(&self) -> Vec<BrokerId> {
        self.brokers.iter().filter(|broker| broker.state.serves()).map(|broker| broker.id).collect()
    }

    pub(crate) fn moving(&self) -> impl Iterator<Item = &Partition> {
        self.partitions.iter().filter(|partition| partition.moving.is_some())
    }
}

impl Partition {
    /// Returns the position of the broker's rack among the leader racks. All other brokers share the last position.
    pub(crate) fn rank(&self, id: BrokerId) -> usize {
        let ranks = self.leader_ranks.as_deref().unwrap_or_default();
        ranks.iter().find(|(other, _)| *other == id).map_or(usize::MAX, |(_, rank)| *rank)
    }

    /// Whether it has a leader, is not being reassigned, and has all its replicas in sync.
    pub(crate) fn is_whole(&self) -> bool {
        self.leader.is_some() && self.moving.is_none() && self.replicas.iter().all(|id| self.isr.contains(id))
    }

    /// Whether one of the brokers has a replica, also one that a reassignment is about to remove.
    pub(crate) fn is_on(&self, brokers: &[BrokerId]) -> bool {
        let leaving = self.moving.iter().flat_map(|moving| &moving.removing);
        self.replicas.iter().chain(leaving).any(|id| brokers.contains(id))
    }
}

#[cfg(test)]
impl Facts {
    /// Returns brokers from 1 on, with a rack each or `-`, and 1 TB of room. A partition of topic `t` is `1,2,3`, then
    /// optionally its GB and its MB a second.
    pub(crate) fn of(racks: &str, partitions: &[&str]) -> Facts {
        let broker = |(id, rack): (i32, char)| {
            let rack = (rack != '-').then(|| rack.to_string());
            Broker { id: BrokerId(id), rack, state: State::Open, capacity: Some(1_000_000_000_000) }
        };
        let partition = |(index, text): (i32, &&str)| {
            let mut words = text.split(' ');
            let replicas: Vec<_> = words.next().unwrap().split(',').map(|id| BrokerId(id.parse().unwrap())).collect();
            let [bytes, traffic] =
                [1_000_000_000, 1_000_000].map(|unit| words.next().map_or(0, |it| it.parse::<u64>().unwrap() * unit));
            let (place, isr, leader) = (TopicPartition::new("t", index), replicas.clone(), Some(replicas[0]));
            Partition {
                place,
                replicas,
                isr,
                leader,
                moving: None,
                bytes,
                traffic,
                is_pinned: false,
                leader_ranks: None,
            }
        };
        Facts {
            brokers: (1..).zip(racks.chars()).map(broker).collect(),
            partitions: (0..).zip(partitions).map(partition).collect(),
            hidden: Vec::new(),
        }
    }
}
