//! Finds the tables that a stream joins later in the same script. They need their history from their first row on.

use super::statement::Statement;
use super::tree::{CreateRelation, RelationKind, StatementTree};
use std::collections::BTreeSet;

/// Marks each `CREATE TABLE … AS` whose table a later stream joins by time, directly or through further tables.
pub(super) fn mark_joined_tables(statements: &mut [Statement<'_>]) {
    // A name without quotes matches in any case.
    let mut joined = BTreeSet::new();
    for Statement { tree, is_joined_later, .. } in statements.iter_mut().rev() {
        let (select, is_table) = match &*tree {
            StatementTree::Create(CreateRelation { kind, name, select: Some(select), is_view: false, .. }) => {
                *is_joined_later = joined.remove(&name.typed.to_uppercase()) && *kind == RelationKind::Table;
                (select, *kind == RelationKind::Table)
            }
            StatementTree::InsertSelect { select, .. } => (select, false),
            _ => continue,
        };
        // A table without groups has no stream among its sources.
        if *is_joined_later || !is_table || !select.group_by.is_empty() {
            let sources = select.sources().skip(usize::from(!*is_joined_later)).filter(|source| !source.is_present);
            joined.extend(sources.map(|source| source.name.typed.to_uppercase()));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::syntax::parse;

    /// Returns the marks of the tables `a` and `b` before a statement.
    fn marks(last: &str) -> [bool; 2] {
        let script = format!("CREATE TABLE a AS SELECT * FROM t; CREATE TABLE b AS SELECT * FROM a; {last}");
        let statements = parse(&script).unwrap();
        [0, 1].map(|at| statements[at].is_joined_later)
    }

    #[test]
    fn table_is_marked_if_a_later_stream_needs_its_rows_by_time() {
        assert_eq!(marks("CREATE STREAM r AS SELECT * FROM s JOIN B ON s.k = b.k"), [true, true]);
        assert_eq!(marks("INSERT INTO r SELECT * FROM s JOIN a ON s.k = a.k"), [true, false]);
        assert_eq!(marks("CREATE TABLE r AS SELECT v, COUNT(*) FROM s JOIN a ON s.k = a.k GROUP BY v"), [true, false]);
        assert_eq!(marks("CREATE STREAM r AS SELECT * FROM s JOIN b AS OF NOW ON s.k = b.k"), [false, false]);
        assert_eq!(marks("CREATE TABLE r AS SELECT * FROM a JOIN b ON a.k = b.k"), [false, false]);
    }
}
