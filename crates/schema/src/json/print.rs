//! Writes JSON without white space. Numbers keep their digits, which a detour over `f64` would change.

use serde_json::Value;

/// The order of the members of objects.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Order {
    AsWritten,
    ByName,
}

/// Takes one value from the front of `rest`, which the JSON parser has accepted, and returns its compact text.
pub(super) fn compact(rest: &mut &str, order: Order) -> String {
    *rest = rest.trim_start();
    if rest.starts_with('"') {
        return Value::from(string(rest)).to_string();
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
    word.trim_end().to_owned()
}

fn object(mut members: Vec<(String, String)>, order: Order) -> String {
    if order == Order::ByName {
        members.sort_by(|one, other| one.0.cmp(&other.0));
    }
    let members: Vec<String> =
        members.into_iter().map(|(name, text)| format!("{}:{text}", Value::from(name))).collect();
    format!("{{{}}}", members.join(","))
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
