//! Resolves the names in a term and checks its types.

use super::{ColumnScope, Expression, Operator};
use crate::error::{Checked, Span, suggestion};
use crate::syntax::tree::{Arithmetic, Comparison, Identifier, Term, TermForm};
use crate::types::{NamedTypes, SqlType, arithmetic_type, can_cast, first_repeated, parse_as, time};
use ottla_connector::Value;
use ottla_connector::data::Decimal;

/// Columns of ms since 1970 that can be compared with the text of a timestamp.
const TIME_COLUMNS: [&str; 3] = ["ROWTIME", "WINDOWSTART", "WINDOWEND"];

pub(crate) struct Binder<'a> {
    scope: &'a ColumnScope,
    types: &'a NamedTypes,
    /// The parameters of the lambdas around the term, the innermost last.
    pub(super) parameters: Vec<(String, SqlType)>,
    /// Whether nothing stores the result, so that its types need not be those of ksqlDB.
    pub(crate) is_transient: bool,
}

impl<'a> Binder<'a> {
    pub(crate) fn new(scope: &'a ColumnScope, types: &'a NamedTypes) -> Binder<'a> {
        Binder { scope, types, parameters: Vec::new(), is_transient: false }
    }

    pub(crate) fn condition(&mut self, term: &Term) -> Checked<Expression> {
        expect(self.bind(term)?, &SqlType::Boolean, "a condition")
    }

    pub(crate) fn bind(&mut self, term: &Term) -> Checked<Expression> {
        let bound = match &term.form {
            TermForm::Literal(value) => constant(value.clone(), term.span),
            TermForm::Column(name) => self.named(name)?,
            TermForm::Dotted(name) => self.dotted(&term.operands[0], name)?,
            TermForm::Call(name) => self.call(name, term)?,
            TermForm::Lambda(_) => return Err(term.span.error("only TRANSFORM, FILTER and REDUCE take a lambda")),
            _ => {
                let mut operands = term.operands.iter().map(|it| self.bind(it)).collect::<Checked<Vec<_>>>()?;
                let (operator, of) = self.operator(term, &mut operands)?;
                Expression { operator, operands, of, span: term.span }
            }
        };
        if bound.of.is_too_large() {
            return Err(term.span.error("the type of this expression has too many levels or parts"));
        }
        Ok(Expression { span: term.span, ..bound })
    }

    fn named(&self, name: &Identifier) -> Checked<Expression> {
        let mut parameters = self.parameters.iter().rev().enumerate();
        match parameters.find(|(_, (known, _))| *known == name.name()) {
            Some((at, (_, of))) => Ok(Expression::leaf(Operator::Parameter(at), of.clone(), name.span)),
            None => Ok(self.scope.column(None, name)?.value.clone()),
        }
    }

    /// Binds `source.column`. If no source has the first name, the dot means the field of a struct, as `->` does.
    fn dotted(&mut self, left: &Term, name: &Identifier) -> Checked<Expression> {
        let whole = match &left.form {
            TermForm::Column(first) => match self.scope.source(first) {
                Some(source) => return Ok(self.scope.column(Some(source), name)?.value.clone()),
                None => self.named(first).map_err(|_| self.scope.unknown_source(first))?,
            },
            _ => self.bind(left)?,
        };
        let (operator, of) = field(&whole, name)?;
        Ok(Expression { operator, of, span: name.span, operands: vec![whole] })
    }

    /// Checks and converts the operands of an operator. Returns it with the type of its result.
    fn operator(&self, term: &Term, operands: &mut Vec<Expression>) -> Checked<(Operator, SqlType)> {
        let test = |operator| Ok((operator, SqlType::Boolean));
        match &term.form {
            TermForm::Field(name) => field(&operands[0], name),
            TermForm::Subscript => Ok((Operator::Subscript, subscript(operands)?)),
            TermForm::Cast(syntax) => Ok((Operator::Cast, cast(&operands[0], SqlType::resolve(syntax, self.types)?)?)),
            TermForm::Negate => Ok((Operator::Negate, expect_number(&operands[0])?)),
            TermForm::Arithmetic(operator) => Ok((Operator::Arithmetic(*operator), arithmetic(*operator, operands)?)),
            TermForm::Comparison(comparison @ (Comparison::Equal | Comparison::NotEqual)) => {
                compared(term, operands).and(test(Operator::Comparison(*comparison)))
            }
            TermForm::Comparison(comparison) => ordered(term, operands).and(test(Operator::Comparison(*comparison))),
            TermForm::Between => ordered(term, operands).and(test(Operator::Between)),
            TermForm::IsDistinct => compared(term, operands).and(test(Operator::IsDistinct)),
            TermForm::In => listed(term, operands).and(test(Operator::In)),
            TermForm::IsNull => test(Operator::IsNull),
            TermForm::Like => test(like(operands)?),
            TermForm::Not => conditions(operands.iter_mut()).and(test(Operator::Not)),
            TermForm::And => conditions(operands.iter_mut()).and(test(Operator::And)),
            TermForm::Or => conditions(operands.iter_mut()).and(test(Operator::Or)),
            TermForm::Case => {
                let (tests, results) = branches(operands);
                conditions(tests.into_iter())?;
                Ok((Operator::Case, unify(results)?))
            }
            TermForm::CaseOf => {
                let (value, rest) = operands.split_at_mut(1);
                let (tests, results) = branches(rest);
                tests.into_iter().try_for_each(|test| comparable(&mut value[0], test))?;
                Ok((Operator::CaseOf, unify(results)?))
            }
            TermForm::Array => Ok((Operator::Array, SqlType::array(unify(operands.iter_mut().collect())?))),
            TermForm::Map => {
                let keys = unify(operands.iter_mut().step_by(2).collect())?;
                Ok((Operator::Map, SqlType::map(keys, unify(operands.iter_mut().skip(1).step_by(2).collect())?)))
            }
            TermForm::Struct(names) => match first_repeated(names) {
                Some(name) => Err(name.span.error(format!("the struct has two fields {name}"))),
                None => {
                    let fields = names.iter().zip(operands).map(|(name, value)| (name.name(), value.of.clone()));
                    Ok((Operator::Struct, SqlType::Struct(fields.collect())))
                }
            },
            TermForm::Literal(_)
            | TermForm::Column(_)
            | TermForm::Dotted(_)
            | TermForm::Call(_)
            | TermForm::Lambda(_) => {
                unreachable!("bind handles the forms that name something")
            }
        }
    }
}

pub(super) fn constant(value: Value, span: Span) -> Expression {
    let of = match &value {
        Value::Boolean(_) => SqlType::Boolean,
        Value::Int32(_) => SqlType::Integer,
        Value::Int64(_) => SqlType::BigInt,
        Value::Float64(_) => SqlType::Double,
        Value::String(_) => SqlType::String,
        Value::Decimal(number) => {
            let scale = number.scale().unsigned_abs();
            SqlType::decimal(number.precision().saturating_sub(scale).max(1), scale)
        }
        _ => SqlType::Null,
    };
    Expression::leaf(Operator::Constant(value), of, span)
}

/// Widens an expression to a type.
pub(super) fn expect(bound: Expression, of: &SqlType, what: &str) -> Checked<Expression> {
    if !bound.of.widens_to(of) {
        return Err(bound.span.error(format!("{what} must be {of}, but this is {}", bound.of)));
    }
    Ok(bound.cast_to(of))
}

fn widen(operand: &mut Expression, of: &SqlType, what: &str) -> Checked<()> {
    *operand = expect(operand.clone(), of, what)?;
    Ok(())
}

fn conditions<'e>(mut operands: impl Iterator<Item = &'e mut Expression>) -> Checked<()> {
    operands.try_for_each(|operand| widen(operand, &SqlType::Boolean, "a condition"))
}

fn expect_number(operand: &Expression) -> Checked<SqlType> {
    if !operand.of.is_number() && operand.of != SqlType::Null {
        return Err(operand.span.error(format!("a sign needs a number, but this is {}", operand.of)));
    }
    Ok(operand.of.clone())
}

fn field(whole: &Expression, name: &Identifier) -> Checked<(Operator, SqlType)> {
    let SqlType::Struct(fields) = &whole.of else {
        return Err(name.span.error(format!("only a struct has fields, but {name} is taken from {}", whole.of)));
    };
    let names = || fields.iter().map(|(name, _)| name.as_str());
    let unknown = || name.span.error(format!("the struct has no field {name}{}", suggestion(&name.typed, names())));
    name.position(names()).map(|at| (Operator::Field(at), fields[at].1.clone())).ok_or_else(unknown)
}

fn subscript(operands: &mut [Expression]) -> Checked<SqlType> {
    match operands[0].of.clone() {
        SqlType::Array(items) => widen(&mut operands[1], &SqlType::BigInt, "a position").map(|()| *items),
        SqlType::Map(keys, values) => widen(&mut operands[1], &keys, "the key").map(|()| *values),
        other => Err(operands[0].span.error(format!("only an array or a map takes brackets, but this is {other}"))),
    }
}

fn cast(operand: &Expression, to: SqlType) -> Checked<SqlType> {
    if !can_cast(&operand.of, &to) {
        return Err(operand.span.error(format!("{} cannot be cast to {to}", operand.of)));
    }
    Ok(to)
}

fn arithmetic(operator: Arithmetic, operands: &[Expression]) -> Checked<SqlType> {
    let [left, right] = [&operands[0], &operands[1]];
    let misfit = || left.span.to(right.span).error(format!("this operator does not take {} and {}", left.of, right.of));
    arithmetic_type(operator, &left.of, &right.of).ok_or_else(misfit)
}

fn like(operands: &mut Vec<Expression>) -> Checked<Operator> {
    operands.iter_mut().try_for_each(|operand| widen(operand, &SqlType::String, "an operand of LIKE"))?;
    let Some(escape) = operands.drain(2..).next() else { return Ok(Operator::Like(None)) };
    let letter = text_literal(&escape).and_then(|text| text.parse().ok());
    Ok(Operator::Like(Some(letter.ok_or_else(|| escape.span.error("ESCAPE needs one character in quotes"))?)))
}

/// Splits pairs of a test and a result, which the result of `ELSE` follows.
fn branches(operands: &mut [Expression]) -> (Vec<&mut Expression>, Vec<&mut Expression>) {
    let last = operands.len() - 1;
    let (tests, results): (Vec<_>, Vec<_>) =
        operands.iter_mut().enumerate().partition(|(at, _)| at % 2 == 0 && *at < last);
    (tests.into_iter().map(|(_, test)| test).collect(), results.into_iter().map(|(_, result)| result).collect())
}

fn text_literal(operand: &Expression) -> Option<&str> {
    if let Operator::Constant(Value::String(text)) = &operand.operator { Some(text) } else { None }
}

/// Reads a literal text as the type of its neighbours, as in `id IN ('1', 2)`. Other expressions stay as they are.
fn convert_literal(operand: &mut Expression, to: &SqlType) -> Checked<()> {
    let Some(text) = text_literal(operand).filter(|_| can_cast(&SqlType::String, to)) else { return Ok(()) };
    let misfit = || operand.span.error(format!("the text is no {to}"));
    *operand = match parse_as(text, to) {
        Ok(value) if !matches!(to, SqlType::Decimal { .. }) => {
            Expression::leaf(Operator::Constant(value), to.clone(), operand.span)
        }
        _ if to.is_number() => {
            let number = text.trim().parse().map(Value::Int64).ok();
            let exact = || text.trim().parse::<Decimal>().ok().filter(|it| (0..100).contains(&it.scale()));
            constant(number.or_else(|| exact().map(Value::from)).ok_or_else(misfit)?, operand.span)
        }
        _ => return Err(misfit()),
    };
    Ok(())
}

/// Widens expressions to one type, and returns it.
fn unify(mut operands: Vec<&mut Expression>) -> Checked<SqlType> {
    let others =
        operands.iter().find(|it| text_literal(it).is_none() && it.of != SqlType::Null).map(|it| it.of.clone());
    let mut common = SqlType::Null;
    for operand in &mut operands {
        others.iter().try_for_each(|others| convert_literal(operand, others))?;
        let misfit = || operand.span.error(format!("this is {}, but the values before it are {common}", operand.of));
        common = common.common(&operand.of).ok_or_else(misfit)?;
    }
    operands.into_iter().for_each(|operand| *operand = operand.clone().cast_to(&common));
    Ok(common)
}

/// Numbers and times are compared as they are. A text beside a time is read as one.
fn comparable(left: &mut Expression, right: &mut Expression) -> Checked<()> {
    for [text, time] in [[0, 1], [1, 0]] {
        let both = [&mut *left, &mut *right];
        if both[text].of == SqlType::String && both[time].of.is_temporal() {
            let of = both[time].of.clone();
            convert_literal(both[text], &of)?;
            *both[text] = both[text].clone().cast_to(&of);
        }
    }
    let misfit = || left.span.to(right.span).error(format!("{} cannot be compared with {}", left.of, right.of));
    let common = left.of.common(&right.of).ok_or_else(misfit)?;
    if common.is_nested() {
        *left = left.clone().cast_to(&common);
        *right = right.clone().cast_to(&common);
    }
    Ok(())
}

fn read_timestamps(term: &Term, operands: &mut [Expression]) -> Checked<()> {
    let is_time = |term: &Term| match &term.form {
        TermForm::Column(name) | TermForm::Dotted(name) => TIME_COLUMNS.contains(&name.name().as_str()),
        _ => false,
    };
    for operand in operands.iter_mut().filter(|_| term.operands.iter().any(is_time)) {
        if let Some(text) = text_literal(operand) {
            let wrong = || operand.span.error("the text is no timestamp, such as '2026-12-23T14:00:00'");
            *operand = constant(Value::Int64(time::parse_timestamp(text).ok_or_else(wrong)?), operand.span);
        }
    }
    Ok(())
}

/// Checks that the first operand can be compared with each other one.
fn compared(term: &Term, operands: &mut [Expression]) -> Checked<()> {
    read_timestamps(term, operands)?;
    let is_null = |operand: &&Expression| operand.operator == Operator::Constant(Value::Null);
    if let (TermForm::Comparison(_), Some(null)) = (&term.form, operands.iter().find(is_null)) {
        return Err(null.span.error("a comparison with NULL is never true; write IS NULL or IS NOT NULL"));
    }
    let (first, others) = operands.split_at_mut(1);
    others.iter_mut().try_for_each(|other| comparable(&mut first[0], other))
}

fn ordered(term: &Term, operands: &mut [Expression]) -> Checked<()> {
    if let Some(nested) = operands.iter().find(|operand| operand.of.is_nested()) {
        return Err(nested.span.error(format!("values of {} have no order", nested.of)));
    }
    compared(term, operands)
}

fn listed(term: &Term, operands: &mut [Expression]) -> Checked<()> {
    read_timestamps(term, operands)?;
    let of = operands[0].of.clone();
    if of.is_nested() {
        return unify(operands.iter_mut().collect()).map(drop);
    }
    for item in &mut operands[1..] {
        convert_literal(item, &of)?;
        if of == SqlType::String && matches!(item.operator, Operator::Constant(_)) {
            *item = item.clone().cast_to(&of);
        }
    }
    compared(term, operands)
}
