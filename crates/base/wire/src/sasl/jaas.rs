//! JAAS strings as `sasl.jaas.config` has them: `MODULE required name="value" …;`

use super::Secret;
use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

/// Flags that may follow the class; with one module they all mean the same.
const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];

/// The login module of a JAAS string.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoginModule {
    /// Java class that Kafka would load.
    pub class: String,
    /// Its options.
    pub options: BTreeMap<String, Secret>,
}

/// Why a JAAS string is not accepted, in Kafka's words where it has some. Values are not part of it.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum JaasError {
    /// Nothing but space and comments.
    #[error("Login module not specified in JAAS config")]
    Empty,
    /// The string ends behind the class.
    #[error("Login module control flag not specified in JAAS config")]
    NoFlag,
    /// The word behind the class is none of the flags.
    #[error("Invalid login module control flag '{0}' in JAAS config")]
    Flag(String),
    /// An option without `=value`. Java reads a bare number as no text: it has to be quoted.
    #[error("Value not specified for key '{0}' in JAAS config")]
    NoValue(String),
    /// The `;` is missing.
    #[error("JAAS config entry not terminated by semi-colon")]
    Unterminated,
    /// More modules than one.
    #[error("JAAS config property contains {0} login modules, should be 1 module")]
    Several(usize),
}

impl LoginModule {
    /// Reads a JAAS string that names one module.
    ///
    /// # Errors
    /// What Kafka would say of it.
    pub fn parse(text: &str) -> Result<LoginModule, JaasError> {
        let mut tokens = Tokens { chars: text.chars().peekable() };
        let mut first = None;
        let mut count = 0;
        while let Some(token) = tokens.next() {
            let module = module(token, &mut tokens)?;
            first.get_or_insert(module);
            count += 1;
        }
        match (first, count) {
            (Some(module), 1) => Ok(module),
            (None, _) => Err(JaasError::Empty),
            (Some(_), count) => Err(JaasError::Several(count)),
        }
    }

    /// The value of an option.
    #[must_use]
    pub fn option(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(Secret::reveal)
    }
}

fn module(class: Token, tokens: &mut Tokens<'_>) -> Result<LoginModule, JaasError> {
    let class = class.text().unwrap_or_default();
    let flag = tokens.next().ok_or(JaasError::NoFlag)?.text().unwrap_or_default();
    if !FLAGS.iter().any(|known| known.eq_ignore_ascii_case(&flag)) {
        return Err(JaasError::Flag(flag));
    }
    let mut options = BTreeMap::new();
    loop {
        let key = match tokens.next() {
            None => return Err(JaasError::Unterminated),
            Some(Token::Sign(';')) => return Ok(LoginModule { class, options }),
            Some(token) => token.text().unwrap_or_default(),
        };
        let value = match (tokens.next(), tokens.next()) {
            (Some(Token::Sign('=')), Some(Token::Text(value))) => value,
            _ => return Err(JaasError::NoValue(key)),
        };
        options.insert(key, Secret::new(value));
    }
}

#[derive(Debug)]
enum Token {
    /// A word or a quoted text.
    Text(String),
    /// A number, which has no text in Java's tokenizer.
    Number,
    /// Any other character.
    Sign(char),
}

impl Token {
    fn text(self) -> Option<String> {
        match self {
            Token::Text(text) => Some(text),
            Token::Number | Token::Sign(_) => None,
        }
    }
}

/// Cuts a text as Java's `StreamTokenizer` does with Kafka's settings for it.
struct Tokens<'a> {
    chars: Peekable<Chars<'a>>,
}

fn begins_word(char: char) -> bool {
    char.is_ascii_alphabetic() || matches!(char, '_' | '$') || char >= '\u{a0}'
}

fn continues_word(char: char) -> bool {
    begins_word(char) || continues_number(char)
}

fn continues_number(char: char) -> bool {
    char.is_ascii_digit() || matches!(char, '.' | '-')
}

impl Iterator for Tokens<'_> {
    type Item = Token;

    fn next(&mut self) -> Option<Token> {
        loop {
            let char = self.chars.next()?;
            return Some(match char {
                '\0'..=' ' => continue,
                '/' => {
                    self.skip_comment();
                    continue;
                }
                '"' | '\'' => Token::Text(self.quoted(char)),
                _ if begins_word(char) => Token::Text(self.word(char)),
                _ if continues_number(char) => {
                    while self.chars.next_if(|next| continues_number(*next)).is_some() {}
                    Token::Number
                }
                _ => Token::Sign(char),
            });
        }
    }
}

impl Tokens<'_> {
    fn word(&mut self, first: char) -> String {
        let mut word = String::from(first);
        while let Some(next) = self.chars.next_if(|next| continues_word(*next)) {
            word.push(next);
        }
        word
    }

    /// Behind a slash: `/* … */`, or anything else up to the end of the line.
    fn skip_comment(&mut self) {
        if self.chars.next_if_eq(&'*').is_none() {
            while self.chars.next_if(|next| !matches!(next, '\n' | '\r')).is_some() {}
            return;
        }
        let mut before = ' ';
        for char in self.chars.by_ref() {
            if (before, char) == ('*', '/') {
                return;
            }
            before = char;
        }
    }

    /// Behind a quotation mark: up to the next one or the end of the line.
    fn quoted(&mut self, mark: char) -> String {
        let mut text = String::new();
        while let Some(char) = self.chars.next_if(|next| !matches!(next, '\n' | '\r')) {
            match char {
                _ if char == mark => break,
                '\\' => text.extend(self.escaped()),
                _ => text.push(char),
            }
        }
        text
    }

    fn escaped(&mut self) -> Option<char> {
        Some(match self.chars.next()? {
            'a' => '\u{7}',
            'b' => '\u{8}',
            'f' => '\u{c}',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\u{b}',
            first @ '0'..='7' => {
                // Three octal digits stand for at most 255.
                let more = if first <= '3' { 2 } else { 1 };
                let mut code = first.to_digit(8)?;
                for _ in 0..more {
                    let Some(digit) = self.chars.next_if(|next| next.is_digit(8)) else { break };
                    code = code * 8 + digit.to_digit(8)?;
                }
                char::from_u32(code)?
            }
            other => other,
        })
    }
}
