//! Dates, times and intervals as PostgreSQL writes them with the styles `ISO` and `iso_8601`.

use crate::changes::TimeMode;
use ottla_connector::Value;

const DAY_US: i64 = 86_400_000_000;
/// The numbers by which PostgreSQL's JDBC driver, and so Debezium, represents `infinity` and `-infinity`.
const INFINITE_MS: (i64, i64) = (9_223_372_036_825_200_000, -9_223_372_036_832_400_000);
const INFINITE_DAYS: (i32, i32) = (2_146_033_979, -2_147_472_691);

/// The parts of an interval. Each has its own sign.
#[derive(Default)]
pub(super) struct Interval<'a> {
    /// Years, months, days, hours and minutes.
    whole: [i64; 5],
    seconds: Option<&'a str>,
}

/// Returns the days since 1970 of `2024-02-29` or `0044-03-15 BC`.
pub(super) fn date(text: &str) -> Option<i32> {
    match text {
        "infinity" => Some(INFINITE_DAYS.0),
        "-infinity" => Some(INFINITE_DAYS.1),
        _ => days(text.trim_end_matches(" BC"), text)?.try_into().ok(),
    }
}

/// Returns the microseconds since midnight of `23:59:59.5`.
pub(super) fn time(text: &str) -> Option<i64> {
    let (whole, fraction) = text.split_once('.').unwrap_or((text, "0"));
    let missing_digits = 6_u32.checked_sub(fraction.len().try_into().ok()?)?;
    Some(seconds(whole)? * 1_000_000 + i64::from(fraction.parse::<u32>().ok()?) * 10_i64.pow(missing_digits))
}

/// Converts a `timestamp`.
pub(super) fn timestamp(text: &str, mode: TimeMode, digits: u8) -> Option<Value> {
    let (millis, largest, iso) = match text {
        "infinity" => (INFINITE_MS.0, i64::MAX, "+292278994-08-16T23:00:00Z"),
        "-infinity" => (INFINITE_MS.1, i64::MIN, "-292275055-05-16T23:00:00Z"),
        _ => return Some(mode.timestamp(micros(text)?, digits)),
    };
    // One millisecond shows the unit of the column.
    Some(match mode.timestamp(1000, digits) {
        Value::Timestamp(_) => Value::Timestamp(millis),
        Value::Int64(1) => Value::Int64(millis),
        Value::Int64(_) => Value::Int64(largest),
        _ => Value::String(iso.to_owned()),
    })
}

/// Returns the microseconds since 1970 of a timestamp with or without an offset.
fn micros(text: &str) -> Option<i64> {
    let (date, time) = text.trim_end_matches(" BC").split_once(' ')?;
    days(date, text)?.checked_mul(DAY_US)?.checked_add(time_in_utc(time)?)
}

/// Returns a `timestamptz` in UTC with exactly `digits` behind the point.
pub(super) fn zoned_timestamp(text: &str, digits: u8) -> Option<String> {
    if text.ends_with("infinity") {
        return Some(text.to_owned());
    }
    let iso = TimeMode::IsoString.timestamp(micros(text)?, digits);
    let iso = iso.as_str()?.trim_end_matches('Z');
    let (whole, fraction) = iso.split_once('.').unwrap_or((iso, ""));
    let digits = usize::from(digits);
    Some(if digits == 0 { format!("{iso}Z") } else { format!("{whole}.{fraction:0<digits$.digits$}Z") })
}

/// Returns a `timetz` in UTC.
pub(super) fn zoned_time(text: &str) -> Option<String> {
    if text == "24:00:00+00" {
        return Some("24:00:00Z".to_owned());
    }
    TimeMode::IsoString.time(time_in_utc(text)?, 6).as_str().map(str::to_owned)
}

/// The result may lie on the day before or after.
fn time_in_utc(text: &str) -> Option<i64> {
    let Some((local, offset)) = text.split_once(['+', '-']) else { return time(text) };
    let sign = if text.contains('-') { -1 } else { 1 };
    Some(time(local)? - sign * seconds(offset)? * 1_000_000)
}

/// Reads `HH`, `HH:MM` or `HH:MM:SS`.
fn seconds(text: &str) -> Option<i64> {
    text.split(':').zip([3600, 60, 1]).map(|(part, unit)| Some(i64::from(part.parse::<u8>().ok()?) * unit)).sum()
}

/// The era stands at the end of the whole value. The calendar repeats every 400 years, so any year fits into jiff's.
fn days(date: &str, whole: &str) -> Option<i64> {
    const CYCLE_DAYS: i64 = 146_097;
    let (year, rest) = date.split_once('-')?;
    let (month, day) = rest.split_once('-')?;
    let year = i64::from(year.parse::<u32>().ok()?);
    let year = if whole.ends_with(" BC") { 1 - year } else { year };
    let date = jiff::civil::Date::new(year.rem_euclid(400) as i16, month.parse().ok()?, day.parse().ok()?).ok()?;
    Some(date.duration_since(jiff::civil::date(1970, 1, 1)).as_hours() / 24 + year.div_euclid(400) * CYCLE_DAYS)
}

impl<'a> Interval<'a> {
    /// Reads `P1Y-2M3DT4H5M6.78S`.
    pub(super) fn parse(text: &'a str) -> Option<Interval<'a>> {
        let text = text.strip_prefix('P')?;
        let (date, time) = text.split_once('T').unwrap_or((text, ""));
        let mut interval = Interval::default();
        let mut parts = interval.whole.iter_mut();
        let mut read = |mut rest: &'a str, units: &str| {
            for (unit, part) in units.chars().zip(&mut parts) {
                if let Some((number, behind)) = rest.split_once(unit) {
                    (*part, rest) = (number.parse().ok()?, behind);
                }
            }
            Some(rest)
        };
        read(date, "YMD")?;
        interval.seconds = read(time, "HM")?.strip_suffix('S');
        Some(interval)
    }

    /// A month has 365.25 / 12 days. Debezium computes in floating point, and equal values need the same steps.
    pub(super) fn micros(&self) -> Option<i64> {
        let [years, months, days, hours, minutes] = self.whole.map(|part| part as f64);
        let days = (years * 12.0 + months) * (365.25 / 12.0) + days;
        let seconds =
            ((days * 24.0 + hours) * 60.0 + minutes) * 60.0 + self.seconds.unwrap_or("0").parse::<f64>().ok()?;
        Some((seconds * 1e6) as i64)
    }

    pub(super) fn iso(&self) -> String {
        let [years, months, days, hours, minutes] = self.whole;
        format!("P{years}Y{months}M{days}DT{hours}H{minutes}M{}S", self.seconds.unwrap_or("0"))
    }
}
