//! PostgreSQL's functions of timestamps. Without the name of a zone, they use UTC.

use super::Arguments;
use super::FunctionBody::{ByZone, Strict};
use super::call::outside_calendar;
use super::times::{now_ms, zone};
use crate::types::time::{self, CycledTime, DAY_MS, MICROS_PER_MS, micros_at, to_clocks};
use crate::types::{Computed, SqlType, bad};
use jiff::Span;
use jiff::civil::{Date, DateTime, Time};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::{Offset, TimeZone};
use ottla_connector::Value;

const SECOND: i128 = 1_000_000;
const MINUTE: i128 = 60 * SECOND;
const HOUR: i128 = 60 * MINUTE;
const DAY: i128 = 24 * HOUR;
/// The seconds from 1970 to 2000.
const POSTGRES_EPOCH: i32 = 946_684_800;

/// The units of a fixed length, in microseconds.
const LENGTHS: [(&str, i128); 6] = [
    ("microsecond", 1),
    ("millisecond", MICROS_PER_MS),
    ("second", SECOND),
    ("minute", MINUTE),
    ("hour", HOUR),
    ("day", DAY),
];

/// The other units that [`singular`] knows.
const CALENDAR_UNITS: [&str; 8] = ["week", "month", "quarter", "year", "epoch", "dow", "isodow", "doy"];

/// The parts of a pattern of `TO_CHAR`, the longer ones first, each with its format for `strftime`.
const PATTERNS: [(&str, &str); 21] = [
    ("YYYY", "%Y"),
    ("IYYY", "%G"),
    ("HH24", "%H"),
    ("HH12", "%I"),
    ("FMMonth", "%B"),
    ("FMDay", "%A"),
    ("Month", "%B"),
    ("Mon", "%b"),
    ("Day", "%A"),
    ("DDD", "%j"),
    ("Dy", "%a"),
    ("YY", "%y"),
    ("MM", "%m"),
    ("DD", "%d"),
    ("HH", "%I"),
    ("MI", "%M"),
    ("SS", "%S"),
    ("MS", "%3f"),
    ("US", "%6f"),
    ("AM", "%p"),
    ("IW", "%V"),
];

functions! {
    "NOW" "-> TIMESTAMP" "Returns the start of a `SELECT` that ends, and in other queries the present moment. `CURRENT_TIMESTAMP` is the same."
        "NOW() > TIMESTAMP '2020-01-01'" => "true", Strict(|_| Ok(Value::Timestamp(now_ms())));
    "DATE_TRUNC" "STRING, TIMESTAMP -> TIMESTAMP | STRING, TIMESTAMP, STRING -> TIMESTAMPTZ" "Returns the start of the `'second'`, `'minute'`, `'hour'`, `'day'`, `'week'`, `'month'`, `'quarter'` or `'year'`, in UTC or in a zone."
        "DATE_TRUNC('month', TIMESTAMP '2026-12-23T14:00')" => r#""2026-12-01T00:00:00.000""#,
        Strict(truncated_in_zone);
    "DATE_PART" "STRING, TIMESTAMP -> DOUBLE | STRING, INTERVAL -> DOUBLE | STRING, CALENDAR INTERVAL -> DOUBLE | STRING, TIME -> DOUBLE"
        "Returns such a unit, `'dow'`, `'isodow'`, `'doy'`, or the seconds for `'epoch'`. `EXTRACT(unit FROM time)` is the same."
        "DATE_PART('hour', TIMESTAMP '2026-12-23T14:00')" => "14", Strict(|it| any_part(it).map(Value::Float64));
    "DATE_BIN" "INTERVAL, TIMESTAMP, [TIMESTAMP] -> TIMESTAMP" "Returns the start of the interval with a time, counted from 1970 or from the third argument."
        "DATE_BIN(INTERVAL '15 minutes', TIMESTAMP '2026-12-23T14:20')" => r#""2026-12-23T14:15:00.000""#, Strict(binned);
    "DATE" "TIMESTAMP -> DATE" "Returns the day of a timestamp." "DATE('2026-12-23T14:00')" => r#""2026-12-23""#,
        Strict(|it| it.integer(0).div_euclid(DAY_MS).try_into().map(Value::Date).map_err(|_| outside_calendar()));
    "MAKE_DATE" "BIGINT, BIGINT, BIGINT -> DATE" "Returns the date with a year, a month and a day." "MAKE_DATE(2026, 12, 23)" => r#""2026-12-23""#,
        Strict(|it| date_of_parts(it).map(Value::Date).ok_or_else(|| bad("there is no such date")));
    "ADD_MONTHS" "TIMESTAMP, INT -> TIMESTAMP" "Adds months. A day that the month lacks becomes its last day."
        "ADD_MONTHS(DATE '2026-01-31', 1)" => r#""2026-02-28T00:00:00.000""#, Strict(with_months);
    "AGE" "TIMESTAMP, [TIMESTAMP] -> CALENDAR INTERVAL" "Returns the first time minus the second in years, months and days. With one time, it is today minus that."
        "AGE(DATE '2026-03-01', DATE '2025-01-31')" => r#""1 year 1 mon 1 day""#, Strict(age);
    "TO_DATE" "STRING, STRING -> DATE" "Reads a date with a pattern of PostgreSQL." "TO_DATE('23 Dec 2026', 'DD Mon YYYY')" => r#""2026-12-23""#,
        Strict(|it| (parsed(it)?.div_euclid(DAY)).try_into().map(Value::Date).map_err(|_| outside_calendar()));
    "TO_TIMESTAMP" "DOUBLE -> TIMESTAMP | STRING, STRING -> TIMESTAMP" "Returns the timestamp of seconds since 1970, or of a text with such a pattern." "TO_TIMESTAMP(1.5)" => r#""1970-01-01T00:00:01.500""#,
        Strict(|it| it.time_result(Some(if it.is_null(1) { of_seconds(it)? } else { parsed(it)? })));
    "TO_CHAR" "TIMESTAMP, STRING -> STRING" "Writes a timestamp with such a pattern." "TO_CHAR(DATE '2026-12-23', 'Dy, YYYY-MM')"
        => r#""Wed, 2026-12""#, Strict(|it| formatted(it.micros(0), &it.compiled(1, writing_parts)?).map(Value::String));
    "TIMEZONE" "STRING, TIMESTAMP -> TIMESTAMP" "Is `time AT TIME ZONE zone`: `FROM_TIME_ZONE` for a local timestamp, and otherwise `AT_TIME_ZONE`."
        "TIMEZONE('-05:00', TIMESTAMPTZ '2026-12-23T12:00Z')" => r#""2026-12-23T07:00:00.000""#, ByZone;
    "AT_TIME_ZONE" "TIMESTAMP, STRING -> LOCAL TIMESTAMP" "Returns what the clocks of a zone show at a time."
        "AT_TIME_ZONE(TIMESTAMP '2026-12-23T12:00', '-05:00')" => r#""2026-12-23T07:00:00.000""#,
        Strict(|it| it.time_result(Some(to_clocks(it.micros(0), &zone(it, 1)?))));
    "FROM_TIME_ZONE" "TIMESTAMP, STRING -> TIMESTAMPTZ" "Returns the time at which the clocks of a zone show a timestamp."
        "FROM_TIME_ZONE(TIMESTAMP '2026-12-23T12:00', '-05:00')" => r#""2026-12-23T17:00:00.000""#, Strict(|it| it.time_result(from_clocks(it.micros(0), &zone(it, 1)?)));
}

/// Checks a unit or a pattern that is a literal. A wrong one would fail every record.
pub(super) fn check_literal(function: &str, at: usize, text: &str) -> Computed<()> {
    match (function, at) {
        ("DATE_TRUNC", 0) => truncated(text, 0).map(drop),
        ("DATE_PART", 0) => part(text, 0, &SqlType::Timestamp).map(drop),
        ("TO_CHAR", 1) => writing_parts(text).map(drop),
        ("TO_DATE" | "TO_TIMESTAMP", 1) => reading_format(text).map(drop),
        _ => Ok(()),
    }
}

/// Returns the places behind the point that `DATE_PART` has for a unit, or None if that part is a `DOUBLE`.
pub(crate) fn field_places(unit: &str) -> Option<u32> {
    match singular(unit) {
        "epoch" | "second" => None,
        "millisecond" => Some(3),
        _ => Some(0),
    }
}

/// Returns the name of a unit in any spelling, or an empty text for an unknown one.
fn singular(unit: &str) -> &'static str {
    let unit = unit.trim_end_matches(['s', 'S']);
    let mut all = LENGTHS.iter().map(|(name, _)| name).chain(&CALENDAR_UNITS);
    all.find(|name| name.eq_ignore_ascii_case(unit)).map_or("", |name| name)
}

fn in_utc(micros: i128) -> Computed<CycledTime> {
    CycledTime::of(micros).ok_or_else(outside_calendar)
}

fn instant(time: DateTime) -> i128 {
    micros_at(time, Offset::UTC)
}

/// As in PostgreSQL, a time that the clocks skip or show twice is the later one.
fn from_clocks(micros: i128, zone: &TimeZone) -> Option<i128> {
    CycledTime::of(micros)?.offsets_in(zone).into_iter().map(|offset| micros - offset).max()
}

fn date_of_parts(arguments: &Arguments<'_>) -> Option<i32> {
    let year = i16::try_from(arguments.integer(0)).ok().filter(|year| *year > 0)?;
    let date = Date::new(year, arguments.integer(1).try_into().ok()?, arguments.integer(2).try_into().ok()?).ok()?;
    (instant(date.into()) / DAY).try_into().ok()
}

/// As in PostgreSQL, a unit within a day keeps the offset of its time, also in an hour that the clocks show twice.
fn truncated_in_zone(arguments: &Arguments<'_>) -> Computed<Value> {
    let (unit, micros, zone) = (arguments.text(0), arguments.micros(1), zone(arguments, 2)?);
    if arguments.is_null(2) {
        return arguments.time_result(Some(truncated(unit, micros)?));
    }
    let local = to_clocks(micros, &zone);
    let start = truncated(unit, local)?;
    let is_short = LENGTHS.iter().any(|(name, length)| *name == singular(unit) && *length < DAY);
    arguments.time_result(if is_short { Some(micros - (local - start)) } else { from_clocks(start, &zone) })
}

fn truncated(unit: &str, micros: i128) -> Computed<i128> {
    let unit = singular(unit);
    let time = in_utc(micros)?;
    let date = time.clocks.date();
    if let Some((_, length)) = LENGTHS.iter().find(|(name, _)| *name == unit) {
        return Ok(micros - micros.rem_euclid(*length));
    }
    let month = match unit {
        "week" => return Ok(time.micros_of(date.into()) - DAY * i128::from(date.weekday().to_monday_zero_offset())),
        "month" => date.month(),
        "quarter" => (date.month() - 1) / 3 * 3 + 1,
        "year" => 1,
        _ => return Err(bad("the unit is second, minute, hour, day, week, month, quarter or year")),
    };
    Ok(time.micros_of(Date::new(date.year(), month, 1).map_err(|_| outside_calendar())?.into()))
}

/// For `epoch`, a year has 365.25 days and a month has 30, as in PostgreSQL. The binder may add the days of an interval
/// as a third argument.
fn any_part(arguments: &Arguments<'_>) -> Computed<f64> {
    let (months, rest) = time::interval_parts(arguments.value(1));
    let of = &arguments.site.types[1];
    let days = arguments.value(2).as_i64().map_or(rest / DAY, i128::from);
    match singular(arguments.text(0)) {
        _ if of.is_temporal() => part(arguments.text(0), rest, of),
        "year" => Ok((months / 12) as f64),
        "month" => Ok((months % 12) as f64),
        "epoch" => part("epoch", i128::from(months / 12 * 8766 + months % 12 * 720) * HOUR + rest, of),
        "day" => Ok(days as f64),
        "hour" => Ok(((rest - days * DAY) / HOUR) as f64),
        unit => part(unit, rest - days * DAY, of),
    }
}

/// Days are borrowed from the month of the earlier time, as in PostgreSQL.
fn age(arguments: &Arguments<'_>) -> Computed<Value> {
    let [first, second] = [arguments.micros(0), arguments.micros(1)];
    let [earlier, later] = [first.min(second), first.max(second)];
    let times = [in_utc(earlier)?, in_utc(later)?];
    let [start, end] = times.each_ref().map(|time| time.clocks.date());
    let mut months = i32::from(end.year() + times[1].years - start.year() - times[0].years) * 12
        + i32::from(end.month() - start.month());
    let mut rest = i128::from(end.day() - start.day()) * DAY + later.rem_euclid(DAY) - earlier.rem_euclid(DAY);
    if rest < 0 {
        months -= 1;
        rest += i128::from(start.days_in_month()) * DAY;
    }
    let sign = if first < second { -1 } else { 1 };
    let rest = time::of_micros(rest * i128::from(sign), &SqlType::Interval).ok_or_else(outside_calendar)?;
    Ok(Value::Struct(vec![Value::Int32(months * sign), rest]))
}

fn part(unit: &str, micros: i128, of: &SqlType) -> Computed<f64> {
    let is_instant = of.is_timestamp();
    let of_day = if is_instant { micros.rem_euclid(DAY) } else { micros % DAY };
    Ok(match singular(unit) {
        "epoch" if micros % MICROS_PER_MS == 0 => (micros / MICROS_PER_MS) as f64 / 1000.0,
        "epoch" => micros as f64 / SECOND as f64,
        "microsecond" => (of_day % MINUTE) as f64,
        "millisecond" => (of_day % MINUTE) as f64 / MICROS_PER_MS as f64,
        "second" => (of_day % MINUTE) as f64 / SECOND as f64,
        "minute" => (of_day / MINUTE % 60) as f64,
        "hour" => (of_day / HOUR) as f64,
        "day" if !is_instant => (micros / DAY) as f64,
        _ if !is_instant => {
            return Err(bad(format!("the unit of a value of {of} is epoch, second, minute, hour or day")));
        }
        unit => of_date(unit, &in_utc(micros)?)?.into(),
    })
}

fn of_date(unit: &str, time: &CycledTime) -> Computed<i16> {
    let date = time.clocks.date();
    Ok(match unit {
        "day" => date.day().into(),
        "dow" => date.weekday().to_sunday_zero_offset().into(),
        "isodow" => date.weekday().to_monday_one_offset().into(),
        "doy" => date.day_of_year(),
        "week" => date.iso_week_date().week().into(),
        "month" => date.month().into(),
        "quarter" => ((date.month() + 2) / 3).into(),
        "year" => date.year() + time.years,
        _ => {
            return Err(bad(
                "the unit is epoch, second, minute, hour, day, dow, isodow, doy, week, month, quarter or year",
            ));
        }
    })
}

fn binned(arguments: &Arguments<'_>) -> Computed<Value> {
    let length @ 1.. = arguments.micros(0) else { return Err(bad("the interval must be longer than 0")) };
    let since_origin = arguments.micros(1) - arguments.micros(2);
    arguments.time_result(Some(arguments.micros(1) - since_origin.rem_euclid(length)))
}

fn with_months(arguments: &Arguments<'_>) -> Computed<Value> {
    arguments.time_result(months_later(arguments.micros(0), arguments.integer(1)))
}

pub(super) fn months_later(micros: i128, months: i64) -> Option<i128> {
    let time = CycledTime::of(micros)?;
    Some(time.micros_of(time.clocks.checked_add(Span::new().try_months(months).ok()?).ok()?))
}

/// PostgreSQL counts from 2000 before it rounds to a microsecond, which decides the last digit.
fn of_seconds(arguments: &Arguments<'_>) -> Computed<i128> {
    let seconds = Some(arguments.double(0)).filter(|seconds| seconds.abs() < 1e12).ok_or_else(outside_calendar)?;
    let micros = if arguments.site.result.counts_micros() {
        ((seconds - f64::from(POSTGRES_EPOCH)) * 1e6).round_ties_even() as i128 + i128::from(POSTGRES_EPOCH) * SECOND
    } else {
        (seconds * 1000.0).round() as i128 * MICROS_PER_MS
    };
    in_utc(micros).map(|_| micros)
}

/// A part of a pattern of PostgreSQL.
enum PatternPart {
    /// With its format for `strftime`.
    Field(&'static str, &'static str),
    Text(String),
}

/// `fits` returns whether the rest of the pattern begins with the name of a field.
fn pattern_parts(mut rest: &str, fits: fn(&str, &str) -> bool) -> Computed<Vec<PatternPart>> {
    let mut parts = Vec::new();
    while let Some(first) = rest.chars().next() {
        let (part, behind) = if let Some((name, format)) = PATTERNS.iter().find(|(name, _)| fits(rest, name)) {
            (PatternPart::Field(name, format), &rest[name.len()..])
        } else if let Some((quoted, behind)) = rest.strip_prefix('"').and_then(|rest| rest.split_once('"')) {
            (PatternPart::Text(quoted.to_owned()), behind)
        } else if first.is_ascii_alphabetic() {
            let known = PATTERNS.map(|(name, _)| name).join(", ");
            return Err(bad(format!("the pattern has other letters than {known}; put a text in double quotes")));
        } else {
            (PatternPart::Text(first.into()), &rest[first.len_utf8()..])
        };
        parts.push(part);
        rest = behind;
    }
    Ok(parts)
}

fn writing_parts(pattern: &str) -> Computed<Vec<PatternPart>> {
    // The case of a name says how it is written, and that of a number means nothing.
    let fits = |rest: &str, name: &str| {
        rest.starts_with(name) || name == name.to_uppercase() && name != "AM" && rest.starts_with(&name.to_lowercase())
    };
    pattern_parts(pattern, fits)
}

fn formatted(micros: i128, parts: &[PatternPart]) -> Computed<String> {
    let CycledTime { clocks: time, years } = in_utc(micros)?;
    let text = |part: &PatternPart| match part {
        PatternPart::Field("Month" | "Day", format) => format!("{:9}", time.strftime(format).to_string()),
        PatternPart::Field("YYYY", _) if years > 0 => (time.year() + years).to_string(),
        PatternPart::Field("IYYY", _) if years > 0 => (time.date().iso_week_date().year() + years).to_string(),
        PatternPart::Field(_, format) => time.strftime(format).to_string(),
        PatternPart::Text(text) => text.clone(),
    };
    Ok(parts.iter().map(text).collect())
}

/// Returns the format for `strptime`.
fn reading_format(pattern: &str) -> Computed<String> {
    let fits = |rest: &str, name: &str| rest.get(..name.len()).is_some_and(|start| start.eq_ignore_ascii_case(name));
    let format = |part| match part {
        PatternPart::Field(name @ ("IYYY" | "IW"), _) => Err(bad(format!("{name} can only be written"))),
        PatternPart::Field("MS" | "US", _) => Ok("%f".to_owned()),
        PatternPart::Field(_, format) => Ok(format.to_owned()),
        PatternPart::Text(text) => Ok(text.replace('%', "%%")),
    };
    pattern_parts(pattern, fits)?.into_iter().map(format).collect()
}

/// As in PostgreSQL, a field that the pattern lacks has its first value, and text behind the pattern is ignored.
fn parsed(arguments: &Arguments<'_>) -> Computed<i128> {
    let format = arguments.compiled(1, reading_format)?;
    let time = || {
        let (fields, _) = BrokenDownTime::parse_prefix(&**format, arguments.text(0).trim_start()).ok()?;
        let date =
            Date::new(fields.year().unwrap_or(1), fields.month().unwrap_or(1), fields.day().unwrap_or(1)).ok()?;
        let date = fields.day_of_year().map_or(Ok(date), |day| date.with().day_of_year(day).build()).ok()?;
        let clock = fields.hour().map_or(Ok(Time::midnight()), |_| fields.to_time()).ok()?;
        Some(instant(date.to_datetime(clock)))
    };
    time().ok_or_else(|| bad("the text does not fit the pattern"))
}
