//! The literals of `INTERVAL`.

use super::parser::SqlParser;
use super::tokens::TokenKind;
use super::tree::{IntervalLiteral, TermForm};
use crate::error::Checked;

/// The spellings of each unit, with its months and its ms.
const UNITS: [(&[&str], i32, i64); 9] = [
    (&["millisecond", "ms"], 0, 1),
    (&["second", "sec", "s"], 0, 1000),
    (&["minute", "min", "m"], 0, 60_000),
    (&["hour", "hr", "h"], 0, 3_600_000),
    (&["day", "d"], 0, DAY_MS),
    (&["week", "w"], 0, 604_800_000),
    (&["month", "mon"], 1, 0),
    (&["quarter"], 3, 0),
    (&["year", "yr", "y"], 12, 0),
];

const DAY_MS: i64 = 86_400_000;

/// No part of an interval is longer, so that its ms are exact in a double.
const COUNT_MAX: f64 = 1e15;

fn unit(word: &str) -> Option<(i32, i64)> {
    let word = word.to_lowercase();
    let find =
        |word: &str| UNITS.iter().find(|(names, ..)| names.contains(&word)).map(|(_, months, ms)| (*months, *ms));
    find(&word).or_else(|| find(word.strip_suffix('s')?))
}

/// Reads a text such as `1 day 2.5 hours`, `5m` or `01:30:00`.
pub(crate) fn read_interval(text: &str) -> Option<IntervalLiteral> {
    let mut total = IntervalLiteral::default();
    let mut rest = Some(text.trim()).filter(|text| !text.is_empty())?;
    while !rest.is_empty() {
        let (number, behind) =
            rest.split_at(rest.find(|it: char| it.is_alphabetic() || it == ' ').unwrap_or(rest.len()));
        let behind = behind.trim_start();
        let (word, behind) = behind.split_at(behind.find(|it: char| !it.is_alphabetic()).unwrap_or(behind.len()));
        let (months, ms) = if word.is_empty() { (0, clock_ms(number)?) } else { scaled(number, unit(word)?)? };
        let counts_days = unit(word).is_some_and(|(_, unit_ms)| unit_ms >= DAY_MS);
        total = IntervalLiteral {
            months: total.months.checked_add(months)?,
            days: total.days.checked_add(if counts_days { ms / DAY_MS } else { 0 })?,
            ms: total.ms.checked_add(ms)?,
        };
        rest = behind.trim_start();
    }
    Some(total)
}

fn scaled(number: &str, (months, ms): (i32, i64)) -> Option<(i32, i64)> {
    if months > 0 {
        return Some((number.parse::<i32>().ok()?.checked_mul(months)?, 0));
    }
    let length = number.parse::<f64>().ok()? * ms as f64;
    (length.abs() < COUNT_MAX).then(|| (0, length.round() as i64))
}

fn clock_ms(text: &str) -> Option<i64> {
    let parts: Vec<&str> = text.trim_start_matches('-').split(':').collect();
    let each = parts.iter().zip([3_600_000, 60_000, 1000]).map(|(part, ms)| Some(scaled(part, (0, ms))?.1));
    let ms = each.sum::<Option<i64>>().filter(|_| (2..=3).contains(&parts.len()))?;
    Some(if text.starts_with('-') { -ms } else { ms })
}

impl SqlParser<'_> {
    /// Parses what follows the word `INTERVAL`: `'5 minutes'`, `'5' MINUTE` or `5 MINUTES`.
    pub(super) fn interval(&mut self) -> Checked<TermForm> {
        let start = self.span();
        let mut text = match self.peek(0) {
            TokenKind::Number(digits) => (*digits).to_owned(),
            TokenKind::Text(text) => text.clone(),
            _ => return Err(self.expected("a length of time")),
        };
        self.advance();
        if let (TokenKind::Word(word), Ok(_)) = (self.peek(0), text.trim().parse::<f64>()) {
            text = format!("{text} {word}");
            self.advance();
        }
        let wrong = || self.since(start).error("this is no interval, such as '5 minutes' or '1 day 12 hours'");
        read_interval(&text).map(TermForm::Interval).ok_or_else(wrong)
    }
}
