//! Gives a value another type, if that type has the same value.

use super::leaf::Cell;
use crate::format::fields::Primitive;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::civil::{Date, DateTime, datetime};
use jiff::{SignedDuration, Timestamp};
use ottla_connector::data::Decimal;

/// A double holds every integer up to this one.
const EXACT_MAX: u64 = 1 << 53;
const EPOCH: DateTime = datetime(1970, 1, 1, 0, 0, 0, 0);
const MICROS_PER_DAY: i64 = 86_400_000_000;
/// The calendar repeats after these.
const DAYS_OF_400_YEARS: i64 = 146_097;

/// A cell that owns its bytes.
#[derive(PartialEq, Debug)]
pub(crate) enum Scalar {
    Whole(i64),
    Real(f64),
    Bytes(Vec<u8>),
}

impl Scalar {
    pub(crate) fn cell(&self) -> Cell<'_> {
        match self {
            Scalar::Whole(whole) => Cell::Whole(*whole),
            Scalar::Real(real) => Cell::Real(*real),
            Scalar::Bytes(bytes) => Cell::Bytes(bytes),
        }
    }
}

/// An integer as a time counts milliseconds. Only a text or a decimal that becomes a double is rounded.
pub(crate) fn convert(cell: Cell<'_>, from: Primitive, to: Primitive) -> Option<Scalar> {
    use Primitive::{Double, Int, Long, TimestampTz};
    match (cell, from, to) {
        (Cell::Whole(whole), Int | Long, Double) => {
            (whole.unsigned_abs() <= EXACT_MAX).then_some(Scalar::Real(whole as f64))
        }
        (Cell::Whole(millis), Int | Long, TimestampTz) => millis.checked_mul(1000).map(Scalar::Whole),
        (Cell::Whole(micros), Primitive::Timestamp | TimestampTz, TimestampTz) => Some(Scalar::Whole(micros)),
        (Cell::Real(real), _, Double) => Some(Scalar::Real(real)),
        _ => parse(print(cell, from)?, to),
    }
}

fn print(cell: Cell<'_>, primitive: Primitive) -> Option<String> {
    let civil = |micros| EPOCH.checked_add(SignedDuration::from_micros(micros)).ok();
    Some(match (cell, primitive) {
        (Cell::Whole(flag), Primitive::Boolean) => (flag != 0).to_string(),
        (Cell::Whole(days), Primitive::Date) => civil(days.checked_mul(MICROS_PER_DAY)?)?.date().to_string(),
        (Cell::Whole(micros), Primitive::Timestamp) => civil(micros)?.to_string(),
        (Cell::Whole(micros), Primitive::TimestampTz) => format!("{}Z", civil(micros)?),
        (Cell::Whole(whole), _) => whole.to_string(),
        (Cell::Real(real), Primitive::Float) => (real as f32).to_string(),
        (Cell::Real(real), _) => real.to_string(),
        (Cell::Bytes(bytes), Primitive::String) => String::from_utf8(bytes.to_vec()).ok()?,
        (Cell::Bytes(bytes), Primitive::Decimal { scale, .. }) => {
            Decimal::from_bytes(bytes, scale.into()).ok()?.to_string()
        }
        (Cell::Bytes(bytes), Primitive::Uuid) => {
            let hex = format!("{:032x}", u128::from_be_bytes(bytes.try_into().ok()?));
            [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &hex[part]).join("-")
        }
        (Cell::Bytes(bytes), _) => STANDARD.encode(bytes),
    })
}

fn parse(text: String, primitive: Primitive) -> Option<Scalar> {
    Some(match primitive {
        Primitive::Boolean => Scalar::Whole(text.parse::<bool>().ok()?.into()),
        Primitive::Long => Scalar::Whole(unscaled(&text.parse().ok()?, 0)?.try_into().ok()?),
        Primitive::Double => Scalar::Real(text.parse().ok().filter(|real: &f64| real.is_finite())?),
        Primitive::Decimal { precision, scale } => {
            let number = unscaled(&text.parse().ok()?, scale.into())?;
            (number.unsigned_abs() < 10u128.pow(precision.into()))
                .then(|| Scalar::Bytes(number.to_be_bytes().into()))?
        }
        // The parser would also drop a time of day.
        Primitive::Date if text.len() <= "2000-01-01".len() => {
            Scalar::Whole(text.parse::<Date>().ok()?.duration_since(EPOCH.date()).as_hours() / 24)
        }
        Primitive::TimestampTz => Scalar::Whole(instant(&text)?),
        Primitive::String => Scalar::Bytes(text.into_bytes()),
        Primitive::Date
        | Primitive::Int
        | Primitive::Float
        | Primitive::Timestamp
        | Primitive::Uuid
        | Primitive::Binary => return None,
    })
}

/// Returns the digits of a number at a scale, if none is lost.
pub(super) fn unscaled(number: &Decimal, scale: i32) -> Option<i128> {
    let bytes = if number.scale() == scale { number.to_bytes() } else { number.with_scale(scale)?.to_bytes() };
    let mut wide = [if *bytes.first()? >= 0x80 { 0xff } else { 0 }; 16];
    wide.get_mut(16usize.checked_sub(bytes.len())?..)?.copy_from_slice(&bytes);
    Some(i128::from_be_bytes(wide))
}

/// Returns the microseconds of an ISO time with an offset. PostgreSQL's infinities become the ends of the range.
pub(super) fn instant(text: &str) -> Option<i64> {
    let micros = |text: &str| i64::try_from(text.parse::<Timestamp>().ok()?.as_nanosecond().div_euclid(1000)).ok();
    // The range of `jiff` ends before the last day of the year 9999.
    let shifted = || {
        let (year, rest) = text.split_at(1 + text.get(1..)?.find('-')?);
        let year = i64::from(year.parse::<i32>().ok()?);
        let shift = year.div_euclid(400).checked_mul(DAYS_OF_400_YEARS * MICROS_PER_DAY)?;
        micros(&format!("{:04}{rest}", year.rem_euclid(400)))?.checked_add(shift)
    };
    match text {
        "infinity" => Some(i64::MAX),
        "-infinity" => Some(-i64::MAX),
        _ => micros(text).or_else(shifted),
    }
}
