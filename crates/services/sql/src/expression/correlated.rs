//! The names that a subquery takes from the query around it.

use super::{ColumnScope, Expression};
use crate::error::Checked;
use crate::syntax::tree::Identifier;

/// A subquery sees the column at a position of the outer row at that position plus this. Its planner then replaces such columns.
pub(crate) const OUTER_COLUMNS: usize = 1 << 24;

impl ColumnScope {
    /// Returns the column with a name in the nearest query around this one that has it.
    pub(super) fn outer_column(&self, source: Option<&Identifier>, name: &Identifier) -> Option<Checked<Expression>> {
        let outer = self.outer.as_deref()?;
        let found = match source.map(|source| outer.source(source)) {
            Some(None) => outer.outer_column(source, name)?,
            known => match outer.column(known.flatten(), name) {
                Err(error) if error.is_unknown_name() && source.is_none() => outer.outer_column(None, name)?,
                found => found.map(|column| column.value.clone()),
            },
        };
        Some(found.map(|mut value| {
            value.move_columns(&|at| at + OUTER_COLUMNS);
            value
        }))
    }
}
