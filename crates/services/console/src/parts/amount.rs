//! Reads times and sizes as the pages show them, such as `3 d` or `1.5 GB`.

const TIMES: [(&str, i128); 5] = [("ms", 1), ("s", 1000), ("min", 60_000), ("h", 3_600_000), ("d", 86_400_000)];
const SIZES: [(&str, i128); 9] = [
    ("B", 1),
    ("kB", 1000),
    ("MB", 1_000_000),
    ("GB", 1_000_000_000),
    ("TB", 1_000_000_000_000),
    ("KiB", 1 << 10),
    ("MiB", 1 << 20),
    ("GiB", 1 << 30),
    ("TiB", 1 << 40),
];

/// Returns a value in the unit with which the name of its setting ends. Other text stays, for the brokers to judge.
pub(crate) fn in_unit_of(setting: &str, typed: &str) -> String {
    let units: &[(&str, i128)] = match setting.rsplit('.').next() {
        Some("ms") => &TIMES,
        Some("bytes") => &SIZES,
        Some(_) | None => &[],
    };
    sum(typed, units).map_or_else(|| typed.to_owned(), |amount| amount.to_string())
}

/// Adds up numbers with units. `1.500 GB` is none, because its point may mark thousands.
fn sum(typed: &str, units: &[(&str, i128)]) -> Option<i64> {
    let mut rest = Some(typed.trim()).filter(|text| !text.is_empty())?;
    let mut total = 0_i128;
    while !rest.is_empty() {
        let (number, behind) = rest.split_at(rest.find(char::is_alphabetic)?);
        let (unit, behind) = behind.split_at(behind.find(|it: char| !it.is_alphabetic()).unwrap_or(behind.len()));
        let (whole, fraction) = number.trim().split_once('.').unwrap_or((number.trim(), ""));
        let digits: u64 = format!("{whole}{fraction}").parse().ok().filter(|_| fraction.len() < 3)?;
        let factor = units.iter().find(|(name, _)| name.eq_ignore_ascii_case(unit))?.1;
        total = total.checked_add(i128::from(digits) * factor / 10_i128.pow(fraction.len() as u32))?;
        rest = behind.trim_start();
    }
    total.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::in_unit_of;

    #[test]
    fn times_and_sizes_are_read_as_they_are_shown() {
        assert_eq!(
            ["3 d", "2 h 05 min", "1.5s"].map(|it| in_unit_of("retention.ms", it)),
            ["259200000", "7500000", "1500"]
        );
        assert_eq!(["1.5 GB", "1MiB"].map(|it| in_unit_of("segment.bytes", it)), ["1500000000", "1048576"]);
        for other in ["-1", "", "3 m", "-3 d", "1.500 s", "1,5 h", "1 GB", "d"] {
            assert_eq!(in_unit_of("retention.ms", other), other);
        }
    }
}
