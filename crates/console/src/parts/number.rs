//! Numbers with their units, for markup and for sentences.

use jiff::SignedDuration;
use jiff::civil::DateTime;
use maud::{Markup, Render, html};
use ottla_host::WallClock;
use std::fmt;

const DAY_MS: i64 = 86_400_000;
/// The calendar repeats every 400 years, so the timestamp of any record can be shifted into the range of jiff.
const CYCLE_MS: i64 = 146_097 * DAY_MS;

/// A quantity as text. In markup, its units are quieter than its digits. A rounded one also has its exact number, for downloads.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Figure(String, Option<i64>);

impl Figure {
    /// Returns the figure of a value that is not known.
    pub(crate) fn unknown() -> Figure {
        Figure("–".to_owned(), None)
    }

    /// Appends a unit such as ` records`.
    pub(crate) fn unit(self, unit: &str) -> Figure {
        Figure(self.0 + unit, None)
    }

    /// Appends `/s`.
    pub(crate) fn per_second(self) -> Figure {
        let has_unit = self.0.ends_with(char::is_alphabetic);
        self.unit(if has_unit { "/s" } else { " /s" })
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Render for Figure {
    fn render(&self) -> Markup {
        let is_value = |word: &str| word.starts_with(|first: char| first.is_ascii_digit() || first == '-');
        let words =
            html! { @for word in self.0.split_inclusive(' ') { @if is_value(word) { (word) } @else { i { (word) } } } };
        html! { @if let Some(number) = self.1 { data value=(number) { (words) } } @else { (words) } }
    }
}

/// Returns all digits: `1,203,311`.
pub(crate) fn exact(number: i64) -> Figure {
    let digits = number.unsigned_abs().to_string();
    let mut text = String::from(if number < 0 { "-" } else { "" });
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    Figure(text, None)
}

/// Returns a count that is rounded from 10,000 on: `8.7 M`.
pub(crate) fn count(number: i64) -> Figure {
    if number.unsigned_abs() < 10_000 {
        exact(number)
    } else {
        Figure(scaled(number as f64, &["", "k", "M", "G", "T", "P", "E"]), Some(number))
    }
}

/// Returns a size in powers of 1,000: `3.6 GB`.
pub(crate) fn bytes(number: i64) -> Figure {
    if number.unsigned_abs() < 1000 {
        return Figure(format!("{number} B"), Some(number));
    }
    Figure(scaled(number as f64, &["B", "kB", "MB", "GB", "TB", "PB", "EB"]), Some(number))
}

/// Returns a rate without its unit of time. Only a rate below 10 has a fraction.
pub(crate) fn rate(number: f64) -> Figure {
    match number {
        ..=0.0 => exact(0),
        ..0.095 => Figure(format!("{:.2}", number.max(0.01)), None),
        ..9.95 => Figure(format!("{number:.1}"), None),
        _ => count(number.round() as i64),
    }
}

fn scaled(mut number: f64, units: &[&str; 7]) -> String {
    let mut unit = 0;
    while number.abs() >= 999.95 && unit < 6 {
        (number, unit) = (number / 1000.0, unit + 1);
    }
    format!("{number:.1} {}", units[unit])
}

/// Returns a length of time in at most two units: `2 h 10 min`.
pub(crate) fn span_ms(ms: i64) -> Figure {
    let seconds = ms / 1000;
    let two = |large: i64, unit: &str, small: i64, next: &str| match small {
        0 => format!("{large} {unit}"),
        _ if unit == "d" => format!("{large} {unit} {small} {next}"),
        _ => format!("{large} {unit} {small:02} {next}"),
    };
    Figure(
        match seconds {
            _ if ms <= 0 => "0 s".to_owned(),
            0 => format!("{ms} ms"),
            ..60 => format!("{seconds} s"),
            60..3600 => two(seconds / 60, "min", seconds % 60, "s"),
            3600..172_800 => two(seconds / 3600, "h", seconds / 60 % 60, "min"),
            _ => two(seconds / 86_400, "d", seconds / 3600 % 24, "h"),
        },
        None,
    )
}

/// Returns a short length of time: `4.1 ms`.
pub(crate) fn latency_ms(ms: f64) -> Figure {
    if ms < 1000.0 { rate(ms).unit(" ms") } else { rate(ms / 1000.0).unit(" s") }
}

/// Returns a time in UTC: `23 Dec 02:57:17.204`.
pub(crate) fn time(at: WallClock) -> Figure {
    Figure(format!("{}.{:03}", second(at), at.0.rem_euclid(1000)), None)
}

/// Returns a time in UTC without its milliseconds.
pub(crate) fn second(at: WallClock) -> Figure {
    Figure(within_cycle(at).strftime("%-d %b %H:%M:%S").to_string(), None)
}

/// Returns the year in UTC.
pub(crate) fn year(at: WallClock) -> i64 {
    i64::from(within_cycle(at).year()) + at.0.div_euclid(CYCLE_MS) * 400
}

fn within_cycle(at: WallClock) -> DateTime {
    jiff::civil::datetime(1970, 1, 1, 0, 0, 0, 0).saturating_add(SignedDuration::from_millis(at.0.rem_euclid(CYCLE_MS)))
}

/// Returns a count with its noun: `1 topic`, `10,000 topics`.
pub(crate) fn counted(number: impl TryInto<i64>, noun: &str) -> String {
    let number = number.try_into().unwrap_or(i64::MAX);
    format!("{} {noun}{}", exact(number), if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn figures_are_rounded_for_people() {
        for (figure, text) in [
            (exact(-1_203_311), "-1,203,311"),
            (count(9999), "9,999"),
            (count(999_960), "1.0 M"),
            (count(i64::MIN), "-9.2 E"),
            (bytes(3_600_000_000).per_second(), "3.6 GB/s"),
            (rate(0.004).per_second(), "0.01 /s"),
            (span_ms(7_830_000), "2 h 10 min"),
            (span_ms(DAY_MS), "24 h"),
            (span_ms(7 * DAY_MS), "7 d"),
            (time(WallClock(1_797_994_637_204)), "23 Dec 02:57:17.204"),
            (time(WallClock(951_782_400_000)), "29 Feb 00:00:00.000"),
            (time(WallClock(-1)), "31 Dec 23:59:59.999"),
        ] {
            assert_eq!(figure.to_string(), text);
        }
        assert_eq!([-1, i64::MAX].map(|ms| year(WallClock(ms))), [1969, 292_278_994]);
        assert_eq!(span_ms(65_000).render().0, "1 <i>min </i>05 <i>s</i>");
    }
}
