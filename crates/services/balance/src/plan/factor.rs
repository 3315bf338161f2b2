//! The plan that gives the partitions of topics another number of replicas.

use super::drain::{FILL_PERCENT, Plan, Refusal};
use super::layout::Layout;
use super::moves::{Move, Reason, Role};
use crate::facts::Facts;

/// Returns the moves after which each partition of the topics has `factor` replicas.
///
/// No acknowledged record is lost: a partition without a leader stays as it is, because any of its replicas may be the only
/// complete one. For the others, the controller removes a replica only while one that stays is in sync.
pub(crate) fn replicate(facts: &Facts, topics: &[String], factor: usize) -> Plan {
    let mut layout = Layout::new(facts);
    let mut plan = Plan::default();
    for (part, partition) in facts.partitions.iter().enumerate() {
        if partition.replicas.len() == factor || !topics.contains(&partition.place.topic) {
            continue;
        }
        match replicas(&layout, part, factor) {
            Ok(nodes) => {
                let to = nodes.iter().map(|node| layout.id(*node)).collect();
                plan.moves.push(Move::new(partition, to, Reason::Factor(factor)));
                layout.assign(part, nodes);
            }
            Err(refusal) => plan.stuck.push(refusal),
        }
    }
    plan
}

fn replicas(layout: &Layout<'_>, part: usize, factor: usize) -> Result<Vec<usize>, Refusal> {
    let partition = &layout.facts.partitions[part];
    if partition.leader.is_none() {
        return Err(Refusal::NoLeader(partition.place.clone()));
    }
    let shrinks = factor < partition.replicas.len();
    let mut nodes = layout.parts[part].replicas.clone();
    // The controller ends a reassignment to fewer replicas only when all of them are in sync.
    nodes.retain(|node| {
        let state = layout.facts.brokers[*node].state;
        state.may_be_named() && (state.serves() || !shrinks)
    });
    while nodes.len() > factor {
        let leaving = nodes.iter().copied().max_by_key(|node| dispensability(layout, part, &nodes, *node));
        nodes.retain(|node| Some(*node) != leaving);
    }
    while nodes.len() < factor {
        nodes.push(newcomer(layout, part, &nodes, factor)?);
    }
    // This comes last, because its remedy lowers a safety setting, which is in vain if the brokers are too few.
    if partition.is_pinned && !shrinks {
        return Err(Refusal::Pinned(partition.place.clone(), partition.replicas.len()));
    }
    Ok(nodes)
}

/// Orders the replicas that could leave: the greatest leaves first.
fn dispensability(layout: &Layout<'_>, part: usize, nodes: &[usize], node: usize) -> impl Ord + use<> {
    let partition = &layout.facts.partitions[part];
    let is_behind = !partition.isr.contains(&layout.id(node));
    let follows = partition.leader != Some(layout.id(node));
    (is_behind, in_rack(layout, nodes, node), layout.rank(part, node), follows, load(layout, part, node))
}

fn newcomer(layout: &Layout<'_>, part: usize, nodes: &[usize], factor: usize) -> Result<usize, Refusal> {
    let partition = &layout.facts.partitions[part];
    let mut candidates = layout.open().filter(|node| !nodes.contains(node)).peekable();
    if candidates.peek().is_none() {
        return Err(Refusal::Factor(partition.place.clone(), factor));
    }
    let with_room = candidates.filter(|node| layout.percent_with(*node, partition.bytes) <= FILL_PERCENT);
    let best = with_room
        .min_by_key(|node| (in_rack(layout, nodes, *node), layout.rank(part, *node), load(layout, part, *node)));
    best.ok_or_else(|| Refusal::Room(partition.place.clone(), partition.bytes))
}

/// Returns how many of the nodes are in the rack of `node`.
fn in_rack(layout: &Layout<'_>, nodes: &[usize], node: usize) -> usize {
    nodes.iter().filter(|other| layout.nodes[**other].rack == layout.nodes[node].rack).count()
}

/// Returns the replicas of the same topic on a node, and then those of all topics.
fn load(layout: &Layout<'_>, part: usize, node: usize) -> [usize; 2] {
    [layout.siblings(Role::Replica, part, node), layout.nodes[node].held.len()]
}
