//! Exact numbers: their scale, their rounding and their digits.

use super::{Computed, bad};
use crate::syntax::tree::Arithmetic;
use num_bigint::{BigInt, Sign};
use ottla_connector::Value;
use ottla_connector::data::Decimal;
use std::cmp::Ordering;

/// The most places by which a point moves. A record could otherwise ask for a number with billions of digits.
const SHIFT_MAX: u32 = 5000;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rounding {
    /// To the nearest number, and a half away from zero.
    HalfUp,
    /// To the nearest number, and a half toward the larger one, as Java's `Math.round` does.
    HalfCeiling,
    TowardZero,
    Floor,
    Ceiling,
}

/// Returns an integer, a decimal, or the shortest digits of a finite double.
pub(crate) fn of_value(value: &Value) -> Option<Decimal> {
    match value {
        Value::Decimal(number) => Some((**number).clone()),
        Value::Float64(number) => number.to_string().parse().ok(),
        other => other.as_i64().map(|number| Decimal::new(number.into(), 0)),
    }
}

/// Returns the digits and the scale of an integer or a decimal, if 64 bits hold them. Most numbers need no `BigInt`.
fn short(value: &Value) -> Option<(i64, i32)> {
    match value {
        Value::Decimal(number) => Some((number.unscaled().try_into().ok()?, number.scale())),
        other => Some((other.as_i64()?, 0)),
    }
}

/// Returns digits with so many further zeros, if 128 bits hold them.
fn shifted(digits: i128, zeros: i32) -> Option<i128> {
    digits.checked_mul(10i64.checked_pow(zeros.try_into().ok()?)?.into())
}

/// Like [`aligned`] for two [`short`] numbers.
fn aligned_short(left: &Value, right: &Value) -> Option<([i128; 2], i32)> {
    let [(left, left_scale), (right, right_scale)] = [short(left)?, short(right)?];
    let scale = left_scale.max(right_scale);
    let digits = |digits: i64, own: i32| shifted(digits.into(), scale.checked_sub(own)?);
    Some(([digits(left, left_scale)?, digits(right, right_scale)?], scale))
}

/// Returns a sum, a difference or a product with a scale. Returns None unless the numbers are short, and nothing is rounded.
pub(super) fn calculate_short(operator: Arithmetic, left: &Value, right: &Value, scale: i32) -> Option<Decimal> {
    let (digits, own_scale) = match operator {
        Arithmetic::Add => aligned_short(left, right).map(|([left, right], scale)| (left + right, scale))?,
        Arithmetic::Subtract => aligned_short(left, right).map(|([left, right], scale)| (left - right, scale))?,
        Arithmetic::Multiply => {
            let [(left, left_scale), (right, right_scale)] = [short(left)?, short(right)?];
            (i128::from(left) * i128::from(right), left_scale.checked_add(right_scale)?)
        }
        Arithmetic::Divide | Arithmetic::Remainder => return None,
    };
    Some(Decimal::new(shifted(digits, scale.checked_sub(own_scale)?)?, scale))
}

/// Orders two exact numbers.
pub(super) fn compare(left: &Value, right: &Value) -> Ordering {
    if let Some(([left, right], _)) = aligned_short(left, right) {
        return left.cmp(&right);
    }
    let digits = of_value(left).zip(of_value(right)).and_then(|(left, right)| aligned(&left, &right).ok());
    digits.map_or(Ordering::Equal, |([left, right], _)| left.cmp(&right))
}

pub(crate) fn power_of_ten(exponent: u32) -> Computed<BigInt> {
    if exponent > SHIFT_MAX {
        return Err(bad(format!("the number has more than {SHIFT_MAX} digits")));
    }
    Ok(10u64.checked_pow(exponent).map_or_else(|| BigInt::from(10).pow(exponent), BigInt::from))
}

/// Divides by a number that is not zero.
pub(crate) fn divide(dividend: &BigInt, divisor: &BigInt, rounding: Rounding) -> BigInt {
    let rest = dividend % divisor;
    let is_negative = dividend.sign() * divisor.sign() == Sign::Minus;
    let to_half = (rest.magnitude() * 2u32).cmp(divisor.magnitude());
    let goes_outward = match rounding {
        Rounding::HalfUp => to_half.is_ge(),
        Rounding::HalfCeiling => to_half.is_gt() || to_half.is_eq() && !is_negative,
        Rounding::TowardZero => false,
        Rounding::Floor => is_negative,
        Rounding::Ceiling => !is_negative,
    };
    let step = i32::from(goes_outward && rest.sign() != Sign::NoSign);
    dividend / divisor + if is_negative { -step } else { step }
}

/// Returns the number with so many digits behind its point. A negative scale rounds to tens, hundreds and so on.
pub(crate) fn rescale(number: &Decimal, scale: i32, rounding: Rounding) -> Computed<Decimal> {
    if scale == number.scale() {
        return Ok(number.clone());
    }
    let factor = power_of_ten(scale.abs_diff(number.scale()))?;
    let unscaled =
        if scale > number.scale() { number.unscaled() * factor } else { divide(number.unscaled(), &factor, rounding) };
    Ok(Decimal::from_unscaled(unscaled, scale))
}

/// Returns the digits of both numbers at the finer of their scales, and that scale.
pub(crate) fn aligned(left: &Decimal, right: &Decimal) -> Computed<([BigInt; 2], i32)> {
    let scale = left.scale().max(right.scale());
    let digits = |number| Ok::<_, super::BadRecord>(rescale(number, scale, Rounding::HalfUp)?.unscaled().clone());
    Ok(([digits(left)?, digits(right)?], scale))
}

/// Rounds a number to a scale, and checks its digits before the point.
pub(crate) fn fit(number: &Decimal, precision: u32, scale: u32) -> Computed<Value> {
    let rounded = rescale(number, scale.cast_signed(), Rounding::HalfUp)?;
    if rounded.precision() > precision {
        return Err(bad(format!("the number is too large for DECIMAL({precision}, {scale})")));
    }
    Ok(rounded.into())
}

/// Like [`fit`] for a number from a record, which must not lose a digit.
pub(crate) fn fit_exactly(number: &Decimal, precision: u32, scale: u32) -> Computed<Value> {
    if number.scale() <= scale.cast_signed() {
        return fit(number, precision, scale);
    }
    let cut = rescale(number, scale.cast_signed(), Rounding::TowardZero)?;
    if rescale(&cut, number.scale(), Rounding::TowardZero)? != *number {
        return Err(bad(format!("the number has more digits behind its point than DECIMAL({precision}, {scale})")));
    }
    fit(&cut, precision, scale)
}

/// Returns the one value that a number has in a type without a scale.
pub(crate) fn shortest(number: &Decimal) -> Computed<Value> {
    let digits = number.unscaled().to_string();
    let zeros = i32::try_from(digits.len() - digits.trim_end_matches('0').len()).unwrap_or(i32::MAX);
    let scale = if digits == "0" { 0 } else { number.scale().saturating_sub(zeros).max(0) };
    if scale.cast_unsigned() > SHIFT_MAX {
        return Err(bad(format!("the number has more than {SHIFT_MAX} digits")));
    }
    let short = rescale(number, scale, Rounding::TowardZero)?;
    Ok(i64::try_from(short.unscaled()).ok().filter(|_| scale == 0).map_or_else(|| short.into(), Value::Int64))
}

/// Returns the digits of a number without an exponent.
pub(crate) fn plain_text(number: &Decimal) -> String {
    let Ok(scale @ 1..) = usize::try_from(number.scale()) else { return number.to_string() };
    let digits = format!("{:0>width$}", number.unscaled().magnitude().to_string(), width = scale + 1);
    let (whole, fraction) = digits.split_at(digits.len() - scale);
    format!("{}{whole}.{fraction}", if number.unscaled().sign() == Sign::Minus { "-" } else { "" })
}
