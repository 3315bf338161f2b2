//! The grammar of `FROM`.

use super::calls::call_of;
use super::parser::SqlParser;
use super::tokens::TokenKind;
use super::tree::{JoinClause, JoinKind, JoinWindow, SourceName, SourceRows, TermForm};
use crate::error::Checked;
use ottla_connector::Value;

const JOINS: [(&str, JoinKind); 8] = [
    ("JOIN", JoinKind::Inner),
    ("INNER JOIN", JoinKind::Inner),
    ("LEFT JOIN", JoinKind::Left),
    ("LEFT OUTER JOIN", JoinKind::Left),
    ("RIGHT JOIN", JoinKind::Right),
    ("RIGHT OUTER JOIN", JoinKind::Right),
    ("FULL JOIN", JoinKind::Outer),
    ("FULL OUTER JOIN", JoinKind::Outer),
];

const JOINS_MAX: usize = 20;

impl SqlParser<'_> {
    pub(super) fn source_name(&mut self) -> Checked<SourceName> {
        let start = self.span();
        let is_lateral = self.sees("LATERAL") && *self.peek(2) == TokenKind::Symbol("(") && !self.sees("LATERAL JOIN");
        if self.sees("LATERAL (") {
            return Err(start.error("LATERAL is not supported; join a subquery that has GROUP BY or ROW_NUMBER"));
        } else if is_lateral {
            self.advance();
        }
        let mut source = if self.takes("(") {
            SourceName::unnamed(SourceRows::Query(self.subquery()?), start)
        } else if *self.peek(1) == TokenKind::Symbol("(") {
            self.function_source()?
        } else {
            SourceName { name: self.topic_like()?, ..SourceName::unnamed(SourceRows::Named, start) }
        };
        let is_named = source.rows == SourceRows::Named;
        source.is_present = is_named && self.takes("AS OF NOW");
        source.alias = self.alias()?;
        source.is_present |= is_named && self.takes("AS OF NOW");
        match &mut source.rows {
            SourceRows::Unnest(_, names) => *names = self.column_names()?,
            SourceRows::Query(select) => select.column_names = self.column_names()?,
            SourceRows::Named | SourceRows::One | SourceRows::Combined(..) => {}
        }
        Ok(source)
    }

    fn function_source(&mut self) -> Checked<SourceName> {
        let start = self.span();
        let function = self.identifier()?;
        self.require("(")?;
        let mut arguments = self.list_until(")", Self::term)?;
        if self.sees("WITH ORDINALITY") {
            return Err(self.span().unsupported("WITH ORDINALITY"));
        }
        let own = function.name();
        let term = match own.as_str() {
            "UNNEST" if arguments.len() == 1 => arguments.remove(0),
            "GENERATE_SERIES" => self.made(call_of("SERIES", start), arguments, start)?,
            // In PostgreSQL, a function that returns one value is a source with one row.
            _ if self.postgres.is_some() && !own.starts_with("JSON") => {
                self.made(TermForm::Array, vec![self.made(TermForm::Call(function), arguments, start)?], start)?
            }
            _ => self.made(TermForm::Call(function), arguments, start)?,
        };
        let mut source = SourceName::unnamed(SourceRows::Unnest(term, Vec::new()), start);
        source.name.typed = if own.contains("_ELEMENTS") { "value".to_owned() } else { own.to_lowercase() };
        Ok(source)
    }

    pub(super) fn joins(&mut self) -> Checked<Vec<JoinClause>> {
        let mut joins = Vec::new();
        let mut has_comma = false;
        loop {
            has_comma |= self.sees(",");
            // A comma binds more loosely than JOIN. That matters only where the rows of the right side can lack a partner.
            if has_comma && (self.sees("RIGHT") || self.sees("FULL")) {
                return Err(self
                    .span()
                    .error("a RIGHT or FULL JOIN behind a comma is not supported; put that join first"));
            }
            if self.takes(",") || self.takes("CROSS JOIN") {
                joins.push(self.cross_join()?);
            } else if let Some(kind) = self.choice(&JOINS) {
                joins.push(self.join(kind)?);
            } else if self.sees("NATURAL JOIN") {
                return Err(self.span().error("NATURAL JOIN is not supported; write JOIN … USING (columns)"));
            } else {
                return Ok(joins);
            }
            if joins.len() > JOINS_MAX {
                return Err(self.span().error(format!("a query has at most {JOINS_MAX} joins")));
            }
        }
    }

    fn cross_join(&mut self) -> Checked<JoinClause> {
        let source = self.source_name()?;
        let on = self.made(TermForm::Literal(Value::Boolean(true)), Vec::new(), source.name.span)?;
        Ok(JoinClause { kind: JoinKind::Inner, source, within: None, on, using: Vec::new() })
    }

    fn join(&mut self, kind: JoinKind) -> Checked<JoinClause> {
        let mut join = JoinClause { kind, ..self.cross_join()? };
        self.refuse_in_postgres(self.sees("WITHIN"), "WITHIN")?;
        join.within = self.takes("WITHIN").then(|| self.join_window()).transpose()?;
        if self.takes("USING (") {
            join.using = self.list(Self::identifier)?;
            self.require(")")?;
        } else {
            self.require("ON")?;
            join.on = self.term()?;
        }
        Ok(join)
    }

    fn join_window(&mut self) -> Checked<JoinWindow> {
        let has_two_sides = self.takes("(");
        let before_ms = self.duration_ms()?;
        let mut after_ms = before_ms;
        if has_two_sides {
            self.require(",")?;
            after_ms = self.duration_ms()?;
            self.require(")")?;
        }
        Ok(JoinWindow { before_ms, after_ms, grace_ms: self.duration_behind("GRACE PERIOD")? })
    }
}
