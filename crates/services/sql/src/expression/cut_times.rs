//! The comparisons with cut times. A query with [`TimeRules::Cut`](crate::types::TimeRules::Cut) has those, and so has the reader of its result.
//!
//! Such a query is planned from its text at each start, and its state has the keys and the rows that these rules have given it.
//! So this file stays as it is, although some of its results are wrong below a ms.

use super::{Expression, Operator};
use crate::types::{SqlType, parse_as};
use ottla_connector::Value;

/// The functions that make the usual keys of groups, which have no microseconds.
const WHOLE_TIMES: [&str; 3] = ["DATE_TRUNC", "DATE_BIN", "FROM_UNIXTIME"];

impl Expression {
    /// Returns whether its result has no microseconds to lose.
    pub(crate) fn is_rounded_time(&self) -> bool {
        self.site().is_some_and(|site| WHOLE_TIMES.contains(&site.function.name))
    }
}

/// Gives a literal time without microseconds the type of a cut time beside it. Otherwise a default, as in `COALESCE`, would make
/// a stored time differ from its original.
pub(super) fn cut_whole_literals(operands: &mut [&mut Expression]) {
    if !operands.iter().any(|operand| operand.of.is_cut()) {
        return;
    }
    for operand in operands.iter_mut().filter(|operand| operand.of.has_micros()) {
        let time = operand.uncast().constant().and_then(Value::as_str).map(|text| parse_as(text, &operand.of));
        if time.is_some_and(|time| time.is_ok_and(|time| !matches!(time, Value::Decimal(_)))) {
            **operand = operand.clone().cast_to(&operand.of.cut());
        }
    }
}

/// A literal or `NOW()` has no stored copy, but the time of a row may have one.
fn is_of_row(operand: &Expression) -> bool {
    operand
        .find(&|part| matches!(part.operator, Operator::Column(_) | Operator::Parameter(_) | Operator::Subquery(_)))
        .is_some()
}

/// Cuts the compared times of rows at their ms if one of them comes from a column that has done so.
pub(super) fn cut_alike(operands: &mut [&mut Expression]) {
    if operands.iter().any(|operand| operand.of.contains(SqlType::is_cut)) {
        for finer in operands.iter_mut().filter(|it| it.of.contains(SqlType::has_micros) && is_of_row(it)) {
            **finer = finer.clone().cast_to(&finer.of.cut());
        }
    }
}

/// Reads each literal text with a fraction of a ms as an exact time, if it is compared with a time that has only ms.
pub(super) fn read_finer_literals(operands: &mut [&mut Expression]) {
    let finer = operands.iter().find_map(|operand| match operand.of.uncut() {
        SqlType::Timestamp => Some(SqlType::Instant),
        SqlType::Time => Some(SqlType::MicroTime),
        _ => None,
    });
    let Some(finer) = finer else { return };
    for operand in operands {
        if let Some(Ok(value @ Value::Decimal(_))) =
            operand.constant().and_then(Value::as_str).map(|text| parse_as(text, &finer))
        {
            **operand = Expression::leaf(Operator::Constant(value), finer.clone(), operand.span);
        }
    }
}
