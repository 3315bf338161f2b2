//! Durations as `Duration.parse` reads them: `PnDTnHnMn.nS`.

use std::time::Duration;

/// Seconds of each unit, with whether it stands behind the `T`.
const UNITS: [(char, i128, bool); 4] = [('D', 86_400, false), ('H', 3_600, true), ('M', 60, true), ('S', 1, true)];
const NANOS: i128 = 1_000_000_000;

/// Returns the duration that `text` stands for, in whole milliseconds, unless it is negative.
#[must_use]
pub fn parse(text: &str) -> Option<Duration> {
    let nanos = nanos(&text.to_ascii_uppercase()).filter(|nanos| *nanos >= 0)?;
    Some(Duration::from_millis(i64::try_from(nanos / 1_000_000).unwrap_or(i64::MAX).unsigned_abs()))
}

/// Returns the milliseconds that `text` stands for. Each part and the whole may have a sign.
#[must_use]
pub fn signed_ms(text: &str) -> Option<i64> {
    i64::try_from(nanos(&text.to_ascii_uppercase())? / 1_000_000).ok()
}

fn nanos(text: &str) -> Option<i128> {
    let (sign, text) = match text.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let mut rest = text.strip_prefix('P')?;
    let (mut total, mut units, mut is_time) = (0, UNITS.iter(), false);
    if rest.is_empty() || rest.ends_with('T') {
        return None;
    }
    while !rest.is_empty() {
        if let (false, Some(time)) = (is_time, rest.strip_prefix('T')) {
            (rest, is_time) = (time, true);
        }
        let at = rest.find(|one: char| one.is_ascii_alphabetic())?;
        let (number, tail) = rest.split_at(at);
        let mut letters = tail.chars();
        let letter = letters.next()?;
        // Units come in their order, each at most once.
        let (_, seconds, _) = units.find(|(unit, _, behind)| *unit == letter && *behind == is_time)?;
        total += quantity(number, letter == 'S')? * seconds;
        rest = letters.as_str();
    }
    Some(sign * total)
}

/// A number of units in billionths; only seconds may have a fraction.
fn quantity(text: &str, may_be_fraction: bool) -> Option<i128> {
    let (whole, fraction) = match text.split_once(['.', ',']) {
        Some((whole, fraction)) if may_be_fraction => (whole, fraction),
        Some(_) => return None,
        None => (text, ""),
    };
    let whole: i64 = whole.parse().ok()?;
    if fraction.len() > 9 || !fraction.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    let billionths: i128 = format!("{fraction:0<9}").parse().ok()?;
    let is_negative = text.starts_with('-');
    Some(i128::from(whole) * NANOS + if is_negative { -billionths } else { billionths })
}

#[cfg(test)]
mod tests {
    use super::{Duration, parse, signed_ms};

    #[test]
    fn duration_is_the_sum_of_its_parts() {
        for (text, ms) in [("PT0S", 0), ("P1DT2H3M4.5S", 93_784_500), ("-pt-1,5s", 1500), ("PT1H-1M", 3_540_000)] {
            assert_eq!(parse(text), Some(Duration::from_millis(ms)), "{text}");
        }
        assert_eq!(["-PT1M", "PT-1.5S"].map(signed_ms), [Some(-60_000), Some(-1500)]);
        assert_eq!(["-PT1M", "PT-1.5S"].map(parse), [None, None]);
    }

    #[test]
    fn malformed_duration_is_refused() {
        for wrong in ["", "gaga", "P", "PT", "1H", "P1H", "PT1D", "PT1M1H", "PT1.5H", "P1DT", "PT1S1S", "PT1X"] {
            assert_eq!(signed_ms(wrong), None, "{wrong}");
        }
    }
}
