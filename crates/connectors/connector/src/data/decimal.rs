//! Exact numbers, with the bytes and the text of Java's `BigDecimal`.

use super::{BadRecord, Logical};
use num_bigint::{BigInt, Sign};
use std::fmt;
use std::str::FromStr;

/// The most digits or bytes of a number, because conversions take quadratic time. PostgreSQL's longest number fits.
const LENGTH_MAX: usize = 150_000;

/// The number `unscaled / 10^scale`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Decimal {
    unscaled: BigInt,
    scale: i32,
}

impl Decimal {
    /// Returns `unscaled / 10^scale`.
    #[must_use]
    pub fn new(unscaled: i128, scale: i32) -> Decimal {
        Decimal { unscaled: unscaled.into(), scale }
    }

    /// Reads the unscaled number in big-endian two's complement.
    ///
    /// # Errors
    /// There are no bytes, or too many.
    pub fn from_bytes(bytes: &[u8], scale: i32) -> Result<Decimal, BadRecord> {
        if !(1..=LENGTH_MAX).contains(&bytes.len()) {
            return Err(BadRecord(format!("a Decimal has 1 to {LENGTH_MAX} bytes, not {}", bytes.len())));
        }
        Ok(Decimal { unscaled: BigInt::from_signed_bytes_be(bytes), scale })
    }

    /// Returns the unscaled number in big-endian two's complement.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        self.unscaled.to_signed_bytes_be()
    }

    /// Returns the bytes for a reader that takes the scale from its schema.
    pub(crate) fn bytes_as(&self, logical: Option<Logical>) -> Result<Vec<u8>, BadRecord> {
        let Some(Logical::Decimal(scale)) = logical else {
            return Err(BadRecord("a Decimal needs a schema with a scale".into()));
        };
        let too_fine =
            || BadRecord(format!("a Decimal of scale {} does not fit the schema's scale {scale}", self.scale));
        Ok(self.with_scale(scale).ok_or_else(too_fine)?.to_bytes())
    }

    /// Returns `unscaled / 10^scale` for a number of any size.
    #[doc(hidden)]
    pub fn from_unscaled(unscaled: BigInt, scale: i32) -> Decimal {
        Decimal { unscaled, scale }
    }

    /// Returns the digits without the point.
    #[doc(hidden)]
    pub fn unscaled(&self) -> &BigInt {
        &self.unscaled
    }

    /// Returns the number of digits.
    #[doc(hidden)]
    pub fn precision(&self) -> u32 {
        match u64::try_from(self.unscaled.magnitude()) {
            Ok(short) => short.checked_ilog10().unwrap_or(0) + 1,
            Err(_) => self.unscaled.magnitude().to_string().len() as u32,
        }
    }

    /// Returns the number of digits behind the point.
    #[must_use]
    pub fn scale(&self) -> i32 {
        self.scale
    }

    /// Returns the same number with another scale, or None if that would lose digits.
    #[must_use]
    pub fn with_scale(&self, scale: i32) -> Option<Decimal> {
        self.truncated(scale).filter(|other| scale >= self.scale || other.truncated(self.scale).as_ref() == Some(self))
    }

    fn truncated(&self, scale: i32) -> Option<Decimal> {
        let shift = Some(scale.abs_diff(self.scale)).filter(|shift| *shift as usize <= LENGTH_MAX)?;
        let factor = BigInt::from(10).pow(shift);
        let unscaled = if scale > self.scale { &self.unscaled * factor } else { &self.unscaled / factor };
        Some(Decimal { unscaled, scale })
    }

    /// Returns the low 64 bits of the whole part, as Java's `longValue` does.
    #[doc(hidden)]
    pub fn wrapped(&self) -> i64 {
        let low = self.truncated(0).and_then(|whole| u64::try_from(whole.unscaled & BigInt::from(u64::MAX)).ok());
        low.unwrap_or(0).cast_signed()
    }
}

impl FromStr for Decimal {
    type Err = BadRecord;

    fn from_str(text: &str) -> Result<Decimal, BadRecord> {
        let (number, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
        let mut digits = whole.strip_prefix(['+', '-']).unwrap_or(whole).bytes().chain(fraction.bytes());
        let is_plain = text.len() <= LENGTH_MAX && digits.all(|digit| digit.is_ascii_digit());
        let parse = || {
            let scale = i32::try_from(fraction.len()).ok()?.checked_sub(exponent.parse().ok()?)?;
            Some(Decimal { unscaled: format!("{whole}{fraction}").parse().ok()?, scale })
        };
        is_plain.then(parse).flatten().ok_or_else(|| BadRecord("the text is no decimal number".into()))
    }
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = if self.unscaled.sign() == Sign::Minus { "-" } else { "" };
        let magnitude = self.unscaled.magnitude();
        let digits = u64::try_from(magnitude).map_or_else(|_| magnitude.to_string(), |short| short.to_string());
        let exponent = digits.len() as i64 - 1 - i64::from(self.scale);
        match usize::try_from(self.scale) {
            Ok(0) => write!(f, "{sign}{digits}"),
            Ok(scale) if exponent >= -6 => {
                let padded = "0".repeat((scale + 1).saturating_sub(digits.len())) + &digits;
                let (whole, fraction) = padded.split_at(padded.len() - scale);
                write!(f, "{sign}{whole}.{fraction}")
            }
            _ if digits.len() == 1 => write!(f, "{sign}{digits}E{exponent:+}"),
            _ => write!(f, "{sign}{}.{}E{exponent:+}", &digits[..1], &digits[1..]),
        }
    }
}
