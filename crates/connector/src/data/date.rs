//! The patterns of Java's `SimpleDateFormat`, in UTC, with the names and weeks of the United States.

use super::{Logical, Value};
use std::sync::LazyLock;
use time::{Date, Duration, Month, OffsetDateTime, Weekday};

const DAY_MS: i64 = 86_400_000;
const LETTERS: &str = "GyYMLwWDdFEuaHkKhmsSzZX";
/// Zones that are parsed by name, with their hours east of UTC.
const ZONES: [(&str, i64); 13] = [
    ("Z", 0),
    ("UTC", 0),
    ("GMT", 0),
    ("CET", 1),
    ("CEST", 2),
    ("EST", -5),
    ("EDT", -4),
    ("CST", -6),
    ("CDT", -5),
    ("MST", -7),
    ("MDT", -6),
    ("PST", -8),
    ("PDT", -7),
];

pub(super) static JAVA: LazyLock<DateFormat> = LazyLock::new(|| fixed("EEE MMM dd HH:mm:ss zzz yyyy"));
pub(super) static ISO_DATE: LazyLock<DateFormat> = LazyLock::new(|| fixed("yyyy-MM-dd"));
pub(super) static ISO_TIME: LazyLock<DateFormat> = LazyLock::new(|| fixed("HH:mm:ss.SSS'Z'"));
pub(super) static ISO_TIMESTAMP: LazyLock<DateFormat> = LazyLock::new(|| fixed("yyyy-MM-dd'T'HH:mm:ss.SSS'Z'"));

fn fixed(pattern: &str) -> DateFormat {
    DateFormat::new(pattern).expect("the built-in patterns are valid")
}

/// Returns the ms since 1970 of a date, a time or a timestamp.
pub fn instant(value: &Value) -> Option<i64> {
    match *value {
        Value::Date(days) => Some(i64::from(days) * DAY_MS),
        Value::Time(ms) => Some(ms.into()),
        Value::Timestamp(ms) => Some(ms),
        _ => None,
    }
}

/// Returns the date, the time or the timestamp of an instant.
pub fn at(ms: i64, logical: Logical) -> Option<Value> {
    match logical {
        Logical::Date => ms.div_euclid(DAY_MS).try_into().ok().map(Value::Date),
        Logical::Time => ms.rem_euclid(DAY_MS).try_into().ok().map(Value::Time),
        Logical::Timestamp => Some(Value::Timestamp(ms)),
        Logical::Decimal(_) => None,
    }
}

/// A checked pattern.
pub struct DateFormat(Vec<Piece>);

#[derive(Clone, Copy)]
enum Piece {
    Literal(char),
    /// A pattern letter, and how often it is repeated.
    Letter(char, usize),
}

impl Piece {
    fn is_number(self) -> bool {
        match self {
            Piece::Literal(_) => false,
            Piece::Letter('M' | 'L', count) => count < 3,
            Piece::Letter(letter, _) => !"GEazZX".contains(letter),
        }
    }
}

impl DateFormat {
    pub fn new(pattern: &str) -> Result<DateFormat, String> {
        let (mut pieces, mut is_quoted) = (Vec::new(), false);
        let mut letters = pattern.chars().peekable();
        while let Some(letter) = letters.next() {
            if letter == '\'' && letters.next_if_eq(&'\'').is_none() {
                is_quoted = !is_quoted;
            } else if is_quoted || !letter.is_ascii_alphabetic() {
                pieces.push(Piece::Literal(letter));
            } else if LETTERS.contains(letter) {
                let count = 1 + std::iter::from_fn(|| letters.next_if_eq(&letter)).take(u8::MAX.into()).count();
                pieces.push(Piece::Letter(letter, count));
            } else {
                return Err(format!("Illegal pattern character '{letter}'"));
            }
        }
        if is_quoted { Err("Unterminated quote".to_owned()) } else { Ok(DateFormat(pieces)) }
    }

    /// Formats ms since 1970. Returns None beyond the year 9999.
    pub fn format(&self, ms: i64) -> Option<String> {
        let time = OffsetDateTime::UNIX_EPOCH.checked_add(Duration::milliseconds(ms))?;
        let mut text = String::new();
        for piece in &self.0 {
            match *piece {
                Piece::Literal(letter) => text.push(letter),
                Piece::Letter(letter @ ('y' | 'Y'), 2) => text += &format!("{:02}", number(time, letter)? % 100),
                Piece::Letter(letter, count) if piece.is_number() => {
                    text += &format!("{:0count$}", number(time, letter)?)
                }
                Piece::Letter(letter, count) => text += &word(time, letter, count),
            }
        }
        Some(text)
    }

    /// Formats a date, a time or a timestamp. One beyond the calendar is shown as its ms since 1970.
    pub(super) fn show(&self, value: &Value) -> String {
        let ms = instant(value).unwrap_or_default();
        self.format(ms).unwrap_or_else(|| ms.to_string())
    }

    /// Returns ms since 1970. As in Java, a field that is too large carries over, and text behind the pattern is ignored.
    pub fn parse(&self, text: &str) -> Option<i64> {
        let mut parser = Parser { rest: text, year: 1970, month: 1, day: 1, hour: None, half_day_hours: 0, ms: 0 };
        for (at, piece) in self.0.iter().enumerate() {
            match *piece {
                Piece::Literal(letter) => parser.rest = parser.rest.strip_prefix(letter)?,
                Piece::Letter(letter, count) if piece.is_number() => {
                    let is_adjacent = self.0.get(at + 1).is_some_and(|next| next.is_number());
                    parser.number(letter, count, if is_adjacent { count } else { usize::MAX })?;
                }
                Piece::Letter(letter, _) => parser.word(letter)?,
            }
        }
        parser.finish()
    }
}

fn number(time: OffsetDateTime, letter: char) -> Option<i32> {
    let (day, hour) = (i32::from(time.day()), i32::from(time.hour()));
    let days_to_saturday = 6 - i32::from(time.weekday().number_days_from_sunday());
    // A week belongs to the year of its Saturday.
    let saturday = || time.checked_add(Duration::days(days_to_saturday.into()));
    Some(match letter {
        'y' => time.year().max(1 - time.year()),
        'Y' => saturday()?.year(),
        'M' | 'L' => u8::from(time.month()).into(),
        'w' => saturday()?.ordinal().div_ceil(7).into(),
        'W' => (day + days_to_saturday + 6) / 7,
        'D' => time.ordinal().into(),
        'd' => day,
        'F' => (day + 6) / 7,
        'u' => time.weekday().number_from_monday().into(),
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'm' => time.minute().into(),
        's' => time.second().into(),
        _ => time.millisecond().into(),
    })
}

fn word(time: OffsetDateTime, letter: char, count: usize) -> String {
    let name = |full: String| if count < 4 { full[..3].to_owned() } else { full };
    let word = match letter {
        'M' | 'L' => return name(time.month().to_string()),
        'E' => return name(time.weekday().to_string()),
        'G' if time.year() > 0 => "AD",
        'G' => "BC",
        'a' if time.hour() < 12 => "AM",
        'a' => "PM",
        'z' if count < 4 => "UTC",
        'z' => "Coordinated Universal Time",
        'Z' => "+0000",
        _ => "Z",
    };
    word.to_owned()
}

/// The fields that were read so far.
struct Parser<'a> {
    rest: &'a str,
    year: i64,
    month: i64,
    day: i64,
    /// The hour on a clock of 24 hours, which wins over `half_day_hours`.
    hour: Option<i64>,
    half_day_hours: i64,
    /// Minutes, seconds, milliseconds and the zone.
    ms: i64,
}

impl Parser<'_> {
    fn digits(&mut self, max: usize) -> Option<i64> {
        let (digits, rest) = self.rest.split_at(self.rest.bytes().take(max).take_while(u8::is_ascii_digit).count());
        self.rest = rest;
        digits.parse::<i32>().ok().map(i64::from)
    }

    fn skip(&mut self, word: &str) -> bool {
        let found = self.rest.split_at_checked(word.len()).filter(|(head, _)| head.eq_ignore_ascii_case(word));
        found.map(|(_, rest)| self.rest = rest).is_some()
    }

    fn skip_name(&mut self, name: &str) -> bool {
        self.skip(name) || self.skip(&name[..3])
    }

    fn number(&mut self, letter: char, count: usize, digits_max: usize) -> Option<()> {
        self.rest = self.rest.trim_start_matches([' ', '\t']);
        let before = self.rest.len();
        let number = self.digits(digits_max)?;
        match letter {
            // Java's century depends on today's date. This one is fixed: 1950 to 2049.
            'y' if count <= 2 && before - self.rest.len() == 2 => self.year = 1950 + (number + 50) % 100,
            'y' => self.year = number,
            'M' | 'L' => self.month = number,
            'd' | 'D' => self.day = number,
            'H' => self.hour = Some(number),
            'k' => self.hour = Some(if number == 24 { 0 } else { number }),
            'h' if number == 12 => {}
            'h' | 'K' => self.half_day_hours += number,
            'm' => self.ms = self.ms.checked_add(number * 60_000)?,
            's' => self.ms = self.ms.checked_add(number * 1000)?,
            'S' => self.ms = self.ms.checked_add(number)?,
            'u' => {}
            // Dates by week are not read.
            _ => return None,
        }
        Some(())
    }

    fn word(&mut self, letter: char) -> Option<()> {
        match letter {
            'M' | 'L' => {
                self.month = (1..=12).find(|at| self.skip_name(&Month::December.nth_next(*at).to_string()))?.into();
            }
            'E' => (0..7).any(|at| self.skip_name(&Weekday::Monday.nth_next(at).to_string())).then_some(())?,
            'G' => self.skip("AD").then_some(())?,
            'a' if self.skip("PM") => self.half_day_hours += 12,
            'a' => self.skip("AM").then_some(())?,
            _ => self.ms -= self.zone_minutes()? * 60_000,
        }
        Some(())
    }

    fn zone_minutes(&mut self) -> Option<i64> {
        let named = ZONES.iter().find(|(name, _)| self.skip(name)).map(|(_, hours)| hours * 60);
        let Some((_, sign)) = [("+", 1), ("-", -1)].into_iter().find(|(sign, _)| self.skip(sign)) else { return named };
        let hours = self.digits(2)?;
        self.skip(":");
        Some(sign * (hours * 60 + self.digits(2).unwrap_or(0)))
    }

    fn finish(self) -> Option<i64> {
        let months = self.year * 12 + self.month - 1;
        let month = Month::January.nth_next(months.rem_euclid(12).try_into().ok()?);
        let first = Date::from_calendar_date(months.div_euclid(12).try_into().ok()?, month, 1).ok()?;
        let days = (first - OffsetDateTime::UNIX_EPOCH.date()).whole_days() + self.day - 1;
        (days * 24 + self.hour.unwrap_or(self.half_day_hours)).checked_mul(3_600_000)?.checked_add(self.ms)
    }
}
