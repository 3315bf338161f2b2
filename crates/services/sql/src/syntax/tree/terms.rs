//! Names, types and expressions as they are written.

use super::{Select, SortOrder};
use crate::error::{Checked, Span};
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

    /// Returns a name that means only its own spelling, if one of these names has that. ksqlDB's capitals come first otherwise.
    pub(crate) fn as_spelled<'a>(&self, mut names: impl Iterator<Item = &'a str>) -> Identifier {
        Identifier { is_quoted: self.is_quoted || names.any(|name| name == self.typed), ..self.clone() }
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

#[derive(Clone, Copy, PartialEq, Default, Debug)]
pub(crate) struct IntervalLiteral {
    pub(crate) months: i32,
    /// The part of `ms` that was written as days or weeks.
    pub(crate) days: i64,
    pub(crate) ms: i64,
}

/// An expression before its names and types are known.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Term {
    pub(crate) form: TermForm,
    pub(crate) operands: Vec<Term>,
    pub(crate) span: Span,
    /// The levels from this term down to its deepest operand.
    pub(in crate::syntax) height: usize,
}

impl Term {
    pub(crate) fn literal(value: Value, span: Span) -> Term {
        Term { form: TermForm::Literal(value), operands: Vec::new(), span, height: 1 }
    }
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
    /// `operand::type`, which rounds where `CAST` cuts a fraction off.
    RoundingCast(TypeSyntax),
    /// `INTERVAL '1 month 2 hours'`.
    Interval(IntervalLiteral),
    /// `a || b`.
    Concatenation,
    /// `operand -> 'name'`, or with the flag `operand ->> 'name'`, whose result is a text.
    Member(bool),
    /// A subquery that gives one value.
    Scalar(Box<Select>),
    Exists(Box<Select>),
    /// `operand > ANY (SELECT …)`, with any comparison. `IN` is `= ANY`.
    InQuery(Box<Select>, Comparison),
    /// A call with further clauses. The operands are the arguments, the keys of their order, and the condition of `FILTER`.
    Aggregate(Identifier, CallClauses),
    /// The operands are a call, the keys of `PARTITION BY`, and those of `ORDER BY`.
    Over(OverClause),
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
    /// `(a, b)`.
    Row,
    Array,
    /// Pairs of a key and a value.
    Map,
    Struct(Vec<Identifier>),
    Call(Identifier),
    /// The parameters of a body.
    Lambda(Vec<Identifier>),
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct CallClauses {
    pub(crate) is_distinct: bool,
    pub(crate) order: Vec<SortOrder>,
    pub(crate) has_filter: bool,
}

#[derive(Clone, PartialEq, Debug, Default, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OverClause {
    /// The named window that it continues.
    #[serde(skip)]
    pub(crate) base: Option<Box<Identifier>>,
    pub(crate) partition_keys: usize,
    pub(crate) order: Vec<SortOrder>,
    /// `ROWS BETWEEN`: the first and the last row, counted from the present one.
    pub(crate) frame: Option<[i64; 2]>,
}

/// `WINDOW name AS (…)`.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct NamedWindow {
    pub(crate) name: Identifier,
    pub(crate) clause: OverClause,
    pub(crate) keys: Vec<Term>,
}

impl OverClause {
    /// Returns the clause and its keys, with the parts of the window that it names.
    pub(crate) fn completed(&self, keys: &[Term], windows: &[NamedWindow]) -> Checked<(OverClause, Vec<Term>)> {
        let Some(name) = &self.base else { return Ok((self.clone(), keys.to_vec())) };
        let known = windows.iter().find(|window| window.name.name() == name.name());
        let base = known.ok_or_else(|| name.span.error(format!("there is no window {name}")))?;
        let OverClause { partition_keys, order, frame, .. } = &base.clause;
        let has_two_orders = !self.order.is_empty() && !order.is_empty();
        if self.partition_keys > 0 || has_two_orders || frame.is_some() && (self.frame.is_some() || !keys.is_empty()) {
            return Err(name
                .span
                .error(format!("only the clauses behind those of the window {name} can be added to it")));
        }
        let order = [&order[..], &self.order].concat();
        let clause = OverClause { base: None, partition_keys: *partition_keys, order, frame: frame.or(self.frame) };
        Ok((clause, [&base.keys[..], keys].concat()))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, serde::Serialize, serde::Deserialize)]
pub(crate) enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}
