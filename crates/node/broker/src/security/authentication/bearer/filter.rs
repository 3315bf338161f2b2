//! The usual forms of Strimzi's `oauth.custom.claim.check`, a filter in Jayway's dialect of JSONPath. Libraries for RFC 9535
//! lack its `in`.
//!
//! Only a path can be negated, and a comparison with a missing claim is false. So a doubt always refuses the token.

use serde_json::{Map, Value};

/// Bounds the recursion of the parser.
const PARENTHESES_MAX: usize = 64;

type Claims = Map<String, Value>;

/// The names that lead to a nested claim.
#[derive(Debug)]
pub(super) struct ClaimPath(Vec<String>);

/// A condition on the claims of a token.
#[derive(Debug)]
pub(super) enum Filter {
    Any(Vec<Filter>),
    All(Vec<Filter>),
    Present(ClaimPath),
    Absent(ClaimPath),
    Equal(Operand, Operand),
    Among(Operand, Operand),
}

/// One side of a comparison.
#[derive(Debug)]
pub(super) enum Operand {
    Claim(ClaimPath),
    Literal(Value),
}

/// Where the text leaves the supported forms.
#[derive(Debug, thiserror::Error)]
#[error("is not supported at {0:?}: there are paths, !path, ==, in, &&, || and parentheses")]
pub(super) struct Unsupported(String);

/// The text that is not parsed yet. After None, it begins at the fault.
struct Rest<'a>(&'a str);

impl ClaimPath {
    /// Returns the path of a claim at the top, whose name may have dots.
    pub(super) fn named(name: &str) -> ClaimPath {
        ClaimPath(vec![name.to_owned()])
    }

    /// Parses `['a'].b` or `$.a.b`.
    pub(super) fn parse(text: &str) -> Result<ClaimPath, Unsupported> {
        Rest(text.strip_prefix('$').unwrap_or(text)).whole(Rest::path)
    }

    pub(super) fn find<'a>(&self, claims: &'a Claims) -> Option<&'a Value> {
        let (first, rest) = self.0.split_first()?;
        rest.iter().try_fold(claims.get(first)?, |value, name| value.get(name))
    }
}

impl Filter {
    pub(super) fn parse(text: &str) -> Result<Filter, Unsupported> {
        if text.matches('(').count() > PARENTHESES_MAX {
            return Err(Unsupported(text.to_owned()));
        }
        Rest(text).whole(Rest::alternatives)
    }

    pub(super) fn accepts(&self, claims: &Claims) -> bool {
        match self {
            Filter::Any(filters) => filters.iter().any(|filter| filter.accepts(claims)),
            Filter::All(filters) => filters.iter().all(|filter| filter.accepts(claims)),
            Filter::Present(path) => path.find(claims).is_some_and(|value| !value.is_null() && value != ""),
            Filter::Absent(path) => path.find(claims).is_none(),
            Filter::Equal(left, right) => left.value(claims).is_some_and(|left| Some(left) == right.value(claims)),
            Filter::Among(item, list) => {
                let list = list.value(claims).and_then(Value::as_array);
                list.zip(item.value(claims)).is_some_and(|(list, item)| list.contains(item))
            }
        }
    }
}

impl Operand {
    fn value<'a>(&'a self, claims: &'a Claims) -> Option<&'a Value> {
        match self {
            Operand::Claim(path) => path.find(claims),
            Operand::Literal(value) => Some(value),
        }
    }
}

impl<'a> Rest<'a> {
    fn whole<T>(mut self, parse: fn(&mut Self) -> Option<T>) -> Result<T, Unsupported> {
        parse(&mut self).filter(|_| self.0.trim().is_empty()).ok_or_else(|| Unsupported(self.0.to_owned()))
    }

    fn alternatives(&mut self) -> Option<Filter> {
        self.separated("||", |rest| rest.separated("&&", Rest::condition).map(Filter::All)).map(Filter::Any)
    }

    fn separated<T>(&mut self, separator: &str, item: fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.takes(separator) {
            items.push(item(self)?);
        }
        Some(items)
    }

    fn condition(&mut self) -> Option<Filter> {
        if self.takes("(") {
            return self.alternatives().filter(|_| self.takes(")"));
        }
        if self.takes("!@") {
            return self.path().map(Filter::Absent);
        }
        match self.operand()? {
            left if self.takes("==") => Some(Filter::Equal(left, self.operand()?)),
            left if self.takes("in") => Some(Filter::Among(left, self.operand()?)),
            Operand::Claim(path) => Some(Filter::Present(path)),
            Operand::Literal(_) => None,
        }
    }

    fn operand(&mut self) -> Option<Operand> {
        if self.takes("@") {
            return self.path().map(Operand::Claim);
        }
        if self.takes("[") {
            let items = self.separated(",", Rest::scalar).filter(|_| self.takes("]"))?;
            return Some(Operand::Literal(items.into()));
        }
        self.scalar().map(Operand::Literal)
    }

    fn path(&mut self) -> Option<ClaimPath> {
        let mut names = Vec::new();
        loop {
            if self.takes(".[") || self.takes("[") {
                names.push(self.quoted().filter(|_| self.takes("]"))?.to_owned());
            } else if self.takes(".") {
                names.push(self.word()?.to_owned());
            } else {
                return (!names.is_empty()).then_some(ClaimPath(names));
            }
        }
    }

    fn scalar(&mut self) -> Option<Value> {
        self.quoted().map(Value::from).or_else(|| self.word()?.parse().ok())
    }

    fn quoted(&mut self) -> Option<&'a str> {
        self.0 = self.0.trim_start();
        let quote = self.0.chars().next().filter(|first| ['\'', '"'].contains(first))?;
        let (text, rest) = self.0[1..].split_once(quote).filter(|(text, _)| !text.contains('\\'))?;
        self.0 = rest;
        Some(text)
    }

    fn word(&mut self) -> Option<&'a str> {
        let end = self.0.find(|letter: char| !letter.is_alphanumeric() && !"_-:".contains(letter));
        let (word, rest) = self.0.split_at(end.unwrap_or(self.0.len()));
        self.0 = rest;
        (!word.is_empty()).then_some(word)
    }

    fn takes(&mut self, token: &str) -> bool {
        let rest = self.0.trim_start().strip_prefix(token);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::Filter;

    #[test]
    fn filter_accepts_refuses_or_is_not_supported() {
        let claims = serde_json::from_str(r#"{"org":"a","level":9,"k8s.io":{"client-roles":["user"]}}"#).unwrap();
        let judged = |text: &str| Filter::parse(text).ok().map(|filter| filter.accepts(&claims));
        for text in
            ["@.org == 'a' && 'user' in @.['k8s.io'].client-roles", "@.level in [1, 9] && !@.x", "@.org || @.x && @.y"]
        {
            assert_eq!(judged(text), Some(true), "{text}");
        }
        for text in ["@.x == @.y", "'a' in @.org", "!@.org", "(@.org || @.x) && @.y", "@.org == \"b\""] {
            assert_eq!(judged(text), Some(false), "{text}");
        }
        for text in [
            "",
            "@",
            "'a'",
            "@.org != 'b'",
            "!@.org == 'b'",
            "!(@.x)",
            "@..org",
            "(@.org",
            "@.org == 'a",
            "@.level > 1",
        ] {
            assert_eq!(judged(text), None, "{text}");
        }
    }
}
