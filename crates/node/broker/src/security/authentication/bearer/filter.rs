//! Strimzi's `oauth.custom.claim.check`, a filter in Jayway's dialect of JSONPath. Libraries for RFC 9535 lack its operators.
//!
//! As in Jayway, a missing claim is compared as null, and an operator that cannot take its values refuses the token.

mod comparison;

use comparison::ClaimOperator;
use ottla_java::pattern::Pattern;
use serde_json::{Map, Value};

/// Bounds the recursion of the parser.
const PARENTHESES_MAX: usize = 64;

type Claims = Map<String, Value>;

/// The names and list indices that lead to a nested claim.
#[derive(Debug)]
pub(super) struct ClaimPath(Vec<Value>);

/// A condition on the claims of a token.
#[derive(Debug)]
pub(super) struct Filter(ClaimCondition);

#[derive(Debug)]
enum ClaimCondition {
    Any(Vec<ClaimCondition>),
    All(Vec<ClaimCondition>),
    Not(Box<ClaimCondition>),
    Present(ClaimPath),
    Compare(Operand, ClaimOperator, Operand),
    Match(Operand, Pattern),
}

/// One side of a comparison.
#[derive(Debug)]
enum Operand {
    Claim(ClaimPath),
    Literal(Value),
}

/// Where the text leaves the supported forms.
#[derive(Debug, thiserror::Error)]
#[error("is not supported at {0:?}: wildcards, functions and nested filters are not built in")]
pub(super) struct Unsupported(String);

/// The text that is not parsed yet. After None, it begins at the fault.
struct Rest<'a>(&'a str);

impl ClaimPath {
    /// Returns the path of a claim at the top, whose name may have dots.
    pub(super) fn named(name: &str) -> ClaimPath {
        ClaimPath(vec![name.into()])
    }

    /// Parses `['a'].b` or `$.a.b`.
    pub(super) fn parse(text: &str) -> Result<ClaimPath, Unsupported> {
        Rest(text.strip_prefix('$').unwrap_or(text)).whole(Rest::path)
    }

    pub(super) fn find<'a>(&self, claims: &'a Claims) -> Option<&'a Value> {
        let (first, rest) = self.0.split_first()?;
        rest.iter().try_fold(claims.get(first.as_str()?)?, |value, step| match step.as_i64() {
            Some(index) => {
                let items = value.as_array()?;
                items.get(usize::try_from(if index < 0 { index + items.len() as i64 } else { index }).ok()?)
            }
            None => value.get(step.as_str()?),
        })
    }
}

impl Filter {
    pub(super) fn parse(text: &str) -> Result<Filter, Unsupported> {
        if text.matches('(').count() > PARENTHESES_MAX {
            return Err(Unsupported(text.to_owned()));
        }
        Rest(text).whole(Rest::alternatives).map(Filter)
    }

    pub(super) fn accepts(&self, claims: &Claims) -> bool {
        self.0.holds(claims) == Some(true)
    }
}

impl ClaimCondition {
    /// Returns None if an operator cannot take its values.
    fn holds(&self, claims: &Claims) -> Option<bool> {
        // The first result that is not the neutral one decides.
        let first_other = |conditions: &[ClaimCondition], neutral: bool| {
            let mut results = conditions.iter().map(|condition| condition.holds(claims));
            results.find(|result| *result != Some(neutral)).unwrap_or(Some(neutral))
        };
        match self {
            Self::Any(conditions) => first_other(conditions, false),
            Self::All(conditions) => first_other(conditions, true),
            Self::Not(condition) => Some(!condition.holds(claims)?),
            Self::Present(path) => Some(path.find(claims).is_some()),
            Self::Compare(left, operator, right) => operator.apply(left.value(claims), right.value(claims)),
            Self::Match(operand, pattern) => comparison::matches(pattern, operand.value(claims)),
        }
    }
}

impl Operand {
    fn value<'a>(&'a self, claims: &'a Claims) -> &'a Value {
        match self {
            Operand::Claim(path) => path.find(claims).unwrap_or(&Value::Null),
            Operand::Literal(value) => value,
        }
    }
}

impl<'a> Rest<'a> {
    fn whole<T>(mut self, parse: fn(&mut Self) -> Option<T>) -> Result<T, Unsupported> {
        parse(&mut self).filter(|_| self.0.trim().is_empty()).ok_or_else(|| Unsupported(self.0.to_owned()))
    }

    fn alternatives(&mut self) -> Option<ClaimCondition> {
        self.separated("||", |rest| rest.separated("&&", Rest::condition).map(ClaimCondition::All))
            .map(ClaimCondition::Any)
    }

    fn separated<T>(&mut self, separator: &str, item: fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.takes(separator) {
            items.push(item(self)?);
        }
        Some(items)
    }

    fn condition(&mut self) -> Option<ClaimCondition> {
        let not = |condition| ClaimCondition::Not(Box::new(condition));
        if self.takes("!") {
            let negated = if self.takes("@") { self.path().map(ClaimCondition::Present) } else { self.group() };
            return negated.map(not);
        }
        if self.0.trim_start().starts_with('(') {
            return self.group();
        }
        let left = self.operand()?;
        if self.takes("=~") {
            return Some(ClaimCondition::Match(left, self.pattern()?));
        }
        match (ClaimOperator::ALL.iter().find(|(spelling, _)| self.takes(spelling)), left) {
            (Some((_, operator)), left) => Some(ClaimCondition::Compare(left, *operator, self.operand()?)),
            (None, Operand::Claim(path)) => Some(ClaimCondition::Present(path)),
            (None, Operand::Literal(_)) => None,
        }
    }

    fn group(&mut self) -> Option<ClaimCondition> {
        self.takes("(").then(|| self.alternatives())?.filter(|_| self.takes(")"))
    }

    fn operand(&mut self) -> Option<Operand> {
        if self.takes("@") {
            return self.path().map(Operand::Claim);
        }
        if self.takes("[") {
            let items =
                if self.0.trim_start().starts_with(']') { Vec::new() } else { self.separated(",", Rest::scalar)? };
            return self.takes("]").then(|| Operand::Literal(items.into()));
        }
        self.scalar().map(Operand::Literal)
    }

    fn path(&mut self) -> Option<ClaimPath> {
        let mut steps = Vec::new();
        loop {
            if self.takes(".[") || self.takes("[") {
                steps.push(self.scalar().filter(|step| (step.is_string() || step.is_i64()) && self.takes("]"))?);
            } else if self.takes(".") {
                steps.push(self.word("_-:/")?.into());
            } else {
                return (!steps.is_empty()).then_some(ClaimPath(steps));
            }
        }
    }

    fn scalar(&mut self) -> Option<Value> {
        self.0 = self.0.trim_start();
        let Some(quote) = self.0.chars().next().filter(|first| ['\'', '"'].contains(first)) else {
            return self.word("-.")?.parse().ok();
        };
        let text = self.enclosed(quote)?.replace(&format!("\\{quote}"), &quote.to_string());
        (!text.contains('\\')).then(|| text.into())
    }

    /// Parses `/pattern/flags`.
    fn pattern(&mut self) -> Option<Pattern> {
        self.0 = self.0.trim_start();
        let text = self.enclosed('/')?;
        Pattern::new(&self.word("").map_or_else(|| text.to_owned(), |flags| format!("(?{flags}){text}"))).ok()
    }

    /// Returns the text between two marks. A mark behind a backslash does not end the text.
    fn enclosed(&mut self, mark: char) -> Option<&'a str> {
        let inner = self.0.strip_prefix(mark)?;
        let (end, _) = inner.match_indices(mark).find(|(at, _)| !inner[..*at].ends_with('\\'))?;
        self.0 = &inner[end + 1..];
        Some(&inner[..end])
    }

    fn word(&mut self, signs: &str) -> Option<&'a str> {
        let end = self.0.find(|letter: char| !letter.is_alphanumeric() && !signs.contains(letter));
        let (word, rest) = self.0.split_at(end.unwrap_or(self.0.len()));
        self.0 = rest;
        (!word.is_empty()).then_some(word)
    }

    fn takes(&mut self, token: &str) -> bool {
        let parts = self.0.trim_start().split_at_checked(token.len());
        let rest = parts.filter(|(begin, _)| begin.eq_ignore_ascii_case(token)).map(|(_, rest)| rest);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::Filter;

    #[test]
    fn filter_admits_what_strimzi_admits() {
        let mut lines = include_str!("filter/strimzi.txt").lines().filter(|line| !line.starts_with('#'));
        let claims = serde_json::from_str(lines.next().unwrap()).unwrap();
        for line in lines {
            let (result, text) = line.split_once(' ').unwrap();
            assert_eq!(Filter::parse(text).unwrap().accepts(&claims), result == "admits", "{text}");
        }
    }

    #[test]
    fn other_forms_are_not_supported() {
        for text in ["", "@", "'a'", "!@.a == 'b'", "@..a", "(@.a", "@.a == 'b", "@.a.length() > 1", "@.a[*]", "$.a"] {
            assert!(Filter::parse(text).is_err(), "{text}");
        }
    }
}
