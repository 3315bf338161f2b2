//! Java properties as files and as arguments.

use crate::failure::{Failure, While};
use crate::text;
use std::collections::BTreeMap;
use std::path::Path;

/// An argument that is not `key=value`.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not of the form key=value")]
pub struct NoPair {
    /// The argument.
    text: String,
}

/// Reads a properties file.
pub fn read(file: &Path) -> Result<BTreeMap<String, String>, Failure> {
    ottla_host::properties::parse(&text::read_properties(file)?).during(|| format!("read {}", file.display()))
}

/// Parses a `key=value` argument, as `--override` and `--property` take it.
pub fn pair(text: &str) -> Result<(String, String), NoPair> {
    match text.split_once('=') {
        Some((key, value)) if !key.trim().is_empty() => Ok((key.trim().to_owned(), value.to_owned())),
        Some(_) | None => Err(NoPair { text: text.to_owned() }),
    }
}

/// Parses the values of an option that is repeated for each `key=value`.
pub(crate) fn pairs(texts: &[String]) -> Result<BTreeMap<String, String>, Failure> {
    texts.iter().map(|text| pair(text).map_err(Failure::of)).collect()
}

/// Returns the text of a properties file.
pub(crate) fn to_text(properties: &BTreeMap<String, String>) -> String {
    let escaped = |text: &str, signs: &str| -> String {
        let is_plain =
            |at: usize, letter: char| !(letter.is_control() || signs.contains(letter) || at == 0 && letter == ' ');
        let spelled = |(at, letter)| {
            if is_plain(at, letter) { String::from(letter) } else { format!("\\u{:04x}", u32::from(letter)) }
        };
        text.char_indices().map(spelled).collect()
    };
    properties.iter().map(|(name, value)| escaped(name, "\\ =:#!") + "=" + &escaped(value, "\\") + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::pair;

    #[test]
    fn written_properties_are_read_back() {
        let properties = [("#a b=".to_owned(), " p\\ä\"ss\n=word\\".to_owned())].into();
        assert_eq!(ottla_host::properties::parse(&super::to_text(&properties)).unwrap(), properties);
    }

    #[test]
    fn an_override_needs_an_equals_sign() {
        assert_eq!(pair("a=b=c"), Ok(("a".into(), "b=c".into())));
        assert!(pair("a").is_err());
        assert!(pair("=a").is_err());
    }
}
