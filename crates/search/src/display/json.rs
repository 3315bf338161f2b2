//! Walks over the text of valid JSON, so that it can be shown and changed without losing a digit.

use serde_json::Value;
use std::ops::Range;

/// Returns the places of the tokens: brackets, commas, colons, strings with their quotes, and other values.
pub fn tokens(text: &str) -> impl Iterator<Item = Range<usize>> {
    let (bytes, mut at) = (text.as_bytes(), 0);
    std::iter::from_fn(move || {
        let start = at + bytes.get(at..)?.iter().position(|byte| !byte.is_ascii_whitespace())?;
        let rest = &bytes[start + 1..];
        let more = match bytes[start] {
            b'{' | b'}' | b'[' | b']' | b',' | b':' => Some(0),
            b'"' => {
                let mut is_escaped = false;
                let is_end = |byte: &u8| {
                    let was_escaped = is_escaped;
                    is_escaped = !was_escaped && *byte == b'\\';
                    !was_escaped && *byte == b'"'
                };
                rest.iter().position(is_end).map(|end| end + 1)
            }
            _ => rest.iter().position(|byte| b",]}: \t\r\n".contains(byte)),
        };
        at = start + 1 + more.unwrap_or(rest.len());
        Some(start..at)
    })
}

/// Returns the place of the value at a path of names and positions. Of names that repeat, the last one counts.
pub(super) fn locate(text: &str, path: &[&str]) -> Option<Range<usize>> {
    let mut place = tokens(text).next()?.start..text.trim_end().len();
    for step in path {
        let inner = child(&text[place.clone()], step)?;
        place = place.start + inner.start..place.start + inner.end;
    }
    Some(place)
}

fn child(text: &str, step: &str) -> Option<Range<usize>> {
    let mut tokens = tokens(text);
    let is_object = match &text[tokens.next()?] {
        "{" => true,
        "[" => false,
        _ => return None,
    };
    let mut found = None;
    for position in 0_usize.. {
        let is_wanted = if is_object {
            let name: String = serde_json::from_str(&text[tokens.next()?]).ok()?;
            tokens.next()?;
            name == step
        } else {
            step.parse() == Ok(position)
        };
        let value = skip_value(text, &mut tokens)?;
        found = if is_wanted { Some(value) } else { found };
        if &text[tokens.next()?] != "," {
            break;
        }
    }
    found
}

fn skip_value(text: &str, tokens: &mut impl Iterator<Item = Range<usize>>) -> Option<Range<usize>> {
    let (mut depth, mut start) = (0_usize, None);
    loop {
        let token = tokens.next()?;
        let start = *start.get_or_insert(token.start);
        match &text[token.clone()] {
            "{" | "[" => depth += 1,
            "}" | "]" => depth = depth.checked_sub(1)?,
            _ => {}
        }
        if depth == 0 {
            return Some(start..token.end);
        }
    }
}

/// Returns a number, or its name if JSON has no such number.
pub(super) fn float(number: f64) -> Value {
    if number.is_finite() { number.into() } else { number.to_string().into() }
}

/// Returns a 32-bit float with the digits that it was written with: 0.1, not 0.10000000149.
pub(super) fn short_float(number: f32) -> Value {
    float(number.to_string().parse().unwrap_or(f64::NAN))
}

/// Returns the content of a JSON string. Any other text stands for itself.
pub(super) fn unquoted(typed: &str) -> String {
    serde_json::from_str(typed).unwrap_or_else(|_| typed.to_owned())
}
