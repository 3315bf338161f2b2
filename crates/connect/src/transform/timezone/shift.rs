//! Converts one time value of Debezium to a time zone.

use crate::data::{BadRecord, Value};
use jiff::Timestamp;
use jiff::civil::{DateTime, Time};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

const MILLIS: i64 = 1000;
const MICROS: i64 = 1_000_000;
const NANOS: i64 = 1_000_000_000;
/// Debezium's numbers for PostgreSQL's `infinity` and `-infinity` lie at least this far from zero.
const INFINITY: u64 = 9_223_372_036_825_200_000;

pub(super) struct Zone(TimeZone);

impl Zone {
    pub(super) fn named(name: &str) -> Option<Zone> {
        if name.starts_with(['+', '-']) { offset(name).map(TimeZone::fixed) } else { ottla_java::zone::named(name) }
            .map(Zone)
    }

    /// Converts a value of the logical type. Dates and times of day without a zone stay as they are.
    pub(super) fn convert(&self, logical: &str, value: &mut Value, now_ms: i64) -> Result<(), BadRecord> {
        match (logical, value) {
            ("io.debezium.time.ZonedTimestamp", Value::String(text)) if !text.ends_with("infinity") => {
                *text = self.zoned_timestamp(text).ok_or_else(|| unreadable("2024-01-31T12:00:00Z"))?;
            }
            ("io.debezium.time.ZonedTime", Value::String(text)) => {
                *text = self.zoned_time(text, now_ms).ok_or_else(|| unreadable("12:00:00Z"))?;
            }
            ("io.debezium.time.Timestamp", Value::Int64(time)) | (_, Value::Timestamp(time)) => {
                self.to_utc(time, MILLIS)?;
            }
            ("io.debezium.time.MicroTimestamp", Value::Int64(time)) => self.to_utc(time, MICROS)?,
            ("io.debezium.time.NanoTimestamp", Value::Int64(time)) => self.to_utc(time, NANOS)?,
            _ => {}
        }
        Ok(())
    }

    /// Turns the instant in a field of `source` into what the zone's clocks show then.
    pub(super) fn convert_source_time(&self, field: &str, value: &mut Value) -> Result<(), BadRecord> {
        let per_second = match field {
            "ts_ms" => MILLIS,
            "ts_us" => MICROS,
            "ts_ns" => NANOS,
            _ => return Ok(()),
        };
        let Value::Int64(time) = value else { return Ok(()) };
        add(time, self.0.to_offset(instant(*time, per_second)), per_second)
    }

    /// Takes a time without a zone for what the zone's clocks show, and turns it into that instant.
    fn to_utc(&self, time: &mut i64, per_second: i64) -> Result<(), BadRecord> {
        if time.unsigned_abs() >= INFINITY {
            return Ok(());
        }
        add(time, -self.offset_of_clocks(Offset::UTC.to_datetime(instant(*time, per_second))), per_second)
    }

    /// Debezium looks the offset up by the clock time of the text, not by its instant. The instant stays the same.
    fn zoned_timestamp(&self, text: &str) -> Option<String> {
        let (clocks, old) = split_offset(text)?;
        let clocks: DateTime = clocks.parse().ok()?;
        let new = self.offset_of_clocks(clocks);
        Some(format!("{}{}", clocks.checked_add(new.duration_since(old)).ok()?, offset_text(new)))
    }

    /// A time of day has no date, so it gets the offset that holds at the time of its record.
    fn zoned_time(&self, text: &str, now_ms: i64) -> Option<String> {
        let (clocks, old) = split_offset(text)?;
        let new = self.0.to_offset(instant(now_ms, MILLIS));
        Some(format!("{}{}", clocks.parse::<Time>().ok()?.wrapping_add(new.duration_since(old)), offset_text(new)))
    }

    /// As in Java, the earlier offset holds for clock times that are skipped or occur twice.
    fn offset_of_clocks(&self, clocks: DateTime) -> Offset {
        match self.0.to_ambiguous_timestamp(clocks).offset() {
            AmbiguousOffset::Unambiguous { offset } => offset,
            AmbiguousOffset::Gap { before, .. } | AmbiguousOffset::Fold { before, .. } => before,
        }
    }
}

/// Beyond the years -9999 to 9999, the nearest instant within them stands in.
fn instant(time: i64, per_second: i64) -> Timestamp {
    Timestamp::from_second(time.div_euclid(per_second)).unwrap_or(if time < 0 {
        Timestamp::MIN
    } else {
        Timestamp::MAX
    })
}

fn add(time: &mut i64, offset: Offset, per_second: i64) -> Result<(), BadRecord> {
    let moved = time.checked_add(i64::from(offset.seconds()) * per_second);
    *time = moved.ok_or_else(|| BadRecord("the converted time does not fit into an int64".to_owned()))?;
    Ok(())
}

fn unreadable(example: &str) -> BadRecord {
    BadRecord(format!("the text is no time of the form {example}; put the field into exclude.list"))
}

fn split_offset(text: &str) -> Option<(&str, Offset)> {
    let (clocks, rest) = text.split_at(text.rfind(['Z', '+', '-'])?);
    Some((clocks, if rest == "Z" { Offset::UTC } else { offset(rest)? }))
}

/// Reads `+05:30` or `-00:43:08`.
fn offset(text: &str) -> Option<Offset> {
    let (sign, digits) = text.split_at_checked(1)?;
    let time = Time::strptime(if digits.len() == 5 { "%H:%M" } else { "%H:%M:%S" }, digits).ok()?;
    let seconds = i32::try_from(time.duration_since(Time::midnight()).as_secs()).ok()?;
    Offset::from_seconds(if sign == "-" { -seconds } else { seconds }).ok().filter(|_| seconds <= 18 * 3600)
}

fn offset_text(offset: Offset) -> String {
    let sign = if offset.is_negative() { '-' } else { '+' };
    match offset.seconds().abs() {
        0 => "Z".to_owned(),
        seconds if seconds % 60 == 0 => format!("{sign}{:02}:{:02}", seconds / 3600, seconds / 60 % 60),
        seconds => format!("{sign}{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn infinity_stays_infinity() {
        let zone = Zone::named("-03:00").unwrap();
        let numbers =
            [9_223_372_036_825_200_000, -9_223_372_036_832_400_000].map(|time| ("MicroTimestamp", Value::Int64(time)));
        for (name, value) in numbers.into_iter().chain([("ZonedTimestamp", Value::String("-infinity".into()))]) {
            let mut converted = value.clone();
            zone.convert(&format!("io.debezium.time.{name}"), &mut converted, 0).unwrap();
            assert_eq!(converted, value);
        }
    }
}
