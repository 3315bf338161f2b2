//! The clauses of `SELECT`.

use super::{Identifier, NamedWindow, Term};
use crate::error::Span;
use std::ops::Range;

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Select {
    pub(crate) with: Vec<NamedQuery>,
    /// `DISTINCT`, with the expressions of `DISTINCT ON`.
    pub(crate) distinct: Option<Vec<Term>>,
    pub(crate) items: Vec<SelectItem>,
    pub(crate) from: SourceName,
    pub(crate) joins: Vec<JoinClause>,
    pub(crate) window: Option<WindowClause>,
    pub(crate) filter: Option<Term>,
    pub(crate) group_by: Vec<Term>,
    /// The positions of those keys of `GROUP BY` that stand in `ROLLUP`.
    pub(crate) rollup: Range<usize>,
    pub(crate) partition_by: Vec<Term>,
    pub(crate) having: Option<Term>,
    pub(crate) named_windows: Vec<NamedWindow>,
    pub(crate) emit: Option<Emit>,
    pub(crate) order_by: Vec<(Term, SortOrder)>,
    pub(crate) limit: Option<u64>,
    pub(crate) offset: u64,
    /// The names that an alias gives to its first columns.
    pub(crate) column_names: Vec<Identifier>,
    pub(crate) span: Span,
    pub(crate) dialect: Dialect,
}

/// Whose meaning a query has where ksqlDB and PostgreSQL differ.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Dialect {
    #[default]
    Ottla,
    Postgres,
}

impl Dialect {
    /// `SET` with this name selects the dialect of the statements behind it.
    pub(crate) const SETTING: &str = "sql.dialect";

    /// Returns a script in which a statement has this dialect.
    pub(crate) fn script(self, statement: &str) -> String {
        match self {
            Dialect::Ottla => statement.to_owned(),
            Dialect::Postgres => format!("SET '{}' = 'postgresql';\n{statement}", Dialect::SETTING),
        }
    }
}

/// A query of `WITH`.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct NamedQuery {
    pub(crate) name: Identifier,
    pub(crate) select: Select,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct SortOrder {
    pub(crate) is_descending: bool,
    pub(crate) has_nulls_first: bool,
}

impl Select {
    /// Returns `SELECT *` from rows that no name stands for.
    pub(crate) fn all_of(rows: SourceRows, span: Span) -> Select {
        Select {
            with: Vec::new(),
            distinct: None,
            items: vec![SelectItem::All(None, span)],
            from: SourceName::unnamed(rows, span),
            joins: Vec::new(),
            window: None,
            filter: None,
            group_by: Vec::new(),
            rollup: 0..0,
            partition_by: Vec::new(),
            having: None,
            named_windows: Vec::new(),
            emit: None,
            order_by: Vec::new(),
            limit: None,
            offset: 0,
            column_names: Vec::new(),
            span,
            dialect: Dialect::Ottla,
        }
    }

    /// Returns the first clause that only a `SELECT` which ends can have, with what a query that keeps running does instead.
    pub(crate) fn finite_clause(&self) -> Option<(&'static str, &'static str)> {
        const STORE_INNER: &str = "store the inner query with CREATE … AS, and select from its result";
        let of_source = |source: &SourceName| match source.rows {
            SourceRows::Named => None,
            SourceRows::One => Some(("SELECT without FROM", "name a source")),
            SourceRows::Query(_) => Some(("a subquery", STORE_INNER)),
            SourceRows::Combined(..) => {
                Some(("UNION, INTERSECT or EXCEPT", "let several queries INSERT INTO one stream"))
            }
            SourceRows::Unnest(..) => Some(("UNNEST in FROM", "use EXPLODE in the list of SELECT")),
        };
        let clauses = [
            (!self.with.is_empty(), ("WITH", STORE_INNER)),
            (self.distinct.is_some(), ("DISTINCT", "use GROUP BY")),
            (!self.order_by.is_empty(), ("ORDER BY", "sort when you select from its result, or use TOPK")),
            (!self.rollup.is_empty(), ("ROLLUP", "write a query for each level")),
            (self.offset > 0, ("OFFSET", "use WHERE")),
        ];
        let own = clauses.into_iter().find_map(|(is_present, clause)| is_present.then_some(clause));
        own.or_else(|| self.sources().find_map(of_source))
    }

    pub(crate) fn sources(&self) -> impl Iterator<Item = &SourceName> {
        [&self.from].into_iter().chain(self.joins.iter().map(|join| &join.source))
    }
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum SelectItem {
    /// `*` or `source.*`.
    All(Option<Identifier>, Span),
    /// `term->*`.
    Fields(Term),
    One(Term, Option<Identifier>),
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct SourceName {
    /// Empty for a query. For a function, it is the name of its column unless there is an alias.
    pub(crate) name: Identifier,
    pub(crate) alias: Option<Identifier>,
    pub(crate) rows: SourceRows,
    /// `AS OF NOW`: the last record of each key, whatever its time is.
    pub(crate) is_present: bool,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum SourceRows {
    /// A stream, a table, a topic or a query of `WITH`.
    Named,
    /// One row without columns, for a `SELECT` without `FROM`.
    One,
    Query(Box<Select>),
    /// A query, and those that are combined with it from left to right.
    Combined(Box<Select>, Vec<(SetOperator, Select)>),
    /// The items of an array, which is computed from the sources before it, or the rows of a function. With the names of its columns.
    Unnest(Term, Vec<Identifier>),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum SetOperator {
    UnionAll,
    Union,
    Intersect,
    Except,
}

impl SourceName {
    pub(crate) fn unnamed(rows: SourceRows, span: Span) -> SourceName {
        let name = Identifier { typed: String::new(), is_quoted: false, span };
        SourceName { name, alias: None, rows, is_present: false }
    }
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct JoinClause {
    pub(crate) kind: JoinKind,
    pub(crate) source: SourceName,
    pub(crate) within: Option<JoinWindow>,
    /// `TRUE` for a `CROSS JOIN` and for `USING`.
    pub(crate) on: Term,
    pub(crate) using: Vec<Identifier>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum JoinKind {
    Inner,
    Left,
    Right,
    Outer,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct JoinWindow {
    pub(crate) before_ms: i64,
    pub(crate) after_ms: i64,
    pub(crate) grace_ms: Option<i64>,
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(crate) struct WindowClause {
    pub(crate) shape: WindowShape,
    pub(crate) retention_ms: Option<i64>,
    pub(crate) grace_ms: Option<i64>,
    pub(crate) span: Span,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WindowShape {
    /// A tumbling window advances by its size.
    Fixed {
        size_ms: i64,
        advance_ms: i64,
    },
    Session {
        gap_ms: i64,
    },
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Emit {
    Changes,
    Final,
}
