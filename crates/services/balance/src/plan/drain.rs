//! The plan that empties brokers. It changes only partitions that have a replica on them.

use super::layout::Layout;
use super::moves::{Move, Reason, Role};
use super::repair::largest_first;
use super::scale::Scale;
use crate::facts::Facts;
use crate::words::{bytes, counted, factor_command};
use ottla_client::TopicPartition;
use ottla_wire::ids::BrokerId;

/// A drain or a higher replication factor fills no broker beyond this percentage of its room.
pub(super) const FILL_PERCENT: u64 = 90;

/// Whether a drain may put two replicas in one rack that were in two.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Racks {
    /// It is refused.
    KeepApart,
    /// It does so where no other rack has a broker left.
    MayShare,
}

/// The moves that are possible, and why the other partitions stay.
#[derive(Default, Debug)]
pub(crate) struct Plan {
    pub(crate) moves: Vec<Move>,
    pub(crate) stuck: Vec<Refusal>,
}

/// Why a partition cannot get the replicas that a command wants.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Refusal {
    /// Every broker that takes replicas has this partition already.
    #[error(
        "{place} has {}, and no other running broker without a cordon can take one. Add a broker first{}",
        counted(*replicas, "replica"),
        if *open == 0 { String::new() } else { format!(", or run {}", factor_command(&place.topic, *open)) }
    )]
    Brokers {
        /// The partition.
        place: TopicPartition,
        /// Its replication factor.
        replicas: usize,
        /// The number of brokers that stay and take replicas.
        open: usize,
    },
    /// Too few brokers take replicas for this replication factor.
    #[error("{0} cannot have {1} replicas, because too few brokers run without a cordon. Add a broker first")]
    Factor(TopicPartition, usize),
    /// Without a leader, nothing can be copied and no replica is known to be complete.
    #[error("{0} has no leader; see `ottla explain {0}`")]
    NoLeader(TopicPartition),
    /// The partition has this many replicas, which is below its `min.insync.replicas`.
    #[error(
        "{0} would refuse acks=all until its new replicas are in sync. First run `ottla configs --alter --topic {topic} \
         --add-config min.insync.replicas={1}`, and raise that setting again afterwards",
        topic = .0.topic
    )]
    Pinned(TopicPartition, usize),
    /// Only racks that have a replica are left.
    #[error(
        "{0} would have two replicas in one rack. Add a broker to the rack of broker {1} first, or accept it with \
         --allow-same-rack"
    )]
    Racks(TopicPartition, BrokerId),
    /// No disk has room.
    #[error(
        "{0} ({size}) would fill the disks of each broker that could take it beyond {FILL_PERCENT} %. Add a broker or a \
         disk first, or lower the retention",
        size = bytes(*.1)
    )]
    Room(TopicPartition, u64),
}

impl Refusal {
    pub(crate) fn place(&self) -> &TopicPartition {
        match self {
            Refusal::Brokers { place, .. }
            | Refusal::Factor(place, _)
            | Refusal::NoLeader(place)
            | Refusal::Pinned(place, _)
            | Refusal::Racks(place, _)
            | Refusal::Room(place, _) => place,
        }
    }
}

/// Returns the moves that empty the brokers. Partitions without a leader cannot be copied and are left out.
pub(crate) fn drain(facts: &Facts, brokers: &[BrokerId], racks: Racks) -> Plan {
    let mut layout = Layout::new(facts);
    let leaving: Vec<usize> = brokers.iter().filter_map(|id| facts.broker_at(*id)).collect();
    leaving.iter().for_each(|node| layout.nodes[*node].is_open = false);
    let is_due = |part: &usize| facts.partitions[*part].leader.is_some() && facts.partitions[*part].is_on(brokers);
    let parts = largest_first(&layout, &(0..facts.partitions.len()).filter(is_due).collect::<Vec<_>>());
    let mut scale = Scale::new(&layout, Role::Replica, &leaving);
    let mut stuck = Vec::new();
    for part in &parts {
        let replicas = layout.parts[*part].replicas.clone();
        let drained: Vec<usize> = replicas.iter().copied().filter(|node| leaving.contains(node)).collect();
        let is_barred = |node: &usize| !drained.contains(node) && !facts.brokers[*node].state.may_be_named();
        let barred = replicas.iter().copied().filter(|node| !drained.is_empty() && is_barred(node));
        for source in drained.iter().copied().chain(barred) {
            let target = match target(&layout, &scale, *part, source, racks) {
                Ok(target) => target,
                Err(refusal) => {
                    stuck.push(refusal);
                    break;
                }
            };
            let reason = if drained.contains(&source) { Reason::Drained } else { Reason::Barred };
            let reason = reason(layout.id(source));
            scale.pass(&mut layout, *part, [source, target], reason);
        }
    }
    choose_leaders(&mut layout, &parts);
    let mut moves = layout.moves();
    // A partition of which only some replicas can move may keep a broker that the controller refuses.
    moves.retain(|one| one.to.iter().all(|id| facts.state(*id).may_be_named()));
    stuck.sort_by(|left, right| left.place().cmp(right.place()));
    Plan { moves, stuck }
}

fn target(layout: &Layout<'_>, scale: &Scale, part: usize, source: usize, racks: Racks) -> Result<usize, Refusal> {
    let partition = &layout.facts.partitions[part];
    let place = || partition.place.clone();
    let mut targets: Vec<usize> = layout.open().filter(|node| !layout.parts[part].replicas.contains(node)).collect();
    if targets.is_empty() {
        return Err(Refusal::Brokers {
            place: place(),
            replicas: partition.replicas.len(),
            open: layout.open().count(),
        });
    }
    if racks == Racks::KeepApart {
        targets.retain(|node| layout.may_pass(Role::Replica, part, source, *node));
    }
    if targets.is_empty() {
        return Err(Refusal::Racks(place(), layout.id(source)));
    }
    targets.retain(|node| layout.percent_with(*node, partition.bytes) <= FILL_PERCENT);
    let fewest = targets.iter().map(|node| layout.rack_mates(part, source, *node)).min();
    targets.retain(|node| Some(layout.rack_mates(part, source, *node)) == fewest);
    layout.retain_best_ranked(part, &mut targets);
    scale.lightest(layout, part, &targets).ok_or_else(|| Refusal::Room(place(), partition.bytes))
}

/// Where a new replica has become the preferred leader, prefers one that is in sync now, so that it can lead at once.
fn choose_leaders(layout: &mut Layout<'_>, parts: &[usize]) {
    let mut scale = Scale::new(layout, Role::Leader, &[]);
    for part in parts {
        let (partition, replicas) = (&layout.facts.partitions[*part], &layout.parts[*part].replicas);
        let Some((&first, followers)) = replicas.split_first() else { continue };
        let Some(former) = partition.replicas.first().filter(|id| **id != layout.id(first)) else { continue };
        let in_sync: Vec<usize> =
            followers.iter().copied().filter(|node| partition.isr.contains(&layout.id(*node))).collect();
        if let Some(leader) = scale.lightest(layout, *part, &in_sync) {
            scale.pass(layout, *part, [first, leader], Reason::Drained(*former));
        }
    }
}

/// Returns the changes of leaders that precede the moves of a drain. They need no copying.
pub(crate) fn hand_over(facts: &Facts, brokers: &[BrokerId], moves: &[Move]) -> Vec<Move> {
    let mut changes = Vec::new();
    for one in moves {
        let (Some(partition), Some(next)) = (facts.partition(&one.place), one.to.first()) else { continue };
        let leads = partition.leader.iter().chain(one.from.first()).any(|id| brokers.contains(id));
        if leads && partition.isr.contains(next) && one.from.iter().all(|id| facts.state(*id).may_be_named()) {
            let to = [*next].into_iter().chain(one.from.iter().copied().filter(|id| id != next)).collect();
            // The controller prefers a drained broker in a better leader rack for as long as that broker has the replica.
            changes.extend(Some(Move::new(partition, to, one.reason.clone())).filter(|change| change.to[0] == *next));
        }
    }
    changes
}
