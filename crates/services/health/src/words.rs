//! Numbers, lists and names as sentences and commands show them.

/// The least count that [`count`] rounds.
pub const ROUNDED_FROM: u64 = 10_000;

/// Returns all digits: `1,203,311`.
pub fn exact(number: i64) -> String {
    let digits = number.unsigned_abs().to_string();
    let mut text = String::from(if number < 0 { "-" } else { "" });
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Returns a count that is rounded from 10,000 on: `8.7 M`.
pub fn count(number: i64) -> String {
    if number.unsigned_abs() < ROUNDED_FROM {
        exact(number)
    } else {
        scaled(number as f64, &["", "k", "M", "G", "T", "P", "E"])
    }
}

/// Returns a size in powers of 1,000: `3.6 GB`.
pub fn bytes(number: i64) -> String {
    if number.unsigned_abs() < 1000 {
        return format!("{number} B");
    }
    scaled(number as f64, &["B", "kB", "MB", "GB", "TB", "PB", "EB"])
}

/// Returns a rate without its unit of time. Only a rate below 10 has a fraction.
pub fn rate(number: f64) -> String {
    match number {
        ..=0.0 => exact(0),
        ..0.095 => format!("{:.2}", number.max(0.01)),
        ..9.95 => format!("{number:.1}"),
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
pub fn span_ms(ms: i64) -> String {
    let seconds = ms / 1000;
    let two = |large: i64, unit: &str, small: i64, next: &str| match small {
        0 => format!("{large} {unit}"),
        _ if unit == "d" => format!("{large} {unit} {small} {next}"),
        _ => format!("{large} {unit} {small:02} {next}"),
    };
    match seconds {
        _ if ms <= 0 => "0 s".to_owned(),
        0 => format!("{ms} ms"),
        ..60 => format!("{seconds} s"),
        60..3600 => two(seconds / 60, "min", seconds % 60, "s"),
        3600..172_800 => two(seconds / 3600, "h", seconds / 60 % 60, "min"),
        _ => two(seconds / 86_400, "d", seconds / 3600 % 24, "h"),
    }
}

/// Returns a count with its noun: `1 topic`, `10,000 topics`.
pub fn counted(number: impl TryInto<i64>, noun: &str) -> String {
    let number = number.try_into().unwrap_or(i64::MAX);
    format!("{} {noun}{}", exact(number), if number == 1 { "" } else { "s" })
}

/// Returns the first names of a list: `a, b, c and 2 others`.
fn some_of(names: &[String]) -> String {
    match names {
        [] => String::new(),
        [only] => only.clone(),
        [first @ .., last] if names.len() <= 4 => format!("{} and {last}", first.join(", ")),
        _ => format!("{} and {} others", names[..3].join(", "), exact(names.len() as i64 - 3)),
    }
}

/// Returns names or ids behind their noun, so that no id reads as a count: `broker 3`, `brokers 2 and 3`.
pub(crate) fn named(noun: &str, names: &[String]) -> String {
    format!("{noun}{} {}", if names.len() == 1 { "" } else { "s" }, some_of(names))
}

/// Returns a name as one word of a shell command. Clients choose the names of groups, and operators paste commands.
pub fn quoted(name: &str) -> String {
    let is_plain = name.chars().all(|letter| letter.is_ascii_alphanumeric() || "._-,:/".contains(letter));
    if is_plain && !name.is_empty() { name.to_owned() } else { format!("'{}'", name.replace('\'', r"'\''")) }
}
