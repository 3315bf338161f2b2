//! Patterns for any text, where topic names have only ASCII.

use super::reason;
use regex::{Regex, RegexBuilder};

/// A pattern that is matched in linear time. As in RE2, `\d`, `\s`, `\w` and `\b` know only ASCII.
#[derive(Clone, Debug)]
pub struct TextPattern(Regex);

impl TextPattern {
    /// Compiles a pattern that may match any part of a text. The time of a match grows with `bytes_max`.
    ///
    /// # Errors
    /// The pattern is invalid, or takes more than `bytes_max` when it is compiled.
    pub fn anywhere(pattern: &str, bytes_max: usize) -> Result<TextPattern, String> {
        let built = RegexBuilder::new(&with_ascii_classes(pattern)).size_limit(bytes_max).build();
        built.map(TextPattern).map_err(|error| reason(&error))
    }

    /// Compiles a pattern that matches whole texts.
    ///
    /// # Errors
    /// The pattern is invalid or too large.
    pub fn whole(pattern: &str) -> Result<TextPattern, String> {
        // The wrapping group would make an invalid pattern such as `a)(b` valid.
        TextPattern::anywhere(pattern, super::COMPILED_BYTES_MAX)?;
        TextPattern::anywhere(&format!(r"\A(?:{pattern})\z"), super::COMPILED_BYTES_MAX)
    }

    /// Returns whether the pattern matches.
    #[must_use]
    pub fn is_match(&self, text: &str) -> bool {
        self.0.is_match(text)
    }
}

fn with_ascii_classes(pattern: &str) -> String {
    let mut plain = String::new();
    let mut signs = pattern.chars().peekable();
    while let Some(sign) = signs.next() {
        match signs.next_if(|_| sign == '\\') {
            None => plain.push(sign),
            Some('d') => plain.push_str("[0-9]"),
            Some('D') => plain.push_str("[^0-9]"),
            Some('s') => plain.push_str("[[:space:]]"),
            Some('S') => plain.push_str("[^[:space:]]"),
            Some('w') => plain.push_str("[[:word:]]"),
            Some('W') => plain.push_str("[^[:word:]]"),
            Some(edge @ ('b' | 'B')) if signs.peek() != Some(&'{') => plain.push_str(&format!(r"(?-u:\{edge})")),
            Some(other) => plain.extend([sign, other]),
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::TextPattern;

    #[test]
    fn classes_know_ascii_and_all_else_knows_characters() {
        let matches = |pattern, text| TextPattern::whole(pattern).unwrap().is_match(text);
        assert!(matches(r"[\w-]{3,200}\s\d\b.\W", "a-b 7äö"));
        assert!(matches(r"\\d[ä]", r"\dä"));
        assert!(!matches(r"\w", "ä"));
        assert!(!matches("a|b", "ab"));
        assert!(TextPattern::whole("a)(b").is_err());
    }
}
