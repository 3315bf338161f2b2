//! Parses times by a pattern of Java's `DateTimeFormatter`, which unlike `SimpleDateFormat` has optional parts and fractions.

use crate::document::epoch_millis;
use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use ottla_connector::{Done, Fault};
use std::iter::Peekable;
use std::str::Chars;

const SETTING: &str = "timeseries.timefield.auto.convert.date.format";
const LETTERS: &str = "yuMLdEHkhamsSnVXxZz";
const MONTHS: &str = "January February March April May June July August September October November December";
const WEEKDAYS: &str = "Monday Tuesday Wednesday Thursday Friday Saturday Sunday";
const NESTING_MAX: usize = 16;

pub(super) struct DatePattern(Vec<Piece>);

enum Piece {
    Literal(char),
    /// A letter, and how often it is repeated.
    Field(char, usize),
    Optional(Vec<Piece>),
}

#[derive(Clone, Default)]
struct Parsed<'a> {
    rest: &'a str,
    year: Option<i32>,
    month: Option<i32>,
    day: Option<i32>,
    hour: i32,
    is_afternoon: bool,
    minute: i32,
    second: i32,
    nanosecond: i32,
    zone: Option<TimeZone>,
    /// It wins over the zone.
    offset: Option<Offset>,
}

impl DatePattern {
    pub(super) fn new(pattern: &str, language: &str) -> Done<DatePattern> {
        let is_english =
            language.is_empty() || language.split('-').next().is_some_and(|it| it.eq_ignore_ascii_case("en"));
        let read = pieces(&mut pattern.chars().peekable(), 0, is_english);
        read.map(DatePattern).map_err(|why| {
            Fault::Stuck(format!("{SETTING} {why}. Convert the field with the transform TimestampConverter"))
        })
    }

    /// Returns ms since 1970. A time without a zone is in UTC.
    pub(super) fn parse(&self, text: &str) -> Option<i64> {
        let mut parsed = Parsed { rest: text, ..Parsed::default() };
        parsed.all(&self.0).filter(|()| parsed.rest.is_empty())?;
        let small = |number: i32| i8::try_from(number).ok();
        let hour = if parsed.is_afternoon && parsed.hour < 12 { parsed.hour + 12 } else { parsed.hour };
        let date =
            jiff::civil::Date::new(parsed.year?.try_into().ok()?, small(parsed.month?)?, small(parsed.day?)?).ok()?;
        let time =
            jiff::civil::Time::new(small(hour)?, small(parsed.minute)?, small(parsed.second)?, parsed.nanosecond)
                .ok()?;
        let zone = parsed.offset.map(TimeZone::fixed).or(parsed.zone).unwrap_or(TimeZone::UTC);
        let wall = DateTime::from_parts(date, time);
        let (AmbiguousOffset::Unambiguous { offset }
        | AmbiguousOffset::Gap { before: offset, .. }
        | AmbiguousOffset::Fold { before: offset, .. }) = zone.to_ambiguous_timestamp(wall).offset();
        epoch_millis(wall, offset)
    }
}

fn pieces(letters: &mut Peekable<Chars<'_>>, depth: usize, is_english: bool) -> Result<Vec<Piece>, String> {
    let mut all = Vec::new();
    let mut is_quoted = false;
    while let Some(letter) = letters.next() {
        match letter {
            '\'' if letters.next_if_eq(&'\'').is_none() => is_quoted = !is_quoted,
            _ if is_quoted => all.push(Piece::Literal(letter)),
            '[' if depth < NESTING_MAX => all.push(Piece::Optional(pieces(letters, depth + 1, is_english)?)),
            ']' if depth > 0 => break,
            _ if LETTERS.contains(letter) => {
                let count = 1 + std::iter::from_fn(|| letters.next_if_eq(&letter)).count();
                if !is_english && (letter == 'E' || "ML".contains(letter) && count > 2) {
                    return Err("has names of months or days, which are known only in English".to_owned());
                }
                all.push(Piece::Field(letter, count));
            }
            '[' | ']' | 'a'..='z' | 'A'..='Z' => {
                return Err(format!("has the character {letter}, which is not supported there"));
            }
            _ => all.push(Piece::Literal(letter)),
        }
    }
    if is_quoted { Err("has an open quote".to_owned()) } else { Ok(all) }
}

impl Parsed<'_> {
    fn all(&mut self, pieces: &[Piece]) -> Option<()> {
        for piece in pieces {
            match piece {
                Piece::Literal(letter) => self.rest = self.rest.strip_prefix(*letter)?,
                Piece::Field(letter, count) => self.field(*letter, *count)?,
                Piece::Optional(inner) => {
                    let mut trial = self.clone();
                    if trial.all(inner).is_some() {
                        *self = trial;
                    }
                }
            }
        }
        Some(())
    }

    fn field(&mut self, letter: char, count: usize) -> Option<()> {
        match letter {
            'y' | 'u' if count == 2 => self.year = Some(2000 + self.number(2, 2)?),
            'y' | 'u' => self.year = Some(self.number(count, 4)?),
            'M' | 'L' if count > 2 => self.month = Some(self.name(MONTHS, count)? + 1),
            'M' | 'L' => self.month = Some(self.number(count, 2)?),
            'd' => self.day = Some(self.number(count, 2)?),
            'E' => _ = self.name(WEEKDAYS, count)?,
            'H' => self.hour = self.number(count, 2)?,
            'k' => self.hour = self.number(count, 2)? % 24,
            'h' => self.hour = self.number(count, 2)? % 12,
            'a' => self.is_afternoon = self.name("AM PM", count)? == 1,
            'm' => self.minute = self.number(count, 2)?,
            's' => self.second = self.number(count, 2)?,
            'S' => self.nanosecond = self.number(count, count)? * 10i32.pow(9usize.checked_sub(count)? as u32),
            'n' => self.nanosecond = self.number(count, 9)?,
            'V' | 'z' if self.rest.starts_with(|first: char| first.is_ascii_alphabetic()) => self.zone()?,
            _ => self.offset = Some(self.offset()?),
        }
        Some(())
    }

    fn number(&mut self, digits_min: usize, digits_max: usize) -> Option<i32> {
        let length = self.rest.bytes().take(digits_max).take_while(u8::is_ascii_digit).count();
        let (digits, rest) = self.rest.split_at(length);
        self.rest = rest;
        digits.parse().ok().filter(|_| length >= digits_min)
    }

    /// Returns the index of the name. Up to three pattern letters stand for its first three characters.
    fn name(&mut self, names: &str, count: usize) -> Option<i32> {
        let names = names.split(' ').map(|name| if count < 4 { name.get(..3).unwrap_or(name) } else { name });
        let (index, rest) = (0..).zip(names).find_map(|(index, name)| Some((index, self.rest.strip_prefix(name)?)))?;
        self.rest = rest;
        Some(index)
    }

    fn zone(&mut self) -> Option<()> {
        let length =
            self.rest.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || b"/_+-".contains(byte)).count();
        let (name, rest) = self.rest.split_at(length);
        self.zone =
            Some(if matches!(name, "Z" | "UTC" | "GMT") { TimeZone::UTC } else { ottla_java::zone::named(name)? });
        self.rest = rest;
        Some(())
    }

    fn offset(&mut self) -> Option<Offset> {
        let (first, rest) = self.rest.split_at_checked(1)?;
        self.rest = rest;
        let sign = match first {
            "Z" => return Some(Offset::UTC),
            "+" => 1,
            "-" => -1,
            _ => return None,
        };
        let hours = self.number(2, 2)?;
        self.rest = self.rest.strip_prefix(':').unwrap_or(self.rest);
        let minutes = if self.rest.starts_with(|digit: char| digit.is_ascii_digit()) { self.number(2, 2)? } else { 0 };
        Offset::from_seconds(sign * (hours * 3600 + minutes * 60)).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pattern_reads_the_first_and_the_last_time_of_sql() {
        let pattern = DatePattern::new("yyyy-MM-dd HH:mm:ss.SSSSSS", "").unwrap();
        let millis = ["0001-01-01 00:00:00.000000", "9999-12-31 23:59:59.999999"].map(|text| pattern.parse(text));
        assert_eq!(millis, [Some(-62_135_596_800_000), Some(253_402_300_799_999)]);
    }
}
