//! Splits a JSON array or object into the texts of its parts. Their syntax is checked, and nothing is converted.
//!
//! Every record of JSON passes this code. It measures plain strings, numbers and words itself, and leaves all other values to serde.

use serde::de::IgnoredAny;
use std::borrow::Cow;

/// A position in the text between the brackets of an array or an object.
struct PartScanner<'a> {
    text: &'a str,
    at: usize,
}

/// The texts around the values of an object. The records of a topic usually have the same ones, which spares reading their names.
pub struct MemberLayout {
    /// The text before each value, such as `,"id":`.
    openings: Vec<Box<str>>,
    closing: Box<str>,
}

/// Returns the items, or None if the text is no array.
pub fn items(text: &str) -> Option<Vec<&str>> {
    let mut items = Vec::new();
    separated(text.strip_prefix('[')?.strip_suffix(']')?, |scanner| scanner.value().map(|item| items.push(item)))?;
    Some(items)
}

/// Returns the members in their order, or None if the text is no object.
pub fn members(text: &str) -> Option<Vec<(Cow<'_, str>, &str)>> {
    let mut members = Vec::new();
    each_member(text, |name, value| members.push((name, value)))?;
    Some(members)
}

/// Passes the members to `take` in their order. Returns None if the text is no object, possibly after some members.
pub fn each_member<'a>(text: &'a str, mut take: impl FnMut(Cow<'a, str>, &'a str)) -> Option<()> {
    separated(text.strip_prefix('{')?.strip_suffix('}')?, |scanner| {
        let name = scanner.name()?;
        scanner.sign(b':')?;
        scanner.value().map(|value| take(name, value))
    })
}

impl MemberLayout {
    /// Returns None if the text is no object.
    pub fn of(text: &str) -> Option<MemberLayout> {
        let (mut openings, mut end) = (Vec::new(), 0);
        each_member(text, |_, value| {
            let start = value.as_ptr().addr() - text.as_ptr().addr();
            openings.push(text[end..start].into());
            end = start + value.len();
        })?;
        Some(MemberLayout { openings, closing: text[end..].into() })
    }

    /// Passes each value with its position to `take`. Returns None if the text has another layout, or if `take` does so.
    #[inline]
    pub fn each_value<'a>(&self, text: &'a str, mut take: impl FnMut(usize, &'a str) -> Option<()>) -> Option<()> {
        let mut scanner = PartScanner { text: text.strip_suffix(&*self.closing)?, at: 0 };
        for (position, opening) in self.openings.iter().enumerate() {
            scanner.rest().strip_prefix(opening.as_bytes())?.first().filter(|first| !first.is_ascii_whitespace())?;
            scanner.at += opening.len();
            take(position, scanner.value()?)?;
        }
        scanner.rest().is_empty().then_some(())
    }
}

fn separated<'a>(inner: &'a str, mut take: impl FnMut(&mut PartScanner<'a>) -> Option<()>) -> Option<()> {
    let mut scanner = PartScanner { text: inner.trim_ascii(), at: 0 };
    while scanner.at < scanner.text.len() {
        if scanner.at > 0 {
            scanner.sign(b',')?;
        }
        take(&mut scanner)?;
    }
    Some(())
}

impl<'a> PartScanner<'a> {
    #[inline]
    fn rest(&self) -> &'a [u8] {
        &self.text.as_bytes()[self.at..]
    }

    /// Takes a comma or a colon, with the spaces around it.
    #[inline]
    fn sign(&mut self, sign: u8) -> Option<()> {
        let behind = self.rest().trim_ascii_start().strip_prefix(&[sign])?.trim_ascii_start();
        self.at = self.text.len() - behind.len();
        Some(())
    }

    /// Takes a string. It is copied only if it has escapes.
    #[inline]
    fn name(&mut self) -> Option<Cow<'a, str>> {
        match plain_string_length(self.rest()) {
            Some(length) => self.take(length)?.get(1..length - 1).map(Cow::Borrowed),
            None => serde_json::from_str(self.take(any_length(self.rest())?)?).ok().map(Cow::Owned),
        }
    }

    #[inline]
    fn value(&mut self) -> Option<&'a str> {
        let rest = self.rest();
        self.take(plain_string_length(rest).or_else(|| plain_word_length(rest)).or_else(|| any_length(rest))?)
    }

    #[inline]
    fn take(&mut self, length: usize) -> Option<&'a str> {
        self.at += length;
        self.text.get(self.at - length..self.at)
    }
}

/// Returns the length of a string without escapes at the start of some bytes, with its quotes.
#[inline]
fn plain_string_length(bytes: &[u8]) -> Option<usize> {
    const ONES: u64 = u64::MAX / 255;
    let mut rest = bytes.strip_prefix(b"\"")?;
    while let Some((chunk, behind)) = rest.split_first_chunk() {
        // A byte that is smaller than a limit gets its high bit from the subtraction. Only later bytes can get one by mistake.
        let below = |word: u64, limit: u64| word.wrapping_sub(ONES * limit) & !word & (ONES << 7);
        let word = u64::from_le_bytes(*chunk);
        let special =
            below(word ^ (ONES * u64::from(b'"')), 1) | below(word ^ (ONES * u64::from(b'\\')), 1) | below(word, 0x20);
        if special != 0 {
            let at = bytes.len() - rest.len() + special.trailing_zeros() as usize / 8;
            return (bytes[at] == b'"').then_some(at + 1);
        }
        rest = behind;
    }
    let at = bytes.len() - rest.len() + rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | 0..0x20))?;
    (bytes[at] == b'"').then_some(at + 1)
}

/// Returns the length of `true`, `false`, `null` or a number without an exponent, if a comma, a space or the end follows it.
#[inline]
fn plain_word_length(bytes: &[u8]) -> Option<usize> {
    #[inline]
    fn behind_digits(bytes: &[u8]) -> Option<&[u8]> {
        let count = bytes.iter().take_while(|byte| byte.is_ascii_digit()).count();
        (count > 0).then(|| &bytes[count..])
    }
    let rest = match bytes {
        [b't', b'r', b'u', b'e', rest @ ..]
        | [b'n', b'u', b'l', b'l', rest @ ..]
        | [b'f', b'a', b'l', b's', b'e', rest @ ..] => rest,
        _ => {
            let unsigned = bytes.strip_prefix(b"-").unwrap_or(bytes);
            let rest = unsigned.strip_prefix(b"0").or_else(|| behind_digits(unsigned))?;
            rest.strip_prefix(b".").map_or(Some(rest), behind_digits)?
        }
    };
    matches!(rest, [] | [b',' | b' ', ..]).then_some(bytes.len() - rest.len())
}

/// Returns the length of the value at the start of some bytes.
fn any_length(bytes: &[u8]) -> Option<usize> {
    let mut values = serde_json::Deserializer::from_slice(bytes).into_iter::<IgnoredAny>();
    values.next()?.ok().map(|_| values.byte_offset())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every text of up to four of these pieces is tried.
    const PIECES: [&str; 16] =
        ["\"", "\"a\"", "\"seven é", "\\", "\n", " ", ",", "0", "7", "-", ".", "e", "true", "nul", "[1]", ":"];

    fn texts() -> impl Iterator<Item = String> {
        (1..=4).flat_map(|count| {
            let text = move |number: usize| (0..count).map(|at| PIECES[number >> (4 * at) & 15]).collect();
            (0..1 << (4 * count)).map(text)
        })
    }

    #[test]
    fn layout_finds_the_values_of_the_objects_that_have_it() {
        let layout = MemberLayout::of(r#"{"a":1, "b": 2}"#).unwrap();
        let mut fitting = 0;
        for inner in texts().take(1 << 13) {
            let object = format!(r#"{{"a":{inner}, "b": {inner}}}"#);
            let mut values = Vec::new();
            if layout
                .each_value(&object, |_, value| {
                    values.push(value);
                    Some(())
                })
                .is_some()
            {
                assert_eq!(members(&object), Some(vec![("a".into(), values[0]), ("b".into(), values[1])]), "{object}");
                fitting += 1;
            }
        }
        assert!(fitting > 20, "{fitting}");
    }

    #[test]
    fn parts_are_those_that_serde_finds() {
        let parsed = |json: &str| serde_json::from_str::<serde_json::Value>(json).ok();
        for inner in texts() {
            let [array, object] = [format!("[{inner}]"), format!("{{{inner}:{inner}}}")];

            let own_items = items(&array).map(|all| all.into_iter().map(|item| parsed(item).unwrap()).collect());
            let member = |(name, value): (Cow<'_, str>, _)| (name.into_owned(), parsed(value).unwrap());
            let own_members = members(&object).map(|all| all.into_iter().map(member).collect());

            assert_eq!(own_items, parsed(&array), "{array}");
            assert_eq!(own_members, parsed(&object), "{object}");
        }
    }
}
