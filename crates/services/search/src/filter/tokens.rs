//! Splits an expression into words, literals and signs.

use crate::value::{Tree, json};

/// The longer of two signs with the same start comes first.
const SIGNS: [&str; 15] = ["==", "!=", "<=", ">=", "&&", "||", "<", ">", "!", "(", ")", "[", "]", ",", "."];

/// A token with its text as it was typed.
#[derive(Debug)]
pub(super) struct Token<'t> {
    pub(super) text: &'t str,
    /// The value, if it is a literal.
    pub(super) literal: Option<Tree>,
}

/// Returns the tokens.
pub(super) fn split(typed: &str) -> Result<Vec<Token<'_>>, String> {
    let (mut tokens, mut rest): (Vec<Token<'_>>, _) = (Vec::new(), typed.trim_start());
    while let Some(first) = rest.chars().next() {
        // Protobuf without a schema has numbers as names: `value.1.2`.
        let is_name = tokens.last().is_some_and(|last| last.text == ".");
        let (length, literal) = match first {
            '\'' | '"' => string(rest, first).map(|(length, text)| (length, Some(text.into())))?,
            '0'..='9' | '-' if !is_name => number(rest).map(|(length, number)| (length, Some(number)))?,
            _ if is_in_word(first) => {
                let length = rest.find(|letter| !is_in_word(letter)).unwrap_or(rest.len());
                (length, json::read(&rest[..length]).ok().filter(|_| !is_name))
            }
            _ => match SIGNS.iter().find(|sign| rest.starts_with(**sign)) {
                Some(sign) => (sign.len(), None),
                None if first == '=' => return Err("write == to compare".to_owned()),
                None => return Err(format!("the sign {first} means nothing here")),
            },
        };
        tokens.push(Token { text: &rest[..length], literal });
        rest = rest[length..].trim_start();
    }
    Ok(tokens)
}

/// Returns true if the letter can be part of a name.
pub(super) fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

fn number(rest: &str) -> Result<(usize, Tree), String> {
    let length = rest.find(|letter| !is_in_word(letter) && !".+-".contains(letter)).unwrap_or(rest.len());
    let word = &rest[..length];
    json::read(word).map(|number| (length, number)).map_err(|_| format!("{word} is not a number"))
}

/// A backslash before any other letter stays, so that regular expressions can be typed as they are.
fn string(rest: &str, quote: char) -> Result<(usize, String), String> {
    let (mut text, mut letters) = (String::new(), rest.char_indices().skip(1));
    while let Some((at, letter)) = letters.next() {
        match letter {
            _ if letter == quote => return Ok((at + 1, text)),
            '\\' => match letters.next() {
                Some((_, 'n')) => text.push('\n'),
                Some((_, 'r')) => text.push('\r'),
                Some((_, 't')) => text.push('\t'),
                Some((_, escaped @ ('\\' | '\'' | '"'))) => text.push(escaped),
                Some((_, other)) => text.extend(['\\', other]),
                None => break,
            },
            _ => text.push(letter),
        }
    }
    Err(format!("the closing {quote} is missing"))
}
