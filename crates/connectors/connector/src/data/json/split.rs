//! Splits a JSON array or object into the texts of its parts. Their syntax is checked, and nothing is converted.

use serde::Deserialize;
use serde::de::IgnoredAny;
use std::borrow::Cow;

/// A JSON string. It is copied only if it has escapes.
#[derive(Deserialize)]
struct Name<'a>(#[serde(borrow)] Cow<'a, str>);

/// Returns the items, or None if the text is no array.
pub fn items(text: &str) -> Option<Vec<&str>> {
    separated(text.strip_prefix('[')?.strip_suffix(']')?, |rest| Some(next::<IgnoredAny>(rest)?.1))
}

/// Returns the members in their order, or None if the text is no object.
pub fn members(text: &str) -> Option<Vec<(Cow<'_, str>, &str)>> {
    separated(text.strip_prefix('{')?.strip_suffix('}')?, |rest| {
        let (Name(name), _) = next(rest)?;
        *rest = rest.strip_prefix(':')?;
        Some((name, next::<IgnoredAny>(rest)?.1))
    })
}

fn separated<'a, T>(inner: &'a str, take: impl Fn(&mut &'a str) -> Option<T>) -> Option<Vec<T>> {
    let (mut parts, mut rest) = (Vec::new(), inner.trim_ascii());
    while !rest.is_empty() {
        if !parts.is_empty() {
            rest = rest.strip_prefix(',')?;
        }
        parts.push(take(&mut rest)?);
    }
    Some(parts)
}

/// Takes one value and the spaces around it, and returns the value with its text.
fn next<'a, T: Deserialize<'a>>(rest: &mut &'a str) -> Option<(T, &'a str)> {
    let mut stream = serde_json::Deserializer::from_str(rest).into_iter();
    let value = stream.next()?.ok()?;
    let (text, after) = rest.split_at_checked(stream.byte_offset())?;
    *rest = after.trim_ascii_start();
    Some((value, text.trim_ascii_start()))
}
