//! A number of any size, with the digits that it was written with.

use std::cmp::Ordering;
use std::fmt;

/// The most digits that [`Number::unscaled`] produces. An exponent can announce any number of zeros.
const DIGITS_MAX: i64 = 1000;

/// A number of JSON.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Number {
    Integer(i64),
    /// Any other number, in JSON's grammar.
    Spelled(Box<str>),
}

/// The value 0.`digits` × 10^`exponent`. The digits neither begin nor end with 0, so zero has none.
struct Normal {
    sign: i8,
    exponent: i64,
    digits: String,
}

impl Number {
    /// Takes a text that is a number in JSON's grammar.
    pub(crate) fn spelled(text: &str) -> Number {
        text.parse().ok().filter(|_| text != "-0").map_or_else(|| Number::Spelled(text.into()), Number::Integer)
    }

    /// Returns the number `unscaled` × 10^-`scale`, with `scale` digits behind the point.
    pub(crate) fn decimal(unscaled: &str, scale: usize) -> Number {
        let (sign, digits) = unscaled.split_at(usize::from(unscaled.starts_with('-')));
        let digits = format!("{digits:0>width$}", width = scale + 1);
        let (whole, fraction) = digits.split_at(digits.len() - scale);
        Number::spelled(&format!("{sign}{whole}{}{fraction}", if scale > 0 { "." } else { "" }))
    }

    /// Returns the digits of this number × 10^`scale`, or None if that is no integer.
    pub(crate) fn unscaled(&self, scale: usize) -> Option<String> {
        let Normal { sign, exponent, digits } = self.normal();
        if sign == 0 {
            return Some("0".to_owned());
        }
        let width = exponent.checked_add(scale.try_into().ok()?).filter(|width| *width <= DIGITS_MAX)?;
        let width = usize::try_from(width).ok().filter(|width| *width >= digits.len())?;
        Some(format!("{}{digits:0<width$}", if sign < 0 { "-" } else { "" }))
    }

    /// Returns the number if it is an integer of this type, however it is spelled: `2`, `2.0` or `2e0`.
    pub(crate) fn whole<T: TryFrom<i128>>(&self) -> Option<T> {
        match self {
            Number::Integer(number) => i128::from(*number).try_into().ok(),
            Number::Spelled(_) => self.unscaled(0)?.parse::<i128>().ok()?.try_into().ok(),
        }
    }

    /// Returns the nearest float, which is infinite for a very large number.
    pub(crate) fn nearest(&self) -> f64 {
        match self {
            Number::Integer(number) => *number as f64,
            Number::Spelled(text) => text.parse().unwrap_or(f64::NAN),
        }
    }

    /// Returns the bytes that a comparison has to read.
    pub(crate) fn size(&self) -> usize {
        match self {
            Number::Integer(_) => 0,
            Number::Spelled(text) => text.len(),
        }
    }

    /// Compares the exact values.
    pub(crate) fn compare(&self, other: &Number) -> Ordering {
        if let (Number::Integer(left), Number::Integer(right)) = (self, other) {
            return left.cmp(right);
        }
        // Rounding keeps the order, so only numbers with the same nearest float need their digits.
        self.nearest().partial_cmp(&other.nearest()).filter(|order| order.is_ne()).unwrap_or_else(|| {
            let left = self.normal();
            let right = other.normal();
            let size = (left.exponent, &left.digits).cmp(&(right.exponent, &right.digits));
            left.sign.cmp(&right.sign).then(if left.sign < 0 { size.reverse() } else { size })
        })
    }

    fn normal(&self) -> Normal {
        let text = self.to_string();
        let (mantissa, power) = text.trim_start_matches('-').split_once(['e', 'E']).unwrap_or((&text, "0"));
        let mantissa = mantissa.trim_start_matches('-');
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole, fraction].concat();
        let significant = all.trim_start_matches('0');
        if significant.is_empty() {
            return Normal { sign: 0, exponent: 0, digits: String::new() };
        }
        let power: i64 = power.parse().unwrap_or(if power.starts_with('-') { i64::MIN } else { i64::MAX });
        Normal {
            sign: if text.starts_with('-') { -1 } else { 1 },
            exponent: power.saturating_add(significant.len() as i64 - fraction.len() as i64),
            digits: significant.trim_end_matches('0').to_owned(),
        }
    }
}

impl fmt::Display for Number {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Number::Integer(number) => number.fmt(out),
            Number::Spelled(text) => out.write_str(text),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Number;

    #[test]
    fn numbers_are_ordered_by_all_their_digits() {
        let ascending = "-1e401 -1e400 -9007199254740993 -9007199254740992.5 -1e-400 0 1e-400 0.1 0.10000000000000000001 \
            9007199254740992.0 9007199254740993 12345678901234567890123 12345678901234567890124 1e400 1.1e400";
        let numbers: Vec<Number> = ascending.split(' ').map(Number::spelled).collect();
        for (at, left) in numbers.iter().enumerate() {
            for (other, right) in numbers.iter().enumerate() {
                assert_eq!(left.compare(right), at.cmp(&other), "{left} {right}");
            }
        }
        for (left, right) in [("1.10", "1.1"), ("-0", "0.0"), ("1200", "1.2E+3"), ("0.05", "5e-2")] {
            assert!(Number::spelled(left).compare(&Number::spelled(right)).is_eq(), "{left}");
        }
    }

    #[test]
    fn scaling_never_rounds() {
        let unscaled =
            ["1.10", "-0.05", "1.234", "3e2", "1e999999999", "0.000"].map(|it| Number::spelled(it).unscaled(2));
        assert_eq!(
            unscaled.each_ref().map(Option::as_deref),
            [Some("110"), Some("-5"), None, Some("30000"), None, Some("0")]
        );
        assert_eq!(["-5", "110"].map(|unscaled| Number::decimal(unscaled, 2).to_string()), ["-0.05", "1.10"]);
    }
}
