//! The tree of an expression.

use crate::value::Tree;
use ottla_client::data::Part;
use ottla_java::re2::TextPattern;

/// An expression. The parser limits its depth.
#[derive(Debug)]
pub(crate) enum Expression {
    Literal(Tree),
    List(Vec<Expression>),
    Record(Property),
    /// The variable of the nth enclosing `exists` or `all`, counted from the outermost.
    Variable(usize),
    /// `a.b` or `a['b']` or `a[0]`.
    Member(Box<Expression>, Box<Expression>),
    Has(Box<Expression>),
    Not(Box<Expression>),
    All(Vec<Expression>),
    Any(Vec<Expression>),
    Compare(Comparison, Box<Expression>, Box<Expression>),
    /// The receiver of a method is the first argument.
    Call(Function, Vec<Expression>),
    Matches(Box<Expression>, TextPattern),
    /// `list.exists(x, condition)`. `all` is its negation with the negated condition.
    Exists(Box<Expression>, Box<Expression>),
}

/// What an expression can read of a record.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Property {
    Decoded(Part),
    Text(Part),
    Headers,
    Partition,
    Offset,
    Timestamp,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Comparison {
    Equal,
    Unequal,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    In,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Function {
    Contains,
    StartsWith,
    EndsWith,
    Size,
    LowerAscii,
    Int,
    Double,
    String,
}

impl Expression {
    /// Returns the text if it is a literal string.
    pub(super) fn text(&self) -> Option<&str> {
        if let Expression::Literal(Tree::Text(text)) = self { Some(text) } else { None }
    }

    /// Returns the part of the record if the expression is that part or a field of it.
    pub(super) fn part(&self) -> Option<Part> {
        match self {
            Expression::Record(Property::Decoded(part) | Property::Text(part)) => Some(*part),
            Expression::Member(outer, _) => outer.part(),
            _ => None,
        }
    }

    /// Returns false for a bare word such as `value`, which a person means as plain text.
    pub(super) fn is_condition(&self) -> bool {
        !matches!(self, Expression::Record(_) | Expression::List(_))
    }

    /// Returns true if its result depends on the record.
    pub(super) fn reads_record(&self) -> bool {
        let mut reads = false;
        self.visit(&mut |inner| reads |= matches!(inner, Expression::Record(_)));
        reads
    }

    /// Returns the names of the members of the value that it reads. None if it also reads the value in another way.
    pub(super) fn members_of_value(&self) -> Option<Vec<String>> {
        let is_value = |inner: &Expression| matches!(inner, Expression::Record(Property::Decoded(Part::Value)));
        let (mut uses, mut names) = (0, Vec::new());
        self.visit(&mut |inner| match inner {
            Expression::Member(outer, name) if is_value(outer) => names.extend(name.text().map(str::to_owned)),
            _ => uses += usize::from(is_value(inner)),
        });
        (uses == names.len()).then_some(names)
    }

    /// Calls `visitor` for this expression and all inside of it.
    pub(super) fn visit(&self, visitor: &mut dyn FnMut(&Expression)) {
        visitor(self);
        match self {
            Expression::Literal(_) | Expression::Record(_) | Expression::Variable(_) => {}
            Expression::Has(inner) | Expression::Not(inner) | Expression::Matches(inner, _) => inner.visit(visitor),
            Expression::Member(left, right) | Expression::Compare(_, left, right) | Expression::Exists(left, right) => {
                left.visit(visitor);
                right.visit(visitor);
            }
            Expression::List(all) | Expression::All(all) | Expression::Any(all) | Expression::Call(_, all) => {
                all.iter().for_each(|inner| inner.visit(visitor));
            }
        }
    }
}
