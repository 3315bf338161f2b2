//! Rewrites a tree of operators into one that reads and keeps less. It is pure.
//!
//! `push` moves conditions towards the scans, and `joins` orders the sources and finds their keys on the way. `columns` then
//! removes the values that nothing uses.
//!
//! The rows stay the same, and no expression is computed for a further row if it can fail. An error can vanish only with a row
//! that the result lacks anyway, or with a field of a record that nothing uses.

mod bounds;
mod columns;
mod joins;
mod push;

use super::operators::RowOperator;

pub(super) fn rewritten(rows: RowOperator) -> RowOperator {
    let all = (0..rows.width()).collect();
    columns::narrowed(push::ConditionPusher::default().push(rows, Vec::new()), &all)
}
