//! From the logical graph to operators, in Kafka's order.

use super::graph::{Brings, Graph, NodeId, Parents, ROOT};
use super::lower::{Lowered, Lowering};
use super::optimize::optimize;
use super::physical::{Kind, Physical};
use super::topology::Settled;
use super::{Optimize, Plan, Step, TopologyError};
use crate::stores::StoreSpec;
use std::collections::BTreeSet;

impl Plan {
    /// Builds the plan of a topology from the calls that describe it.
    pub(crate) fn build(steps: &[Step], wanted: Optimize) -> Result<Plan, TopologyError> {
        let mut lowering = Lowering::run(steps);
        if let Some(fault) = lowering.fault.take() {
            return Err(fault);
        }
        optimize(&mut lowering, wanted)?;
        let physical = write_all(&lowering.graph, &lowering.done, wanted)?;
        if physical.processors.is_empty() {
            return Err(TopologyError::Empty);
        }
        let groups = physical.groups();
        let settled =
            lowering.done.iter().zip(steps).map(|(lowered, step)| settle(&lowering.done, lowered, step)).collect();
        let Physical { processors, stores, .. } = physical;
        Ok(Plan {
            processors,
            stores,
            groups,
            settled,
            optimized: wanted,
            together: lowering.together,
            partitions: lowering.partitions,
            resets: lowering.resets,
            tables: lowering.tables,
        })
    }
}

fn settle(done: &[Lowered], lowered: &Lowered, step: &Step) -> Settled {
    let Some(table) = &lowered.table else { return Settled::default() };
    let store = table.store.as_ref().filter(|_| table.kept).map(|store| store.name.clone());
    Settled {
        store,
        sends_old: table.sends_old,
        has_history: table.has_history,
        is_joined: lowered.is_joined(done),
        key_store: table.key_store.clone(),
        shares_source: table.shares_source,
        grace_ms: lowered.windows.map_or(0, |windows| windows.grace_ms),
        idle_ms: lowered.windows.and_then(|windows| windows.idle_ms).or(step.naming.idle_ms),
        subscriptions: lowered.subscriptions.clone(),
    }
}

/// Writes each node once all nodes above it are written, otherwise by priority.
fn write_all(graph: &Graph, done: &[Lowered], wanted: Optimize) -> Result<Physical, TopologyError> {
    let mut physical = Physical::default();
    let mut written = vec![false; graph.nodes.len()];
    let mut open: BTreeSet<(u32, NodeId)> = BTreeSet::from([(0, ROOT)]);
    while let Some((_, id)) = open.pop_first() {
        let node = &graph.nodes[id];
        if !written[id] && node.parents.iter().all(|parent| written[*parent]) {
            write_node(graph, id, done, wanted, &mut physical)?;
            written[id] = true;
        }
        open.extend(node.children.iter().map(|child| (graph.nodes[*child].priority, *child)));
    }
    Ok(physical)
}

fn write_node(
    graph: &Graph,
    id: NodeId,
    done: &[Lowered],
    wanted: Optimize,
    physical: &mut Physical,
) -> Result<(), TopologyError> {
    let node = &graph.nodes[id];
    if let Some(store) = &node.store {
        physical.add_store(store.clone())?;
    }
    let above: Vec<String> = node.parents.iter().map(|parent| graph.nodes[*parent].name.clone()).collect();
    for write in &node.writes {
        let parents = match &write.parents {
            Parents::None => &[],
            Parents::Above => above.as_slice(),
            Parents::These(names) => names.as_slice(),
        };
        physical.add(&write.name, write.kind.clone(), parents, write.makers.clone())?;
        let reused = node.writes.first().filter(|_| wanted.reuse_source_topics).and_then(|first| match &first.kind {
            Kind::Source(topics) => topics.first().map(|topic| topic.name.clone()),
            Kind::Pattern(_) | Kind::GlobalSource(_) | Kind::Inner | Kind::Sink(_) => None,
        });
        if let Some(store) = write.brings.as_ref().and_then(|brings| brought(brings, done, reused)) {
            let name = store.name.clone();
            physical.add_store(store)?;
            physical.connect(&write.name, &name);
        }
    }
    for (processor, stores) in &node.connects {
        stores.iter().for_each(|store| physical.connect(processor, store));
    }
    Ok(())
}

fn brought(brings: &Brings, done: &[Lowered], source: Option<String>) -> Option<StoreSpec> {
    match brings {
        Brings::Store(store) => Some(store.clone()),
        Brings::Table(step) => {
            let table = done[*step].table.as_ref().filter(|table| table.kept)?;
            let store = table.store.clone()?;
            Some(match source {
                Some(topic) => StoreSpec { logged: false, source: Some(topic), ..store },
                None => store,
            })
        }
    }
}
