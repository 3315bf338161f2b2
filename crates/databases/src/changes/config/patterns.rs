//! Debezium's lists of regular expressions. They match whole names, in any case.

use fancy_regex::Regex;
use ottla_connect::{Done, Fault, Properties};

/// Matches the names that one of its expressions matches.
#[derive(Clone, Debug, Default)]
pub(crate) struct Patterns(Vec<Regex>);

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
        Patterns::of(split(list)).map_err(|why| Fault::Stuck(format!("Invalid value for {setting}: {why}")))
    }

    pub(crate) fn of(expressions: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Patterns, String> {
        let compile = |expression: &str| {
            Regex::new(&format!("(?i)^(?:{expression})$"))
                .map_err(|error| format!("{expression} is no regular expression: {error}"))
        };
        let given = expressions.into_iter().filter(|expression| !expression.as_ref().trim().is_empty());
        given.map(|expression| compile(expression.as_ref().trim())).collect::<Result<_, _>>().map(Patterns)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// A search that exceeds the limit for backtracking counts as no match.
    pub(crate) fn matches(&self, name: &str) -> bool {
        self.0.iter().any(|regex| regex.is_match(name).unwrap_or(false))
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

    pub(crate) fn accepts(&self, name: &str) -> bool {
        self.patterns.matches(name) == self.includes
    }
}
