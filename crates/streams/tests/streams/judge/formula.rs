//! Functions as text: `$k-$v:upper` is the key, a dash, and the value in upper case.

use crate::judge::cell::{Cell, Shown};
use crate::judge::text::unquoted;

/// A function of a key, a value, the other side of a join and an aggregate.
#[derive(Clone, Debug)]
pub(crate) struct Formula(String);

/// What the variables of a formula stand for.
#[derive(Clone, Copy, Default)]
pub(crate) struct Variables<'a> {
    pub(crate) key: Option<&'a dyn Shown>,
    pub(crate) value: Option<&'a dyn Shown>,
    pub(crate) other: Option<&'a dyn Shown>,
    pub(crate) aggregate: Option<&'a dyn Shown>,
}

impl Variables<'_> {
    fn named(&self, letter: char) -> Option<Option<String>> {
        let found = match letter {
            'k' => self.key,
            'v' => self.value,
            'o' => self.other,
            'a' => self.aggregate,
            _ => return None,
        };
        Some(found.and_then(Shown::shown))
    }
}

impl Formula {
    pub(crate) fn new(token: &str) -> Formula {
        Formula(unquoted(token).to_owned())
    }

    /// Returns the result. A null among other text reads `null`, a variable alone hands its null on, and a result that holds
    /// `NULL` is null.
    pub(crate) fn of(&self, variables: Variables<'_>) -> Cell {
        let mut result = String::new();
        let mut rest = self.0.as_str();
        while let Some((before, after)) = rest.split_once('$') {
            result.push_str(before);
            let Some(text) = after.chars().next().and_then(|letter| variables.named(letter)) else {
                result.push('$');
                rest = after;
                continue;
            };
            let (text, after) = changed(text, &after[1..]);
            let is_alone = before.is_empty() && after.is_empty() && rest.len() == self.0.len();
            if text.is_none() && is_alone {
                return Cell::Null;
            }
            result.push_str(text.as_deref().unwrap_or("null"));
            rest = after;
        }
        result.push_str(rest);
        if result.contains("NULL") { Cell::Null } else { Cell::Text(result) }
    }

    pub(crate) fn of_record(&self, key: &dyn Shown, value: &dyn Shown) -> Cell {
        self.of(Variables { key: Some(key), value: Some(value), ..Variables::default() })
    }
}

/// Applies `:upper`, `:first` or `:rest`, and returns what follows it.
fn changed(text: Option<String>, after: &str) -> (Option<String>, &str) {
    let letters = |text: String, first: bool| {
        let end = text.chars().next().map(char::len_utf8)?;
        Some(if first { text[..end].to_owned() } else { text[end..].to_owned() })
    };
    if let Some(after) = after.strip_prefix(":upper") {
        (text.map(|text| text.to_uppercase()), after)
    } else if let Some(after) = after.strip_prefix(":first") {
        (text.and_then(|text| letters(text, true)), after)
    } else if let Some(after) = after.strip_prefix(":rest") {
        (text.and_then(|text| letters(text, false)), after)
    } else {
        (text, after)
    }
}

/// `LEFT = RIGHT`, or `!=`, `~` (holds), `!~`, `<`; null is the text `null`.
#[derive(Clone, Debug)]
pub(crate) struct Condition {
    left: Formula,
    relation: String,
    right: Formula,
}

impl Condition {
    pub(crate) fn new(words: &[String]) -> Condition {
        Condition { left: Formula::new(&words[0]), relation: words[1].clone(), right: Formula::new(&words[2]) }
    }

    pub(crate) fn holds(&self, key: &dyn Shown, value: &dyn Shown) -> bool {
        let text = |formula: &Formula| formula.of_record(key, value).shown().unwrap_or_else(|| "null".to_owned());
        let (left, right) = (text(&self.left), text(&self.right));
        match self.relation.as_str() {
            "=" => left == right,
            "!=" => left != right,
            "~" => left.contains(&right),
            "!~" => !left.contains(&right),
            "<" => left < right,
            other => panic!("no relation {other}"),
        }
    }
}
