//! The regular expressions of `java.util.regex`, with a limit on the steps of each match.
//!
//! Known differences: `(?i)` also covers letters outside of ASCII, and only `\n` ends a line. A look-behind needs a fixed
//! length. The flags `U` and `d`, `\p{In…}` and `\p{java…}` are refused.

mod finder;
mod program;
mod replacement;
#[cfg(test)]
mod tests;
mod translate;

pub use finder::{Finder, OutOfSteps};
pub use replacement::Replacement;
pub use translate::quote;

use fancy_regex::{Captures, Regex, RegexBuilder};
use std::sync::Arc;
use translate::translate;

/// The most steps back in one match. Only look-arounds, back references and atomic groups take any.
const STEPS_MAX: usize = 1_000_000;

/// Why a text is no pattern or no replacement.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0}")]
pub struct SyntaxError(String);

/// A match was given up, so it is not known whether the text matches.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the regular expression {pattern} needs more than {STEPS_MAX} steps; remove its nested repetitions")]
pub struct TooManySteps {
    pattern: Arc<str>,
}

/// A pattern for whole texts, as in `Matcher.matches`.
#[derive(Clone, Debug)]
pub struct Pattern(Compiled);

/// A pattern for parts of a text, as in `Matcher.find`.
#[derive(Clone, Debug)]
pub struct Search(Compiled);

#[derive(Clone, Debug)]
struct Compiled {
    java: Arc<str>,
    regex: Arc<Regex>,
}

/// Compiles a pattern and matches one whole text, as the static `Pattern.matches` does.
///
/// # Errors
/// The pattern is invalid, or the match needs too many steps.
pub fn matches(java: &str, text: &str) -> Result<bool, Box<dyn std::error::Error>> {
    Ok(Pattern::new(java)?.matches(text)?)
}

impl SyntaxError {
    fn of(error: fancy_regex::Error) -> SyntaxError {
        match error {
            // The position is left out, because it lies in the translation.
            fancy_regex::Error::ParseError(_, reason) => SyntaxError(reason.to_string()),
            error => SyntaxError(error.to_string()),
        }
    }
}

impl Compiled {
    fn new(java: &str, translated: &str) -> Result<Compiled, SyntaxError> {
        let regex = RegexBuilder::new(translated).backtrack_limit(STEPS_MAX).build().map_err(SyntaxError::of)?;
        Ok(Compiled { java: java.into(), regex: regex.into() })
    }

    fn given_up(&self) -> TooManySteps {
        TooManySteps { pattern: self.java.clone() }
    }
}

impl Pattern {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// The pattern is invalid or not supported.
    pub fn new(java: &str) -> Result<Pattern, SyntaxError> {
        Compiled::new(java, &format!(r"\A(?:{})\z", translate(java)?)).map(Pattern)
    }

    /// Compiles a pattern in which `[[:digit:]]` and the like are named classes, as Rust programs write them. Java reads
    /// them as a colon and some letters.
    ///
    /// # Errors
    /// The pattern is invalid or not supported.
    pub fn with_named_classes(pattern: &str) -> Result<Pattern, SyntaxError> {
        Pattern::new(&translate::named_classes_for_java(pattern))
    }

    /// Compiles a pattern with the flag `CASE_INSENSITIVE`.
    ///
    /// # Errors
    /// The pattern is invalid or not supported.
    pub fn ignoring_case(java: &str) -> Result<Pattern, SyntaxError> {
        Compiled::new(java, &format!(r"\A(?i:{})\z", translate(java)?)).map(Pattern)
    }

    /// Returns whether the pattern matches the whole text.
    ///
    /// # Errors
    /// The match needs too many steps.
    pub fn matches(&self, text: &str) -> Result<bool, TooManySteps> {
        self.0.regex.is_match(text).map_err(|_| self.0.given_up())
    }
}

impl Search {
    /// Compiles a pattern.
    ///
    /// # Errors
    /// The pattern is invalid or not supported.
    pub fn new(java: &str) -> Result<Search, SyntaxError> {
        Compiled::new(java, &translate(java)?).map(Search)
    }

    /// Replaces the first match.
    ///
    /// # Errors
    /// The search needs too many steps.
    pub fn replace_first(&self, text: &str, replacement: &Replacement) -> Result<String, TooManySteps> {
        replace(text, self.find_all(text).take(1), replacement)
    }

    /// Replaces every match.
    ///
    /// # Errors
    /// A search needs too many steps.
    pub fn replace_all(&self, text: &str, replacement: &Replacement) -> Result<String, TooManySteps> {
        replace(text, self.find_all(text), replacement)
    }

    /// Returns one group of each match. Group 0 is the whole match, and a group without a part in a match is None.
    pub fn groups<'a>(
        &self,
        text: &'a str,
        group: usize,
    ) -> impl Iterator<Item = Result<Option<&'a str>, TooManySteps>> {
        self.find_all(text).map(move |groups| Ok(groups?.get(group).map(|found| found.as_str())))
    }

    /// Returns the texts before, between and behind the matches, also the empty ones.
    ///
    /// # Errors
    /// A search needs too many steps.
    pub fn split<'a>(&self, text: &'a str) -> Result<Vec<&'a str>, TooManySteps> {
        self.0.regex.split(text).collect::<Result<_, _>>().map_err(|_| self.0.given_up())
    }

    /// Unlike the library, Java also finds an empty match directly after another match.
    fn find_all<'a>(&self, text: &'a str) -> impl Iterator<Item = Result<Captures<'a, str>, TooManySteps>> {
        let mut next = Some(0);
        std::iter::from_fn(move || {
            let Ok(groups) = self.0.regex.captures_from_pos(text, next.take()?) else {
                return Some(Err(self.0.given_up()));
            };
            let found = groups.as_ref()?.get(0)?;
            next = if found.range().is_empty() {
                text[found.end()..].chars().next().map(|letter| found.end() + letter.len_utf8())
            } else {
                Some(found.end())
            };
            groups.map(Ok)
        })
    }
}

fn replace<'a>(
    text: &'a str,
    matches: impl Iterator<Item = Result<Captures<'a, str>, TooManySteps>>,
    replacement: &Replacement,
) -> Result<String, TooManySteps> {
    let mut out = String::new();
    let mut copied = 0;
    for groups in matches {
        let groups = groups?;
        let found = groups.get(0).expect("group 0 is the match");
        out.push_str(text.get(copied..found.start()).unwrap_or_default());
        replacement.expand(&groups, &mut out);
        copied = found.end();
    }
    Ok(out + &text[copied..])
}
