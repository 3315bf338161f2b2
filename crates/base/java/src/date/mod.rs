//! The patterns of Java's `SimpleDateFormat`, in UTC, with the names and weeks of the United States.

mod parser;
#[cfg(test)]
mod tests;

use jiff::civil::{DateTime, datetime};
use jiff::{SignedDuration, ToSpan};
use parser::Parser;

const EPOCH: DateTime = datetime(1970, 1, 1, 0, 0, 0, 0);
const LETTERS: &str = "GyYMLwWDdFEuaHkKhmsSzZX";
const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// Why a text is no pattern for dates.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum PatternError {
    /// A letter outside of quotes stands for no field.
    #[error("Illegal pattern character '{0}'")]
    Letter(char),
    /// The last quote is not closed.
    #[error("Unterminated quote")]
    Quote,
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
    /// Reads a pattern.
    ///
    /// # Errors
    /// It has an unknown letter or an open quote.
    pub fn new(pattern: &str) -> Result<DateFormat, PatternError> {
        let mut pieces = Vec::new();
        let mut is_quoted = false;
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
                return Err(PatternError::Letter(letter));
            }
        }
        if is_quoted { Err(PatternError::Quote) } else { Ok(DateFormat(pieces)) }
    }

    /// Formats ms since 1970. Returns None beyond the year 9999.
    pub fn format(&self, ms: i64) -> Option<String> {
        let time = EPOCH.checked_add(SignedDuration::from_millis(ms)).ok()?;
        let mut text = String::new();
        for piece in &self.0 {
            match *piece {
                Piece::Literal(letter) => text.push(letter),
                Piece::Letter(letter @ ('y' | 'Y'), 2) => text += &format!("{:02}", number(time, letter)? % 100),
                Piece::Letter(letter, count) if piece.is_number() => {
                    text += &format!("{:0count$}", number(time, letter)?)
                }
                Piece::Letter(letter, count) => text += word(time, letter, count),
            }
        }
        Some(text)
    }

    /// Returns ms since 1970. As in Java, a field that is too large carries over, and text behind the pattern is ignored.
    pub fn parse(&self, text: &str) -> Option<i64> {
        let mut parser = Parser::new(text);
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

fn number(time: DateTime, letter: char) -> Option<i32> {
    let day = i32::from(time.day());
    let hour = i32::from(time.hour());
    let days_to_saturday = 6 - i32::from(time.weekday().to_sunday_zero_offset());
    // A week belongs to the year of its Saturday.
    let saturday = || time.checked_add(days_to_saturday.days()).ok();
    Some(match letter {
        'y' => time.year().max(1 - time.year()).into(),
        'Y' => saturday()?.year().into(),
        'M' | 'L' => time.month().into(),
        'w' => (i32::from(saturday()?.day_of_year()) + 6) / 7,
        'W' => (day + days_to_saturday + 6) / 7,
        'D' => time.day_of_year().into(),
        'd' => day,
        'F' => (day + 6) / 7,
        'u' => time.weekday().to_monday_one_offset().into(),
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'm' => time.minute().into(),
        's' => time.second().into(),
        _ => time.millisecond().into(),
    })
}

fn word(time: DateTime, letter: char, count: usize) -> &'static str {
    let name = |full: &'static str| if count < 4 { &full[..3] } else { full };
    match letter {
        'M' | 'L' => name(MONTHS[time.month() as usize - 1]),
        'E' => name(WEEKDAYS[time.weekday().to_monday_zero_offset() as usize]),
        'G' if time.year() > 0 => "AD",
        'G' => "BC",
        'a' if time.hour() < 12 => "AM",
        'a' => "PM",
        'z' if count < 4 => "UTC",
        'z' => "Coordinated Universal Time",
        'Z' => "+0000",
        _ => "Z",
    }
}
