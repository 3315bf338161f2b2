//! The words, numbers, strings and signs of a Protobuf file.

use super::limits::{PARTS_MAX, too_large};
use crate::source::InvalidSchema;

/// The deepest nesting of blocks and option values.
pub(super) const DEPTH_MAX: usize = 32;
/// The longest name. Full names repeat the names around them, so long ones would multiply the memory of a file.
pub(super) const WORD_BYTES_MAX: usize = 512;

pub(super) type Parsed<T> = Result<T, InvalidSchema>;

/// A position in a file, always at a token or at the end.
#[derive(Clone, Copy)]
pub(super) struct Tokens<'a> {
    text: &'a str,
    rest: &'a str,
    depth: usize,
    pub(super) parts_left: usize,
}

impl<'a> Tokens<'a> {
    pub(super) fn new(text: &'a str, parts_left: usize) -> Tokens<'a> {
        let mut tokens = Tokens { text, rest: text, depth: 0, parts_left };
        tokens.advance(0);
        tokens
    }

    /// Returns the next word or sign, which is empty at the end.
    pub(super) fn peek(&self) -> &'a str {
        let word = self.rest.find(|letter| !is_in_word(letter)).unwrap_or(self.rest.len());
        &self.rest[..word.max(self.rest.chars().next().map_or(0, char::len_utf8))]
    }

    /// Takes the next token if it is `token`.
    pub(super) fn take(&mut self, token: &str) -> bool {
        let is_next = self.peek() == token;
        if is_next {
            self.advance(token.len());
        }
        is_next
    }

    pub(super) fn expect(&mut self, token: &str) -> Parsed<()> {
        if self.take(token) { Ok(()) } else { Err(self.expected(&format!("'{token}'"))) }
    }

    pub(super) fn word(&mut self) -> Parsed<String> {
        let word = self.peek();
        if !word.starts_with(is_in_word) || word.len() > WORD_BYTES_MAX {
            return Err(self.expected(&format!("a name of at most {WORD_BYTES_MAX} bytes")));
        }
        self.advance(word.len());
        Ok(word.to_owned())
    }

    /// Takes a name with dots, which may have white space around them.
    pub(super) fn dotted(&mut self) -> Parsed<String> {
        let mut name = self.word()?;
        while name.ends_with('.') || self.rest.starts_with('.') {
            name += &self.word()?;
            if name.len() > WORD_BYTES_MAX {
                return Err(self.expected(&format!("a name of at most {WORD_BYTES_MAX} bytes")));
            }
        }
        Ok(name)
    }

    /// Takes a word whose minus sign may stand apart.
    pub(super) fn signed(&mut self) -> Parsed<String> {
        Ok(if self.take("-") { format!("-{}", self.word()?) } else { self.word()? })
    }

    /// Counts one part of the syntax tree.
    pub(super) fn count(&mut self) -> Parsed<()> {
        let left = self.parts_left.checked_sub(1);
        self.parts_left = left.ok_or_else(|| too_large(&format!("has more than {PARTS_MAX} statements and values")))?;
        Ok(())
    }

    pub(super) fn number(&mut self) -> Parsed<i64> {
        let start = *self;
        let number = self.signed().ok().and_then(|word| i32::try_from(integer(&word)?).ok());
        number.map(i64::from).ok_or_else(|| start.expected("a number of 32 bits"))
    }

    pub(super) fn is_at_string(&self) -> bool {
        self.rest.starts_with(['"', '\''])
    }

    /// Takes a string, together with those that follow it directly.
    pub(super) fn bytes(&mut self) -> Parsed<Vec<u8>> {
        let mut bytes = Vec::new();
        loop {
            let after = self.is_at_string().then(|| unquote(self.rest, &mut bytes)).flatten();
            self.rest = after.ok_or_else(|| self.expected("a string"))?;
            self.advance(0);
            if !self.is_at_string() {
                return Ok(bytes);
            }
        }
    }

    pub(super) fn string(&mut self) -> Parsed<String> {
        String::from_utf8(self.bytes()?).map_err(|_| self.expected("a string in UTF-8"))
    }

    /// Calls `item` until the token `end`, and takes that.
    pub(super) fn until(&mut self, end: &str, mut item: impl FnMut(&mut Self) -> Parsed<()>) -> Parsed<()> {
        if self.depth == DEPTH_MAX {
            return Err(self.expected(&format!("at most {DEPTH_MAX} levels of nesting")));
        }
        self.depth += 1;
        while !self.take(end) {
            if self.rest.is_empty() {
                return self.expect(end);
            }
            self.count()?;
            item(self)?;
        }
        self.depth -= 1;
        Ok(())
    }

    pub(super) fn expected(&self, what: &str) -> InvalidSchema {
        let before = &self.text[..self.text.len() - self.rest.len()];
        let (line, column) = (before.split('\n').count(), before.rsplit('\n').next().map_or(0, str::len) + 1);
        InvalidSchema(format!(
            "Syntax error in line {line}, column {column}: expected {what}, found '{:.40}'",
            self.peek()
        ))
    }

    fn advance(&mut self, bytes: usize) {
        self.rest = self.rest[bytes..].trim_start();
        loop {
            let line = self.rest.strip_prefix("//").map(|rest| rest.split_once('\n').unwrap_or_default());
            let Some((_, after)) = line.or_else(|| self.rest.strip_prefix("/*")?.split_once("*/")) else { return };
            self.rest = after.trim_start();
        }
    }
}

/// Reads a decimal, hexadecimal or octal number.
pub(super) fn integer(word: &str) -> Option<i128> {
    let (sign, digits) = word.strip_prefix('-').map_or((1, word), |digits| (-1, digits));
    let (digits, radix) = match digits.strip_prefix("0x").or_else(|| digits.strip_prefix("0X")) {
        Some(digits) => (digits, 16),
        None => (digits, if digits.starts_with('0') { 8 } else { 10 }),
    };
    Some(sign * i128::from(u64::from_str_radix(digits, radix).ok()?))
}

fn is_in_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '_' | '.' | '-' | '+')
}

/// The letters behind a backslash, and the characters that they stand for.
pub(super) const ESCAPES: [(char, char); 10] = [
    ('a', '\x07'),
    ('b', '\x08'),
    ('f', '\x0c'),
    ('n', '\n'),
    ('r', '\r'),
    ('t', '\t'),
    ('v', '\x0b'),
    ('\\', '\\'),
    ('\'', '\''),
    ('"', '"'),
];

/// Appends the bytes of the string at the front of `text`, and returns what follows it.
fn unquote<'a>(text: &'a str, bytes: &mut Vec<u8>) -> Option<&'a str> {
    let quote = text.chars().next()?;
    let mut rest = &text[1..];
    loop {
        let (plain, after) = rest.split_at(rest.find([quote, '\\'])?);
        bytes.extend(plain.as_bytes());
        let Some(escape) = after.strip_prefix('\\') else { return Some(&after[1..]) };
        rest = unescape(escape, bytes)?;
    }
}

fn unescape<'a>(escape: &'a str, bytes: &mut Vec<u8>) -> Option<&'a str> {
    let mut push = |letter: char| bytes.extend(letter.encode_utf8(&mut [0; 4]).as_bytes());
    let (digits, radix, most) = match escape.chars().next()? {
        '0'..='7' => (escape, 8, 3),
        'x' | 'X' => (&escape[1..], 16, 2),
        'u' => (&escape[1..], 16, 4),
        'U' => (&escape[1..], 16, 8),
        letter => {
            push(ESCAPES.iter().find(|(name, _)| *name == letter).map_or(letter, |(_, meant)| *meant));
            return Some(&escape[letter.len_utf8()..]);
        }
    };
    let (digits, rest) = digits.split_at(digits.chars().take(most).take_while(|digit| digit.is_digit(radix)).count());
    let code = u32::from_str_radix(digits, radix).ok()?;
    if most < 4 {
        bytes.push(u8::try_from(code).ok()?)
    } else {
        push(char::from_u32(code)?)
    }
    Some(rest)
}
