//! Java's regular expressions as the settings of plugins have them.

use crate::class::Invalid;
use crate::data::BadRecord;
use ottla_java::pattern::{Pattern, Replacement, Search, SyntaxError, TooManySteps};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The most topics whose result is remembered.
pub const TOPICS_MAX: usize = 4096;

/// The name and the value of a setting.
#[derive(Clone, Copy)]
pub struct Given<'a> {
    pub setting: &'a str,
    pub text: &'a str,
}

/// Rewrites the names that a pattern matches as a whole.
pub struct Rewrite {
    whole: Pattern,
    search: Search,
    replacement: Replacement,
}

/// Renames topics.
pub type Router = Box<dyn FnMut(&str) -> Result<Arc<str>, BadRecord> + Send>;

/// Compiles an expression that matches only whole names.
pub fn whole(setting: &str, pattern: &str) -> Result<Pattern, Invalid> {
    Pattern::new(pattern).map_err(|error| invalid(setting, pattern, &error))
}

fn invalid(setting: &str, pattern: &str, error: &SyntaxError) -> Invalid {
    Invalid::value(setting, pattern, format!("Invalid regex: {error}"))
}

impl From<TooManySteps> for BadRecord {
    fn from(error: TooManySteps) -> BadRecord {
        BadRecord(error.to_string())
    }
}

/// Returns `compute` with a memory, so that an expression runs once for each topic and not for each record.
pub fn by_topic<T: Clone>(compute: impl Fn(&str) -> T) -> impl FnMut(&str) -> T {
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

impl Rewrite {
    pub fn new(pattern: Given<'_>, replacement: Given<'_>) -> Result<Rewrite, Invalid> {
        let whole = whole(pattern.setting, pattern.text)?;
        let search = Search::new(pattern.text).map_err(|error| invalid(pattern.setting, pattern.text, &error))?;
        let replacement = Replacement::new(&search, replacement.text)
            .map_err(|error| Invalid::value(replacement.setting, replacement.text, error))?;
        Ok(Rewrite { whole, search, replacement })
    }

    /// Returns None if the pattern does not match.
    pub fn apply(&self, name: &str) -> Result<Option<String>, TooManySteps> {
        self.whole.matches(name)?.then(|| self.search.replace_first(name, &self.replacement)).transpose()
    }

    /// Returns a router that keeps the topics which do not match.
    pub fn into_router(self) -> Router {
        Box::new(by_topic(move |topic| Ok(self.apply(topic)?.as_deref().unwrap_or(topic).into())))
    }
}
