//! The position in the tokens of a statement, and the parts that all statements share.

use super::postgres::{PgContext, folded_name};
use super::tokens::{SqlToken, TokenKind};
use super::tree::{Identifier, TypeSyntax};
use crate::error::{Checked, Span, SqlError};
use ottla_connector::Value;

/// The most parentheses, calls and types within each other. Every later step recurses once for each level.
const NESTING_MAX: usize = 50;

/// Words that are a name only in quotes, because they would end or continue the part before them.
const RESERVED: [&str; 37] = [
    "AND",
    "AS",
    "BETWEEN",
    "CASE",
    "CROSS",
    "ELSE",
    "EMIT",
    "END",
    "EXCEPT",
    "FROM",
    "FULL",
    "GROUP",
    "HAVING",
    "IN",
    "INNER",
    "INTERSECT",
    "IS",
    "JOIN",
    "LEFT",
    "LIKE",
    "LIMIT",
    "NOT",
    "ON",
    "OR",
    "ORDER",
    "OVER",
    "PARTITION",
    "RIGHT",
    "SELECT",
    "THEN",
    "UNION",
    "USING",
    "WHEN",
    "WHERE",
    "WINDOW",
    "WITH",
    "WITHIN",
];

pub(super) struct SqlParser<'a> {
    script: &'a str,
    /// The last one is `End`.
    tokens: Vec<SqlToken<'a>>,
    at: usize,
    depth: usize,
    /// The values of `$1`, `$2` and so on.
    pub(super) parameters: &'a [Value],
    /// Present in the dialect `postgresql`.
    pub(super) postgres: Option<&'a PgContext>,
}

impl<'a> SqlParser<'a> {
    pub(super) fn new(script: &'a str, tokens: Vec<SqlToken<'a>>, parameters: &'a [Value]) -> SqlParser<'a> {
        assert!(tokens.last().is_some_and(|last| last.kind == TokenKind::End), "the tokens end with End");
        SqlParser { script, tokens, at: 0, depth: 0, parameters, postgres: None }
    }

    pub(super) fn peek(&self, ahead: usize) -> &TokenKind<'a> {
        &self.tokens[(self.at + ahead).min(self.tokens.len() - 1)].kind
    }

    /// Returns the place of the next token.
    pub(super) fn span(&self) -> Span {
        self.tokens[self.at].span
    }

    /// Returns the place from `start` to the last token that was taken.
    pub(super) fn since(&self, start: Span) -> Span {
        start.to(self.tokens[self.at.saturating_sub(1)].span)
    }

    pub(super) fn advance(&mut self) {
        self.at = (self.at + 1).min(self.tokens.len() - 1);
    }

    /// Returns whether the next tokens are these keywords and symbols, which have spaces between them.
    pub(super) fn sees(&self, words: &str) -> bool {
        words.split(' ').enumerate().all(|(ahead, wanted)| match self.peek(ahead) {
            TokenKind::Word(word) => word.eq_ignore_ascii_case(wanted),
            TokenKind::Symbol(symbol) => *symbol == wanted,
            TokenKind::QuotedName(_) | TokenKind::Text(_) | TokenKind::Number(_) | TokenKind::End => false,
        })
    }

    /// Returns whether the last token that was taken is this word.
    pub(super) fn follows(&self, wanted: &str) -> bool {
        matches!(self.tokens[self.at.saturating_sub(1)].kind, TokenKind::Word(word) if word.eq_ignore_ascii_case(wanted))
    }

    /// Takes the words if they come next.
    pub(super) fn takes(&mut self, words: &str) -> bool {
        let is_seen = self.sees(words);
        if is_seen {
            self.at += words.split(' ').count();
        }
        is_seen
    }

    /// Takes the first of several alternatives that comes next, and returns its meaning.
    pub(super) fn choice<T: Copy>(&mut self, alternatives: &[(&str, T)]) -> Option<T> {
        alternatives.iter().find(|(words, _)| self.takes(words)).map(|(_, meaning)| *meaning)
    }

    pub(super) fn require(&mut self, words: &str) -> Checked<()> {
        if self.takes(words) { Ok(()) } else { Err(self.expected(words)) }
    }

    /// Returns the error for a next token that is not what the grammar needs.
    pub(super) fn expected(&self, what: &str) -> SqlError {
        let span = self.span();
        match self.peek(0) {
            TokenKind::End => span.error(format!("expected {what}, but the statement ends")),
            TokenKind::Symbol("$") => span.unsupported("a variable"),
            _ => span.error(format!("expected {what}, but found {:.40}", &self.script[span.start..span.end])),
        }
    }

    pub(super) fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Checked<T>) -> Checked<T> {
        if self.depth == NESTING_MAX {
            return Err(self.span().error(format!("the statement has more than {NESTING_MAX} levels")));
        }
        self.depth += 1;
        let parsed = parse(self);
        self.depth -= 1;
        parsed
    }

    /// Parses one or more items with commas between them.
    pub(super) fn list<T>(&mut self, item: fn(&mut Self) -> Checked<T>) -> Checked<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.takes(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Parses any number of items, and the symbol behind them.
    pub(super) fn list_until<T>(&mut self, close: &str, item: fn(&mut Self) -> Checked<T>) -> Checked<Vec<T>> {
        let items = if self.sees(close) { Vec::new() } else { self.list(item)? };
        if self.takes(close) { Ok(items) } else { Err(self.expected(&format!("a comma or {close}"))) }
    }

    pub(super) fn sees_reserved(&self) -> bool {
        matches!(self.peek(0), TokenKind::Word(word) if RESERVED.iter().any(|it| it.eq_ignore_ascii_case(word)))
    }

    /// Parses a name where no keyword can stand.
    pub(super) fn identifier(&mut self) -> Checked<Identifier> {
        let (typed, is_quoted) = match self.peek(0) {
            TokenKind::Word(word) => ((*word).to_owned(), false),
            TokenKind::QuotedName(name) if !name.is_empty() => (name.clone(), true),
            _ => return Err(self.expected("a name")),
        };
        let span = self.span();
        self.advance();
        Ok(self.in_dialect(Identifier { typed, is_quoted, span }))
    }

    /// Parses `AS name`, or a name alone.
    pub(super) fn alias(&mut self) -> Checked<Option<Identifier>> {
        let is_name = matches!(self.peek(0), TokenKind::Word(_) | TokenKind::QuotedName(_)) && !self.sees_reserved();
        let has_number = matches!(self.peek(1), TokenKind::Number(_) | TokenKind::Symbol("$"));
        let begins_clause = self.sees("OFFSET") && has_number
            || ["AS OF NOW", "FETCH FIRST", "FETCH NEXT", "NATURAL JOIN", "QUALIFY ROW_NUMBER"]
                .iter()
                .any(|it| self.sees(it));
        (!begins_clause && (self.takes("AS") || is_name)).then(|| self.identifier()).transpose()
    }

    /// Parses a name that may have the dots and hyphens of a topic.
    pub(super) fn topic_like(&mut self) -> Checked<Identifier> {
        let start = self.span();
        if !matches!(self.peek(0), TokenKind::Word(_) | TokenKind::Number(_)) || self.sees("SELECT") {
            return self.identifier();
        }
        self.advance();
        while self.span().start == self.since(start).end
            && matches!(self.peek(0), TokenKind::Word(_) | TokenKind::Number(_) | TokenKind::Symbol("." | "-"))
        {
            self.advance();
        }
        let span = self.since(start);
        Ok(self.in_dialect(Identifier { typed: self.script[span.start..span.end].to_owned(), is_quoted: false, span }))
    }

    fn in_dialect(&self, name: Identifier) -> Identifier {
        if self.postgres.is_some() { folded_name(name) } else { name }
    }

    pub(super) fn text(&mut self) -> Checked<String> {
        let TokenKind::Text(text) = self.peek(0).clone() else { return Err(self.expected("a text in single quotes")) };
        self.advance();
        Ok(text)
    }

    /// Takes `$1` if it comes next, and returns its value.
    pub(super) fn parameter(&mut self) -> Checked<Option<Value>> {
        let start = self.span();
        if !matches!(self.peek(1), TokenKind::Number(_)) || !self.takes("$") {
            return Ok(None);
        }
        let number = self.whole_number()?;
        let value = (number as usize).checked_sub(1).and_then(|at| self.parameters.get(at));
        let missing = || self.since(start).error(format!("the parameter ${number} has no value"));
        value.cloned().ok_or_else(missing).map(Some)
    }

    pub(super) fn whole_number(&mut self) -> Checked<u32> {
        let number = if let TokenKind::Number(digits) = self.peek(0) { digits.parse().ok() } else { None };
        let number = number.ok_or_else(|| self.expected(&format!("a whole number up to {}", u32::MAX)))?;
        self.advance();
        Ok(number)
    }

    pub(super) fn type_syntax(&mut self) -> Checked<TypeSyntax> {
        self.nested(|parser| {
            let of = if parser.takes("ARRAY <") {
                TypeSyntax::Array(parser.type_syntax()?.into())
            } else if parser.takes("MAP <") {
                let keys = parser.type_syntax()?;
                parser.require(",")?;
                TypeSyntax::Map(keys.into(), parser.type_syntax()?.into())
            } else if parser.takes("STRUCT <>") {
                return Ok(TypeSyntax::Struct(Vec::new()));
            } else if parser.takes("STRUCT <") {
                return parser.list_until(">", |it| Ok((it.identifier()?, it.type_syntax()?))).map(TypeSyntax::Struct);
            } else {
                return parser.named_type().map(|of| parser.with_brackets(of));
            };
            parser.require(">").map(|()| of)
        })
    }

    fn with_brackets(&mut self, of: TypeSyntax) -> TypeSyntax {
        if self.postgres.is_some() && self.takes("[ ]") { TypeSyntax::Array(of.into()) } else { of }
    }

    fn named_type(&mut self) -> Checked<TypeSyntax> {
        let mut name = self.identifier().map_err(|_| self.expected("a type"))?;
        if name.name() == "TIMESTAMP" && self.takes("WITH TIME ZONE") {
            "TIMESTAMPTZ".clone_into(&mut name.typed);
        }
        if self.postgres.is_some() && name.name() == "CHARACTER" && self.takes("VARYING") {
            "varchar".clone_into(&mut name.typed);
        }
        _ = self.postgres.is_some() && name.name() == "TIME" && self.takes("WITHOUT TIME ZONE")
            || name.name() == "DOUBLE" && self.takes("PRECISION")
            || name.name() == "TIMESTAMP" && self.takes("WITHOUT TIME ZONE");
        let has_numbers = !self.takes("( STRING )") && self.takes("(");
        let numbers = if has_numbers { self.list_until(")", Self::whole_number)? } else { Vec::new() };
        Ok(TypeSyntax::Named(name, numbers))
    }
}
