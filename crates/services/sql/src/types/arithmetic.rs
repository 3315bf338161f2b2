//! The five operators of numbers. An integer that overflows is an error, and never wraps around.

use super::decimal::{self, Rounding, aligned, divide, power_of_ten};
use super::{Computed, SqlType, bad, cast};
use crate::syntax::tree::Arithmetic;
use num_bigint::Sign;
use ottla_connector::Value;
use ottla_connector::data::Decimal;

pub(crate) const DIVISION_BY_ZERO: &str = "division by zero";
pub(super) const OVERFLOW: &str = "the result is too large for";

/// The fewest digits behind the point of a quotient of decimals.
const QUOTIENT_SCALE_MIN: u32 = 6;

/// The digits that a quotient without a scale has beyond those of its operands. PostgreSQL has at least 16 significant ones.
const QUOTIENT_DIGITS: i32 = 16;

/// Returns the type of the result, or None if the operator does not take these types.
pub(crate) fn arithmetic_type(operator: Arithmetic, left: &SqlType, right: &SqlType) -> Option<SqlType> {
    let [own, other] = [left, right].map(|of| if of.is_integer() { &SqlType::BigInt } else { of });
    if let Some(of) = temporal_type(operator, own, other) {
        return Some(of);
    }
    // This quotient has digits for a fraction anyway, so it keeps the scale that it has in a `SELECT`.
    let has_scale =
        operator == Arithmetic::Divide && [left, right].iter().any(|of| matches!(of, SqlType::Decimal { .. }));
    let [left, right] =
        [left, right].map(|of| if has_scale && *of == SqlType::InferredInteger { &SqlType::BigInt } else { of });
    let common = left.common(right)?;
    if common.is_text() {
        return (operator == Arithmetic::Add).then(|| SqlType::String.computed_from([&common]));
    }
    if !matches!(common, SqlType::Decimal { .. }) {
        return (common.is_number() || common == SqlType::Null).then_some(common);
    }
    let (whole, scale) = left.digits().or(common.digits())?;
    let (right_whole, right_scale) = right.digits().or(common.digits())?;
    Some(match operator {
        Arithmetic::Add | Arithmetic::Subtract => SqlType::decimal(whole.max(right_whole) + 1, scale.max(right_scale)),
        Arithmetic::Multiply => SqlType::decimal(whole + right_whole + 1, scale + right_scale),
        Arithmetic::Divide => {
            SqlType::decimal(whole + right_scale, QUOTIENT_SCALE_MIN.max(scale + right_whole + right_scale + 1))
        }
        Arithmetic::Remainder => SqlType::decimal(whole.min(right_whole), scale.max(right_scale)),
    })
}

/// Times and intervals are computed as the integers that they hold: days in a date, and otherwise ms.
fn temporal_type(operator: Arithmetic, left: &SqlType, right: &SqlType) -> Option<SqlType> {
    use Arithmetic::{Add, Divide, Multiply, Subtract};
    use SqlType::{BigInt, Date, Integer, Interval};
    Some(match (left, operator, right) {
        (time, Add | Subtract, Interval) | (Interval, Add, time) if time.is_timestamp() => time.clone(),
        (_, Subtract, _) if left.is_timestamp() && right.is_timestamp() => Interval,
        (Date, Add | Subtract, BigInt) | (BigInt, Add, Date) => Date,
        (Date, Subtract, Date) => Integer,
        (_, Subtract, _) if left.is_time_of_day() && right.is_time_of_day() => Interval,
        (Interval, Add | Subtract, Interval) | (Interval, Multiply | Divide, BigInt) | (BigInt, Multiply, Interval) => {
            Interval
        }
        _ => return None,
    })
}

/// Applies an operator whose result has the type `of`.
pub(crate) fn calculate(operator: Arithmetic, left: &Value, right: &Value, of: &SqlType) -> Computed<Value> {
    match (of, left, right) {
        (_, Value::String(left), Value::String(right)) => Ok(Value::String([left.as_str(), right].concat())),
        (SqlType::Double, ..) => Ok(match as_double(left).zip(as_double(right)) {
            Some((left, right)) => Value::Float64(of_doubles(operator, left, right)),
            None => Value::Null,
        }),
        (SqlType::Decimal { scale, .. }, ..)
            if let Some(number) = decimal::calculate_short(operator, left, right, scale.cast_signed()) =>
        {
            Ok(number.into())
        }
        (SqlType::Decimal { scale, .. }, ..) => match decimal::of_value(left).zip(decimal::of_value(right)) {
            Some((left, right)) => of_decimals(operator, &left, &right, scale.cast_signed()).map(Value::from),
            None => Ok(Value::Null),
        },
        (SqlType::Numeric | SqlType::InferredInteger, ..) => of_any_scale(operator, left, right, of),
        (SqlType::Date, Value::Decimal(_), _) | (SqlType::Date, _, Value::Decimal(_)) => {
            Err(bad("a date takes only whole days"))
        }
        (_, Value::Decimal(_), _) | (_, _, Value::Decimal(_)) if of.counts_ms() => {
            let exact = calculate(operator, left, right, &SqlType::decimal(0, 3))?;
            // The sum of a TIMESTAMP and a finer interval keeps its fraction.
            cast(&exact, &SqlType::Null, if of.is_timestamp() { &SqlType::Instant } else { of })
        }
        _ => match left.as_i64().zip(right.as_i64()) {
            Some((left, right)) => of_integers(operator, left, right, of),
            None => Ok(Value::Null),
        },
    }
}

pub(crate) fn negate(value: &Value, of: &SqlType) -> Computed<Value> {
    match value {
        Value::Float64(number) => Ok(Value::Float64(-number)),
        number => calculate(Arithmetic::Subtract, &Value::Int32(0), number, of),
    }
}

/// Returns the nearest double of any number.
pub(crate) fn as_double(value: &Value) -> Option<f64> {
    match value {
        Value::Float64(number) => Some(*number),
        Value::Decimal(number) => number.to_string().parse().ok(),
        other => other.as_i64().map(|number| number as f64),
    }
}

fn of_doubles(operator: Arithmetic, left: f64, right: f64) -> f64 {
    match operator {
        Arithmetic::Add => left + right,
        Arithmetic::Subtract => left - right,
        Arithmetic::Multiply => left * right,
        Arithmetic::Divide => left / right,
        Arithmetic::Remainder => left % right,
    }
}

fn of_integers(operator: Arithmetic, left: i64, right: i64, of: &SqlType) -> Computed<Value> {
    let result = match operator {
        Arithmetic::Divide | Arithmetic::Remainder if right == 0 => return Err(bad(DIVISION_BY_ZERO)),
        Arithmetic::Add => left.checked_add(right),
        Arithmetic::Subtract => left.checked_sub(right),
        Arithmetic::Multiply => left.checked_mul(right),
        Arithmetic::Divide => left.checked_div(right),
        Arithmetic::Remainder => Some(left.wrapping_rem(right)),
    };
    let narrowed = |number| match of {
        SqlType::Integer => i32::try_from(number).ok().map(Value::Int32),
        SqlType::Date => i32::try_from(number).ok().map(Value::Date),
        _ if of.is_timestamp() => Some(Value::Timestamp(number)),
        _ => Some(Value::Int64(number)),
    };
    result.and_then(narrowed).ok_or_else(|| bad(format!("{OVERFLOW} {of}; CAST to a wider type")))
}

/// Two whole values of an inferred `BIGINT` are divided as integers. An exact quotient in other rows would not match those.
fn of_any_scale(operator: Arithmetic, left: &Value, right: &Value, of: &SqlType) -> Computed<Value> {
    let integers = left.as_i64().zip(right.as_i64()).filter(|_| operator != Arithmetic::Divide || of.is_integer());
    if let Some(Ok(whole)) = integers.map(|(left, right)| of_integers(operator, left, right, of)) {
        return Ok(whole);
    }
    let Some((left, right)) = decimal::of_value(left).zip(decimal::of_value(right)) else { return Ok(Value::Null) };
    if operator == Arithmetic::Divide && of.is_integer() && left.scale().max(right.scale()) > 0 {
        return Err(bad("a division of integers has met a fraction; CAST one side to DOUBLE or DECIMAL"));
    }
    let scale = match operator {
        Arithmetic::Add | Arithmetic::Subtract | Arithmetic::Remainder => left.scale().max(right.scale()),
        Arithmetic::Multiply => left.scale() + right.scale(),
        Arithmetic::Divide => left.scale().max(0) + right.precision().cast_signed() + QUOTIENT_DIGITS,
    };
    decimal::shortest(&of_decimals(operator, &left, &right, scale)?)
}

pub(crate) fn of_decimals(operator: Arithmetic, left: &Decimal, right: &Decimal, scale: i32) -> Computed<Decimal> {
    let ([left, right], common) = aligned(left, right)?;
    let exact = match operator {
        Arithmetic::Divide | Arithmetic::Remainder if right.sign() == Sign::NoSign => {
            return Err(bad(DIVISION_BY_ZERO));
        }
        Arithmetic::Add => Decimal::from_unscaled(left + right, common),
        Arithmetic::Subtract => Decimal::from_unscaled(left - right, common),
        Arithmetic::Multiply => Decimal::from_unscaled(left * right, 2 * common),
        Arithmetic::Remainder => Decimal::from_unscaled(left % right, common),
        Arithmetic::Divide => {
            let shifted = left * power_of_ten(scale.unsigned_abs())?;
            Decimal::from_unscaled(divide(&shifted, &right, Rounding::HalfUp), scale)
        }
    };
    decimal::rescale(&exact, scale, Rounding::HalfUp)
}

#[cfg(test)]
mod tests {
    use super::{Arithmetic, Decimal, Value, decimal, of_decimals};
    use proptest::prelude::{Strategy, any, prop_oneof, proptest};

    fn number() -> impl Strategy<Value = Decimal> {
        let digits = prop_oneof![-999..999i64, any::<i64>(), i64::MAX - 1.., ..i64::MIN + 2];
        (digits, -2..20).prop_map(|(digits, scale)| Decimal::new(digits.into(), scale))
    }

    proptest! {
        #[test]
        fn short_numbers_give_the_results_of_long_ones(left in number(), right in number(), scale in 0..40) {
            let [own, other] = [&left, &right].map(|number| Value::from(number.clone()));
            for operator in [Arithmetic::Add, Arithmetic::Subtract, Arithmetic::Multiply] {
                if let Some(short) = decimal::calculate_short(operator, &own, &other, scale) {
                    assert_eq!(Ok(short), of_decimals(operator, &left, &right, scale));
                }
            }
            let ([left, right], _) = decimal::aligned(&left, &right).unwrap();
            assert_eq!(decimal::compare(&own, &other), left.cmp(&right));
        }
    }
}
