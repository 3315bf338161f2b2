//! Instants as nanoseconds since 1970, for all dates of SQL.
//!
//! `jiff::Timestamp` ends on 9999-12-30, a day before the date that databases use for "no end". The dates and the offsets of
//! `jiff` have the whole range, so these functions compute with those.

use jiff::civil::{DateTime, datetime};
use jiff::fmt::temporal::Pieces;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};

const EPOCH: DateTime = datetime(1970, 1, 1, 0, 0, 0, 0);
const NANOS_PER_MS: i128 = 1_000_000;

/// Returns the date and the time of an instant at an offset, or None beyond the years -9999 to 9999.
#[must_use]
pub fn clocks_at(nanos: i128, offset: Offset) -> Option<DateTime> {
    let local = nanos.checked_add(offset.duration_since(Offset::UTC).as_nanos())?;
    EPOCH.checked_add(SignedDuration::try_from_nanos_i128(local)?).ok()
}

/// Returns the instant of a date and a time at an offset.
#[must_use]
pub fn nanos_at(clocks: DateTime, offset: Offset) -> i128 {
    (clocks.duration_since(EPOCH) - offset.duration_since(Offset::UTC)).as_nanos()
}

/// Returns the timestamp by which a zone's rules for an instant are found. No zone changes its offset on the last day of a year.
#[must_use]
pub fn nearest_timestamp(nanos: i128) -> Timestamp {
    let within = nanos.clamp(Timestamp::MIN.as_nanosecond(), Timestamp::MAX.as_nanosecond());
    Timestamp::from_nanosecond(within).unwrap_or_default()
}

/// Returns the offsets of a zone before and after a time on its clocks. They differ if the clocks skip it or show it twice.
#[must_use]
pub fn offsets_around(clocks: DateTime, zone: &TimeZone) -> [Offset; 2] {
    match zone.to_ambiguous_timestamp(clocks).offset() {
        AmbiguousOffset::Unambiguous { offset } => [offset; 2],
        AmbiguousOffset::Gap { before, after } | AmbiguousOffset::Fold { before, after } => [before, after],
    }
}

/// Reads a date and a time of ISO 8601 with an offset.
#[must_use]
pub fn parse_instant(text: &str) -> Option<i128> {
    let pieces = Pieces::parse(text).ok()?;
    Some(nanos_at(pieces.date().to_datetime(pieces.time()?), pieces.to_numeric_offset()?))
}

/// Reads such a text as ms since 1970. A date or a time without an offset is in UTC.
#[must_use]
pub fn parse_ms(text: &str) -> Option<i64> {
    whole_ms(parse_instant(text).or_else(|| Some(nanos_at(text.parse().ok()?, Offset::UTC)))?)
}

/// Returns the ms since 1970 of an instant.
#[must_use]
pub fn whole_ms(nanos: i128) -> Option<i64> {
    nanos.div_euclid(NANOS_PER_MS).try_into().ok()
}

/// Returns the date and the time in UTC of ms since 1970.
#[must_use]
pub fn utc_of_ms(ms: i64) -> Option<DateTime> {
    clocks_at(i128::from(ms) * NANOS_PER_MS, Offset::UTC)
}

#[cfg(test)]
mod tests {
    use super::{Offset, Timestamp, clocks_at, parse_instant, parse_ms, utc_of_ms};
    use proptest::prelude::*;

    #[test]
    fn first_and_last_instant_of_sql_are_read_and_written() {
        assert_eq!(parse_ms("9999-12-31T23:59:59.999Z"), Some(253_402_300_799_999));
        assert_eq!(parse_ms("9999-12-31T23:00:00-02:00"), Some(253_402_304_400_000));
        assert_eq!(parse_ms("0001-01-01"), Some(-62_135_596_800_000));
        assert_eq!(utc_of_ms(253_402_300_799_999).unwrap().to_string(), "9999-12-31T23:59:59.999");
        assert_eq!((utc_of_ms(253_402_300_800_000), parse_instant("9999-12-31T00:00")), (None, None));
    }

    proptest! {
        #[test]
        fn instants_agree_with_those_of_jiff(ms in -62_135_596_800_000..253_402_000_000_000_i64, hours in -23..24_i8) {
            let (at, offset) = (Timestamp::from_millisecond(ms).unwrap(), Offset::constant(hours));
            prop_assert_eq!(clocks_at(at.as_nanosecond(), offset), Some(offset.to_datetime(at)));
            prop_assert_eq!(parse_instant(&at.display_with_offset(offset).to_string()), Some(at.as_nanosecond()));
        }
    }
}
