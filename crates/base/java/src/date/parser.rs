//! Reads the fields of a date from a text.

use super::{EPOCH, MONTHS, WEEKDAYS};
use jiff::civil::Date;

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

/// The fields that were read so far.
pub(super) struct Parser<'a> {
    pub(super) rest: &'a str,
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
    pub(super) fn new(text: &str) -> Parser<'_> {
        Parser { rest: text, year: 1970, month: 1, day: 1, hour: None, half_day_hours: 0, ms: 0 }
    }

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

    pub(super) fn number(&mut self, letter: char, count: usize, digits_max: usize) -> Option<()> {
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

    pub(super) fn word(&mut self, letter: char) -> Option<()> {
        match letter {
            'M' | 'L' => self.month = (1..).zip(MONTHS).find(|(_, name)| self.skip_name(name))?.0,
            'E' => WEEKDAYS.iter().any(|name| self.skip_name(name)).then_some(())?,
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

    pub(super) fn finish(self) -> Option<i64> {
        let months = self.year * 12 + self.month - 1;
        let first = Date::new(months.div_euclid(12).try_into().ok()?, months.rem_euclid(12) as i8 + 1, 1).ok()?;
        let days = first.duration_since(EPOCH.date()).as_hours() / 24 + self.day - 1;
        (days * 24 + self.hour.unwrap_or(self.half_day_hours)).checked_mul(3_600_000)?.checked_add(self.ms)
    }
}
