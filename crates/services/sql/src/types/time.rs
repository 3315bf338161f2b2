//! Dates, times and timestamps in the texts of ISO 8601. A text without a zone is in UTC.
//!
//! The value of a timestamp, a time of day or an interval counts ms. One with a fraction of a ms is a decimal with three places, so each time
//! has one value, and a time without such a fraction has the value that topics and stores hold.

use super::decimal::{self, Rounding};
use super::{COARSE_MS_MAX, SqlType, TimeRules};
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::{Offset, TimeZone};
use ottla_connector::Value;
use ottla_connector::data::Decimal;
use ottla_connector::data::date::instant;
use ottla_schema::value::calendar;

pub(crate) const DAY_MS: i64 = 86_400_000;
pub(crate) const MICROS_PER_MS: i128 = 1000;
const NANOS_PER_MICRO: i128 = 1000;
const EPOCH: DateTime = jiff::civil::datetime(1970, 1, 1, 0, 0, 0, 0);
/// The calendar repeats every 400 years.
const CYCLE_MS: i64 = 146_097 * DAY_MS;
/// The ms of the years 10000 to 99999. A zone or an interval moves the last day of 9999 there.
const FIVE_DIGIT_YEARS: std::ops::Range<i64> = 253_402_300_800_000..253_402_300_800_000 + 225 * CYCLE_MS;

/// Returns the microseconds of an interval, or those since 1970 of a date or a timestamp.
pub(crate) fn micros(value: &Value) -> Option<i128> {
    match value {
        Value::Decimal(ms) => decimal::rescale(ms, 3, Rounding::Floor).ok()?.unscaled().try_into().ok(),
        whole => instant(whole).or(whole.as_i64()).map(|ms| i128::from(ms) * MICROS_PER_MS),
    }
}

/// Returns the ms of such a value, without their fraction.
pub(crate) fn whole_ms(value: &Value) -> Option<i64> {
    instant(value).or_else(|| micros(value)?.div_euclid(MICROS_PER_MS).try_into().ok())
}

/// Returns an interval, a timestamp or its time of day. A type of whole ms drops the fraction.
pub(crate) fn of_micros(micros: i128, of: &SqlType) -> Option<Value> {
    let micros = if of.is_time_of_day() { micros.rem_euclid(i128::from(DAY_MS) * MICROS_PER_MS) } else { micros };
    let ms = i64::try_from(micros.div_euclid(MICROS_PER_MS)).ok()?;
    Some(match of {
        _ if micros % MICROS_PER_MS != 0 && !matches!(of, SqlType::Timestamp | SqlType::Time) && !of.is_cut() => {
            Decimal::new(micros, 3).into()
        }
        _ if of.is_time_of_day() => Value::Time(ms.try_into().ok()?),
        SqlType::Interval => Value::Int64(ms),
        _ => Value::Timestamp(ms),
    })
}

/// Returns the months and the further microseconds of any interval.
pub(crate) fn interval_parts(value: &Value) -> (i64, i128) {
    match value {
        Value::Struct(parts) if let [months, rest] = &parts[..] => {
            (months.as_i64().unwrap_or(0), micros(rest).unwrap_or(0))
        }
        fixed => (0, micros(fixed).unwrap_or(0)),
    }
}

/// Returns the microseconds by which any interval is compared. As in PostgreSQL, a month has 30 days.
pub(crate) fn interval_length(value: &Value) -> i128 {
    let (months, rest) = interval_parts(value);
    i128::from(months) * i128::from(30 * DAY_MS) * MICROS_PER_MS + rest
}

/// A date and a time in UTC. A zone or an interval can move the last day of 9999 out of the calendar,
/// so a late time is computed one cycle earlier, where all days and weekdays are the same.
pub(crate) struct CycledTime {
    pub(crate) clocks: DateTime,
    /// What has to be added to the year of `clocks`.
    pub(crate) years: i16,
}

impl CycledTime {
    pub(crate) fn of(micros: i128) -> Option<CycledTime> {
        let years = if micros >= i128::from(FIVE_DIGIT_YEARS.start - CYCLE_MS) * MICROS_PER_MS { 400 } else { 0 };
        let clocks = calendar::clocks_at((micros - cycle_micros(years)).checked_mul(NANOS_PER_MICRO)?, Offset::UTC)?;
        Some(CycledTime { clocks, years })
    }

    /// Returns the microseconds since 1970 of a time in UTC that was computed from `clocks`.
    pub(crate) fn micros_of(&self, computed: DateTime) -> i128 {
        micros_at(computed, Offset::UTC) + cycle_micros(self.years)
    }

    /// Returns the offsets of a zone before and after this time on its clocks, in microseconds.
    pub(crate) fn offsets_in(&self, zone: &TimeZone) -> [i128; 2] {
        calendar::offsets_around(self.clocks, zone).map(|offset| offset.duration_since(Offset::UTC).as_micros())
    }
}

fn cycle_micros(years: i16) -> i128 {
    i128::from(years / 400) * i128::from(CYCLE_MS) * MICROS_PER_MS
}

/// Returns an instant of `jiff` at which each zone has the same offset as at this time.
pub(crate) fn nearest_timestamp(micros: i128) -> jiff::Timestamp {
    calendar::nearest_timestamp(micros.saturating_mul(NANOS_PER_MICRO))
}

/// Returns what the clocks of a zone show at a time, as if that were a time in UTC.
pub(crate) fn to_clocks(micros: i128, zone: &TimeZone) -> i128 {
    micros + zone.to_offset(nearest_timestamp(micros)).duration_since(Offset::UTC).as_micros()
}

/// Reads `UTC`, a name such as `Europe/Berlin`, or an offset such as `+02:00`, `-0800` or `GMT+2`.
pub(crate) fn zone(name: &str) -> Option<TimeZone> {
    let offset = ["UTC", "GMT", "Z", "z"].iter().find_map(|start| name.strip_prefix(start)).unwrap_or(name);
    if offset.is_empty() && !name.is_empty() {
        return Some(TimeZone::UTC);
    }
    let Some(digits) = offset.strip_prefix(['+', '-']) else { return ottla_java::zone::named(name) };
    let (hours, minutes) = digits
        .split_once(':')
        .or_else(|| digits.split_at_checked(2).filter(|_| digits.len() == 4))
        .unwrap_or((digits, "0"));
    let minutes = minutes.parse::<u8>().ok().filter(|minutes| *minutes < 60)?;
    let seconds = i32::from(hours.parse::<u8>().ok()?) * 3600 + i32::from(minutes) * 60;
    Offset::from_seconds(if offset.starts_with('-') { -seconds } else { seconds }).ok().map(TimeZone::fixed)
}

/// Returns the microseconds since 1970 of a date and a time at an offset.
pub(crate) fn micros_at(time: DateTime, offset: Offset) -> i128 {
    calendar::nanos_at(time, offset).div_euclid(NANOS_PER_MICRO)
}

/// Like [`micros_at`], on the clocks of a zone. As in Java, a time that they skip or show twice has the earlier offset.
pub(crate) fn micros_in(time: DateTime, zone: &TimeZone) -> i128 {
    micros_at(time, calendar::offsets_around(time, zone)[0])
}

/// Reads `2026-12-23T03:57:00.000+01:00`. Parts may be left out from the right, and a space may stand for the `T`.
pub(crate) fn parse_micros(text: &str) -> Option<i128> {
    parse_usual(text.as_bytes()).or_else(|| parse_any(text))
}

/// Reads the form that nearly all records have, in a fraction of the time: all parts up to the second, in UTC.
fn parse_usual(text: &[u8]) -> Option<i128> {
    let (head, rest) = text.strip_suffix(b"Z").unwrap_or(text).split_first_chunk::<19>()?;
    let [_, _, _, _, b'-', _, _, b'-', _, _, b'T' | b' ', _, _, b':', _, _, b':', _, _] = head else { return None };
    let number = |digits: &[u8]| {
        digits.iter().try_fold(0, |number, digit| digit.is_ascii_digit().then(|| 10 * number + i32::from(digit - b'0')))
    };
    let nanos = match rest {
        [] => 0,
        [b'.', digits @ ..] if (1..=9).contains(&digits.len()) => number(digits)? * 10i32.pow(9 - digits.len() as u32),
        _ => return None,
    };
    let part = |at: usize| number(&head[at..at + 2]).map(|number| number as i8);
    let date = Date::new(number(&head[..4])? as i16, part(5)?, part(8)?).ok()?;
    let time = date.to_datetime(Time::new(part(11)?, part(14)?, part(17)?, 0).ok()?);
    Some((time.duration_since(EPOCH).as_secs() * 1_000_000 + i64::from(nanos / 1000)).into())
}

fn parse_any(text: &str) -> Option<i128> {
    let (date, rest) = text.split_once(['T', ' ']).unwrap_or((text, ""));
    let (time, offset) = rest.split_at(rest.find(['+', '-', 'Z']).unwrap_or(rest.len()));
    let zone = if offset.is_empty() { TimeZone::UTC } else { zone(offset)? };
    let time = if time.is_empty() { Time::midnight() } else { clock_time(time.trim_end())? };
    let (date, cycles_ms) = calendar_date(date)?;
    Some(micros_in(date.to_datetime(time), &zone) + i128::from(cycles_ms) * MICROS_PER_MS)
}

/// Like [`parse_micros`], in ms.
pub(crate) fn parse_timestamp(text: &str) -> Option<i64> {
    parse_micros(text)?.div_euclid(MICROS_PER_MS).try_into().ok()
}

/// Returns the days since 1970.
pub(crate) fn parse_date(text: &str) -> Option<i32> {
    let (date, cycles_ms) = calendar_date(text)?;
    i32::try_from((micros_at(date.into(), Offset::UTC) / MICROS_PER_MS + i128::from(cycles_ms)) / i128::from(DAY_MS))
        .ok()
}

/// Returns the microseconds since midnight.
pub(crate) fn parse_time(text: &str) -> Option<i128> {
    Some(clock_time(text)?.duration_since(Time::midnight()).as_micros())
}

/// Returns a date, and the ms of the whole cycles that a year of five digits lies behind it.
fn calendar_date(text: &str) -> Option<(Date, i64)> {
    let mut parts = text.splitn(3, '-');
    let digits = parts.next()?;
    let year: i64 = digits.parse().ok()?;
    let cycles = match digits.len() {
        4 => 0,
        5 if year >= 10_000 && text.contains('-') => year / 400,
        _ => return None,
    };
    let mut next = || parts.next().map_or(Some(1), |part| part.parse().ok());
    Some((Date::new((year - 400 * cycles).try_into().ok()?, next()?, next()?).ok()?, cycles * CYCLE_MS))
}

fn clock_time(text: &str) -> Option<Time> {
    Some(text).filter(|text| text.bytes().all(|byte| byte.is_ascii_digit() || b":.".contains(&byte)))?.parse().ok()
}

/// A time beyond the year 99999 is shown as its number.
fn formatted(ms: i64, pattern: &str) -> String {
    let cycles = if FIVE_DIGIT_YEARS.contains(&ms) { ms / CYCLE_MS } else { 0 };
    match calendar::utc_of_ms(ms - cycles * CYCLE_MS) {
        Some(time) if cycles == 0 => time.strftime(pattern).to_string(),
        Some(time) => {
            time.strftime(&pattern.replace("%Y", &(i64::from(time.year()) + 400 * cycles).to_string())).to_string()
        }
        None => ms.to_string(),
    }
}

pub(crate) fn timestamp_text(ms: i64) -> String {
    formatted(ms, "%Y-%m-%dT%H:%M:%S%.3f")
}

/// Writes a time or an interval that has a fraction of a ms.
pub(crate) fn micros_text(micros: i128, of: &SqlType) -> String {
    if of.is_timestamp() {
        let ms = micros.div_euclid(MICROS_PER_MS) as i64;
        return format!("{}{:03}", timestamp_text(ms), micros.rem_euclid(MICROS_PER_MS));
    }
    // Any ms that is no whole second gives the text its clock, its sign and three places.
    let text = interval_text((micros / 1_000_000 * 1000 + micros.signum()) as i64);
    format!("{}{:06}", &text[..text.len() - 3], (micros % 1_000_000).abs())
}

pub(crate) fn date_text(days: i32) -> String {
    formatted(i64::from(days) * DAY_MS, "%Y-%m-%d")
}

pub(crate) fn time_text(ms: i32) -> String {
    formatted(ms.into(), if ms % 1000 == 0 { "%H:%M:%S" } else { "%H:%M:%S%.3f" })
}

/// Writes a length of time as PostgreSQL does: `1 day 02:30:00`.
pub(crate) fn interval_text(ms: i64) -> String {
    let sign = if ms < 0 { "-" } else { "" };
    let clock = time_text((ms % DAY_MS).abs() as i32);
    match (ms / DAY_MS, ms % DAY_MS) {
        (0, _) => format!("{sign}{clock}"),
        (days, 0) => format!("{days} day{}", if days == 1 { "" } else { "s" }),
        (days, _) => format!("{days} day{} {sign}{clock}", if days == 1 { "" } else { "s" }),
    }
}

/// Writes an interval with months as PostgreSQL does: `1 year 2 mons 3 days`.
pub(crate) fn calendar_interval_text(value: &Value) -> String {
    let (months, rest) = interval_parts(value);
    let counted = |(count, unit): (i64, &str)| format!("{count} {unit}{}", if count == 1 { "" } else { "s" });
    let units = [(months / 12, "year"), (months % 12, "mon")].into_iter().filter(|(count, _)| *count != 0);
    let rest = of_micros(rest, &SqlType::Interval).filter(|_| rest != 0 || months == 0);
    Vec::from_iter(units.map(counted).chain(rest.map(|rest| SqlType::Interval.text(&rest)))).join(" ")
}

/// Returns a text in which a date or a timestamp of ISO 8601 sorts by its time, or None if the text is neither.
pub(crate) fn sortable_time(text: &str, rules: TimeRules) -> Option<String> {
    let [_, _, _, _, b'-', _, _, b'-', _, _, rest @ ..] = text.as_bytes() else { return None };
    let ms = parse_timestamp(text).filter(|ms| rules != TimeRules::Coarse || *ms <= COARSE_MS_MAX)?;
    let fraction = rest.iter().skip_while(|byte| **byte != b'.').skip(1).take_while(|byte| byte.is_ascii_digit());
    let finer: String = fraction.skip(3).map(|digit| char::from(*digit)).collect();
    let sortable = timestamp_text(ms) + finer.trim_end_matches('0');
    // An offset can move a time into the year 10000, whose first digit would sort first.
    Some(if FIVE_DIGIT_YEARS.contains(&ms) { format!("9999~{sortable}") } else { sortable })
}

#[cfg(test)]
mod tests {
    use super::{parse_any, parse_usual};
    use proptest::proptest;

    #[test]
    fn usual_form_is_read_by_the_short_way() {
        assert_eq!(parse_usual(b"1969-12-31 23:59:59.9999999Z"), Some(-1));
    }

    proptest! {
        #[test]
        fn short_way_agrees_with_the_general_one(
            text in r"[0-9]{4}-[01][0-9]-[0-3][0-9][T ][0-2][0-9]:[0-6][0-9]:[0-6][0-9](\.[0-9]{0,10})?(Z|Z| |\+01|x)?"
        ) {
            if let Some(micros) = parse_usual(text.as_bytes()) {
                assert_eq!(Some(micros), parse_any(&text));
            }
        }
    }
}
