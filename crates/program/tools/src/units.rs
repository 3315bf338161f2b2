//! Values of our own options that may have a unit, such as `50MB` and `2min`. Kafka's options take plain numbers only.

use std::time::Duration;

/// Units of size in lower case, each with its bytes.
const SIZES: [(&str, u64); 10] = [
    ("", 1),
    ("b", 1),
    ("kb", 1_000),
    ("mb", 1_000_000),
    ("gb", 1_000_000_000),
    ("tb", 1_000_000_000_000),
    ("kib", 1 << 10),
    ("mib", 1 << 20),
    ("gib", 1 << 30),
    ("tib", 1 << 40),
];
/// Units of time, each with its milliseconds.
const TIMES: [(&str, u64); 6] =
    [("ms", 1), ("s", 1_000), ("m", 60_000), ("min", 60_000), ("h", 3_600_000), ("d", 86_400_000)];
/// The longest time for which a tool measures.
const MEASURING_MAX: Duration = Duration::from_secs(3600);
/// The longest time of any option. It can be added to each reading of a clock.
const TIME_MAX: Duration = Duration::from_secs(u32::MAX as u64);

/// Reads bytes a second: `52428800`, `50MiB` or `1.5 GB/s`.
pub(crate) fn rate(text: &str) -> Result<u64, &'static str> {
    let (number, unit) = split(text);
    let unit = unit.strip_suffix("/s").unwrap_or(unit);
    // `Mb` means megabits to many people.
    let may_be_bits = unit.ends_with('b') && unit.starts_with(char::is_uppercase);
    let size = SIZES.iter().find(|(name, _)| !may_be_bits && name.eq_ignore_ascii_case(unit));
    let rate = size.and_then(|(_, size)| scaled(number, *size)).filter(|rate| *rate > 0);
    rate.ok_or("give at least 1 byte a second, as a number or with a unit: kB, MB, GB, KiB, MiB or GiB, such as 50MB")
}

/// Reads a time. A plain number counts seconds.
pub fn seconds(text: &str) -> Result<Duration, &'static str> {
    time(text, "s").ok_or("give a number of seconds, or a time with a unit: ms, s, min or h, such as 2min")
}

/// Reads for how long a tool measures. A plain number counts seconds.
pub(crate) fn measuring_time(text: &str) -> Result<Duration, &'static str> {
    Some(seconds(text)?).filter(|time| *time <= MEASURING_MAX).ok_or("the longest time is 1h")
}

/// Reads a time above zero. A plain number counts milliseconds.
pub(crate) fn milliseconds(text: &str) -> Result<Duration, &'static str> {
    let time = time(text, "ms").filter(|time| !time.is_zero());
    time.ok_or("give at least 1 millisecond, as a number or with a unit: ms, s, min or h, such as 0.5s")
}

fn time(text: &str, plain: &str) -> Option<Duration> {
    let (number, unit) = split(text);
    let unit = if unit.is_empty() { plain } else { unit };
    let (_, size) = TIMES.iter().find(|(name, _)| *name == unit)?;
    scaled(number, *size).map(Duration::from_millis).filter(|time| *time <= TIME_MAX)
}

/// Returns the number and the unit.
fn split(text: &str) -> (&str, &str) {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    (number.trim(), unit.trim())
}

/// Multiplies a decimal number, and rounds down. Returns None if the text is no number or the product is too large.
fn scaled(number: &str, size: u64) -> Option<u64> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits: u128 = format!("{whole}{fraction}").parse().ok()?;
    let divisor = 10_u128.checked_pow(fraction.len().try_into().ok()?)?;
    (digits.checked_mul(size.into())? / divisor).try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_is_bytes_unless_it_has_a_unit() {
        let texts = ["52428800", "50MiB", "50MB", "50mb/s", "1.5 GB", "0.5kB", "18446744073709551615"];
        let bytes = [52_428_800, 52_428_800, 50_000_000, 50_000_000, 1_500_000_000, 500, u64::MAX];
        assert_eq!(texts.map(|text| rate(text).unwrap()), bytes);
    }

    #[test]
    fn rate_is_never_zero_negative_or_ambiguous() {
        for wrong in
            ["", "0", "0.1", "-1", "MB", "50M", "50Mb", "50Mbit", "1,5GB", "1.2.3", "1e3", "99999999999TB", "5é"]
        {
            assert!(rate(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn plain_time_has_the_unit_of_its_option() {
        let texts = ["0", "90", "90s", "1.5min", "2m", "250ms", "1h"];
        assert_eq!(
            texts.map(|text| seconds(text).unwrap().as_millis()),
            [0, 90_000, 90_000, 90_000, 120_000, 250, 3_600_000]
        );
        assert_eq!(["90", "0.5s"].map(|text| milliseconds(text).unwrap().as_millis()), [90, 500]);
        assert!(milliseconds("0").is_err() && measuring_time("61min").is_err() && seconds("9999999999h").is_err());
    }
}
