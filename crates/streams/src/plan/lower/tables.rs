//! Operators of tables.

use super::{Lowered, Lowering, REPARTITION, TableKind, TableState, write};
use crate::plan::graph::{Brings, GraphNode, Parents, Write};
use crate::plan::physical::{Kind, Target, Topic};
use crate::plan::{Maker, StepId};
use crate::stores::{Kept, StoreKind, StoreSpec};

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
        let brings = self.store_of_grouped_rows(id, of, &name).map(Brings::Store);
        let writes = vec![Write { brings, ..write(&name, Kind::Inner, Parents::Above, make) }];
        let node =
            self.graph.add(&[self.done[of].node], GraphNode { name: name.clone(), writes, ..GraphNode::default() });
        self.send_old(of, true);
        Lowered { name, node, sources: self.done[of].sources.clone(), group, ..Lowered::default() }
    }

    /// Returns a store for the rows that a grouping has forwarded, if they come from a join of final windows with another table. That
    /// join reads windows that are still open, so its old values are not the rows that it has forwarded.
    fn store_of_grouped_rows(&self, id: StepId, of: StepId, operator: &str) -> Option<StoreSpec> {
        let stores = self.read_tables(of).into_iter().filter_map(|table| self.store_spec(table));
        let stores = Vec::from_iter(stores.filter(|store| store.kind != StoreKind::Withheld));
        let windows = stores.iter().find(|store| stores.len() > 1 && store.kind.emits_final())?;
        let retention_ms = stores.iter().filter_map(|store| store.kind.kept()).map(|kept| kept.retention_ms).max()?;
        let kind =
            if matches!(windows.kind, StoreKind::Sessions(_)) { StoreKind::Sessions } else { StoreKind::Windows };
        let kind = kind(Kept { retention_ms, emits_final: false });
        Some(StoreSpec { name: format!("{operator}-rows"), kind, owner: id, ..(*windows).clone() })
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
