//! Numbers with their units, for markup and for sentences.

use jiff::SignedDuration;
use jiff::civil::DateTime;
use maud::{Output, ToHtml, html};
use ottla_health::words;
pub(crate) use ottla_health::words::counted;
use ottla_host::WallClock;
use ottla_schema::value::calendar;
use std::fmt;

const DAY_MS: i64 = 86_400_000;
/// The calendar repeats every 400 years, so the timestamp of any record can be shifted into the range of jiff.
const CYCLE_MS: i64 = 146_097 * DAY_MS;

/// A quantity as text. In markup, its units are quieter than its digits.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Figure {
    text: String,
    /// The number before rounding, for downloads.
    exact: Option<i64>,
}

/// A point in time. As text it is in UTC. In markup, the script shows it in the zone that the person has chosen.
#[derive(Clone, Copy)]
pub(crate) struct Time {
    at: WallClock,
    /// As for `strftime`. `times.js` knows the same conversions.
    format: &'static str,
}

impl Figure {
    fn new(text: String) -> Figure {
        Figure { text, exact: None }
    }

    /// Returns the figure of a value that is not known.
    pub(crate) fn unknown() -> Figure {
        Figure::new("–".to_owned())
    }

    /// Puts a sign or a word in front, such as `≥`.
    pub(crate) fn after(self, word: &str) -> Figure {
        Figure::new(format!("{word} {}", self.text))
    }

    /// Appends a unit such as ` records`.
    pub(crate) fn unit(self, unit: &str) -> Figure {
        Figure::new(self.text + unit)
    }

    /// Appends `/s`.
    pub(crate) fn per_second(self) -> Figure {
        let has_unit = self.text.ends_with(char::is_alphabetic);
        self.unit(if has_unit { "/s" } else { " /s" })
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl ToHtml for Figure {
    fn append_html_to(&self, output: &mut Output) {
        let is_value = |word: &str| word.starts_with(|first: char| first.is_ascii_digit() || first == '-');
        let words = html! { @for word in self.text.split_inclusive(' ') { @if is_value(word) { (word) } @else { i { (word) } } } };
        output.push(html! { @if let Some(number) = self.exact { data value=(number) { (words) } } @else { (words) } });
    }
}

impl fmt::Display for Time {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let year = i64::from(within_cycle(self.at).year()) + self.at.0.div_euclid(CYCLE_MS) * 400;
        within_cycle(self.at).strftime(&self.format.replace("%Y", &year.to_string())).fmt(f)
    }
}

impl ToHtml for Time {
    fn append_html_to(&self, output: &mut Output) {
        let instant = calendar::utc_of_ms(self.at.0).map(|at| format!("{at}Z"));
        output.push(html! { time datetime=[instant] data-ms=(self.at.0) data-format=(self.format) { (Figure::new(self.to_string())) } });
    }
}

/// Returns all digits: `1,203,311`.
pub(crate) fn exact(number: i64) -> Figure {
    Figure::new(words::exact(number))
}

/// Returns a count that is rounded from 10,000 on: `8.7 M`.
pub(crate) fn count(number: i64) -> Figure {
    Figure { text: words::count(number), exact: (number.unsigned_abs() >= words::ROUNDED_FROM).then_some(number) }
}

/// Returns a size in powers of 1,000: `3.6 GB`.
pub(crate) fn bytes(number: i64) -> Figure {
    Figure { text: words::bytes(number), exact: Some(number) }
}

/// Returns a rate without its unit of time. Only a rate below 10 has a fraction.
pub(crate) fn rate(number: f64) -> Figure {
    Figure { text: words::rate(number), ..count(number.max(0.0).round() as i64) }
}

/// Returns a length of time in at most two units: `2 h 10 min`.
pub(crate) fn span_ms(ms: i64) -> Figure {
    Figure::new(words::span_ms(ms))
}

/// Returns a short length of time: `4.1 ms`.
pub(crate) fn latency_ms(ms: f64) -> Figure {
    if ms < 1000.0 { rate(ms).unit(" ms") } else { rate(ms / 1000.0).unit(" s") }
}

/// Returns `23 Dec 02:57:17.204`.
pub(crate) fn time(at: WallClock) -> Time {
    Time { at, format: "%-d %b %H:%M:%S%.3f" }
}

/// Returns `23 Dec 2026 02:57:17.204`.
pub(crate) fn dated(at: WallClock) -> Time {
    Time { at, format: "%-d %b %Y %H:%M:%S%.3f" }
}

/// Returns `23 Dec 02:57:17`.
pub(crate) fn second(at: WallClock) -> Time {
    Time { at, format: "%-d %b %H:%M:%S" }
}

/// Returns `02:57:17`.
pub(crate) fn clock(at: WallClock) -> Time {
    Time { at, format: "%H:%M:%S" }
}

/// Returns `02:57`.
pub(crate) fn minute(at: WallClock) -> Time {
    Time { at, format: "%H:%M" }
}

/// Reads a time in UTC as a page shows it, and returns it as a URL has it. Without a year, it is the latest one up to tomorrow.
pub(crate) fn as_parameter(shown: &str, now: WallClock) -> Option<String> {
    const FORMAT: &str = "%d %b %Y %H:%M:%S%.f";
    let (day, clock) = shown.trim().rsplit_once(' ')?;
    let latest = within_cycle(WallClock(now.0 + DAY_MS));
    // The 29th of February can be eight years ago.
    let mut years = (latest.year() - 8..=latest.year()).rev();
    let in_year =
        |year| DateTime::strptime(FORMAT, format!("{day} {year} {clock}")).ok().filter(|time| *time <= latest);
    let time = DateTime::strptime(FORMAT, shown.trim()).ok().or_else(|| years.find_map(in_year))?;
    Some(format!("{} {}Z", time.date(), time.time()))
}

fn within_cycle(at: WallClock) -> DateTime {
    jiff::civil::datetime(1970, 1, 1, 0, 0, 0, 0).saturating_add(SignedDuration::from_millis(at.0.rem_euclid(CYCLE_MS)))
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
        ] {
            assert_eq!(figure.to_string(), text);
        }
        assert_eq!(span_ms(65_000).to_html().into_string(), "1 <i>min </i>05 <i>s</i>");
    }

    #[test]
    fn time_of_a_page_can_be_pasted() {
        let read = |shown| as_parameter(shown, WallClock(1_797_994_800_000));
        assert_eq!(read("23 Dec 02:57:17.204").as_deref(), Some("2026-12-23 02:57:17.204Z"));
        assert_eq!(read("31 Dec 23:00:00").as_deref(), Some("2025-12-31 23:00:00Z"));
        assert_eq!(read(" 3 Feb 2021 01:02:03.000").as_deref(), Some("2021-02-03 01:02:03Z"));
        assert_eq!([read("2026-12-23 02:57"), read("17")], [None, None]);
    }

    #[test]
    fn any_timestamp_has_a_text_in_utc() {
        for (time, text) in [
            (time(WallClock(1_797_994_637_204)), "23 Dec 02:57:17.204"),
            (time(WallClock(951_782_400_000)), "29 Feb 00:00:00.000"),
            (dated(WallClock(-1)), "31 Dec 1969 23:59:59.999"),
            (dated(WallClock(i64::MAX)), "17 Aug 292278994 07:12:55.807"),
        ] {
            assert_eq!(time.to_string(), text);
        }
    }
}
