//! Splits a script into words, literals and symbols.

use crate::error::{Checked, Span};

/// Longer symbols come first.
const SYMBOLS: [&str; 36] = [
    "!~~*", "!~~", "~~*", "~~", "->>", "!~*", "!~", "~*", "~", "^", "->", "=>", ":=", "<=", ">=", "<>", "!=", "||",
    "::", "(", ")", "[", "]", ",", ";", ".", "*", "+", "-", "/", "%", "=", "<", ">", ":", "$",
];

#[derive(Clone, PartialEq, Debug)]
pub(super) enum TokenKind<'a> {
    /// A keyword or a name without quotes.
    Word(&'a str),
    /// A name in backticks or double quotes.
    QuotedName(String),
    Text(String),
    Number(&'a str),
    Symbol(&'static str),
    End,
}

#[derive(Clone, Debug)]
pub(super) struct SqlToken<'a> {
    pub(super) kind: TokenKind<'a>,
    pub(super) span: Span,
}

/// The tokens of a script. After the last one, it returns `End`.
pub(super) struct Tokenizer<'a> {
    script: &'a str,
    at: usize,
}

impl<'a> Tokenizer<'a> {
    pub(super) fn new(script: &'a str) -> Tokenizer<'a> {
        Tokenizer { script, at: 0 }
    }

    pub(super) fn next_token(&mut self) -> Checked<SqlToken<'a>> {
        self.skip_spaces()?;
        let start = self.at;
        let rest = &self.script[start..];
        let (kind, length) = match rest.chars().next() {
            None => (TokenKind::End, 0),
            Some(quote @ ('\'' | '"' | '`')) => {
                let open = || self.next_character().error(format!("this {quote} is never closed"));
                let (text, length) = unquoted(rest, quote).ok_or_else(open)?;
                (if quote == '\'' { TokenKind::Text(text) } else { TokenKind::QuotedName(text) }, length)
            }
            Some(first) => word_or_symbol(rest).ok_or_else(|| {
                let hint = if "‘’“”".contains(first) { "; use straight quotes" } else { "" };
                self.next_character().error(format!("the character {first:?} has no meaning here{hint}"))
            })?,
        };
        self.at += length;
        Ok(SqlToken { kind, span: Span { start, end: self.at } })
    }

    fn next_character(&self) -> Span {
        Span { start: self.at, end: self.at + 1 }
    }

    fn skip_spaces(&mut self) -> Checked<()> {
        loop {
            let rest = self.script[self.at..].trim_start_matches(|it: char| it.is_whitespace() || it == '\u{feff}');
            self.at = self.script.len() - rest.len();
            if rest.starts_with("--") {
                self.at += rest.find(['\n', '\r']).unwrap_or(rest.len());
            } else if let Some(comment) = rest.strip_prefix("/*") {
                let open = || self.next_character().error("this comment is never closed");
                self.at += comment.find("*/").ok_or_else(open)? + "/**/".len();
            } else {
                return Ok(());
            }
        }
    }
}

/// Returns whether a text has no open quote or comment and ends with a semicolon, or has no token at all.
pub fn is_complete(text: &str) -> bool {
    let mut tokens = Tokenizer::new(text);
    let mut is_ended = true;
    loop {
        match tokens.next_token() {
            Ok(SqlToken { kind: TokenKind::End, .. }) => return is_ended,
            Ok(token) => is_ended = token.kind == TokenKind::Symbol(";"),
            Err(_) => return !text[tokens.at..].starts_with(['\'', '"', '`', '/']) && text.trim_end().ends_with(';'),
        }
    }
}

/// Returns a name as a statement writes it, whatever its characters are.
pub(crate) fn quoted_name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Returns the literal for a text.
pub(crate) fn quoted_text(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Returns the content of quotes, in which a doubled quote stands for one, and the bytes up to the closing quote.
fn unquoted(text: &str, quote: char) -> Option<(String, usize)> {
    let mut content = String::new();
    let mut letters = text.char_indices().skip(1).peekable();
    while let Some((at, letter)) = letters.next() {
        if letter == quote && letters.next_if(|(_, next)| *next == quote).is_none() {
            return Some((content, at + 1));
        }
        content.push(letter);
    }
    None
}

/// A name may begin with digits, so the longer reading wins.
fn word_or_symbol(rest: &str) -> Option<(TokenKind<'_>, usize)> {
    let word = rest.find(|letter: char| !letter.is_alphanumeric() && !"_@".contains(letter)).unwrap_or(rest.len());
    match number_length(rest.as_bytes()) {
        number if word > number => Some((TokenKind::Word(&rest[..word]), word)),
        0 => SYMBOLS.iter().find(|symbol| rest.starts_with(**symbol)).map(|it| (TokenKind::Symbol(it), it.len())),
        number => Some((TokenKind::Number(&rest[..number]), number)),
    }
}

fn number_length(bytes: &[u8]) -> usize {
    let behind_digits = |from: usize| from + bytes.iter().skip(from).take_while(|byte| byte.is_ascii_digit()).count();
    let whole = behind_digits(0);
    let end = if bytes.get(whole) == Some(&b'.') { behind_digits(whole + 1) } else { whole };
    if whole == 0 && end <= 1 {
        return 0;
    }
    let exponent = end + 1 + usize::from(matches!(bytes.get(end + 1), Some(b'+' | b'-')));
    let has_exponent = matches!(bytes.get(end), Some(b'e' | b'E')) && behind_digits(exponent) > exponent;
    if has_exponent { behind_digits(exponent) } else { end }
}
