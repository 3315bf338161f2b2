//! Functions of dates, times and timestamps. Without the name of a zone, they use UTC.

use super::FunctionBody::Strict;
use super::call::outside_calendar;
use super::{Arguments, TimePattern};
use crate::types::time::{self, CycledTime, DAY_MS, MICROS_PER_MS, to_clocks};
use crate::types::{Computed, SqlType, bad};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use ottla_connector::Value;
use ottla_connector::data::{Logical, date};

functions! {
    "FROM_UNIXTIME" "BIGINT -> TIMESTAMP | TIMESTAMP -> TIMESTAMP" "Returns the timestamp of milliseconds since 1970, such as those of `ROWTIME`."
        "FROM_UNIXTIME(1000)" => r#""1970-01-01T00:00:01.000""#, Strict(|it| it.time_result(Some(it.micros(0))));
    "UNIX_TIMESTAMP" "[TIMESTAMP] -> BIGINT" "Returns the milliseconds since 1970 of a timestamp, or of the present moment."
        "UNIX_TIMESTAMP(TIMESTAMP '1970-01-01T00:01')" => "60000", Strict(|it| Ok(Value::Int64(it.integer_or(0, now_ms()))));
    "FROM_DAYS" "INT -> DATE | DATE -> DATE" "Returns the date of days since 1970." "FROM_DAYS(31)" => r#""1970-02-01""#,
        Strict(|it| of_result_type(it, it.integer(0) * DAY_MS));
    "UNIX_DATE" "[DATE] -> INT" "Returns the days since 1970 of a date, or of today." "UNIX_DATE(DATE '1970-02-01')" => "31",
        Strict(|it| Ok(Value::Int32(it.integer_or(0, now_ms() / DAY_MS) as i32)));
    "FORMAT_TIMESTAMP" "TIMESTAMP, STRING, [STRING] -> STRING"
        "Writes a timestamp with a pattern of Java's `DateTimeFormatter`, in UTC or in a zone."
        "FORMAT_TIMESTAMP(FROM_UNIXTIME(0), 'd MMM yyyy, HH:mm', '+02:00')" => r#""1 Jan 1970, 02:00""#, Strict(|it| formatted(it, it.micros(0)));
    "PARSE_TIMESTAMP" "STRING, STRING, [STRING] -> TIMESTAMP" "Reads a text with such a pattern, in UTC or in a zone."
        "PARSE_TIMESTAMP('23.12.2026 14:00', 'dd.MM.yyyy HH:mm')" => r#""2026-12-23T14:00:00.000""#, Strict(parsed);
    "FORMAT_DATE" "DATE, STRING -> STRING" "Writes a date with a pattern." "FORMAT_DATE(DATE '2026-12-23', 'EEEE')" => r#""Wednesday""#,
        Strict(|it| formatted(it, it.micros(0)));
    "PARSE_DATE" "STRING, STRING -> DATE" "Reads a date with a pattern." "PARSE_DATE('20261223', 'yyyyMMdd')" => r#""2026-12-23""#,
        Strict(parsed);
    "FORMAT_TIME" "TIME, STRING -> STRING" "Writes a time with a pattern." "FORMAT_TIME(TIME '14:05', 'h:mm a')" => r#""2:05 PM""#,
        Strict(|it| formatted(it, it.micros(0)));
    "PARSE_TIME" "STRING, STRING -> TIME" "Reads a time with a pattern." "PARSE_TIME('2:05 PM', 'h:mm a')" => r#""14:05:00""#,
        Strict(parsed);
    "TIMESTAMPADD" "UNIT, INT, TIMESTAMP -> TIMESTAMP" "Adds `MILLISECONDS`, `SECONDS`, `MINUTES`, `HOURS` or `DAYS`."
        "TIMESTAMPADD(HOURS, 2, FROM_UNIXTIME(0))" => r#""1970-01-01T02:00:00.000""#, Strict(|it| shifted(it, 1));
    "TIMESTAMPSUB" "UNIT, INT, TIMESTAMP -> TIMESTAMP" "Subtracts such units."
        "TIMESTAMPSUB(DAYS, 1, FROM_UNIXTIME(0))" => r#""1969-12-31T00:00:00.000""#, Strict(|it| shifted(it, -1));
    "DATEADD" "UNIT, INT, DATE -> DATE" "Adds such units, as far as they make whole days." "DATEADD(HOURS, 30, DATE '2026-12-31')"
        => r#""2027-01-01""#, Strict(|it| shifted(it, 1));
    "DATESUB" "UNIT, INT, DATE -> DATE" "Subtracts such units, as far as they make whole days."
        "DATESUB(HOURS, 30, DATE '2026-12-31')" => r#""2026-12-30""#, Strict(|it| shifted(it, -1));
    "TIMEADD" "UNIT, INT, TIME -> TIME" "Adds such units, also across midnight." "TIMEADD(HOURS, 2, TIME '23:00')" => r#""01:00:00""#,
        Strict(|it| shifted(it, 1));
    "TIMESUB" "UNIT, INT, TIME -> TIME" "Subtracts such units, also across midnight." "TIMESUB(HOURS, 2, TIME '01:00')"
        => r#""23:00:00""#, Strict(|it| shifted(it, -1));
    "CONVERT_TZ" "TIMESTAMP, STRING, STRING -> TIMESTAMP" "Converts the time on the clocks of one zone to that of another."
        "CONVERT_TZ(TIMESTAMP '2026-12-23T12:00', 'UTC', '-05:00')" => r#""2026-12-23T07:00:00.000""#, Strict(converted);
    "TIMESTAMPTOSTRING" "BIGINT, STRING, [STRING] -> STRING" "Like `FORMAT_TIMESTAMP`, for milliseconds since 1970."
        "TIMESTAMPTOSTRING(0, 'yyyy')" => r#""1970""#, Strict(|it| formatted(it, it.micros(0)));
    "STRINGTOTIMESTAMP" "STRING, STRING, [STRING] -> BIGINT" "Like `PARSE_TIMESTAMP`, for milliseconds since 1970."
        "STRINGTOTIMESTAMP('00:01', 'HH:mm')" => "60000", Strict(parsed);
    "DATETOSTRING" "INT, STRING -> STRING" "Like `FORMAT_DATE`, for days since 1970." "DATETOSTRING(31, 'MMMM')" => r#""February""#,
        Strict(|it| formatted(it, it.micros(0) * i128::from(DAY_MS)));
    "STRINGTODATE" "STRING, STRING -> INT" "Like `PARSE_DATE`, for days since 1970." "STRINGTODATE('1970-02', 'yyyy-MM')" => "31",
        Strict(parsed);
}

pub(crate) fn now_ms() -> i64 {
    Timestamp::now().as_millisecond()
}

pub(super) fn zone(arguments: &Arguments<'_>, at: usize) -> Computed<TimeZone> {
    let unknown = || bad("the time zone is unknown; write one such as 'Europe/Berlin', 'UTC' or '+02:00'");
    arguments.value(at).as_str().map_or(Some(TimeZone::UTC), time::zone).ok_or_else(unknown)
}

/// Returns an instant as the result's type, in which an `INT` counts days and a `BIGINT` ms.
fn of_result_type(arguments: &Arguments<'_>, ms: i64) -> Computed<Value> {
    let value = match arguments.site.result {
        SqlType::Date => date::at(ms, Logical::Date),
        SqlType::Integer => i32::try_from(ms.div_euclid(DAY_MS)).ok().map(Value::Int32),
        SqlType::BigInt => Some(Value::Int64(ms)),
        _ => Some(Value::Timestamp(ms)),
    };
    value.ok_or_else(outside_calendar)
}

fn formatted(arguments: &Arguments<'_>, micros: i128) -> Computed<Value> {
    let pattern = arguments.compiled(1, TimePattern::new)?;
    pattern.format(micros, &zone(arguments, 2)?).map(Value::String)
}

fn parsed(arguments: &Arguments<'_>) -> Computed<Value> {
    let pattern = arguments.compiled(1, TimePattern::new)?;
    let micros = pattern.parse(arguments.text(0), &zone(arguments, 2)?)?;
    if arguments.site.result.counts_ms() {
        return arguments.time_result(Some(micros));
    }
    of_result_type(arguments, micros.div_euclid(MICROS_PER_MS).try_into().map_err(|_| outside_calendar())?)
}

fn shifted(arguments: &Arguments<'_>, direction: i64) -> Computed<Value> {
    let shift = direction * arguments.integer(0) * arguments.integer(1);
    if arguments.site.result.counts_ms() {
        return arguments.time_result(Some(arguments.micros(2) + i128::from(shift) * MICROS_PER_MS));
    }
    let instant = date::instant(arguments.value(2)).and_then(|ms| ms.checked_add(shift / DAY_MS * DAY_MS));
    of_result_type(arguments, instant.ok_or_else(outside_calendar)?)
}

fn converted(arguments: &Arguments<'_>) -> Computed<Value> {
    let (from, to) = (zone(arguments, 1)?, zone(arguments, 2)?);
    let instant = CycledTime::of(arguments.micros(0)).map(|time| arguments.micros(0) - time.offsets_in(&from)[0]);
    arguments.time_result(instant.map(|micros| to_clocks(micros, &to)))
}
