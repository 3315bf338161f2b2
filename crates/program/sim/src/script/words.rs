//! The words of one command.

use std::str::FromStr;

/// A command of the form `verb plain … key=value …`. A value that is missing or cannot be read fails the test.
pub struct Words<'a> {
    /// The first word.
    pub verb: &'a str,
    rest: Vec<&'a str>,
}

impl<'a> Words<'a> {
    /// Splits a line at its spaces.
    #[must_use]
    pub fn parse(line: &'a str) -> Words<'a> {
        let mut words = line.split_whitespace();
        Words { verb: words.next().unwrap_or_default(), rest: words.collect() }
    }

    /// Returns the word without `=` at this position, or an empty text.
    #[must_use]
    pub fn plain(&self, index: usize) -> &'a str {
        self.rest.iter().filter(|word| !word.contains('=')).nth(index).copied().unwrap_or_default()
    }

    /// Returns the keys with their values.
    pub fn pairs(&self) -> impl Iterator<Item = (&'a str, &'a str)> {
        self.rest.iter().filter_map(|word| word.split_once('='))
    }

    /// Returns whether the command has this key or plain word.
    #[must_use]
    pub fn has(&self, key: &str) -> bool {
        self.text(key).is_some()
    }

    /// Returns the last value of a key. That of a plain word is empty.
    #[must_use]
    pub fn text(&self, key: &str) -> Option<&'a str> {
        let mut pairs = self.rest.iter().map(|word| word.split_once('=').unwrap_or((word, "")));
        pairs.rfind(|(name, _)| *name == key).map(|(_, value)| value)
    }

    /// Parses the value of a key.
    #[must_use]
    pub fn number<T: FromStr>(&self, key: &str) -> Option<T> {
        self.text(key).map(|text| text.parse().unwrap_or_else(|_| panic!("{key}={text} in {}", self.verb)))
    }

    /// Parses the value of a key that the command must have.
    #[must_use]
    pub fn need<T: FromStr>(&self, key: &str) -> T {
        self.number(key).unwrap_or_else(|| panic!("{} needs {key}", self.verb))
    }

    /// Returns the items of `key=a,b,c`; none if the key is absent.
    pub fn list(&self, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        self.text(key).unwrap_or_default().split(',').filter(|item| !item.is_empty())
    }
}
