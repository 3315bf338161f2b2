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

/// The text of a value.
#[derive(Clone, Copy)]
pub struct ScannedValue<'a> {
    /// All of it, with the quotes of a string.
    pub text: &'a str,
    /// Whether it is a string without escapes, a number without an exponent, `true`, `false` or `null`.
    pub is_plain: bool,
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
    pub fn each_value<'a>(&self, text: &'a str, mut take: impl FnMut(usize, &'a str) -> Option<()>) -> Option<()> {
        self.each_scanned(text, |position, value| take(position, value.text))
    }

    /// Like [`MemberLayout::each_value`], with what the scan has found out about each value.
    #[inline(always)]
    pub fn each_scanned<'a>(
        &self,
        text: &'a str,
        mut take: impl FnMut(usize, ScannedValue<'a>) -> Option<()>,
    ) -> Option<()> {
        let end = text.len().checked_sub(self.closing.len())?;
        let mut scanner = PartScanner { text: text.get(..end)?, at: 0 };
        for (position, opening) in self.openings.iter().enumerate() {
            let (own, behind) = scanner.rest().split_at_checked(opening.len())?;
            if !is_equal(own, opening.as_bytes()) || behind.first()?.is_ascii_whitespace() {
                return None;
            }
            scanner.at += opening.len();
            take(position, scanner.scanned()?)?;
        }
        (scanner.rest().is_empty() && is_equal(&text.as_bytes()[end..], self.closing.as_bytes())).then_some(())
    }
}

/// Compares bytes of one length. For the few bytes of a name, a call of `memcmp` takes longer than the comparison.
#[inline(always)]
fn is_equal(left: &[u8], right: &[u8]) -> bool {
    fn has_equal_ends<const BYTES: usize>(left: &[u8], right: &[u8]) -> bool {
        left.first_chunk::<BYTES>() == right.first_chunk() && left.last_chunk::<BYTES>() == right.last_chunk()
    }
    match right.len() {
        1 => left.first() == right.first(),
        4..=8 => has_equal_ends::<4>(left, right),
        9..=16 => has_equal_ends::<8>(left, right),
        _ => left == right,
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
        self.scanned().map(|value| value.text)
    }

    #[inline(always)]
    fn scanned(&mut self) -> Option<ScannedValue<'a>> {
        let rest = self.rest();
        let plain = if rest.first() == Some(&b'"') { plain_string_length(rest) } else { plain_word_length(rest) };
        Some(ScannedValue { text: self.take(plain.or_else(|| any_length(rest))?)?, is_plain: plain.is_some() })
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
        let count = digit_count(bytes);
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

/// Returns the number of digits at the start of some bytes. A loop over single bytes would mispredict the end of each number.
#[inline]
fn digit_count(bytes: &[u8]) -> usize {
    const ONES: u64 = u64::MAX / 255;
    let mut rest = bytes;
    while let Some((chunk, behind)) = rest.split_first_chunk() {
        // The digits become 0 to 9, and every other byte has or gets its high bit. Only later bytes can get one by mistake.
        let word = u64::from_le_bytes(*chunk) ^ (ONES * u64::from(b'0'));
        let others = (word | word.wrapping_add(ONES * (0x80 - 10))) & (ONES << 7);
        if others != 0 {
            return bytes.len() - rest.len() + others.trailing_zeros() as usize / 8;
        }
        rest = behind;
    }
    bytes.len() - rest.len() + rest.iter().take_while(|byte| byte.is_ascii_digit()).count()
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
    fn digits_end_at_any_other_byte_in_any_position() {
        for (other, count) in (0..=255).flat_map(|byte| (0..20).map(move |count| (byte, count))) {
            let bytes = [&b"9081726354".repeat(2)[..count], &[other], b"x123456789"].concat();
            assert_eq!(digit_count(&bytes), count + usize::from(u8::is_ascii_digit(&other)), "{bytes:?}");
        }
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
