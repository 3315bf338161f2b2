//! Writes JSON as Jackson does, without white space. Numbers keep their digits, which a detour over `f64` would change.

use serde_json::Value;
use std::collections::BTreeMap;

/// The order of the members of objects.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Order {
    AsWritten,
    ByName,
}

/// Returns the number of values in a text before it is parsed. An empty array or object counts twice.
pub(super) fn count_values(text: &str) -> usize {
    let mut bytes = text.bytes();
    let mut count = 1;
    let mut is_in_string = false;
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => _ = bytes.next(),
            b'"' => is_in_string = !is_in_string,
            b',' | b'[' | b'{' if !is_in_string => count += 1,
            _ => {}
        }
    }
    count
}

/// Takes one value from the front of `rest`, which the JSON parser has accepted, and returns its compact text.
pub(super) fn compact(rest: &mut &str, order: Order) -> String {
    *rest = rest.trim_start();
    if rest.starts_with('"') {
        return quoted(&string(rest));
    }
    if skip(rest, '[') {
        return format!("[{}]", list(rest, ']', |rest| compact(rest, order)).join(","));
    }
    if skip(rest, '{') {
        let members = list(rest, '}', |rest| {
            let name = string(rest);
            skip(rest, ':');
            (name, compact(rest, order))
        });
        return object(members, order);
    }
    let (word, after) = rest.split_at(rest.find([',', ']', '}']).unwrap_or(rest.len()));
    *rest = after;
    number(word.trim_end()).unwrap_or_else(|| word.trim_end().to_owned())
}

/// A name that occurs twice has the place of the first and the value of the last.
fn object(members: Vec<(String, String)>, order: Order) -> String {
    let mut by_name = BTreeMap::new();
    for (at, (name, text)) in members.into_iter().enumerate() {
        by_name.entry(name).or_insert((at, String::new())).1 = text;
    }
    let mut members = Vec::from_iter(by_name);
    if order == Order::AsWritten {
        members.sort_by_key(|(_, (at, _))| *at);
    }
    let members: Vec<String> =
        members.into_iter().map(|(name, (_, text))| format!("{}:{text}", quoted(&name))).collect();
    format!("{{{}}}", members.join(","))
}

/// Returns a number as Java's `BigDecimal` prints it, so that `1e3` and `1E+3` are one schema.
fn number(word: &str) -> Option<String> {
    let unsigned = word.trim_start_matches('-');
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let scale = i64::try_from(fraction.len()).ok()? - i64::from(exponent.parse::<i32>().ok()?);
    let all = format!("{whole}{fraction}");
    let digits = all.trim_start_matches('0');
    let sign = if digits.is_empty() { "" } else { &word[..word.len() - unsigned.len()] };
    let digits = if digits.is_empty() { "0" } else { digits };
    let magnitude = i64::try_from(digits.len()).ok()? - 1 - scale;
    let point = |rest: &str| if rest.is_empty() { "" } else { "." };
    match usize::try_from(scale) {
        _ if !unsigned.starts_with(|first: char| first.is_ascii_digit()) => None,
        Ok(scale) if magnitude >= -6 => {
            let padded = "0".repeat((scale + 1).saturating_sub(digits.len())) + digits;
            let (whole, fraction) = padded.split_at(padded.len() - scale);
            Some(format!("{sign}{whole}{}{fraction}", point(fraction)))
        }
        _ => Some(format!("{sign}{}{}{}E{magnitude:+}", &digits[..1], point(&digits[1..]), &digits[1..])),
    }
}

/// Jackson writes the escapes of control characters in upper case.
fn quoted(text: &str) -> String {
    let mut quoted = Value::from(text).to_string();
    let mut from = 0;
    while let Some(escape) = quoted[from..].find('\\').map(|at| from + at) {
        from = escape + 2;
        if quoted[escape + 1..].starts_with('u') {
            quoted[from..from + 4].make_ascii_uppercase();
        }
    }
    quoted
}

fn list<T>(rest: &mut &str, end: char, item: impl Fn(&mut &str) -> T) -> Vec<T> {
    let mut items = Vec::new();
    while !skip(rest, end) && (items.is_empty() || skip(rest, ',')) {
        items.push(item(rest));
    }
    items
}

fn string(rest: &mut &str) -> String {
    let mut strings = serde_json::Deserializer::from_str(rest).into_iter::<String>();
    let string = strings.next().and_then(Result::ok).unwrap_or_default();
    *rest = rest.get(strings.byte_offset()..).unwrap_or_default();
    string
}

fn skip(rest: &mut &str, sign: char) -> bool {
    rest.trim_start().strip_prefix(sign).map(|after| *rest = after).is_some()
}
