//! Times as options take them: a date with a time, a duration, now.

use jiff::civil::DateTime;
use ottla_java::date::{DateFormat, PatternError};
use std::time::{SystemTime, UNIX_EPOCH};

/// Milliseconds since 1970.
pub fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

/// The time in ms since 1970 of `2026-11-24T03:00:00.000`, in UTC unless it ends in `Z` or an offset like `+02`, `+0200`, `+02:00`.
pub(crate) fn datetime(text: &str) -> Result<i64, String> {
    let Some((date, time)) = text.split_once('T') else {
        return Err(
            "java.text.ParseException: Error parsing timestamp. It does not contain a 'T' according to ISO8601 format"
                .to_owned(),
        );
    };
    instant(date, time).ok_or_else(|| format!("java.text.ParseException: Unparseable date: \"{text}\""))
}

fn instant(date: &str, time: &str) -> Option<i64> {
    let (time, zone) = match time.find(['+', '-', 'Z']) {
        Some(at) => time.split_at(at),
        None => (time, "Z"),
    };
    let [year, month, day] = numbers(date, '-')?;
    let (clock, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let [hour, minute, second] = numbers(clock, ':')?;
    let narrow = |field| i8::try_from(field).ok();
    let civil = DateTime::new(year, narrow(month)?, narrow(day)?, narrow(hour)?, narrow(minute)?, narrow(second)?, 0);
    let seconds = civil.ok()?.duration_since(jiff::civil::date(1970, 1, 1).into()).as_secs();
    // As in Kafka, the digits count milliseconds: `.5` is five of them.
    let [ms] = numbers(fraction, '.').filter(|_| fraction.len() <= 3)?;
    Some(seconds * 1000 + i64::from(ms) - offset_ms(zone)?)
}

fn numbers<const N: usize>(text: &str, separator: char) -> Option<[i16; N]> {
    let digits = |part: &str| {
        let fits = !part.is_empty() && part.len() <= 4 && part.bytes().all(|byte| byte.is_ascii_digit());
        fits.then(|| part.parse().ok()).flatten()
    };
    text.split(separator).map(digits).collect::<Option<Vec<i16>>>()?.try_into().ok()
}

/// The offset of a zone from UTC.
fn offset_ms(zone: &str) -> Option<i64> {
    if zone == "Z" {
        return Some(0);
    }
    let (sign, digits) = zone.split_at_checked(1)?;
    let digits = digits.replacen(':', "", 1);
    let (hours, minutes) = match digits.len() {
        2 => (digits.as_str(), "00"),
        4 => digits.split_at_checked(2)?,
        _ => return None,
    };
    let [hours] = numbers(hours, ':')?;
    let [minutes] = numbers(minutes, ':')?;
    let ms = i64::from(hours * 60 + minutes) * 60_000;
    match sign {
        "+" => Some(ms),
        "-" => Some(-ms),
        _ => None,
    }
}

/// Checks the value of an option that is a pattern of Java's `SimpleDateFormat`.
pub(crate) fn date_pattern(pattern: &str) -> Result<String, PatternError> {
    DateFormat::new(pattern).map(|_| pattern.to_owned())
}

/// Returns a time in UTC by a constant or checked pattern. One beyond the calendar is shown as its ms since 1970.
pub fn formatted(ms: i64, pattern: &str) -> String {
    DateFormat::new(pattern).ok().and_then(|format| format.format(ms)).unwrap_or_else(|| ms.to_string())
}

/// A duration in ms, as ISO 8601 has it: `P2DT3H4M5.6S`, each part and the whole with a sign if it likes.
pub(crate) fn duration(text: &str) -> Result<i64, String> {
    ottla_java::duration::signed_ms(text).ok_or_else(|| "Text cannot be parsed to a Duration".to_owned())
}

#[cfg(test)]
mod tests {
    use super::{date_pattern, datetime, formatted};

    #[test]
    fn a_time_is_utc_unless_it_says_otherwise() {
        assert_eq!(datetime("1970-01-01T00:00:00.001"), Ok(1));
        assert_eq!(datetime("2026-11-24T03:00:00Z"), Ok(1_795_489_200_000));
        assert_eq!(datetime("2026-11-24T05:00:00+02:00"), datetime("2026-11-24T03:00:00"));
        assert_eq!(datetime("2026-11-23T22:30:00.000-0430"), datetime("2026-11-24T03:00:00"));
        assert_eq!(datetime("2024-02-29T00:00:00"), Ok(1_709_164_800_000));
    }

    #[test]
    fn a_time_that_does_not_exist_is_refused() {
        for wrong in [
            "gaga",
            "2026-02-29T00:00:00",
            "2026-13-01T00:00:00",
            "2026-01-01T24:00:00",
            "2026-01-01T00:00",
            "T",
            "2026-01-01T00:00:00+1é1",
        ] {
            assert!(datetime(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_time_is_printed_by_a_pattern() {
        for text in
            ["1970-01-01T00:00:00.000", "2024-02-29T23:59:59.999", "1969-12-31T01:02:03.004", "2100-03-01T00:00:00.001"]
        {
            assert_eq!(formatted(datetime(text).unwrap(), "yyyy-MM-dd'T'HH:mm:ss.SSS"), text);
        }
        assert_eq!(formatted(0, "yy'T'H MMM"), "70T0 Jan");
        assert_eq!(formatted(i64::MAX, "yyyy"), i64::MAX.to_string());
        assert!(date_pattern("yyyy-MM-ddTHH").is_err());
    }
}
