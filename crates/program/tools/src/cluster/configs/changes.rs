//! Which settings an alteration adds and removes: the syntax of `--add-config` and its file.

use super::Arguments;
use crate::failure::Failure;
use crate::{output, properties};
use std::collections::BTreeMap;
use std::path::Path;

/// Settings to add and to remove.
#[derive(Debug, Default)]
pub(super) struct Changes {
    pub(super) added: BTreeMap<String, String>,
    pub(super) removed: Vec<String>,
}

impl Changes {
    /// Reads the options and the file that they name.
    pub(super) fn read(arguments: &Arguments) -> Result<Changes, Failure> {
        let mut added = match &arguments.add_config_file {
            Some(file) => properties::read(Path::new(file))?,
            None => BTreeMap::new(),
        };
        if let Some(text) = &arguments.add_config {
            added.extend(pairs(text)?);
            note_lost_class(text);
        }
        let valid = |letter: char| letter.is_ascii_alphanumeric() || "$._-".contains(letter);
        if let Some(name) = added.keys().find(|name| !name.chars().all(valid)) {
            return Err(Failure::new(format!("Invalid character found for config key: {name}")));
        }
        let removed = arguments.delete_config.iter().map(|name| name.trim().to_owned()).collect();
        Ok(Changes { added, removed })
    }

    /// The names of all settings that change.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.added.keys().chain(&self.removed).map(String::as_str)
    }
}

/// Reads `k1=v1,k2=[v1,v2]`.
fn pairs(text: &str) -> Result<Vec<(String, String)>, Failure> {
    let mut parts = split(text, ',');
    while parts.last().is_some_and(|part| part.is_empty()) {
        parts.pop();
    }
    let pair = |part: &&str| match split(part, '=')[..] {
        [name, value] => Some((name.trim().to_owned(), ungrouped(value.trim()).to_owned())),
        _ => None,
    };
    parts.iter().map(pair).collect::<Option<Vec<_>>>().ok_or_else(|| {
        Failure::new(
            "Invalid entity config: all configs to be added must be in the format \"key=val\" or  \
             \"key=[val1,val2]\" to group values which contain commas.",
        )
    })
}

/// Removes the brackets that enclose a whole value. All others belong to it, as in the pattern `[a-z-]+`.
fn ungrouped(value: &str) -> &str {
    let Some(inner) = value.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) else { return value };
    let mut depth = 0;
    let is_one_group = inner.chars().all(|letter| {
        depth += i32::from(letter == '[') - i32::from(letter == ']');
        depth >= 0
    });
    if is_one_group { inner.trim() } else { value }
}

/// A pattern that is one class of letters looks like a group.
fn note_lost_class(text: &str) {
    for part in split(text, ',') {
        if let Some((name, value)) = part.split_once('=').map(|(name, value)| (name.trim(), value.trim()))
            && name.ends_with(".pattern")
            && ungrouped(value) != value
            && !ungrouped(value).contains([',', '=', '['])
        {
            let kept = ungrouped(value);
            output::note(format_args!(
                "{name} becomes {kept}, because brackets group a value. To keep them, write [{value}]."
            ));
        }
    }
}

/// Splits at each separator that stands outside of brackets.
fn split(text: &str, separator: char) -> Vec<&str> {
    let mut depth = 0_usize;
    text.split(|letter: char| {
        match letter {
            '[' => depth += 1,
            ']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        letter == separator && depth == 0
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use super::pairs;

    fn read(text: &str) -> Option<Vec<(String, String)>> {
        pairs(text).ok()
    }

    fn expected<const N: usize>(pairs: [(&str, &str); N]) -> Option<Vec<(String, String)>> {
        Some(pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect())
    }

    #[test]
    fn brackets_hold_commas_and_equals_signs() {
        assert_eq!(read("a=1,b=[x,y]"), expected([("a", "1"), ("b", "x,y")]));
        assert_eq!(
            read("SCRAM-SHA-256=[iterations=8192,password=secret]"),
            expected([("SCRAM-SHA-256", "iterations=8192,password=secret")])
        );
    }

    #[test]
    fn brackets_within_a_value_stay() {
        assert_eq!(read("a=[a-z-]+,b=[a-z][0-9]"), expected([("a", "[a-z-]+"), ("b", "[a-z][0-9]")]));
        assert_eq!(read("a=[[a-z]{2,9}],b=1"), expected([("a", "[a-z]{2,9}"), ("b", "1")]));
    }

    #[test]
    fn a_value_may_be_empty_and_a_last_comma_is_ignored() {
        assert_eq!(read("a=,b = 2 ,"), expected([("a", ""), ("b", "2")]));
    }

    #[test]
    fn a_setting_without_exactly_one_equals_sign_is_refused() {
        for wrong in ["a", "a=b=c", "a=1,,b=2"] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }
}
