//! Walks over the text of valid JSON, so that it can be read, shown and changed without losing a digit.

use super::number::Number;
use super::tree::Tree;
use serde::de::IgnoredAny;
use std::ops::Range;

/// Larger keys and values are shown as text or bytes, because a tree can take fifty times their memory.
pub(crate) const BYTES_MAX: usize = 2 << 20;
const DEPTH_MAX: usize = 127;

/// Returns the tree of a text, or why it is not JSON.
pub(crate) fn read(text: &str) -> Result<Tree, String> {
    if text.len() > BYTES_MAX {
        return Err(format!("it has more than {} MiB", BYTES_MAX >> 20));
    }
    serde_json::from_str::<IgnoredAny>(text).map_err(|error| error.to_string())?;
    first_value(text).ok_or_else(|| format!("it has more than {DEPTH_MAX} levels, or half of a surrogate pair"))
}

/// Returns the value with which a part of valid JSON begins.
pub(crate) fn first_value(text: &str) -> Option<Tree> {
    let mut tokens = tokens(text).map(|place| &text[place]).filter(|token| !matches!(*token, "," | ":"));
    value(tokens.next()?, &mut tokens, 0)
}

fn value<'t>(first: &str, tokens: &mut impl Iterator<Item = &'t str>, depth: usize) -> Option<Tree> {
    Some(match first {
        "[" | "{" if depth >= DEPTH_MAX => return None,
        "[" => {
            let mut items = Vec::new();
            while let Some(token) = tokens.next().filter(|token| *token != "]") {
                items.push(value(token, tokens, depth + 1)?);
            }
            Tree::List(items)
        }
        "{" => {
            let mut members = Vec::new();
            while let Some(name) = tokens.next().filter(|token| *token != "}") {
                members.push((serde_json::from_str(name).ok()?, value(tokens.next()?, tokens, depth + 1)?));
            }
            Tree::Object(members)
        }
        "null" => Tree::Null,
        "true" | "false" => Tree::Bool(first == "true"),
        _ if first.starts_with('"') => Tree::Text(serde_json::from_str(first).ok()?),
        _ => Tree::Number(Number::spelled(first)),
    })
}

/// Returns at most `bytes_max` bytes of a text without the white space between its tokens.
pub(crate) fn compact(text: &str, bytes_max: usize) -> String {
    let mut out = String::new();
    for token in tokens(text).map(|place| &text[place]) {
        let room = bytes_max - out.len();
        out += &token[..token.floor_char_boundary(room)];
        if token.len() >= room {
            break;
        }
    }
    out
}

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
pub(crate) fn locate(text: &str, path: &[&str]) -> Option<Range<usize>> {
    let mut place = tokens(text).next()?.start..text.trim_end().len();
    for step in path {
        let inner = child(&text[place.clone()], step)?;
        place = place.start + inner.start..place.start + inner.end;
    }
    Some(place)
}

/// Returns the payload of the envelope that Connect's `JsonConverter` writes: an object of only a schema and a payload.
pub(crate) fn payload(text: &str) -> Option<&str> {
    let mut tokens = tokens(text);
    let mut is_typed = false;
    let mut payload = None;
    for sign in ["{", ","] {
        tokens.next().filter(|token| &text[token.clone()] == sign)?;
        let name = &text[tokens.next()?];
        tokens.next()?;
        let value = &text[skip_value(text, &mut tokens)?];
        match name {
            r#""schema""# => is_typed = value == "null" || child(value, "type").is_some(),
            r#""payload""# => payload = Some(value),
            _ => return None,
        }
    }
    payload.filter(|_| is_typed && tokens.next().is_some_and(|token| &text[token] == "}"))
}

/// Returns the names of an object, each with the text of its value. None if there is no member.
pub(crate) fn members(text: &str) -> Option<Vec<(String, &str)>> {
    let mut tokens = tokens(text);
    let mut members = Vec::new();
    while matches!(&text[tokens.next()?], "{" | ",") {
        let name = serde_json::from_str(&text[tokens.next()?]).ok()?;
        tokens.next()?;
        members.push((name, &text[skip_value(text, &mut tokens)?]));
    }
    Some(members).filter(|members| !members.is_empty())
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

/// Returns what a typed value may stand for: itself as JSON, or else as a string.
pub(crate) fn readings(typed: &str) -> impl Iterator<Item = Tree> {
    read(typed).into_iter().chain([typed.into(), typed.trim().into()])
}

/// Returns the content of a JSON string. Any other text stands for itself.
pub(crate) fn unquoted(typed: &str) -> String {
    serde_json::from_str(typed).unwrap_or_else(|_| typed.to_owned())
}
