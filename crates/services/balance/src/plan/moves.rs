//! A move, and the reason for it.

use crate::facts::Partition;
use crate::words::{bytes, counted, ids};
use ottla_client::TopicPartition;
use ottla_wire::ids::BrokerId;
use std::fmt;

/// A change of one partition. Afterwards the first broker of `to` is elected.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Move {
    pub(crate) place: TopicPartition,
    pub(crate) from: Vec<BrokerId>,
    pub(crate) to: Vec<BrokerId>,
    /// Size of one replica.
    pub(crate) bytes: u64,
    /// Bytes a second that producers write to the partition.
    pub(crate) traffic: u64,
    pub(crate) reason: Reason,
}

/// What is evened out between brokers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    Replica,
    Leader,
}

/// In what the brokers are compared.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Measure {
    Count,
    Disk,
    Traffic,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Reason {
    Drained(BrokerId),
    /// The controller accepts no reassignment that keeps this broker.
    Barred(BrokerId),
    SameRack(String),
    /// The broker, and how much of its room is used, in percent.
    Full(BrokerId, u64),
    /// The source and the target with their loads, after the earlier moves of the plan.
    Uneven(Role, Measure, [(BrokerId, u64); 2]),
    /// It makes room for this larger or busier partition.
    Exchanged(TopicPartition),
    NotPreferred,
    /// Its topic has `ottla.leader.racks`.
    LeaderRacks,
    /// Its topic gets this replication factor.
    Factor(usize),
    /// An earlier command has begun it.
    Resumed,
}

impl Move {
    /// Sorts `to` by the leader racks, because the controller does so when the move ends.
    pub(crate) fn new(partition: &Partition, mut to: Vec<BrokerId>, reason: Reason) -> Move {
        to.sort_by_key(|id| partition.rank(*id));
        let Partition { bytes, traffic, .. } = *partition;
        Move { place: partition.place.clone(), from: partition.replicas.clone(), to, bytes, traffic, reason }
    }

    /// Returns the brokers that get a replica.
    pub(crate) fn added(&self) -> impl Iterator<Item = BrokerId> {
        self.to.iter().copied().filter(|id| !self.from.contains(id))
    }

    /// Returns the bytes that the move copies.
    pub(crate) fn copied(&self) -> u64 {
        self.bytes.saturating_mul(self.added().count() as u64)
    }
}

/// Returns `3 replicas (1.2 GB) and 2 leaders`.
pub(crate) fn summary(moves: &[Move]) -> String {
    let replicas = moves.iter().map(|one| one.added().count()).sum();
    let copied = moves.iter().map(Move::copied).fold(0, u64::saturating_add);
    let leaders = moves.iter().filter(|one| one.from == one.to || one.from.first() != one.to.first()).count();
    let moved = format!("{} ({}) and {}", counted(replicas, "replica"), bytes(copied), counted(leaders, "leader"));
    match moves.iter().map(|one| one.from.len().saturating_sub(one.to.len())).sum() {
        0 => moved,
        dropped => format!("{moved}, with {} dropped", counted(dropped, "replica")),
    }
}

impl fmt::Display for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cost = match self.added().next() {
            Some(_) => bytes(self.copied()),
            None if self.to.len() < self.from.len() => "no copy".to_owned(),
            None => "leader only".to_owned(),
        };
        write!(f, "{}: {} -> {} ({cost}): {}", self.place, ids(&self.from), ids(&self.to), self.reason)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::Drained(id) => write!(f, "broker {id} is drained"),
            Reason::Barred(id) => write!(f, "broker {id} is cordoned or unregistered"),
            Reason::SameRack(rack) => write!(f, "two replicas are in rack {rack}"),
            Reason::Full(id, percent) => write!(f, "the disks of broker {id} are {percent} % full"),
            Reason::Uneven(role, measure, [(source, more), (target, less)]) => {
                let rate = |load: &u64| format!("{}/s", bytes(*load));
                let (verb, more, less) = match (role, measure) {
                    (Role::Replica, Measure::Count) => ("has", format!("{more} replicas"), less.to_string()),
                    (Role::Leader, Measure::Count) => ("leads", format!("{more} partitions"), less.to_string()),
                    (Role::Replica | Role::Leader, Measure::Disk) => ("stores", bytes(*more), bytes(*less)),
                    (Role::Replica, Measure::Traffic) => ("writes", rate(more), rate(less)),
                    (Role::Leader, Measure::Traffic) => ("leads", rate(more), rate(less)),
                };
                write!(f, "broker {source} {verb} {more}, broker {target} {verb} {less}")
            }
            Reason::Exchanged(place) => write!(f, "in exchange for {place}"),
            Reason::NotPreferred => f.write_str("its preferred leader does not lead"),
            Reason::LeaderRacks => f.write_str("ottla.leader.racks prefers another rack"),
            Reason::Factor(factor) => write!(f, "the replication factor becomes {factor}"),
            Reason::Resumed => f.write_str("an earlier command has begun the move"),
        }
    }
}
