//! Reads JSON text into a tape. No number is rounded, and no depth is refused.

use super::tape::{DEPTH_MAX, Item, Span, Tape};
use crate::format::fields::Primitive;
use serde::de::IgnoredAny;

/// Every decimal number of so many digits is the shortest text of a double.
const SAFE_DIGITS: usize = 15;
/// A double never needs more digits.
const DOUBLE_DIGITS: usize = 17;

/// Why bytes are no JSON.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the value is no JSON: {expected} is expected at byte {at}")]
pub(crate) struct NoJson {
    expected: &'static str,
    at: usize,
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
    /// Where the copy of `text` begins in the tape.
    base: usize,
    tape: &'a mut Tape,
}

impl Tape {
    /// Adds the value of a JSON text, and returns its index.
    pub(crate) fn add_json(&mut self, bytes: &[u8]) -> Result<usize, NoJson> {
        let text = str::from_utf8(bytes).map_err(|error| NoJson { expected: "UTF-8", at: error.valid_up_to() })?;
        let root = self.nodes.len();
        let base = self.keep(bytes).start;
        let at = if text.starts_with('\u{feff}') { 3 } else { 0 };
        let mut parser = Parser { text, at, base, tape: self };
        parser.value(Span::default(), 0)?;
        match parser.peek() {
            None => Ok(root),
            Some(_) => Err(parser.expected("the end")),
        }
    }
}

impl Parser<'_> {
    fn expected(&self, expected: &'static str) -> NoJson {
        NoJson { expected, at: self.at }
    }

    fn byte(&self) -> Option<u8> {
        self.text.as_bytes().get(self.at).copied()
    }

    /// Returns the next byte that is no white space.
    fn peek(&mut self) -> Option<u8> {
        while let Some(b' ' | b'\t' | b'\n' | b'\r') = self.byte() {
            self.at += 1;
        }
        self.byte()
    }

    fn takes(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.at += usize::from(is_next);
        is_next
    }

    fn since(&self, start: usize) -> Span {
        Span { start: self.base + start, end: self.base + self.at }
    }

    fn value(&mut self, name: Span, depth: usize) -> Result<(), NoJson> {
        let item = match self.peek() {
            Some(b'{' | b'[') if depth > DEPTH_MAX => self.raw()?,
            Some(b'{') => return self.object(name, depth),
            Some(b'[') => return self.array(name, depth),
            Some(b'"') => self.string()?,
            Some(b'-' | b'0'..=b'9') => self.number()?,
            Some(b't') => self.word("true", Item::Whole(Primitive::Boolean, 1))?,
            Some(b'f') => self.word("false", Item::Whole(Primitive::Boolean, 0))?,
            Some(b'n') => self.word("null", Item::Null)?,
            Some(_) | None => return Err(self.expected("a value")),
        };
        self.tape.push(name, item);
        Ok(())
    }

    fn word(&mut self, word: &str, item: Item) -> Result<Item, NoJson> {
        if !self.text[self.at..].starts_with(word) {
            return Err(self.expected("a value"));
        }
        self.at += word.len();
        Ok(item)
    }

    /// Passes a value without recursion.
    fn raw(&mut self) -> Result<Item, NoJson> {
        let start = self.at;
        let mut values = serde_json::Deserializer::from_str(&self.text[start..]).into_iter::<IgnoredAny>();
        values.next().and_then(Result::ok).ok_or_else(|| self.expected("a whole value"))?;
        self.at += values.byte_offset();
        Ok(Item::Raw(self.since(start)))
    }

    fn object(&mut self, name: Span, depth: usize) -> Result<(), NoJson> {
        let node = self.tape.push(name, Item::Struct);
        self.at += 1;
        let mut has_more = !self.takes(b'}');
        while has_more {
            let name = if self.peek() == Some(b'"') { self.string()? } else { Item::Null };
            let Item::Bytes(_, name) = name else { return Err(self.expected("a name in Unicode")) };
            if !self.takes(b':') {
                return Err(self.expected("a colon"));
            }
            self.value(name, depth + 1)?;
            has_more = self.goes_on(b'}')?;
        }
        self.tape.close(node);
        Ok(())
    }

    fn array(&mut self, name: Span, depth: usize) -> Result<(), NoJson> {
        let node = self.tape.push(name, Item::List);
        self.at += 1;
        let mut has_more = !self.takes(b']');
        while has_more {
            self.value(Span::default(), depth + 1)?;
            has_more = self.goes_on(b']')?;
        }
        self.tape.close(node);
        Ok(())
    }

    fn goes_on(&mut self, bracket: u8) -> Result<bool, NoJson> {
        if self.takes(b',') {
            return Ok(true);
        }
        if self.takes(bracket) { Ok(false) } else { Err(self.expected("a comma or a closing bracket")) }
    }

    fn string(&mut self) -> Result<Item, NoJson> {
        let quote = self.at;
        let rest = &self.text.as_bytes()[quote + 1..];
        let length = rest.iter().position(|byte| matches!(byte, b'"' | b'\\' | 0..=0x1f));
        if let Some(length) = length.filter(|length| rest[*length] == b'"') {
            self.at += length + 2;
            let start = self.base + quote + 1;
            return Ok(Item::Bytes(Primitive::String, Span { start, end: start + length }));
        }
        let raw = self.raw()?;
        // Half of a surrogate pair is JSON, but no string of Parquet.
        let text = serde_json::from_str::<String>(&self.text[quote..self.at]);
        Ok(text.map_or(raw, |text| Item::Bytes(Primitive::String, self.tape.keep(text.as_bytes()))))
    }

    fn digits(&mut self) -> Result<(), NoJson> {
        let start = self.at;
        while self.byte().is_some_and(|byte| byte.is_ascii_digit()) {
            self.at += 1;
        }
        if self.at == start { Err(self.expected("a digit")) } else { Ok(()) }
    }

    fn number(&mut self) -> Result<Item, NoJson> {
        let start = self.at;
        self.at += usize::from(self.byte() == Some(b'-'));
        match self.byte() {
            Some(b'0') => self.at += 1,
            Some(_) | None => self.digits()?,
        }
        let whole_end = self.at;
        if self.byte() == Some(b'.') {
            self.at += 1;
            self.digits()?;
        }
        let mantissa = &self.text[start..self.at];
        if let Some(b'e' | b'E') = self.byte() {
            self.at += 1;
            self.at += usize::from(matches!(self.byte(), Some(b'+' | b'-')));
            self.digits()?;
        }
        let text = &self.text[start..self.at];
        let exact = match self.at == whole_end {
            true => text.parse().ok().map(Item::Integer),
            false => text
                .parse()
                .ok()
                .filter(|real| is_exact(mantissa, *real))
                .map(|real| Item::Real(Primitive::Double, real)),
        };
        Ok(exact.unwrap_or(Item::Digits(self.since(start))))
    }
}

/// Returns whether a double prints as the digits from which it was read.
fn is_exact(mantissa: &str, real: f64) -> bool {
    if mantissa.len() <= SAFE_DIGITS && real.is_normal() {
        return true;
    }
    let significant = |text: &str| {
        let digits: String = text.chars().take_while(|letter| *letter != 'e').filter(char::is_ascii_digit).collect();
        digits.trim_matches('0').to_owned()
    };
    let digits = significant(mantissa);
    let is_rounded_alike = || significant(&format!("{real:.*e}", digits.len().saturating_sub(1))) == digits;
    real.is_finite()
        && digits.len() <= DOUBLE_DIGITS
        && (significant(&format!("{real:e}")) == digits || is_rounded_alike())
}
