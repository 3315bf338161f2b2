//! Statements as they are written.

use crate::error::Span;
use ottla_connector::Value;
use std::fmt;

/// A name as it was typed. Without quotes, it stands for its capitals.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Identifier {
    pub(crate) typed: String,
    pub(crate) is_quoted: bool,
    pub(crate) span: Span,
}

impl Identifier {
    /// Returns the name that a new stream or column gets.
    pub(crate) fn name(&self) -> String {
        if self.is_quoted { self.typed.clone() } else { self.typed.to_uppercase() }
    }

    /// Returns the positions of the names that this may mean. Without quotes, a name in another case counts if no closer one exists.
    pub(crate) fn matches<'a>(&self, names: impl Iterator<Item = &'a str>) -> Vec<usize> {
        let own = self.name();
        let distance = |name: &str| match name {
            _ if name == own => Some(0),
            _ if name == self.typed => Some(1),
            _ => (!self.is_quoted && name.to_uppercase() == own).then_some(2),
        };
        let distances: Vec<Option<u8>> = names.map(distance).collect();
        let least = distances.iter().flatten().min().copied();
        (0..distances.len()).filter(|at| least.is_some() && distances[*at] == least).collect()
    }

    /// Returns the position of the only name that this means.
    pub(crate) fn position<'a>(&self, names: impl Iterator<Item = &'a str>) -> Option<usize> {
        if let [only] = self.matches(names)[..] { Some(only) } else { None }
    }
}

impl fmt::Display for Identifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.typed)
    }
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum TypeSyntax {
    /// A built-in type with the numbers in its parentheses, or one of `CREATE TYPE`.
    Named(Identifier, Vec<u32>),
    Array(Box<TypeSyntax>),
    Map(Box<TypeSyntax>, Box<TypeSyntax>),
    Struct(Vec<(Identifier, TypeSyntax)>),
}

/// An expression before its names and types are known.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Term {
    pub(crate) form: TermForm,
    pub(crate) operands: Vec<Term>,
    pub(crate) span: Span,
    /// The levels from this term down to its deepest operand.
    pub(super) height: usize,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) enum TermForm {
    Literal(Value),
    Column(Identifier),
    /// `operand.name`: a column of a source, or a field.
    Dotted(Identifier),
    /// `operand->name`.
    Field(Identifier),
    Subscript,
    Cast(TypeSyntax),
    Negate,
    Arithmetic(Arithmetic),
    Comparison(Comparison),
    IsNull,
    IsDistinct,
    Between,
    In,
    /// The text, the pattern, and perhaps the escape character.
    Like,
    Not,
    And,
    Or,
    /// Pairs of a condition and a result, and then the result of `ELSE`.
    Case,
    /// A value, pairs of another value and a result, and then the result of `ELSE`.
    CaseOf,
    Array,
    /// Pairs of a key and a value.
    Map,
    Struct(Vec<Identifier>),
    Call(Identifier),
    /// The parameters of a body.
    Lambda(Vec<Identifier>),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Select {
    pub(crate) items: Vec<SelectItem>,
    pub(crate) from: SourceName,
    pub(crate) joins: Vec<JoinClause>,
    pub(crate) window: Option<WindowClause>,
    pub(crate) filter: Option<Term>,
    pub(crate) group_by: Vec<Term>,
    pub(crate) partition_by: Vec<Term>,
    pub(crate) having: Option<Term>,
    pub(crate) emit: Option<Emit>,
    pub(crate) limit: Option<u64>,
    pub(crate) span: Span,
}

impl Select {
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
    pub(crate) name: Identifier,
    pub(crate) alias: Option<Identifier>,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct JoinClause {
    pub(crate) kind: JoinKind,
    pub(crate) source: SourceName,
    pub(crate) within: Option<JoinWindow>,
    pub(crate) on: Term,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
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

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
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
    pub(crate) columns: Vec<ColumnSyntax>,
    pub(crate) properties: Vec<Property>,
    pub(crate) select: Option<Select>,
}

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct DropRelation {
    pub(crate) kind: RelationKind,
    pub(crate) name: Identifier,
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
