//! A value as the binlog, a query or a column's default gives it.

use std::borrow::Cow;

pub(crate) const DAY_MICROS: i64 = 86_400_000_000;

/// A value that is not null, before the column's type gives it a meaning.
#[derive(Clone, PartialEq, Debug)]
pub(crate) enum Cell<'a> {
    /// Also a year, the bits of a BIT or SET, and the number of an ENUM's member.
    Integer(i128),
    Real(f64),
    /// Also a decimal number.
    Text(Cow<'a, str>),
    /// Also text in the column's character set, and binary JSON.
    Bytes(Cow<'a, [u8]>),
    Civil(Civil),
    /// A TIME, or a TIMESTAMP since 1970.
    Micros(i64),
}

/// A date and a time without a zone. Month and day may be zero.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Civil {
    pub(crate) year: u16,
    pub(crate) month: u8,
    pub(crate) day: u8,
    /// The time of the day.
    pub(crate) micros: i64,
}

impl Civil {
    /// Reads MySQL's packed form: year × 13 + month, then day, hour, minute and second in 5, 5, 6 and 6 bits.
    pub(crate) fn unpack(packed: u64, micros: i64) -> Civil {
        let months = packed >> 22;
        let seconds = (packed >> 12 & 31) * 3600 + (packed >> 6 & 63) * 60 + (packed & 63);
        let (year, month, day) = ((months / 13) as u16, (months % 13) as u8, (packed >> 17 & 31) as u8);
        Civil { year, month, day, micros: seconds.cast_signed() * 1_000_000 + micros }
    }

    /// Reads `2024-02-29`, which a time may follow.
    pub(crate) fn parse(text: &str) -> Option<Civil> {
        let (date, time) = text.split_once(' ').unwrap_or((text, "0:0:0"));
        let mut parts = date.split('-');
        let (year, month, day) =
            (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        Some(Civil { year, month, day, micros: parse_time(time)? })
    }

    /// Returns the days since 1970, or None for a date that does not exist, such as `0000-00-00`.
    pub(crate) fn days(self) -> Option<i32> {
        let date = jiff::civil::Date::new(self.year.try_into().ok()?, self.month.cast_signed(), self.day.cast_signed());
        Some((date.ok()?.duration_since(jiff::civil::date(1970, 1, 1)).as_secs() / 86_400) as i32)
    }

    /// Returns the microseconds since 1970, or None for a date that does not exist.
    pub(crate) fn since_epoch(self) -> Option<i64> {
        Some(i64::from(self.days()?) * DAY_MICROS + self.micros)
    }
}

/// Reads `-838:59:59.5` as microseconds.
pub(crate) fn parse_time(text: &str) -> Option<i64> {
    let (sign, text) = text.strip_prefix('-').map_or((1, text), |text| (-1, text));
    let (clock, fraction) = text.split_once('.').unwrap_or((text, ""));
    let seconds =
        clock.splitn(3, ':').try_fold(0, |sum, part| Some(sum * 60 + i64::from(part.parse::<u16>().ok()?)))?;
    Some(sign * (seconds * 1_000_000 + i64::from(format!("{fraction:0<6}").parse::<u32>().ok()?)))
}
