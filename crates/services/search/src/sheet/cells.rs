//! Reads numbers, truth values and dates as spreadsheets write them. A cell with two meanings is an error.

use super::csv::DIGITS_MAX;
use crate::value::logical::{Clock, Dial};
use crate::value::{Number, Tree, json};
use jiff::civil::DateTime;
use jiff::fmt::strtime;
use jiff::tz::TimeZone;

/// The spellings of a date that have one meaning, and those of a time that may follow any date.
const DATES: [&str; 8] =
    ["%Y-%m-%d", "%d.%m.%Y", "%Y/%m/%d", "%d-%b-%Y", "%d %b %Y", "%d %B %Y", "%b %d, %Y", "%B %d, %Y"];
const TIMES: [&str; 7] = ["", "T%H:%M:%S%.f", "T%H:%M", " %H:%M:%S%.f", " %H:%M", " %I:%M:%S %p", " %I:%M %p"];
/// An earlier year was written with two digits, so its century is unknown.
const YEAR_MIN: i16 = 100;
const TRUE: [&str; 6] = ["true", "wahr", "vrai", "verdadero", "vero", "waar"];
const FALSE: [&str; 5] = ["false", "falsch", "faux", "falso", "onwaar"];
/// What stands between groups of digits, besides a point or a comma.
const GROUP_MARKS: [char; 5] = [' ', '\u{a0}', '\u{202f}', '\'', '’'];

/// How a file spells its cells.
#[derive(Clone, Debug, Default)]
pub struct Locale {
    /// What separates the cells.
    pub delimiter: char,
    /// The decimal mark, if the user has named it.
    pub decimal: Option<char>,
    /// A pattern of `strptime` for dates.
    pub date_format: Option<String>,
    /// The zone of times that have none.
    pub zone: Option<TimeZone>,
}

/// What a column holds.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Kind {
    Text,
    /// Text without white space around it, such as the symbol of an enum.
    Word,
    Integer,
    Number,
    Bool,
    Time(Dial),
    /// JSON, or else text.
    Any,
}

/// The kind that all cells of a column have had so far, for a column to which no schema gives one.
#[derive(Clone, Copy, Default)]
pub struct Guess {
    pub(super) kind: Option<Kind>,
    is_final: bool,
}

/// Why a cell cannot be read. Each text continues a sentence that ends with the cell.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unclear {
    #[error("which may be a fraction or thousands; name the decimal mark with --decimal")]
    Mark,
    #[error("which a spreadsheet has rounded; format the column as text there")]
    Rounded,
    #[error("which is no date such as 2026-12-31; name its form, as in --date-format %m/%d/%Y")]
    Date,
    #[error("which has no time zone; name one, as in --time-zone Europe/Paris")]
    Zone,
    #[error("which a change of the clocks skips or repeats; add its offset, such as +01:00")]
    ClockChange,
}

impl Guess {
    /// The guess for a column that stays text, whatever it has.
    pub const TEXT: Guess = Guess { kind: Some(Kind::Text), is_final: true };

    /// Takes a cell into account. Returns true if it is the first that differs in kind, which makes the column text.
    pub fn see(&mut self, cell: &str, locale: &Locale) -> bool {
        let word = cell.trim();
        let kind = match word {
            _ if word.is_empty() || self.is_final => return false,
            _ if truth(word).is_some() => Kind::Bool,
            _ if word.starts_with(char::is_alphabetic) => Kind::Text,
            _ if locale.is_quantity(word) => Kind::Number,
            _ if word.starts_with(['[', '{']) && json::read(word).is_ok() => Kind::Any,
            _ => Kind::Text,
        };
        if *self.kind.get_or_insert(kind) != kind {
            *self = Guess::TEXT;
        }
        self.is_final
    }
}

impl Locale {
    /// Returns the value of a cell. A cell that is not of its kind stays text, which the schema then refuses.
    pub(super) fn read(&self, kind: Kind, cell: &str) -> Result<Tree, Unclear> {
        let word = cell.trim();
        let read = match kind {
            Kind::Text => None,
            Kind::Word | Kind::Time(Dial::Time) => Some(word.into()),
            Kind::Integer if word.contains("E+") => return Err(Unclear::Rounded),
            Kind::Integer | Kind::Number => self.number(word)?.map(|digits| Tree::Number(Number::spelled(&digits))),
            Kind::Bool => truth(word).or_else(|| answer(word)).map(Tree::from),
            Kind::Time(dial) => Some(self.time(dial, word)?),
            Kind::Any => json::read(word).ok(),
        };
        Ok(read.unwrap_or_else(|| cell.into()))
    }

    /// Returns false for digits that are rather a code: 007, +4930, 1e5, 10.100.100.100, 555 123, a long id, or 1,2.
    fn is_quantity(&self, word: &str) -> bool {
        let digits = word.trim_start_matches('-').as_bytes();
        let is_code = matches!(digits, [b'+', ..] | [b'0', b'0'..=b'9', ..])
            || word.split_once(['e', 'E']).is_some_and(|(_, exponent)| !exponent.starts_with(['+', '-']))
            || !word.contains(['.', ',']) && (digits.len() > DIGITS_MAX || word.contains(' '));
        let is_list = word.matches('.').count() > 1 && !word.contains(',')
            || self.delimiter == ',' && word.contains(',') && !word.contains('.');
        !is_code && (!is_list || self.decimal.is_some()) && !matches!(self.number(word), Ok(None))
    }

    /// Returns a number as JSON spells it.
    fn number(&self, word: &str) -> Result<Option<String>, Unclear> {
        if let Some(mark) = self.decimal {
            return Ok(with_mark(word, mark));
        }
        // Spreadsheets separate cells by semicolons where the comma is the decimal mark.
        let may_have_comma = word.contains(',') || self.delimiter == ';';
        match (with_mark(word, '.'), with_mark(word, ',')) {
            (Some(point), Some(comma)) if point != comma && may_have_comma => Err(Unclear::Mark),
            (point, comma) => Ok(point.or(comma)),
        }
    }

    fn time(&self, dial: Dial, word: &str) -> Result<Tree, Unclear> {
        if Clock::exact(dial).units(word).is_some() {
            return Ok(word.into());
        }
        let Some(local) = self.local_time(word) else {
            // Spreadsheets count days from 1900, so a small number is not taken for the count that is stored.
            return word
                .parse::<i64>()
                .ok()
                .filter(|count| *count > i32::MAX.into())
                .map(Tree::from)
                .ok_or(Unclear::Date);
        };
        Ok(Tree::Text(match dial {
            Dial::Date if local == local.start_of_day() => local.date().to_string(),
            Dial::Date | Dial::Time | Dial::Local => local.to_string(),
            Dial::Instant => {
                let instants = self.zone.as_ref().ok_or(Unclear::Zone)?.to_ambiguous_timestamp(local);
                instants.unambiguous().map_err(|_| Unclear::ClockChange)?.to_string()
            }
        }))
    }

    fn local_time(&self, word: &str) -> Option<DateTime> {
        let dates = self.date_format.as_deref().into_iter().chain(DATES);
        let mut patterns = dates.flat_map(|date| TIMES.iter().map(move |time| format!("{date}{time}")));
        patterns.find_map(|pattern| {
            strtime::parse(pattern, word).ok()?.to_datetime().ok().filter(|at| at.year() >= YEAR_MIN)
        })
    }
}

fn truth(word: &str) -> Option<bool> {
    let is_in = |words: &[&str]| words.iter().any(|known| known.eq_ignore_ascii_case(word));
    if is_in(&TRUE) { Some(true) } else { is_in(&FALSE).then_some(false) }
}

/// Reads the words that are truth values only where a schema expects one.
fn answer(word: &str) -> Option<bool> {
    match word.to_ascii_lowercase().as_str() {
        "1" | "yes" | "y" | "t" => Some(true),
        "0" | "no" | "n" | "f" => Some(false),
        _ => None,
    }
}

/// Returns the JSON of a number with this decimal mark, whose whole part may have groups of three digits.
fn with_mark(word: &str, mark: char) -> Option<String> {
    let sign = if word.starts_with(['-', '−']) { "-" } else { "" };
    let unsigned = word.strip_prefix(['-', '−', '+']).unwrap_or(word);
    let (digits, exponent) = unsigned.split_at(unsigned.find(['e', 'E']).unwrap_or(unsigned.len()));
    let (whole, fraction) = digits.split_once(mark).unwrap_or((digits, ""));
    let groups: Vec<&str> =
        whole.split(|letter| matches!(letter, '.' | ',') || GROUP_MARKS.contains(&letter)).collect();
    let (first, others) = groups.split_first()?;
    let is_grouped = (1..=3).contains(&first.len()) && !first.starts_with('0') && others.iter().all(|it| it.len() == 3);
    let whole = groups.concat();
    let is_number = (others.is_empty() || is_grouped)
        && digits.ends_with(|letter: char| letter.is_ascii_digit())
        && whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit())
        && exponent.get(1..).is_none_or(|power| power.parse::<i16>().is_ok());
    let point = if fraction.is_empty() { "" } else { "." };
    is_number.then(|| format!("{sign}{:0>1}{point}{fraction}{exponent}", whole.trim_start_matches('0')))
}
