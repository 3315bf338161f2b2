//! Keys with a null part in a FULL join of streams on several columns. Such a key equals no other, but the rows of both sides stay.

use super::row::SqlRow;
use super::steps::RowStream;
use crate::plan::PlannedJoin;
use crate::syntax::tree::JoinKind;
use ottla_connector::Value;

/// Makes each such key of one side one value longer, so that the other side has no key with the same bytes.
pub(super) fn marked(rows: &RowStream) -> RowStream {
    let mark = |key: &SqlRow, row: &SqlRow| match key {
        SqlRow::Values(parts) if parts.contains(&Value::Null) => {
            (SqlRow::Values([parts, &[Value::Null][..]].concat()), row.clone())
        }
        SqlRow::Values(_) | SqlRow::Null | SqlRow::Failed(_) => (key.clone(), row.clone()),
    };
    rows.map(mark).mark_as_partitioned()
}

/// Gives the results of a join the keys that [`marked`] has changed.
pub(super) fn unmarked(joined: RowStream, join: &PlannedJoin) -> RowStream {
    let width = join.left.keys.len();
    if width == 1 || join.kind != JoinKind::Outer {
        return joined;
    }
    joined
        .map(move |key, row| (SqlRow::key(key.values().iter().take(width).cloned().collect()), row.clone()))
        .mark_as_partitioned()
}
