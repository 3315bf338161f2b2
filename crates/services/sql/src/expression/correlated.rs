//! The names that a subquery takes from the query around it.

use super::binder::Binder;
use super::{ColumnScope, Expression};
use crate::error::Checked;
use crate::syntax::tree::Identifier;

/// A subquery sees the column at a position of the outer row at that position plus this. Its planner then replaces such columns.
pub(crate) const OUTER_COLUMNS: usize = 1 << 24;

impl Binder<'_> {
    /// Returns the column with a name in the nearest query around a scope that has it.
    pub(super) fn outer_column(
        &self,
        scope: &ColumnScope,
        source: Option<&Identifier>,
        name: &Identifier,
    ) -> Option<Checked<Expression>> {
        let outer = scope.outer.as_deref()?;
        let found = match source.map(|source| outer.source(source)) {
            Some(None) => self.outer_column(outer, source, name)?,
            known => match outer.column(known.flatten(), name) {
                Err(error) if error.is_unknown_name() && source.is_none() => self.outer_column(outer, None, name)?,
                found => found.map(|column| self.used(column)),
            },
        };
        Some(found.map(|mut value| {
            value.move_columns(&|at| at + OUTER_COLUMNS);
            value
        }))
    }
}
