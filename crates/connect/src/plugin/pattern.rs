//! Regular expressions for topic names, with Java's rules for matches and replacements.

use super::class::Invalid;
use fancy_regex::Regex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most topics whose result is remembered.
const TOPICS_MAX: usize = 4096;

fn compile(setting: &str, pattern: &str) -> Result<Regex, Invalid> {
    Regex::new(pattern).map_err(|error| Invalid::value(setting, pattern, format!("Invalid regex: {error}")))
}

/// An expression that matches only whole names.
pub(crate) struct Pattern(Regex);

impl Pattern {
    pub(crate) fn new(setting: &str, pattern: &str) -> Result<Pattern, Invalid> {
        compile(setting, pattern)?;
        compile(setting, &format!("^(?:{pattern})$")).map(Pattern)
    }

    /// A search that exceeds the limit for backtracking counts as no match.
    pub(crate) fn is_match(&self, name: &str) -> bool {
        self.0.is_match(name).unwrap_or(false)
    }
}

/// Returns `compute` with a memory, so that an expression runs once for each topic and not for each record.
pub(crate) fn by_topic<T: Clone>(compute: impl Fn(&str) -> T) -> impl FnMut(&str) -> T {
    let mut known = BTreeMap::<String, T>::new();
    move |topic| {
        if let Some(result) = known.get(topic) {
            return result.clone();
        }
        if known.len() == TOPICS_MAX {
            known.clear();
        }
        known.entry(topic.to_owned()).or_insert(compute(topic)).clone()
    }
}

/// Renames topics.
pub(crate) type Router = Box<dyn FnMut(&str) -> Arc<str> + Send>;

/// Returns a router for the topics that match as a whole. Each parameter is the name and the value of a setting.
pub(crate) fn router(pattern: (&str, &str), replacement: (&str, &str)) -> Result<Router, Invalid> {
    let (first, whole) = (compile(pattern.0, pattern.1)?, Pattern::new(pattern.0, pattern.1)?);
    let illegal =
        || Invalid::value(replacement.0, replacement.1, "Illegal group reference: the regex has no such group");
    let template = template(&first, replacement.1).ok_or_else(illegal)?;
    Ok(Box::new(by_topic(move |topic| {
        let renamed = first.try_replacen(topic, 1, template.as_str()).ok().filter(|_| whole.is_match(topic));
        renamed.as_deref().unwrap_or(topic).into()
    })))
}

/// Translates Java's replacement, in which `$1_a` is group 1 before `_a` and a backslash quotes.
fn template(regex: &Regex, replacement: &str) -> Option<String> {
    let mut template = String::new();
    let mut letters = replacement.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => template += &letters.next()?.to_string().replace('$', "$$"),
            '$' if letters.next_if_eq(&'{').is_some() => {
                let name: String = letters.by_ref().take_while(|letter| *letter != '}').collect();
                template += &format!("${{{}}}", regex.capture_names().position(|known| known == Some(&name))?);
            }
            '$' => {
                let extend = |group: usize, digit: char| {
                    Some(group * 10 + digit.to_digit(10)? as usize).filter(|group| *group < regex.captures_len())
                };
                let mut group = extend(0, letters.next()?)?;
                while let Some(longer) = letters.peek().and_then(|digit| extend(group, *digit)) {
                    group = longer;
                    letters.next();
                }
                template += &format!("${{{group}}}");
            }
            _ => template.push(letter),
        }
    }
    Some(template)
}
