//! The statements other than `SELECT`.

use super::{Identifier, Select, Term, TypeSyntax};
use std::fmt;

#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum RelationKind {
    Stream,
    Table,
}

impl fmt::Display for RelationKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            RelationKind::Stream => "stream",
            RelationKind::Table => "table",
        })
    }
}

/// Where a column is in a record.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum ColumnRole {
    Key,
    Value,
    /// The header with this name, or all headers.
    Header(Option<String>),
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct ColumnSyntax {
    pub(crate) name: Identifier,
    pub(crate) of: TypeSyntax,
    pub(crate) role: ColumnRole,
}

/// `name = value` in `WITH (…)`.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Property {
    pub(crate) name: Identifier,
    pub(crate) value: String,
}

/// What `CREATE` does if the name is taken by something else.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum IfExists {
    Fail,
    Keep,
    Replace,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct CreateRelation {
    pub(crate) kind: RelationKind,
    pub(crate) name: Identifier,
    pub(crate) if_exists: IfExists,
    /// `CREATE SOURCE …`.
    pub(crate) is_read_only: bool,
    /// `CREATE MATERIALIZED VIEW`, whose kind is that of a table.
    pub(crate) is_view: bool,
    pub(crate) columns: Vec<ColumnSyntax>,
    pub(crate) properties: Vec<Property>,
    pub(crate) select: Option<Select>,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct DropRelation {
    pub(crate) kind: RelationKind,
    pub(crate) name: Identifier,
    pub(crate) is_view: bool,
    pub(crate) may_be_missing: bool,
    pub(crate) deletes_topic: bool,
}

/// A row of `INSERT INTO` or of `ASSERT`. Without columns, it has all of them in their order.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct RowSyntax {
    pub(crate) target: Identifier,
    pub(crate) columns: Vec<Identifier>,
    pub(crate) values: Vec<Term>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ShowSubject {
    Relations(RelationKind),
    Views,
    Queries,
    Topics,
    Types,
    Functions,
    Properties,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum QueryAction {
    Pause,
    Resume,
    Terminate,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum StatementTree {
    Select(Select),
    Create(CreateRelation),
    Drop(DropRelation),
    Refresh(Identifier, Vec<Property>),
    InsertSelect {
        target: Identifier,
        select: Select,
    },
    InsertValues(Vec<RowSyntax>),
    CreateType {
        name: Identifier,
        of: TypeSyntax,
        if_exists: IfExists,
    },
    DropType {
        name: Identifier,
        may_be_missing: bool,
    },
    Show(ShowSubject),
    Describe(Identifier),
    DescribeFunction(Identifier),
    ExplainQuery(Identifier),
    ExplainSelect(Select),
    Control(QueryAction, Identifier),
    /// Without a value, the setting gets its default again.
    Set {
        name: String,
        value: Option<String>,
    },
    AssertRow(RowSyntax),
    /// The next record has this key and no value.
    AssertDeletion(RowSyntax),
    AssertNoMore(Identifier),
}
