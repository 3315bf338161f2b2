//! The logical graph: one node for each call, which later writes one or more operators.

use super::physical::Kind;
use super::{Maker, Shuffle, StepId};
use crate::stores::StoreSpec;

/// Number of a node; 0 is the root.
pub(super) type NodeId = usize;
pub(super) const ROOT: NodeId = 0;

/// Which operators an operator follows.
#[derive(Clone, Debug)]
pub(super) enum Parents {
    /// None; it is a source.
    None,
    /// Those of the nodes above its own.
    Above,
    These(Vec<String>),
}

/// A store that an operator brings along.
#[derive(Clone, Debug)]
pub(super) enum Brings {
    Store(StoreSpec),
    /// The store of a table, if something has asked for it.
    Table(StepId),
}

/// An operator that a node writes.
#[derive(Clone)]
pub(super) struct Write {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) parents: Parents,
    pub(super) brings: Option<Brings>,
    pub(super) makers: Vec<Maker>,
}

/// A repartition topic.
#[derive(Clone)]
pub(super) struct Repartition {
    pub(super) topic: String,
    /// Whether it may be merged with others behind the same change of the key.
    pub(super) mergeable: bool,
    pub(super) shuffle: Shuffle,
}

/// How a join of a stream with itself is written with one store.
#[derive(Clone)]
pub(super) struct Alone {
    /// The node that keeps the records a second time.
    pub(super) unneeded: NodeId,
    pub(super) write: Write,
    pub(super) store: String,
}

/// A node of the logical graph.
#[derive(Clone, Default)]
pub(super) struct GraphNode {
    /// Name under which the operators of later nodes find it.
    pub(super) name: String,
    pub(super) parents: Vec<NodeId>,
    pub(super) children: Vec<NodeId>,
    /// Nodes are written in this order, as far as their parents allow.
    pub(super) priority: u32,
    pub(super) changes_key: bool,
    pub(super) changes_value: bool,
    pub(super) merges: bool,
    /// Whether it uses records without a key, as left joins do.
    pub(super) takes_null_keys: bool,
    pub(super) repartition: Option<Repartition>,
    /// Topics, if it is the source of a stream.
    pub(super) source_topics: Option<Vec<String>>,
    pub(super) writes: Vec<Write>,
    /// Stores of others that its operators use, by operator.
    pub(super) connects: Vec<(String, Vec<String>)>,
    /// A store without an operator.
    pub(super) store: Option<StoreSpec>,
    pub(super) alone: Option<Alone>,
}

/// All nodes.
pub(super) struct Graph {
    pub(super) nodes: Vec<GraphNode>,
    next_priority: u32,
}

impl Graph {
    pub(super) fn new() -> Graph {
        Graph { nodes: vec![GraphNode::default()], next_priority: 0 }
    }

    /// Adds a node behind others.
    pub(super) fn add(&mut self, parents: &[NodeId], node: GraphNode) -> NodeId {
        let id = self.nodes.len();
        self.nodes.push(node);
        self.attach(parents, id);
        id
    }

    /// Puts a node behind others. Each time, it moves to the end of the order.
    pub(super) fn attach(&mut self, parents: &[NodeId], child: NodeId) {
        for parent in parents {
            self.link(*parent, child);
            self.nodes[child].priority = self.next_priority;
            self.next_priority += 1;
        }
    }

    pub(super) fn link(&mut self, parent: NodeId, child: NodeId) {
        if !self.nodes[parent].children.contains(&child) {
            self.nodes[parent].children.push(child);
        }
        if !self.nodes[child].parents.contains(&parent) {
            self.nodes[child].parents.push(parent);
        }
    }

    pub(super) fn unlink(&mut self, parent: NodeId, child: NodeId) {
        self.nodes[parent].children.retain(|id| *id != child);
        self.nodes[child].parents.retain(|id| *id != parent);
    }
}
