//! Sums of doubles without rounding, so that a retracted 1e18 leaves its small neighbours as they were.

use num_bigint::{BigInt, Sign};
use ottla_connector::Value;

/// The bits behind the point of a double's mantissa, and the exponent of its smallest step.
const FRACTION_BITS: u32 = 52;
const EXPONENT_MIN: i64 = -1074;

/// An integer times a power of two.
#[derive(Clone, Default)]
pub(super) struct ExactSum {
    mantissa: BigInt,
    exponent: i64,
}

impl ExactSum {
    /// The number must be finite.
    pub(super) fn of(number: f64) -> ExactSum {
        let bits = number.abs().to_bits();
        let biased = (bits >> FRACTION_BITS).cast_signed();
        let mantissa = bits & ((1 << FRACTION_BITS) - 1) | u64::from(biased > 0) << FRACTION_BITS;
        let Some(odd) = mantissa.checked_shr(mantissa.trailing_zeros()) else { return ExactSum::default() };
        let exponent = EXPONENT_MIN + (biased - 1).max(0) + i64::from(mantissa.trailing_zeros());
        ExactSum { mantissa: BigInt::from(odd.cast_signed() * number.signum() as i64), exponent }
    }

    pub(super) fn times(&self, other: &ExactSum) -> ExactSum {
        ExactSum { mantissa: &self.mantissa * &other.mantissa, exponent: self.exponent + other.exponent }
    }

    pub(super) fn add(&mut self, other: &ExactSum, weight: i64) {
        if other.exponent < self.exponent {
            self.mantissa <<= self.exponent - other.exponent;
            self.exponent = other.exponent;
        }
        self.mantissa += (&other.mantissa * weight) << (other.exponent - self.exponent);
    }

    /// Returns the nearest double.
    pub(super) fn rounded(&self) -> f64 {
        let magnitude = self.mantissa.magnitude();
        let dropped = magnitude.bits().saturating_sub(u64::BITS.into());
        // The lowest bit stands for all that are dropped, so that the conversion rounds once.
        let is_inexact = magnitude.trailing_zeros().is_some_and(|zeros| zeros < dropped);
        let top = u64::try_from(magnitude >> dropped).unwrap_or(u64::MAX) | u64::from(is_inexact);
        let exponent = (self.exponent + dropped.cast_signed()).clamp(-2000, 2000) as i32;
        let number = top as f64 * 2f64.powi(exponent / 2) * 2f64.powi(exponent - exponent / 2);
        if self.mantissa.sign() == Sign::Minus { -number } else { number }
    }

    /// Returns its form in the state, which is the same for equal numbers.
    pub(super) fn stored(&self) -> Value {
        let Some(zeros) = self.mantissa.trailing_zeros() else { return Value::Null };
        let mantissa = Value::Bytes((&self.mantissa >> zeros).to_signed_bytes_be());
        Value::Struct(vec![mantissa, Value::Int64(self.exponent + zeros.cast_signed())])
    }

    pub(super) fn of_stored(value: &Value) -> Option<ExactSum> {
        match value {
            Value::Null => Some(ExactSum::default()),
            Value::Struct(parts) if let [Value::Bytes(mantissa), Value::Int64(exponent @ -5000..5000)] = &parts[..] => {
                Some(ExactSum { mantissa: BigInt::from_signed_bytes_be(mantissa), exponent: *exponent })
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::ExactSum;
    use proptest::num::f64::{NEGATIVE, NORMAL, POSITIVE, SUBNORMAL, ZERO};
    use proptest::proptest;

    proptest! {
        #[test]
        fn sum_is_rounded_once_whatever_has_come_and_left(
            [left, right, passing] in [POSITIVE | NEGATIVE | NORMAL | SUBNORMAL | ZERO; 3], scale in -60..60
        ) {
            let near = left * 2f64.powi(scale);
            for right in [right, near].into_iter().filter(|it| it.is_finite()) {
                let mut sum = ExactSum::of(left);
                sum.add(&ExactSum::of(passing), 3);
                sum.add(&ExactSum::of(right), 1);
                sum.add(&ExactSum::of(passing), -3);

                assert_eq!(ExactSum::of_stored(&sum.stored()).unwrap().rounded(), left + right);
            }
        }
    }
}
