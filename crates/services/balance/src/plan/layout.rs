//! The placement that the planner changes, with brokers and partitions as indexes into the facts.

use super::moves::{Move, Reason, Role};
use crate::facts::{Facts, State};
use ottla_wire::ids::BrokerId;
use std::ops::Range;

/// Where replicas are after the steps so far.
pub(super) struct Layout<'a> {
    pub(super) facts: &'a Facts,
    pub(super) nodes: Vec<Node>,
    pub(super) parts: Vec<Part>,
    /// The partitions that were changed, by their first change.
    changed: Vec<usize>,
    steps: usize,
}

pub(super) struct Node {
    /// Equal for brokers in one rack. A broker without a rack is a rack of its own.
    pub(super) rack: usize,
    /// Whether it takes replicas.
    pub(super) is_open: bool,
    /// Its partitions, sorted, so that those of a topic are neighbours.
    pub(super) held: Vec<usize>,
    pub(super) bytes: u64,
}

pub(super) struct Part {
    /// The preferred leader first.
    pub(super) replicas: Vec<usize>,
    /// Whether a balance may change it: it is whole, and all its brokers are open.
    pub(super) is_free: bool,
    /// The partitions of its topic.
    topic: Range<usize>,
    /// Why a replica, and why the leader was changed first.
    reasons: [Option<Reason>; 2],
}

impl<'a> Layout<'a> {
    pub(super) fn new(facts: &'a Facts) -> Layout<'a> {
        let mut nodes = Vec::new();
        for (at, broker) in facts.brokers.iter().enumerate() {
            let first = facts.brokers.iter().position(|other| other.rack.is_some() && other.rack == broker.rack);
            let is_open = broker.state == State::Open;
            nodes.push(Node { rack: first.unwrap_or(at), is_open, held: Vec::new(), bytes: 0 });
        }
        let mut parts = Vec::with_capacity(facts.partitions.len());
        for of_topic in facts.partitions.chunk_by(|left, right| left.place.topic == right.place.topic) {
            let topic = parts.len()..parts.len() + of_topic.len();
            for partition in of_topic {
                let replicas: Vec<usize> = partition.replicas.iter().filter_map(|id| facts.broker_at(*id)).collect();
                for node in &replicas {
                    nodes[*node].held.push(parts.len());
                    nodes[*node].bytes += partition.bytes;
                }
                let is_free =
                    partition.is_whole() && !partition.is_pinned && replicas.iter().all(|node| nodes[*node].is_open);
                parts.push(Part { replicas, is_free, topic: topic.clone(), reasons: [None, None] });
            }
        }
        Layout { facts, nodes, parts, changed: Vec::new(), steps: 0 }
    }

    /// Returns the number of changes so far.
    pub(super) fn steps(&self) -> usize {
        self.steps
    }

    pub(super) fn id(&self, node: usize) -> BrokerId {
        self.facts.brokers[node].id
    }

    pub(super) fn open(&self) -> impl Iterator<Item = usize> {
        (0..self.nodes.len()).filter(|node| self.nodes[*node].is_open)
    }

    /// Whether the node has the role for a partition that it holds.
    pub(super) fn has_role(&self, role: Role, part: usize, node: usize) -> bool {
        role == Role::Replica || self.parts[part].replicas.first() == Some(&node)
    }

    /// Returns for how many partitions of the same topic the node has the role.
    pub(super) fn siblings(&self, role: Role, part: usize, node: usize) -> usize {
        let (held, topic) = (&self.nodes[node].held, &self.parts[part].topic);
        let of_topic = &held[held.partition_point(|at| *at < topic.start)..held.partition_point(|at| *at < topic.end)];
        match role {
            Role::Replica => of_topic.len(),
            Role::Leader => of_topic.iter().filter(|other| self.has_role(role, **other, node)).count(),
        }
    }

    /// Returns how many replicas beside that on `source` are in the rack of `node`.
    pub(super) fn rack_mates(&self, part: usize, source: usize, node: usize) -> usize {
        let mut mates = 0;
        for other in &self.parts[part].replicas {
            mates += usize::from(*other != source && self.nodes[*other].rack == self.nodes[node].rack);
        }
        mates
    }

    /// Returns the position of the node's rack among the leader racks of a partition.
    pub(super) fn rank(&self, part: usize, node: usize) -> usize {
        self.facts.partitions[part].rank(self.id(node))
    }

    /// Returns the best rank among the replicas of a partition.
    pub(super) fn best_rank(&self, part: usize) -> usize {
        self.parts[part].replicas.iter().map(|node| self.rank(part, *node)).min().unwrap_or(usize::MAX)
    }

    /// Keeps those of the nodes that rank best for a partition.
    pub(super) fn retain_best_ranked(&self, part: usize, nodes: &mut Vec<usize>) {
        let best = nodes.iter().map(|node| self.rank(part, *node)).min();
        nodes.retain(|node| Some(self.rank(part, *node)) == best);
    }

    /// Whether the role may pass from `source` to `target`. A replica never goes to a rack with more of its kind.
    pub(super) fn may_pass(&self, role: Role, part: usize, source: usize, target: usize) -> bool {
        let is_there = self.parts[part].replicas.contains(&target);
        match role {
            Role::Leader => is_there,
            Role::Replica => {
                !is_there && self.rack_mates(part, source, target) <= self.rack_mates(part, source, source)
            }
        }
    }

    /// Returns how much of its room a node would use with further bytes, in percent and rounded up. 0 if that is unknown.
    pub(super) fn percent_with(&self, node: usize, bytes: u64) -> u64 {
        let Some(capacity) = self.facts.brokers[node].capacity else { return 0 };
        (self.nodes[node].bytes + bytes).saturating_mul(100).div_ceil(capacity.max(1))
    }

    /// Passes the role from `source` to `target`. A new replica takes the old one's place in the order.
    pub(super) fn pass(&mut self, role: Role, part: usize, [source, target]: [usize; 2], reason: Reason) {
        let Part { replicas, reasons, .. } = &mut self.parts[part];
        if reasons.iter().all(Option::is_none) {
            self.changed.push(part);
        }
        reasons[role as usize].get_or_insert(reason);
        self.steps += 1;
        for node in replicas {
            if *node == source {
                *node = target;
            } else if *node == target {
                *node = source;
            }
        }
        if role == Role::Replica {
            self.unload(source, part);
            self.load(target, part);
        }
    }

    /// Gives a partition these replicas, however many it had. [`Layout::moves`] does not report the change.
    pub(super) fn assign(&mut self, part: usize, replicas: Vec<usize>) {
        for node in std::mem::take(&mut self.parts[part].replicas) {
            self.unload(node, part);
        }
        replicas.iter().for_each(|node| self.load(*node, part));
        self.parts[part].replicas = replicas;
    }

    fn load(&mut self, node: usize, part: usize) {
        let node = &mut self.nodes[node];
        node.held.insert(node.held.partition_point(|other| *other < part), part);
        node.bytes += self.facts.partitions[part].bytes;
    }

    fn unload(&mut self, node: usize, part: usize) {
        self.nodes[node].held.retain(|other| *other != part);
        self.nodes[node].bytes -= self.facts.partitions[part].bytes;
    }

    /// Returns one move for each partition that is not where it was, however many steps it took.
    pub(super) fn moves(&self) -> Vec<Move> {
        self.changed.iter().filter_map(|part| self.move_of(*part)).collect()
    }

    /// Returns an election for each partition without a move that is not led by its preferred leader.
    pub(super) fn elections(&self) -> Vec<Move> {
        let mut moves = Vec::new();
        for (part, partition) in self.facts.partitions.iter().enumerate() {
            let is_displaced = partition.leader.as_ref() != partition.replicas.first();
            if is_displaced && self.parts[part].is_free && self.move_of(part).is_none() {
                moves.push(Move::new(partition, partition.replicas.clone(), Reason::NotPreferred));
            }
        }
        moves
    }

    fn move_of(&self, part: usize) -> Option<Move> {
        let (partition, Part { replicas, reasons, .. }) = (&self.facts.partitions[part], &self.parts[part]);
        let to: Vec<BrokerId> = replicas.iter().map(|node| self.id(*node)).collect();
        let [of_replica, of_leader] = reasons.clone();
        let reason = if to.iter().any(|id| !partition.replicas.contains(id)) {
            of_replica
        } else if to.first() != partition.replicas.first() {
            of_leader.or(of_replica)
        } else {
            None
        };
        Some(Move::new(partition, to, reason?))
    }
}
