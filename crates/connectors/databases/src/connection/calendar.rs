//! Dates and times in SQL, and as nanoseconds since 1970. `jiff::Timestamp` ends before the popular date 9999-12-31.

use jiff::civil::{Date, DateTime, datetime};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Timestamp};
use ottla_connector::{Done, Fault};

/// Units of time in nanoseconds.
pub(crate) const NANOSECOND: i128 = 1;
pub(crate) const MICROSECOND: i128 = 1000;
pub(crate) const MILLISECOND: i128 = 1_000_000;
pub(crate) const SECOND: i128 = 1_000_000_000;
pub(crate) const DAY: i128 = 86_400 * SECOND;
/// The numbers that pgjdbc and Debezium have for the timestamps `infinity` and `-infinity`, in any unit.
pub(crate) const INFINITY: [i64; 2] = [9_223_372_036_825_200_000, -9_223_372_036_832_400_000];

const EPOCH: DateTime = datetime(1970, 1, 1, 0, 0, 0, 0);

/// Returns the time zone that a setting names, such as `Europe/Berlin` or `+05:30`.
pub(crate) fn time_zone(setting: &str, name: &str) -> Done<TimeZone> {
    let fixed = || {
        let offset = name.trim_start_matches("GMT").trim_start_matches("UTC");
        if offset.is_empty() || offset == "Z" {
            return Some(TimeZone::UTC);
        }
        let (sign, offset) =
            offset.strip_prefix('-').map(|rest| (-1, rest)).or(offset.strip_prefix('+').map(|rest| (1, rest)))?;
        let (hours, minutes) = offset.split_once(':').unwrap_or((offset, "0"));
        let seconds = i32::from(hours.parse::<u8>().ok()?) * 3600 + i32::from(minutes.parse::<u8>().ok()?) * 60;
        Offset::from_seconds(sign * seconds).ok().map(TimeZone::fixed)
    };
    let unknown =
        || Fault::Stuck(format!("{setting}={name} is no time zone. Use a name such as Europe/Berlin, or +05:30"));
    fixed().or_else(|| ottla_java::zone::named(name)).ok_or_else(unknown)
}

/// Returns what the clocks of a zone show at an instant, or None outside of the years -9999 to 9999.
pub(crate) fn local(zone: &TimeZone, instant: i128) -> Option<DateTime> {
    let seconds = i64::try_from(instant.div_euclid(SECOND)).ok()?;
    let nearest = Timestamp::from_second(seconds).unwrap_or(if seconds < 0 { Timestamp::MIN } else { Timestamp::MAX });
    let wall =
        EPOCH.checked_add(SignedDuration::from_secs(seconds.checked_add(zone.to_offset(nearest).seconds().into())?));
    wall.ok()?.checked_add(SignedDuration::from_nanos(instant.rem_euclid(SECOND) as i64)).ok()
}

/// Returns the instant at which the clocks of a zone show a time. Of two it returns the later one, as JDBC does.
pub(crate) fn instant(zone: &TimeZone, wall: DateTime) -> i128 {
    let (AmbiguousOffset::Unambiguous { offset }
    | AmbiguousOffset::Gap { before: offset, .. }
    | AmbiguousOffset::Fold { after: offset, .. }) = zone.to_ambiguous_timestamp(wall).offset();
    wall.duration_since(EPOCH).as_nanos() - i128::from(offset.seconds()) * SECOND
}

/// Returns a date followed by `time`. The year before 1 is 1 BC.
pub(crate) fn date_text(date: Date, time: &str) -> String {
    let (year, era) = if date.year() > 0 { (date.year(), "") } else { (1 - date.year(), " BC") };
    format!("{year:04}-{:02}-{:02}{time}{era}", date.month(), date.day())
}

pub(crate) fn datetime_text(at: DateTime) -> String {
    date_text(at.date(), &format!(" {}", at.time()))
}

/// Reads a date or a timestamp as a session in UTC shows it.
pub(crate) fn parse(text: &str) -> Option<DateTime> {
    let Some(early) = text.strip_suffix(" BC") else { return text.trim_end_matches("+00").parse().ok() };
    let (year, rest) = early.trim_end_matches("+00").split_once('-')?;
    let in_leap_year: DateTime = format!("2000-{rest}").parse().ok()?;
    in_leap_year.with().year(1_i16.checked_sub(year.parse().ok()?)?).build().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_and_last_times_survive_the_way_through_numbers() {
        let zone = time_zone("zone", "GMT-05:30").unwrap();
        for text in ["9999-12-31 23:59:59.999999", "0001-02-29 00:00:00 BC", "1969-12-31 18:29:59.5"] {
            assert_eq!(datetime_text(local(&zone, instant(&zone, parse(text).unwrap())).unwrap()), text);
        }
        assert_eq!(instant(&zone, parse("1970-01-01").unwrap()), 19_800 * SECOND);
    }
}
