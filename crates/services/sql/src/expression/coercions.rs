//! Converts the operands of comparisons and lists to types that fit each other.

use super::binder::constant;
use super::cut_times::{cut_alike, cut_whole_literals};
use super::{Expression, Operator};
use crate::error::{Checked, ErrorClass};
use crate::syntax::tree::{Term, TermForm};
use crate::types::{SqlType, can_cast, parse_as, time};
use ottla_connector::Value;
use ottla_connector::data::Decimal;

/// Columns of ms since 1970 that can be used as timestamps.
const TIME_COLUMNS: [&str; 3] = ["ROWTIME", "WINDOWSTART", "WINDOWEND"];

fn is_time_column(term: &Term) -> bool {
    matches!(&term.form, TermForm::Column(name) | TermForm::Dotted(name) if TIME_COLUMNS.contains(&name.name().as_str()))
}

/// The functions whose result is one of the values of their first argument.
const CHOOSING: [&str; 11] = [
    "MIN",
    "MAX",
    "LEAST",
    "GREATEST",
    "COALESCE",
    "LAG",
    "LEAD",
    "FIRST_VALUE",
    "LAST_VALUE",
    "EARLIEST_BY_OFFSET",
    "LATEST_BY_OFFSET",
];

/// Returns whether a term is such a column, or a function that chooses among its values.
fn has_row_times(term: &Term) -> bool {
    let chooses = match &term.form {
        TermForm::Call(name) | TermForm::Aggregate(name, _) => CHOOSING.contains(&name.name().as_str()),
        form => matches!(form, TermForm::Over(_)),
    };
    is_time_column(term) || chooses && term.operands.first().is_some_and(has_row_times)
}

/// Converts a text, a date or a column such as `ROWTIME` to a timestamp. Other expressions stay as they are.
pub(super) fn as_timestamp(term: &Term, operand: &mut Expression) -> Checked<()> {
    convert_literal(operand, &SqlType::Instant)?;
    if operand.of.is_text() {
        *operand = operand.clone().cast_to(&SqlType::Instant);
    } else if operand.of == SqlType::Date || operand.of == SqlType::BigInt && has_row_times(term) {
        *operand = operand.clone().cast_to(&SqlType::Timestamp);
    }
    Ok(())
}

pub(super) fn text_literal(operand: &Expression) -> Option<&str> {
    if let Operator::Constant(Value::String(text)) = &operand.operator { Some(text) } else { None }
}

/// Returns the class of the error for a literal text that is no value of a type.
pub(super) fn misfit_class(text: &str, to: &SqlType) -> ErrorClass {
    match to {
        _ if to.is_temporal() || *to == SqlType::Interval => ErrorClass::BadValue,
        _ if to.is_integer() && text.trim().parse::<i128>().is_ok() => ErrorClass::OutOfRange,
        SqlType::Decimal { .. } if parse_as(text, &SqlType::Numeric).is_ok() => ErrorClass::OutOfRange,
        _ => ErrorClass::BadText,
    }
}

/// Reads a literal text as the type of its neighbours, as in `id IN ('1', 2)`. Other expressions stay as they are.
pub(super) fn convert_literal(operand: &mut Expression, to: &SqlType) -> Checked<()> {
    let Some(text) = text_literal(operand).filter(|_| can_cast(&SqlType::String, to)) else { return Ok(()) };
    let misfit = || operand.span.error(format!("the text is no {to}")).of_class(misfit_class(text, to));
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

/// As in PostgreSQL, a literal text is JSON beside JSON.
pub(super) fn type_literals(operands: &mut [&mut Expression]) {
    let is_literal =
        |value: &Expression| value.of == SqlType::String && matches!(value.uncast().operator, Operator::Constant(_));
    let item = |of: &SqlType| if let SqlType::Array(items) = of { (**items).clone() } else { of.clone() };
    let Some(json) = operands.iter().map(|it| item(&it.of)).find(SqlType::has_json) else { return };
    operands.iter_mut().filter(|it| is_literal(it)).for_each(|literal| literal.of = json.clone());
}

/// Widens expressions to one type, and returns it.
pub(super) fn unify(mut operands: Vec<&mut Expression>) -> Checked<SqlType> {
    type_literals(&mut operands);
    cut_whole_literals(&mut operands);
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
pub(super) fn comparable(left: &mut Expression, right: &mut Expression) -> Checked<()> {
    for side in [&mut *left, &mut *right].into_iter().filter(|side| side.of == SqlType::CalendarInterval) {
        *side = side.clone().cast_to(&SqlType::Interval);
    }
    for [text, time] in [[0, 1], [1, 0]] {
        let both = [&mut *left, &mut *right];
        if both[text].of.is_text() && both[time].of.is_temporal() {
            let is_finer = both[text].of.has_times() && both[time].of == SqlType::Timestamp;
            let of = if is_finer { SqlType::Instant } else { both[time].of.clone() };
            convert_literal(both[text], &of)?;
            *both[text] = both[text].clone().cast_to(&of);
        } else if both[time].of.is_number() || matches!(both[time].of, SqlType::Boolean | SqlType::Interval) {
            let of = both[time].of.clone();
            convert_literal(both[text], &of)?;
        }
    }
    cut_alike(&mut [&mut *left, &mut *right]);
    let misfit = || left.span.to(right.span).error(format!("{} cannot be compared with {}", left.of, right.of));
    let common = left.of.common(&right.of).ok_or_else(misfit)?;
    if common.is_nested() {
        *left = left.clone().cast_to(&common);
        *right = right.clone().cast_to(&common);
    }
    Ok(())
}

fn read_timestamps(term: &Term, operands: &mut [Expression]) -> Checked<()> {
    if term.operands.iter().any(has_row_times) && operands.iter().any(|operand| operand.of.is_temporal()) {
        return term.operands.iter().zip(operands).try_for_each(|(term, operand)| as_timestamp(term, operand));
    }
    for operand in operands.iter_mut().filter(|_| term.operands.iter().any(has_row_times)) {
        let is_time = |text: &&str| term.operands.iter().any(is_time_column) || text.trim().parse::<f64>().is_err();
        if let Some(text) = text_literal(operand).filter(is_time) {
            let wrong = || operand.span.error("the text is no timestamp, such as '2026-12-23T14:00:00'");
            *operand = constant(Value::Int64(time::parse_timestamp(text).ok_or_else(wrong)?), operand.span);
        }
    }
    Ok(())
}

/// Checks that the first operand can be compared with each other one.
pub(super) fn compared(term: &Term, operands: &mut [Expression]) -> Checked<()> {
    read_timestamps(term, operands)?;
    let is_null = |operand: &&Expression| operand.operator == Operator::Constant(Value::Null);
    if let (TermForm::Comparison(_), Some(null)) = (&term.form, operands.iter().find(is_null)) {
        return Err(null.span.error("a comparison with NULL is never true; write IS NULL or IS NOT NULL"));
    }
    cut_alike(&mut Vec::from_iter(operands.iter_mut()));
    let (first, others) = operands.split_at_mut(1);
    others.iter_mut().try_for_each(|other| comparable(&mut first[0], other))
}

pub(super) fn ordered(term: &Term, operands: &mut [Expression]) -> Checked<()> {
    if let Some(nested) = operands.iter().find(|operand| operand.of.is_nested()) {
        return Err(nested.span.error(format!("values of {} have no order", nested.of)));
    }
    compared(term, operands)
}

pub(super) fn listed(term: &Term, operands: &mut [Expression]) -> Checked<()> {
    read_timestamps(term, operands)?;
    let of = operands[0].of.clone();
    if of.is_nested() {
        return unify(operands.iter_mut().collect()).map(drop);
    }
    for item in &mut operands[1..] {
        convert_literal(item, &of)?;
        if of.is_text() && matches!(item.operator, Operator::Constant(_)) {
            *item = item.clone().cast_to(&of);
        }
    }
    compared(term, operands)
}
