//! Operators of tables.

use super::{Lowered, Lowering, REPARTITION, TableKind, TableState, write};
use crate::plan::graph::{Brings, GraphNode, Parents, Write};
use crate::plan::physical::{Kind, Target, Topic};
use crate::plan::{Maker, StepId};
use crate::stores::StoreSpec;

impl Lowering<'_> {
    pub(super) fn derive(&mut self, id: StepId, of: StepId, prefix: &str, stores: &[StepId], make: &Maker) -> Lowered {
        let windows = self.done[of].windows;
        let store = self.steps[id].naming.store.clone().map(|name| self.store_called(id, name));
        let store = store.map(|store| StoreSpec { window_size: windows.and_then(|windows| windows.size), ..store });
        let name = self.name(self.processor_name(id).as_deref(), prefix);
        let mut table = TableState::new(TableKind::Derived(of), store.clone(), store.is_some());
        table.has_history = self.has_history(of);
        if prefix == "KTABLE-FILTER-" {
            // A filter compares with the old row whenever it can, to leave out deletions of rows it never let pass.
            table.sends_old = self.send_old(of, false);
        }
        let brings = store.map(Brings::Store);
        let writes = vec![Write { brings, ..write(&name, Kind::Inner, Parents::Above, make) }];
        let parent = &self.done[of];
        let (above, sources) = (parent.node, parent.sources.clone());
        let connects = vec![(name.clone(), self.used_stores(&name, stores))];
        let node = self.graph.add(&[above], GraphNode { name: name.clone(), writes, connects, ..GraphNode::default() });
        Lowered { name, node, sources, table: Some(table), windows, ..Lowered::default() }
    }

    pub(super) fn stream_of_table(&mut self, id: StepId, of: StepId, make: &Maker) -> Lowered {
        let name = self.name(self.processor_name(id).as_deref(), "KTABLE-TOSTREAM-");
        let writes = vec![write(&name, Kind::Inner, Parents::Above, make)];
        let node =
            self.graph.add(&[self.done[of].node], GraphNode { name: name.clone(), writes, ..GraphNode::default() });
        let Lowered { sources, windows, .. } = self.done[of].clone();
        Lowered { name, node, sources, windows, ..Lowered::default() }
    }

    pub(super) fn group_table(&mut self, id: StepId, of: StepId, make: &Maker) -> Lowered {
        let group = self.processor_name(id);
        let name = self.name(group.as_deref(), "KTABLE-SELECT-");
        let writes = vec![write(&name, Kind::Inner, Parents::Above, make)];
        let node =
            self.graph.add(&[self.done[of].node], GraphNode { name: name.clone(), writes, ..GraphNode::default() });
        self.send_old(of, true);
        Lowered { name, node, sources: self.done[of].sources.clone(), group, ..Lowered::default() }
    }

    pub(super) fn aggregate_table(&mut self, id: StepId, group: StepId, prefix: &str, make: [&Maker; 3]) -> Lowered {
        let [sink_maker, source_maker, make] = make;
        let store = self.own_store(id, "KTABLE-AGGREGATE-");
        let given = self.processor_name(id);
        let sink = self.name_with(given.as_deref(), "-sink", "KSTREAM-SINK-");
        let source = self.name_with(given.as_deref(), "-source", "KSTREAM-SOURCE-");
        let name = self.name(given.as_deref(), prefix);
        let Lowered { node: parent, group: named, shuffled, .. } = self.done[group].clone();
        let prefix = named.clone().unwrap_or_else(|| store.name.clone());
        let topic = Topic { name: format!("{prefix}{REPARTITION}"), internal: true };
        let node = match shuffled {
            Some((_, node)) if named.is_some() => {
                self.graph.attach(&[parent], node);
                node
            }
            _ => {
                let writes = vec![
                    write(&sink, Kind::Sink(Target::Topic(topic.clone())), Parents::Above, sink_maker),
                    write(&source, Kind::Source(vec![topic]), Parents::None, source_maker),
                ];
                self.graph.add(&[parent], GraphNode { name: source, writes, ..GraphNode::default() })
            }
        };
        self.done[group].shuffled = Some((prefix, node));
        let sources = [self.graph.nodes[node].name.clone()].into();
        let writes = vec![Write {
            brings: Some(Brings::Store(store.clone())),
            ..write(&name, Kind::Inner, Parents::Above, make)
        }];
        let node = self.graph.add(&[node], GraphNode { name: name.clone(), writes, ..GraphNode::default() });
        let table = Some(TableState::new(TableKind::Aggregate, Some(store), true));
        Lowered { name, node, sources, table, ..Lowered::default() }
    }
}
