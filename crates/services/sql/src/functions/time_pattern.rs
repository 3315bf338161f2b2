//! The patterns of Java's `DateTimeFormatter`, with English names. Unlike `SimpleDateFormat`, a text has to fit exactly.

use crate::types::time::{CycledTime, micros_in, nearest_timestamp, to_clocks, zone};
use crate::types::{Computed, bad};
use jiff::ZonedDateTime;
use jiff::civil::{Date, DateTime, Time};
use jiff::tz::TimeZone;

const LETTERS: &str = "yuYMLdDEaHkKhmsSzZXxV";

const PATTERN_BYTES_MAX: usize = 200;

/// A checked pattern.
pub(crate) struct TimePattern(Vec<PatternPiece>);

enum PatternPiece {
    Literal(char),
    /// A letter, and how often it is repeated.
    Field(char, usize),
    /// A part in square brackets, which a text may lack.
    Optional(TimePattern),
}

/// The fields that were read so far, and the rest of the text.
#[derive(Clone)]
struct ParsedFields<'a> {
    rest: &'a str,
    year: i16,
    month: i8,
    day: i8,
    day_of_year: Option<i16>,
    hour: i8,
    is_afternoon: bool,
    minute: i8,
    second: i8,
    nanosecond: i32,
    zone: Option<TimeZone>,
}

impl TimePattern {
    pub(crate) fn new(pattern: &str) -> Computed<TimePattern> {
        if pattern.len() > PATTERN_BYTES_MAX {
            return Err(bad(format!("the pattern has more than {PATTERN_BYTES_MAX} bytes")));
        }
        pieces(&mut pattern.chars().peekable())
    }

    pub(super) fn format(&self, micros: i128, zone: &TimeZone) -> Computed<String> {
        let time = CycledTime::of(to_clocks(micros, zone)).ok_or_else(super::call::outside_calendar)?;
        Ok(self.text(&time, &nearest_timestamp(micros).to_zoned_datetime(zone.clone())))
    }

    /// `zoned` has the offset and the zone of the time.
    fn text(&self, time: &CycledTime, zoned: &ZonedDateTime) -> String {
        let piece = |piece: &PatternPiece| match piece {
            PatternPiece::Literal(letter) => letter.to_string(),
            PatternPiece::Field(letter, count) => field_text(time, zoned, *letter, *count),
            PatternPiece::Optional(inner) => inner.text(time, zoned),
        };
        self.0.iter().map(piece).collect()
    }

    /// Returns the microseconds since 1970. A zone in the text wins over `zone`, and fields that the pattern lacks are those of 1970-01-01.
    pub(crate) fn parse(&self, text: &str, zone: &TimeZone) -> Computed<i128> {
        let mut fields = ParsedFields {
            rest: text,
            year: 1970,
            month: 1,
            day: 1,
            day_of_year: None,
            hour: 0,
            is_afternoon: false,
            minute: 0,
            second: 0,
            nanosecond: 0,
            zone: None,
        };
        let instant = self.read(&mut fields).filter(|()| fields.rest.is_empty()).and_then(|()| fields.instant(zone));
        instant.ok_or_else(|| bad("the text does not fit the pattern"))
    }

    fn read(&self, fields: &mut ParsedFields<'_>) -> Option<()> {
        for (at, piece) in self.0.iter().enumerate() {
            match piece {
                PatternPiece::Literal(letter) => fields.skip(letter.encode_utf8(&mut [0; 4]))?,
                PatternPiece::Field(letter, count) if is_number(*letter, *count) => {
                    let width = |piece: &PatternPiece| match piece {
                        PatternPiece::Field(letter, count) if is_number(*letter, *count) => Some(*count),
                        PatternPiece::Field(..) | PatternPiece::Literal(_) | PatternPiece::Optional(_) => None,
                    };
                    fields.number(*letter, *count, self.0[at + 1..].iter().map_while(width).sum())?;
                }
                PatternPiece::Field(letter, count) => fields.word(*letter, *count)?,
                PatternPiece::Optional(inner) => {
                    let mut tried = fields.clone();
                    if inner.read(&mut tried).is_some() {
                        *fields = tried;
                    }
                }
            }
        }
        Some(())
    }
}

fn pieces(letters: &mut std::iter::Peekable<std::str::Chars<'_>>) -> Computed<TimePattern> {
    let mut found = Vec::new();
    let mut is_quoted = false;
    while let Some(letter) = letters.next() {
        match letter {
            '\'' if letters.next_if_eq(&'\'').is_none() => is_quoted = !is_quoted,
            '[' if !is_quoted => found.push(PatternPiece::Optional(pieces(letters)?)),
            ']' if !is_quoted => break,
            _ if is_quoted || !letter.is_ascii_alphabetic() => found.push(PatternPiece::Literal(letter)),
            _ if LETTERS.contains(letter) => {
                found.push(PatternPiece::Field(letter, 1 + std::iter::from_fn(|| letters.next_if_eq(&letter)).count()));
            }
            _ => return Err(bad(format!("the pattern letter {letter} is not supported; there are: {LETTERS}"))),
        }
    }
    if is_quoted { Err(bad("a quote of the pattern is never closed")) } else { Ok(TimePattern(found)) }
}

fn is_number(letter: char, count: usize) -> bool {
    "yudDHkKhmsS".contains(letter) || "ML".contains(letter) && count < 3
}

fn field_text(time: &CycledTime, zoned: &ZonedDateTime, letter: char, count: usize) -> String {
    let CycledTime { clocks: time, years } = *time;
    let hour = i16::from(time.hour());
    let number = match letter {
        'y' | 'u' if count == 2 => time.year().rem_euclid(100),
        'y' | 'u' => time.year() + years,
        'Y' if count == 2 => week_year(time).rem_euclid(100),
        'Y' => week_year(time) + years,
        'M' | 'L' if count < 3 => time.month().into(),
        'd' => time.day().into(),
        'D' => time.day_of_year(),
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'm' => time.minute().into(),
        's' => time.second().into(),
        'S' => return format!("{:0<count$.count$}", format!("{:09}", time.subsec_nanosecond())),
        'X' if zoned.offset().is_zero() => return "Z".to_owned(),
        'X' | 'x' if count == 1 && zoned.offset().seconds() % 3600 == 0 => {
            return format!("{:+03}", zoned.offset().seconds() / 3600);
        }
        'z' | 'Z' | 'X' | 'x' | 'V' => return zoned.strftime(word_format(letter, count)).to_string(),
        _ => return time.strftime(word_format(letter, count)).to_string(),
    };
    format!("{number:0count$}")
}

/// Returns the year of the Saturday that ends the week, as Java does in the USA.
fn week_year(time: DateTime) -> i16 {
    time.year() + i16::from(time.month() == 12 && time.day() + 6 - time.weekday().to_sunday_zero_offset() > 31)
}

/// Returns the `strftime` format of a field that is no number.
fn word_format(letter: char, count: usize) -> &'static str {
    match (letter, count) {
        ('M' | 'L', 3) => "%b",
        ('M' | 'L', _) => "%B",
        ('E', ..4) => "%a",
        ('E', _) => "%A",
        ('a', _) => "%p",
        ('z', _) => "%Z",
        ('V', _) => "%:Q",
        ('Z', ..4) | ('X' | 'x', 1 | 2 | 4) => "%z",
        _ => "%:z",
    }
}

impl ParsedFields<'_> {
    fn skip(&mut self, word: &str) -> Option<()> {
        self.rest = self.rest.split_at_checked(word.len()).filter(|(head, _)| head.eq_ignore_ascii_case(word))?.1;
        Some(())
    }

    /// Reads a number. If other numbers follow directly, it leaves their digits.
    fn number(&mut self, letter: char, count: usize, digits_behind: usize) -> Option<()> {
        let available = self.rest.bytes().take_while(u8::is_ascii_digit).count().checked_sub(digits_behind)?;
        let length = if count == 1 && letter != 'S' || letter == 'D' { available.max(count) } else { count };
        let (digits, rest) = self.rest.split_at_checked(length).filter(|_| length <= available)?;
        self.rest = rest;
        match letter {
            'y' | 'u' => self.year = digits.parse::<i16>().ok()? + if count == 2 { 2000 } else { 0 },
            'M' | 'L' => self.month = digits.parse().ok()?,
            'd' => self.day = digits.parse().ok()?,
            'D' => self.day_of_year = Some(digits.parse().ok()?),
            'H' | 'K' => self.hour = digits.parse().ok()?,
            'k' => self.hour = digits.parse::<i8>().ok().filter(|hour| (1..=24).contains(hour))? % 24,
            'h' => self.hour = digits.parse::<i8>().ok().filter(|hour| (1..=12).contains(hour))? % 12,
            'm' => self.minute = digits.parse().ok()?,
            's' => self.second = digits.parse().ok()?,
            _ => self.nanosecond = format!("{digits:0<9.9}").parse().ok()?,
        }
        Some(())
    }

    fn word(&mut self, letter: char, count: usize) -> Option<()> {
        let name = |month, day| Date::constant(2001, month, day).strftime(word_format(letter, count)).to_string();
        match letter {
            'M' | 'L' => self.month = (1..=12).find(|month| self.skip(&name(*month, 1)).is_some())?,
            'E' => (1..=7).find_map(|day| self.skip(&name(1, day)))?,
            'a' => self.is_afternoon = self.skip("PM").map(|()| true).or_else(|| self.skip("AM").map(|()| false))?,
            _ => {
                let is_of_zone = |letter: char| letter.is_ascii_alphanumeric() || "+-:/_".contains(letter);
                let (name, rest) = self.rest.split_at(self.rest.find(|it| !is_of_zone(it)).unwrap_or(self.rest.len()));
                self.zone = Some(zone(name).or_else(|| zone(abbreviated_zone(name)?))?);
                self.rest = rest;
            }
        }
        Some(())
    }

    fn instant(&self, zone: &TimeZone) -> Option<i128> {
        let date = Date::new(self.year, self.month, self.day).ok()?;
        let date = self.day_of_year.map_or(Ok(date), |day| date.with().day_of_year(day).build()).ok()?;
        let hour = if self.is_afternoon && self.hour < 12 { self.hour + 12 } else { self.hour };
        let time = Time::new(hour, self.minute, self.second, self.nanosecond).ok()?;
        Some(micros_in(date.to_datetime(time), self.zone.as_ref().unwrap_or(zone)))
    }
}

/// Returns the zone that Java reads for an abbreviation which the system's database lacks.
fn abbreviated_zone(name: &str) -> Option<&'static str> {
    Some(match name {
        "PST" | "PDT" => "America/Los_Angeles",
        "MDT" => "America/Denver",
        "CST" | "CDT" => "America/Chicago",
        "EDT" => "America/New_York",
        "CEST" => "Europe/Paris",
        _ => return None,
    })
}
