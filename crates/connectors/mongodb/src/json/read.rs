//! Reads JSON into BSON. Names need no quotes, texts may have single quotes, and commas are optional.

use super::special;
use crate::document::{self, Checked, DEPTH_MAX, bad, too_deep};
use mongodb::bson::{Document, RawArrayBuf, RawBson, RawBsonRef, RawDocumentBuf};
use ottla_connector::data::BadRecord;
use std::borrow::Cow;

/// Most nested documents fit into this many bytes.
const NESTED_BYTES: usize = 96;

struct Reader<'a> {
    text: &'a str,
    /// Always at the boundary of a character.
    at: usize,
    /// The names of the open documents.
    names: Vec<Cow<'a, str>>,
}

/// A text is not copied on its way into its document.
enum Parsed<'a> {
    Text(Cow<'a, str>),
    Other(RawBson),
}

pub(crate) fn document(text: &str) -> Checked<RawDocumentBuf> {
    if text.trim_start().starts_with('{')
        && let RawBson::Document(document) = value(text)?
    {
        return Ok(document);
    }
    Err(bad("the text is no JSON document"))
}

/// Reads one value. The Java driver ignores what follows it; here that must not be another document.
pub(crate) fn value(text: &str) -> Checked<RawBson> {
    let mut reader = Reader { text, at: 0, names: Vec::with_capacity(32) };
    let parsed = reader.value(0)?;
    if reader.rest().contains('{') {
        return Err(reader.expected("the end"));
    }
    Ok(match parsed {
        Parsed::Text(text) => RawBson::String(text.into_owned()),
        Parsed::Other(other) => other,
    })
}

impl Parsed<'_> {
    fn borrowed(&self) -> RawBsonRef<'_> {
        match self {
            Parsed::Text(text) => RawBsonRef::String(text),
            Parsed::Other(other) => other.as_raw_bson_ref(),
        }
    }
}

impl<'a> Reader<'a> {
    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    fn expected(&self, what: &str) -> BadRecord {
        bad(format_args!("the JSON text needs {what} at byte {}", self.at))
    }

    /// Returns the next byte that is no white space.
    fn peek(&mut self) -> Option<u8> {
        loop {
            let byte = *self.text.as_bytes().get(self.at)?;
            if !byte.is_ascii_whitespace() {
                return Some(byte);
            }
            self.at += 1;
        }
    }

    fn take(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.at += usize::from(is_next);
        is_next
    }

    fn take_while(&mut self, belongs: impl Fn(char) -> bool) -> &'a str {
        let rest = self.rest();
        let length = rest.find(|letter| !belongs(letter)).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    fn word(&mut self) -> &'a str {
        self.peek();
        self.take_while(|letter| letter.is_alphanumeric() || matches!(letter, '$' | '_'))
    }

    fn value(&mut self, depth: usize) -> Checked<Parsed<'a>> {
        if depth > DEPTH_MAX {
            return Err(too_deep());
        }
        Ok(Parsed::Other(match self.peek() {
            Some(quote @ (b'"' | b'\'')) => return self.text(quote).map(Parsed::Text),
            Some(b'{') => self.object(depth)?,
            Some(b'[') => RawBson::Array(self.list(b']', depth)?),
            Some(b'-' | b'0'..=b'9') => self.number()?,
            Some(b'/') => self.pattern()?,
            _ => self.named(depth)?,
        }))
    }

    fn object(&mut self, depth: usize) -> Checked<RawBson> {
        self.at += 1;
        let mut object =
            document::with_capacity(if depth == 0 { self.text.len() + NESTED_BYTES } else { NESTED_BYTES });
        let first = self.names.len();
        while !self.take(b'}') {
            let name = self.name()?;
            object.append(document::name(&name)?, self.value(depth + 1)?.borrowed());
            self.names.push(name);
            self.take(b',');
        }
        let names = &mut self.names[first..];
        let is_special = names.first().is_some_and(|name| name.starts_with('$'));
        names.sort_unstable_by(|one, other| one.len().cmp(&other.len()).then_with(|| one.cmp(other)));
        if names.windows(2).any(|pair| pair[0] == pair[1]) {
            // A name that repeats has its first place and its last value.
            object = Document::try_from(&object).and_then(RawDocumentBuf::try_from).map_err(bad)?;
        }
        self.names.truncate(first);
        if is_special { special::of_object(object) } else { Ok(RawBson::Document(object)) }
    }

    fn name(&mut self) -> Checked<Cow<'a, str>> {
        let name = match self.peek() {
            Some(quote @ (b'"' | b'\'')) => self.text(quote)?,
            _ => Some(self.word()).filter(|word| !word.is_empty()).ok_or_else(|| self.expected("a name"))?.into(),
        };
        if self.take(b':') { Ok(name) } else { Err(self.expected("a colon")) }
    }

    fn list(&mut self, end: u8, depth: usize) -> Checked<RawArrayBuf> {
        self.at += 1;
        let mut list = RawArrayBuf::new();
        while !self.take(end) {
            list.push(self.value(depth + 1)?.borrowed());
            self.take(b',');
        }
        Ok(list)
    }

    fn text(&mut self, quote: u8) -> Checked<Cow<'a, str>> {
        self.at += 1;
        let mut unescaped = String::new();
        loop {
            let rest = self.rest();
            let length = rest.bytes().position(|byte| byte == quote || byte == b'\\');
            let length = length.ok_or_else(|| self.expected("a closing quote for the text"))?;
            self.at += length + 1;
            let is_end = rest.as_bytes()[length] == quote;
            if is_end && unescaped.is_empty() {
                return Ok(rest[..length].into());
            }
            unescaped.push_str(&rest[..length]);
            if is_end {
                return Ok(unescaped.into());
            }
            unescaped.push(self.escaped().ok_or_else(|| self.expected("a valid escape"))?);
        }
    }

    fn escaped(&mut self) -> Option<char> {
        let letter = self.rest().chars().next()?;
        self.at += letter.len_utf8();
        match letter {
            '"' | '\'' | '\\' | '/' => Some(letter),
            'b' => Some('\u{8}'),
            'f' => Some('\u{c}'),
            'n' => Some('\n'),
            'r' => Some('\r'),
            't' => Some('\t'),
            'u' => {
                let unit = self.unit()?;
                let is_pair = (0xd800..0xdc00).contains(&unit) && self.rest().starts_with("\\u");
                self.at += if is_pair { 2 } else { 0 };
                let low = if is_pair { Some(self.unit()?) } else { None };
                Some(char::decode_utf16([unit].into_iter().chain(low)).next()?.unwrap_or(char::REPLACEMENT_CHARACTER))
            }
            _ => None,
        }
    }

    fn unit(&mut self) -> Option<u16> {
        let unit = u16::from_str_radix(self.rest().get(..4)?, 16).ok()?;
        self.at += 4;
        Some(unit)
    }

    fn number(&mut self) -> Checked<RawBson> {
        let text = self.take_while(|letter| letter.is_ascii_alphanumeric() || matches!(letter, '-' | '+' | '.'));
        let number = if text.bytes().all(|byte| byte.is_ascii_digit() || byte == b'-') {
            text.parse().ok().map(|whole: i64| whole.try_into().map_or(RawBson::Int64(whole), RawBson::Int32))
        } else {
            text.parse().ok().map(RawBson::Double)
        };
        number.ok_or_else(|| self.expected("a number of at most 64 bits"))
    }

    /// Reads `/pattern/options`.
    fn pattern(&mut self) -> Checked<RawBson> {
        let rest = &self.rest()[1..];
        let mut is_escaped = false;
        let length = rest.bytes().position(|byte| {
            let is_end = byte == b'/' && !is_escaped;
            is_escaped = byte == b'\\' && !is_escaped;
            is_end
        });
        let length = length.ok_or_else(|| self.expected("a closing slash"))?;
        self.at += length + 2;
        let options = self.take_while(|letter| letter.is_ascii_lowercase());
        special::regex(&rest[..length], options).ok_or_else(|| self.expected("a pattern without NUL"))
    }

    /// Reads a constant, or a constructor of MongoDB's shell.
    fn named(&mut self, depth: usize) -> Checked<RawBson> {
        let mut word = self.word();
        if word == "new" {
            word = self.word();
        }
        let arguments = if self.peek() == Some(b'(') { Some(self.list(b')', depth)?) } else { None };
        special::of_word(word, arguments.as_deref()).ok_or_else(|| self.expected("a value"))
    }
}
