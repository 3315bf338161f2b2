//! Reads numbers, truth values and dates as spreadsheets write them. A cell with two meanings is an error.

use crate::value::logical::{Clock, Dial};
use crate::value::{Number, Tree, json};
use jiff::civil::DateTime;
use jiff::fmt::strtime;
use jiff::tz::{Offset, TimeZone};
use ottla_schema::value::calendar;

/// The spellings of a date that have one meaning, and those of a time that may follow any date.
const DATES: [&str; 8] =
    ["%Y-%m-%d", "%d.%m.%Y", "%Y/%m/%d", "%d-%b-%Y", "%d %b %Y", "%d %B %Y", "%b %d, %Y", "%B %d, %Y"];
const TIMES: [&str; 7] = ["", "T%H:%M:%S%.f", "T%H:%M", " %H:%M:%S%.f", " %H:%M", " %I:%M:%S %p", " %I:%M %p"];
/// A spreadsheet rounds an integer with more digits.
pub(super) const DIGITS_MAX: usize = 15;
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
    /// Whether the file has one column, so that its delimiter says nothing about its numbers.
    pub has_one_column: bool,
    /// Whether each cell shows its own type, as in an export, where an apostrophe marks text.
    pub is_typed: bool,
    /// What a dot in the name of a column means where no schema decides it.
    pub dots: DotMeaning,
}

/// What a dot in the name of a column means.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum DotMeaning {
    /// It leads into an inner object, unless it stands between digits or initials: `pm2.5`, `U.S. share`.
    #[default]
    Guessed,
    /// It leads into an inner object, as in an export, which escapes all other dots.
    Path,
    /// It is part of the name.
    Letter,
}

/// What is known of the decimal mark of a column.
#[derive(Clone, Copy)]
pub(super) enum DecimalMark {
    Known(char),
    /// A point is no mark of thousands, because commas separate the cells or a cell shows that.
    Customary,
    /// Nothing in the file speaks against a decimal point. The user gets a note.
    Assumed,
    Unknown,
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

/// What all cells of a column have shown so far: its decimal mark, and its kind if no schema gives one.
#[derive(Clone, Copy, Default)]
pub struct Guess {
    pub(super) kind: Option<Kind>,
    is_final: bool,
    /// Whether a cell is a number only with a decimal point, and the same for a comma.
    has_point: bool,
    pub(super) has_comma: bool,
    /// Whether its first cell is a date or a time.
    begins_with_time: bool,
    /// Whether a cell such as `1.659` is a number with either mark, and whether such a cell ends in a zero.
    pub(super) has_open_point: bool,
    has_open_zero: bool,
    /// Whether a cell has only digits.
    has_integer: bool,
    /// Whether a cell is no year.
    has_other_than_years: bool,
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
    /// Returns the guess for a column that stays text, whatever it has.
    pub fn text() -> Guess {
        Guess { kind: Some(Kind::Text), is_final: true, ..Guess::default() }
    }

    /// Takes a cell into account. Returns true if it is the first that differs in kind, which makes the column text.
    pub fn see(&mut self, cell: &str, locale: &Locale) -> bool {
        let word = cell.trim();
        if word.contains(['.', ',']) && word.ends_with(|letter: char| letter.is_ascii_digit()) {
            let [point, comma] = ['.', ','].map(|mark| with_mark(word, mark).is_some());
            self.has_point |= point && !comma;
            self.has_comma |= comma && !point;
            self.has_open_point |= point && comma && word.contains('.');
            self.has_open_zero |= point && comma && word.ends_with('0');
        }
        if word.is_empty() || self.is_final {
            return false;
        }
        self.has_integer |= word.bytes().all(|byte| byte.is_ascii_digit());
        self.has_other_than_years |= !is_year(word);
        let kind = locale.kind_of(word);
        self.begins_with_time |= self.kind.is_none() && locale.is_time(word);
        if *self.kind.get_or_insert(kind) != kind {
            *self = Guess { kind: Some(Kind::Text), is_final: true, ..*self };
        }
        self.is_final
    }

    /// Returns whether the column has only text, or nothing.
    pub fn is_text(&self) -> bool {
        self.kind.is_none_or(|kind| kind == Kind::Text)
    }

    /// Returns whether the column has only numbers, and one of them has a fraction.
    pub fn has_fractions(&self) -> bool {
        self.kind == Some(Kind::Number) && (self.has_point || self.has_comma || self.has_open_point)
    }

    /// Returns whether a cell of the column is no year.
    pub fn has_other_than_years(&self) -> bool {
        self.has_other_than_years
    }

    /// Returns whether a heading looks like the cells below it, and not like a name.
    pub fn is_like(&self, heading: &str, locale: &Locale) -> bool {
        let kind = locale.kind_of(heading);
        let is_time_above_times = || locale.is_time(heading) && (self.kind.is_none() || self.begins_with_time);
        self.kind.is_none_or(|own| own == kind) && (kind != Kind::Text || is_time_above_times())
    }
}

impl Locale {
    /// Decides on the decimal mark of a column. `has_commas` is true if any column of the file has decimal commas.
    pub(super) fn mark(&self, kind: Kind, column: Guess, has_commas: bool) -> DecimalMark {
        // No format of fractions prints both 25.000 and 12.
        let is_grouped = column.has_open_zero && column.has_integer;
        let may_be_point = !has_commas && kind != Kind::Integer && self.delimiter != ';';
        match (self.decimal, column.has_point, column.has_comma) {
            (Some(mark), ..) => DecimalMark::Known(mark),
            // Semicolons suggest decimal commas, so one typed point must not turn 1,250 into thousands.
            (None, true, false) if self.delimiter == ';' => DecimalMark::Customary,
            (None, true, false) => DecimalMark::Known('.'),
            (None, false, true) => DecimalMark::Known(','),
            (None, false, false) if may_be_point && self.delimiter == ',' && !self.has_one_column => {
                DecimalMark::Customary
            }
            (None, false, false) if may_be_point && !is_grouped => DecimalMark::Assumed,
            (None, ..) => DecimalMark::Unknown,
        }
    }

    /// Returns the value of a cell. A cell that is not of its kind stays text, which the schema then refuses.
    pub(super) fn read(&self, kind: Kind, mark: DecimalMark, cell: &str) -> Result<Tree, Unclear> {
        let marked = cell.strip_prefix('\'').filter(|_| self.is_typed);
        let cell = marked.unwrap_or(cell);
        let word = cell.trim();
        let as_number = || Ok(number(word, mark)?.map(|digits| Tree::Number(Number::spelled(&digits))));
        let read = match kind {
            Kind::Text => None,
            Kind::Word | Kind::Time(Dial::Time) => Some(word.into()),
            Kind::Integer if word.contains("E+") => return Err(Unclear::Rounded),
            Kind::Integer | Kind::Number => as_number()?,
            Kind::Bool => truth(word).or_else(|| answer(word)).map(Tree::from),
            Kind::Time(dial) => Some(self.time(dial, word)?),
            Kind::Any if !self.is_typed => json::read(word).ok(),
            Kind::Any if marked.is_some() || !is_literal(cell) => None,
            Kind::Any if word.starts_with(['[', '{']) => json::read(word).ok(),
            Kind::Any if word.contains("E+") => return Err(Unclear::Rounded),
            Kind::Any => as_number()?.or_else(|| truth(word).map(Tree::from)),
        };
        Ok(read.unwrap_or_else(|| cell.into()))
    }

    fn is_time(&self, word: &str) -> bool {
        self.local_time(word).is_some() || calendar::parse_instant(word).is_some()
    }

    fn kind_of(&self, word: &str) -> Kind {
        match word {
            _ if truth(word).is_some() => Kind::Bool,
            _ if word.starts_with(char::is_alphabetic) => Kind::Text,
            _ if self.is_quantity(word) => Kind::Number,
            _ if is_list_or_object(word) => Kind::Any,
            _ => Kind::Text,
        }
    }

    /// Returns false for digits that are rather a code: 007, +4930, 1e5, 10.100.100.100, 555 123, a long id, or 1,2.
    fn is_quantity(&self, word: &str) -> bool {
        let digits = word.trim_start_matches('-').as_bytes();
        let is_code = matches!(digits, [b'+', ..] | [b'0', b'0'..=b'9', ..])
            || word.split_once(['e', 'E']).is_some_and(|(_, exponent)| !exponent.starts_with(['+', '-']))
            || !word.contains(['.', ',']) && (digits.len() > DIGITS_MAX || word.contains(' '));
        let is_list = word.matches('.').count() > 1 && !word.contains(',')
            || self.delimiter == ',' && word.contains(',') && !word.contains('.');
        let mark = self.decimal.map_or(DecimalMark::Unknown, DecimalMark::Known);
        !is_code && (!is_list || self.decimal.is_some()) && !matches!(number(word, mark), Ok(None))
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
                let [offset, later] = calendar::offsets_around(local, self.zone.as_ref().ok_or(Unclear::Zone)?);
                if offset != later {
                    return Err(Unclear::ClockChange);
                }
                // West of Greenwich, the last hours of the year 9999 have no text in UTC.
                let in_utc = calendar::clocks_at(calendar::nanos_at(local, offset), Offset::UTC);
                in_utc.map_or_else(|| format!("{local}{offset}"), |at| format!("{at}Z"))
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

/// Returns whether a cell or a heading may be a year of our time.
pub fn is_year(word: &str) -> bool {
    word.parse::<u32>().is_ok_and(|number| (1800..2200).contains(&number))
}

/// Returns a number as JSON spells it.
fn number(word: &str, mark: DecimalMark) -> Result<Option<String>, Unclear> {
    let has_two_meanings = match mark {
        DecimalMark::Known(mark) => return Ok(with_mark(word, mark)),
        DecimalMark::Customary | DecimalMark::Assumed => word.contains(','),
        DecimalMark::Unknown => true,
    };
    match (with_mark(word, '.'), with_mark(word, ',')) {
        (Some(point), Some(comma)) if point != comma && has_two_meanings => Err(Unclear::Mark),
        (point, comma) => Ok(point.or(comma)),
    }
}

/// Returns whether the cell of an export is more than text unless it is marked.
pub(super) fn is_literal(cell: &str) -> bool {
    let word = cell.trim();
    let is_number = !word.starts_with(char::is_alphabetic) && !matches!(number(word, DecimalMark::Unknown), Ok(None));
    is_number || truth(word).is_some() || is_list_or_object(word)
}

fn is_list_or_object(word: &str) -> bool {
    word.starts_with(['[', '{']) && json::read(word).is_ok()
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
    let is_number = (others.is_empty() || is_grouped && exponent.is_empty())
        && digits.ends_with(|letter: char| letter.is_ascii_digit())
        && whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit())
        && exponent.get(1..).is_none_or(|power| power.parse::<i16>().is_ok());
    let point = if fraction.is_empty() { "" } else { "." };
    is_number.then(|| format!("{sign}{:0>1}{point}{fraction}{exponent}", whole.trim_start_matches('0')))
}
