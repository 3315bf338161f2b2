//! Finds the joins of tables in which one change of a store can reach both sides.

use super::{Lowering, TableState};
use crate::plan::StepId;

impl Lowering<'_> {
    /// Notes a store that one side of a join reads, and on which the other side depends too.
    pub(super) fn find_shared_store(&mut self, join: &mut TableState, [left, right]: [StepId; 2]) {
        let shared = |read: StepId, other: StepId| {
            let mut tables = self.read_tables(read).into_iter().filter(|table| self.feeds(*table, other));
            tables.find_map(|table| self.store_name(table))
        };
        join.shared_store = shared(left, right).or_else(|| shared(right, left));
        if join.shared_store.is_some() {
            for table in [self.read_tables(left), self.read_tables(right)].concat() {
                self.table_state(table).forwards_every_deletion = self.has_transient_rows(table);
            }
        }
    }

    /// Whether a table is computed from two stores of which one feeds the other. Between their two writes, a reader sees a row that
    /// the table may never forward.
    fn has_transient_rows(&self, of: StepId) -> bool {
        let mut stored = self.read_tables(of);
        stored.retain(|table| self.store_name(*table).is_some());
        self.done[of].is_joined(&self.done)
            && stored.iter().any(|one| stored.iter().any(|other| one != other && self.feeds(*one, *other)))
    }

    fn feeds(&self, table: StepId, other: StepId) -> bool {
        self.graph.reaches(self.done[table].node, self.done[other].node)
    }
}
