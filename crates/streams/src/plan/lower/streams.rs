//! Operators of streams and of groups.

use super::{Lowered, Lowering, REPARTITION, TableKind, TableState, write};
use crate::plan::graph::{Brings, GraphNode, Parents, Write};
use crate::plan::physical::{Kind, Target};
use crate::plan::{Effect, Maker, Naming, Shuffle, StepId, Windowing};
use ottla_host::CollectTree;

impl Lowering<'_> {
    /// Adds a node with one operator behind another result.
    fn behind(&mut self, of: StepId, name: &str, make: &Maker, node: GraphNode) -> Lowered {
        let writes = vec![write(name, Kind::Inner, Parents::Above, make)];
        let node = self.graph.add(&[self.done[of].node], GraphNode { name: name.to_owned(), writes, ..node });
        Lowered {
            name: name.to_owned(),
            node,
            sources: self.done[of].sources.clone(),
            changed: self.done[of].changed,
            windows: self.done[of].windows,
            ..Lowered::default()
        }
    }

    pub(super) fn transform(&mut self, id: StepId, of: StepId, prefix: &str, effect: Effect, make: &Maker) -> Lowered {
        let name = self.name(self.processor_name(id).as_deref(), prefix);
        let changes_key = effect == Effect::NewKey && !self.steps[id].naming.is_partitioned;
        let changes_value = effect == Effect::NewValue;
        let lowered = self.behind(of, &name, make, GraphNode { changes_key, changes_value, ..GraphNode::default() });
        Lowered { changed: lowered.changed || changes_key, ..lowered }
    }

    pub(super) fn process(
        &mut self,
        id: StepId,
        of: StepId,
        (prefix, changes): (&str, Effect),
        stores: &[StepId],
        make: &Maker,
    ) -> Lowered {
        let name = match self.processor_name(id) {
            Some(name) => name,
            None => self.number(prefix),
        };
        let connects = vec![(name.clone(), self.used_stores(&name, stores))];
        let lowered = self.behind(of, &name, make, GraphNode { connects, ..GraphNode::default() });
        Lowered { changed: lowered.changed || changes == Effect::NewKey, ..lowered }
    }

    pub(super) fn split(&mut self, id: StepId, of: StepId, branches: usize, split: &Maker, branch: &Maker) -> Lowered {
        let name = self.name(self.processor_name(id).as_deref(), "KSTREAM-BRANCH-");
        let lowered = self.behind(of, &name, split, GraphNode::default());
        for index in 1..=branches {
            let name = format!("{name}{index}");
            self.next_number += 1;
            let writes = vec![write(&name, Kind::Inner, Parents::Above, branch)];
            self.graph.add(&[lowered.node], GraphNode { name, writes, ..GraphNode::default() });
        }
        lowered
    }

    pub(super) fn branch(&mut self, split: StepId, index: usize) -> Lowered {
        let split = &self.done[split];
        let node = self.graph.nodes[split.node].children[index];
        Lowered { name: self.graph.nodes[node].name.clone(), node, ..split.clone() }
    }

    pub(super) fn merge(&mut self, id: StepId, left: StepId, right: StepId, make: &Maker) -> Lowered {
        let name = self.name(self.processor_name(id).as_deref(), "KSTREAM-MERGE-");
        let writes = vec![write(&name, Kind::Inner, Parents::Above, make)];
        let parents = [self.done[left].node, self.done[right].node];
        let node =
            self.graph.add(&parents, GraphNode { name: name.clone(), merges: true, writes, ..GraphNode::default() });
        let (left, right) = (&self.done[left], &self.done[right]);
        let sources = left.sources.union(&right.sources).cloned().collect_tree();
        Lowered { name, node, sources, changed: left.changed || right.changed, ..Lowered::default() }
    }

    pub(super) fn repartition(&mut self, id: StepId, of: StepId, shuffle: &Shuffle) -> Lowered {
        let prefix = match self.processor_name(id) {
            Some(name) => name,
            None => self.number("KSTREAM-REPARTITION-"),
        };
        let Naming { partitions, sink, .. } = &self.steps[id].naming;
        let (partitions, sink) = (*partitions, sink.clone().unwrap_or_else(|| shuffle.sink.clone()));
        let node = self.repartition_node(&prefix, &Shuffle { sink, ..shuffle.clone() }, false);
        if let (Some(partitions), Some(repartition)) = (partitions, &node.repartition) {
            self.partitions.insert(repartition.topic.clone(), partitions);
        }
        let name = node.name.clone();
        let node = self.graph.add(&[self.done[of].node], node);
        Lowered { sources: [name.clone()].into(), name, node, ..Lowered::default() }
    }

    pub(super) fn sink(&mut self, id: StepId, of: StepId, to: &Target, make: &Maker) -> Lowered {
        let name = self.name(self.processor_name(id).as_deref(), "KSTREAM-SINK-");
        let make = self.steps[id].naming.sink.as_ref().unwrap_or(make);
        let writes = vec![write(&name, Kind::Sink(to.clone()), Parents::Above, make)];
        let node = self.graph.add(&[self.done[of].node], GraphNode { name, writes, ..GraphNode::default() });
        Lowered { node, ..Lowered::default() }
    }

    pub(super) fn table_of_stream(&mut self, id: StepId, of: StepId, shuffle: &Shuffle, make: &Maker) -> Lowered {
        let name = self.name(self.processor_name(id).as_deref(), "KSTREAM-TOTABLE-");
        let store = self.own_store(id, "KSTREAM-TOTABLE-");
        let kept = self.steps[id].naming.store.is_some();
        let mut parent = self.done[of].node;
        let mut sources = self.done[of].sources.clone();
        if self.done[of].changed {
            let repartition = self.repartition_node(&name, shuffle, true);
            sources = [repartition.name.clone()].into();
            parent = self.graph.add(&[parent], repartition);
        }
        let write = Write { brings: Some(Brings::Table(id)), ..write(&name, Kind::Inner, Parents::Above, make) };
        let node =
            self.graph.add(&[parent], GraphNode { name: name.clone(), writes: vec![write], ..GraphNode::default() });
        let table = Some(TableState::new(TableKind::Source, Some(store), kept));
        Lowered { name, node, sources, table, ..Lowered::default() }
    }

    pub(super) fn group_by(&mut self, id: StepId, of: StepId, make: &Maker) -> Lowered {
        let group = self.processor_name(id);
        let name = self.name(group.as_deref(), "KSTREAM-KEY-SELECT-");
        let lowered = self.behind(of, &name, make, GraphNode { changes_key: true, ..GraphNode::default() });
        Lowered { changed: true, group, ..lowered }
    }

    pub(super) fn group_by_key(&mut self, id: StepId, of: StepId) -> Lowered {
        Lowered { group: self.processor_name(id), shuffled: None, ..self.done[of].clone() }
    }

    pub(super) fn aggregate(
        &mut self,
        id: StepId,
        group: StepId,
        prefix: &str,
        windows: Option<Windowing>,
        (shuffle, make): (&Shuffle, &Maker),
    ) -> Lowered {
        let store = self.own_store(id, prefix);
        let store = windows.map_or(store.clone(), |windows| self.windowed(id, windows, store));
        let name = self.name(self.processor_name(id).as_deref(), prefix);
        let (parent, sources) = self.grouped(group, &store.name, shuffle);
        let brings = Some(Brings::Store(store.clone()));
        let write = Write { brings, ..write(&name, Kind::Inner, Parents::Above, make) };
        let node =
            self.graph.add(&[parent], GraphNode { name: name.clone(), writes: vec![write], ..GraphNode::default() });
        let table = Some(TableState::new(TableKind::Aggregate, Some(store), true));
        Lowered { name, node, sources, table, windows, ..Lowered::default() }
    }

    /// Puts the repartition topic of a group before its aggregate if keys have changed. Aggregates of a named group share it.
    pub(super) fn grouped(
        &mut self,
        group: StepId,
        store: &str,
        shuffle: &Shuffle,
    ) -> (usize, std::collections::BTreeSet<String>) {
        let Lowered { node: parent, sources, changed, group: named, shuffled, .. } = self.done[group].clone();
        if !changed {
            return (parent, sources);
        }
        let prefix = named.clone().unwrap_or_else(|| store.to_owned());
        let made = self.repartition_node(&prefix, shuffle, true);
        let node = match shuffled {
            Some((_, node)) if named.is_some() => {
                self.graph.attach(&[parent], node);
                node
            }
            _ => self.graph.add(&[parent], made),
        };
        self.done[group].shuffled = Some((format!("{prefix}{REPARTITION}"), node));
        (node, [self.graph.nodes[node].name.clone()].into())
    }

    /// Puts a repartition topic behind a stream whose keys have changed, before it is joined. Joins of one name share it.
    pub(super) fn shuffled_for_join(&mut self, of: StepId, prefix: &str, shuffle: &Shuffle) -> Lowered {
        let stream = self.done[of].clone();
        if !stream.changed {
            return stream;
        }
        let made = self.repartition_node(prefix, shuffle, true);
        let node = match &stream.shuffled {
            Some((_, node)) if stream.name == prefix => *node,
            _ => self.graph.add(&[stream.node], made),
        };
        self.done[of].shuffled = Some((prefix.to_owned(), node));
        let name = self.graph.nodes[node].name.clone();
        Lowered { sources: [name.clone()].into(), name, node, ..Lowered::default() }
    }
}
