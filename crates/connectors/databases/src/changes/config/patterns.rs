//! Debezium's lists of regular expressions. They match whole names, in any case.

use ottla_connector::{Done, Fault, Properties};
use ottla_java::pattern::Pattern;
use std::sync::{Arc, OnceLock};

/// Matches the names that one of its expressions matches.
#[derive(Clone, Debug, Default)]
pub(crate) struct Patterns {
    patterns: Vec<Pattern>,
    /// The name for messages; empty if the expressions come from a signal.
    setting: String,
    /// Set by the first match that has needed too many steps.
    undecided: Arc<OnceLock<String>>,
}

/// An include list or an exclude list.
#[derive(Debug)]
pub(crate) struct Filter {
    patterns: Patterns,
    includes: bool,
}

/// Returns the expressions of a list. Commas separate them, unless a backslash stands before a comma.
pub(crate) fn split(list: &str) -> Vec<String> {
    list.replace("\\,", "\0").split(',').map(|expression| expression.replace('\0', ",")).collect()
}

impl Patterns {
    /// Compiles a setting.
    pub(crate) fn list(setting: &str, list: &str) -> Done<Patterns> {
        let wrong = |why| Fault::Stuck(format!("Invalid value for {setting}: {why}"));
        Ok(Patterns { setting: setting.to_owned(), ..Patterns::of(split(list)).map_err(wrong)? })
    }

    pub(crate) fn of(expressions: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Patterns, String> {
        let compile = |expression: &str| {
            Pattern::ignoring_case(expression)
                .map_err(|error| format!("{expression} is no regular expression: {error}"))
        };
        let given = expressions.into_iter().filter(|expression| !expression.as_ref().trim().is_empty());
        let patterns = given.map(|expression| compile(expression.as_ref().trim())).collect::<Result<_, _>>()?;
        Ok(Patterns { patterns, ..Patterns::default() })
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    /// A match that needs too many steps counts as none. It is logged, and makes [`Patterns::check`] fail.
    pub(crate) fn matches(&self, name: &str) -> bool {
        self.decide(name) == Some(true)
    }

    /// Fails if any result so far may be wrong.
    pub(super) fn check(&self) -> Done {
        self.undecided.get().map_or(Ok(()), |why| Err(Fault::Stuck(format!("{}: {why}", self.setting))))
    }

    fn decide(&self, name: &str) -> Option<bool> {
        match self
            .patterns
            .iter()
            .try_fold(false, |found, pattern| if found { Ok(true) } else { pattern.matches(name) })
        {
            Ok(found) => Some(found),
            Err(error) => {
                tracing::error!(setting = self.setting, name, %error, "it is not known whether the name matches");
                self.undecided.get_or_init(|| format!("for the name {name}, {error}"));
                None
            }
        }
    }
}

impl Filter {
    /// Reads `<subject>.include.list` or `<subject>.exclude.list`.
    pub(crate) fn read(given: &Properties, subject: &str) -> Done<Filter> {
        let (include, exclude) = (format!("{subject}.include.list"), format!("{subject}.exclude.list"));
        let read = |name: &String| Patterns::list(name, given.get(name).map_or("", String::as_str));
        match (read(&include)?, read(&exclude)?) {
            (none, patterns) if none.is_empty() => Ok(Filter { patterns, includes: false }),
            (patterns, none) if none.is_empty() => Ok(Filter { patterns, includes: true }),
            _ => Err(Fault::Stuck(format!("{exclude} cannot be used together with {include}; remove one of them"))),
        }
    }

    /// A name that cannot be decided is not accepted.
    pub(crate) fn accepts(&self, name: &str) -> bool {
        self.patterns.decide(name) == Some(self.includes)
    }

    pub(super) fn is_include_list(&self) -> bool {
        self.includes
    }

    pub(super) fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    /// Fails if any result so far may be wrong.
    pub(super) fn check(&self) -> Done {
        self.patterns.check()
    }
}
