//! Dates and times as texts, in all years that PostgreSQL has.

use super::target::{Family, Number};
use super::{Conversion, Literals};
use crate::connection::Dialect;
use crate::connection::calendar::{DAY, INFINITY, MILLISECOND, SECOND, date_text, datetime_text, instant, local};
use crate::sink::meaning::Meaning;
use jiff::civil::DateTime;
use jiff::fmt::temporal::Pieces;
use jiff::tz::TimeZone;
use ottla_connector::Value;
use ottla_connector::data::BadRecord;

/// The calendar repeats every 400 years, so any year can be shifted into the range of jiff.
const CYCLE_YEARS: i128 = 400;
const CYCLE: i128 = 146_097 * DAY;
/// About the year 9000. Later times are shifted to the 400 years behind it, which have today's rules for summer time.
const SHIFTED_FROM: i128 = 2_567_000 * DAY;
/// Debezium's date `infinity`. Times so far from 1970 lie beyond PostgreSQL's finite ones.
const INFINITE: i128 = 2_146_033_979 * DAY;

impl Literals<'_> {
    /// Returns the text of a date or a time. Returns None for other values, and for a column that takes the raw value.
    pub(super) fn temporal(self, to: Conversion<'_>, value: &Value) -> Result<Option<String>, BadRecord> {
        let family = to.target.family;
        let number = match (to.meaning, value) {
            (Meaning::Date | Meaning::DateOfInstant, _) if family == Family::Number(Number::Year) => value.as_i64(),
            _ if family.is_number() => None,
            (Meaning::Instant(_), Value::String(text)) => match text.as_str() {
                "infinity" => Some(i64::MAX),
                "-infinity" => Some(i64::MIN),
                _ => Some(text.parse().map_err(|_| BadRecord("the text is no number".into()))?),
            },
            (_, Value::String(text)) if matches!(family, Family::Instant | Family::Temporal) => {
                return self.iso(to, text);
            }
            _ => value.as_i64(),
        };
        let Some(number) = number else { return Ok(None) };
        let at = |unit: i128| i128::from(number) * unit;
        let is_infinite = INFINITY.contains(&number) || [i64::MIN, i64::MAX].contains(&number);
        match to.meaning {
            Meaning::Date | Meaning::DateOfInstant => self.moment(to, at(DAY)).map(Some),
            Meaning::Wall(_) | Meaning::Instant(_) if is_infinite => self.moment(to, at(DAY)).map(Some),
            Meaning::Wall(unit) | Meaning::Instant(unit) => self.moment(to, at(unit)).map(Some),
            Meaning::TimeOfInstant => {
                let wall = local(&self.options.zone, at(MILLISECOND)).ok_or_else(out_of_range)?;
                Ok(Some(wall.time().to_string()))
            }
            Meaning::Time(unit) | Meaning::Duration(unit) => Ok(Some(clock_text(at(unit)))),
            _ => Ok(None),
        }
    }

    /// Returns None for a text that the server should judge.
    fn iso(self, to: Conversion<'_>, text: &str) -> Result<Option<String>, BadRecord> {
        let bare = text.trim_end_matches('Z');
        let nanoseconds = match (to.meaning, text) {
            (Meaning::IsoTime, _) => return Ok(Some(bare.to_owned())),
            (Meaning::IsoZonedTime, _) if self.dialect == Dialect::MySql => return Ok(Some(bare.to_owned())),
            (Meaning::IsoInstant | Meaning::IsoWall | Meaning::IsoDate, "infinity") => Some(INFINITE),
            (Meaning::IsoInstant | Meaning::IsoWall | Meaning::IsoDate, "-infinity") => Some(-INFINITE),
            (Meaning::IsoInstant, _) if bare == text => parse_with_offset(text),
            (Meaning::IsoInstant | Meaning::IsoWall | Meaning::IsoDate, _) => parse(bare),
            _ => None,
        };
        nanoseconds.map(|nanoseconds| self.moment(to, nanoseconds)).transpose()
    }

    /// Returns the text of a date or a timestamp that lies so many nanoseconds behind 1970.
    fn moment(self, to: Conversion<'_>, nanoseconds: i128) -> Result<String, BadRecord> {
        let is_mysql = self.dialect == Dialect::MySql;
        let is_date = matches!(to.meaning, Meaning::Date | Meaning::DateOfInstant | Meaning::IsoDate);
        if nanoseconds.abs() >= INFINITE {
            let texts = match to.target.family {
                Family::Instant if is_mysql => ["2038-01-19 03:14:07", "1970-01-01 00:00:01"],
                Family::Temporal if is_mysql && is_date => ["9999-12-31", "1000-01-01"],
                Family::Temporal if is_mysql => ["9999-12-31 23:59:59", "1000-01-01 00:00:00"],
                _ => ["infinity", "-infinity"],
            };
            return Ok(texts[usize::from(nanoseconds < 0)].to_owned());
        }
        let cycles = (nanoseconds - SHIFTED_FROM).max(0) / CYCLE;
        let wall = self.wall(to, nanoseconds - cycles * CYCLE).ok_or_else(out_of_range)?;
        let year = i128::from(wall.year()) + cycles * CYCLE_YEARS;
        let text = if is_date { date_text(wall.date(), "") } else { datetime_text(wall) };
        match to.target.family {
            Family::Number(Number::Year) => Ok(format!("{year:04}")),
            // MySQL's TIMESTAMP begins a second later. The sources write the start of 1970 for its zero.
            Family::Instant if is_mysql && text == "1970-01-01 00:00:00" => Ok("0000-00-00 00:00:00".to_owned()),
            Family::Instant | Family::Temporal if is_mysql && year == 0 => {
                Ok(format!("0000{}", text[4..].trim_end_matches(" BC")))
            }
            Family::Instant | Family::Temporal if is_mysql && !(0..=9999).contains(&year) => {
                Err(BadRecord("MySQL has only the years 0 to 9999".into()))
            }
            _ if cycles > 0 => Ok(format!("{year}{}", &text[4..])),
            _ => Ok(text),
        }
    }

    /// Returns what the column shows.
    fn wall(self, to: Conversion<'_>, nanoseconds: i128) -> Option<DateTime> {
        let zone = &self.options.zone;
        let has_zone = to.target.family == Family::Instant;
        let utc = |nanoseconds| local(&TimeZone::UTC, nanoseconds);
        match to.meaning {
            Meaning::DateOfInstant => local(&self.options.date_zone, nanoseconds),
            Meaning::Wall(_) | Meaning::IsoWall if has_zone => utc(instant(zone, utc(nanoseconds)?)),
            Meaning::Instant(_) | Meaning::IsoInstant if !has_zone => local(zone, nanoseconds),
            _ => utc(nanoseconds),
        }
    }
}

fn out_of_range() -> BadRecord {
    BadRecord("the time lies outside of the years that the database has".into())
}

/// Reads Java's text of a date or a timestamp, whose year may have a sign and more than four digits.
fn parse(text: &str) -> Option<i128> {
    let (year, rest) = text.split_at_checked(1 + text.get(1..)?.find('-')?)?;
    let year = i128::from(year.parse::<i32>().ok()?) - 2000;
    let shifted = format!("{}{rest}", 2000 + year.rem_euclid(CYCLE_YEARS)).parse().ok()?;
    Some(instant(&TimeZone::UTC, shifted) + year.div_euclid(CYCLE_YEARS) * CYCLE)
}

/// Reads a timestamp that ends with its offset from UTC.
fn parse_with_offset(text: &str) -> Option<i128> {
    let pieces = Pieces::parse(text).ok()?;
    Some(instant(&TimeZone::fixed(pieces.to_numeric_offset()?), pieces.date().to_datetime(pieces.time()?)))
}

/// Intervals and MySQL's times may be negative and longer than a day.
fn clock_text(nanoseconds: i128) -> String {
    let sign = if nanoseconds < 0 { "-" } else { "" };
    let seconds = nanoseconds.abs() / SECOND;
    let microseconds = nanoseconds.abs() % SECOND / 1000;
    format!("{sign}{:02}:{:02}:{:02}.{microseconds:06}", seconds / 3600, seconds / 60 % 60, seconds % 60)
}
