//! Joins of tables, and suppression.

use super::{Lowered, Lowering, TableKind, TableState, write};
use crate::plan::graph::{Brings, GraphNode, Parents, Write};
use crate::plan::physical::Kind;
use crate::plan::{Maker, StepId, TopologyError};
use crate::stores::{StoreKind, StoreSpec};

impl Lowering<'_> {
    /// Adds the three operators of a join: one for the changes of each side, and one for the results of both. `keeps` says which
    /// sides are emitted without a partner.
    pub(super) fn join_tables(
        &mut self,
        id: StepId,
        [left, right]: [StepId; 2],
        keeps: [bool; 2],
        [this_maker, other_maker, merge_maker]: &[Maker; 3],
    ) -> Lowered {
        let given = self.processor_name(id);
        let name = self.name(given.as_deref(), "KTABLE-MERGE-");
        let sources = self.side_by_side(&self.done[left].sources.clone(), &self.done[right].sources.clone());
        for (side, _) in [left, right].into_iter().zip(keeps).filter(|(_, keeps)| *keeps) {
            self.send_old(side, true);
        }
        let this = self.name_with(given.as_deref(), "-join-this", "KTABLE-JOINTHIS-");
        let other = self.name_with(given.as_deref(), "-join-other", "KTABLE-JOINOTHER-");
        let (left_stores, right_stores) = (self.stores_to_read(left), self.stores_to_read(right));
        let windows = self.done[left].windows;
        let store = self.steps[id].naming.store.clone().map(|name| self.store_called(id, name));
        let store = store.map(|store| StoreSpec { window_size: windows.and_then(|windows| windows.size), ..store });
        let parents = |side: StepId| Parents::These(vec![self.done[side].name.clone()]);
        let merged = Parents::These(vec![this.clone(), other.clone()]);
        let writes = vec![
            write(&this, Kind::Inner, parents(left), this_maker),
            write(&other, Kind::Inner, parents(right), other_maker),
            Write { brings: store.clone().map(Brings::Store), ..write(&name, Kind::Inner, merged, merge_maker) },
        ];
        let connects = vec![(this, right_stores), (other, left_stores)];
        let above = [self.done[left].node, self.done[right].node];
        let node = self.graph.add(&above, GraphNode { name: name.clone(), writes, connects, ..GraphNode::default() });
        let kept = store.is_some();
        let mut table = TableState::new(TableKind::Joined(left, right), store, kept);
        self.note_shared_source(&mut table, [left, right]);
        Lowered { name, node, sources, table: Some(table), windows, ..Lowered::default() }
    }

    /// If one record can change both sides of a join, the propagation gets entries for it and for the tables that it computes.
    fn note_shared_source(&mut self, join: &mut TableState, [left, right]: [StepId; 2]) {
        let mut tables = [self.read_tables(left), self.read_tables(right)].concat();
        let key_store = tables.iter().find_map(|table| self.store_spec(*table)).map(|store| store.name.clone());
        tables.retain(|table| self.store_spec(*table).is_none());
        join.shares_source = !self.done[left].sources.is_disjoint(&self.done[right].sources)
            || tables.iter().any(|table| self.table_state(*table).shares_source);
        if join.shares_source {
            tables.into_iter().for_each(|table| self.table_state(table).key_store.clone_from(&key_store));
            join.key_store = key_store;
        }
    }

    pub(super) fn suppress(&mut self, id: StepId, of: StepId, until_close: bool, make: &Maker) -> Lowered {
        let given = self.processor_name(id);
        let name = match &given {
            Some(name) => name.clone(),
            None => self.number("KTABLE-SUPPRESS-"),
        };
        let store = match (&self.steps[id].naming.store, given) {
            (Some(store), _) => store.clone(),
            (None, Some(name)) => format!("{name}-store"),
            (None, None) => self.number("KTABLE-SUPPRESS-STATE-STORE-"),
        };
        let windows = self.done[of].windows;
        if until_close && windows.is_none() {
            self.fault.get_or_insert(TopologyError::NotWindowed { operator: name.clone() });
        }
        if self.has_history(of) {
            self.fault.get_or_insert(TopologyError::SuppressedHistory { operator: name.clone() });
        }
        self.send_old(of, true);
        let window_size = windows.and_then(|windows| windows.size);
        let store =
            StoreSpec { kind: StoreKind::Withheld, in_memory: true, window_size, ..self.store_called(id, store) };
        let brings = Some(Brings::Store(store.clone()));
        let writes = vec![Write { brings, ..write(&name, Kind::Inner, Parents::Above, make) }];
        let (above, sources) = (self.done[of].node, self.done[of].sources.clone());
        let node = self.graph.add(&[above], GraphNode { name: name.clone(), writes, ..GraphNode::default() });
        let table = Some(TableState::new(TableKind::Suppressed(of), Some(store), true));
        Lowered { name, node, sources, table, windows, ..Lowered::default() }
    }
}
