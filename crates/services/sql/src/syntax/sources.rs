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
        let is_series = self.sees("GENERATE_SERIES (") || self.sees("LATERAL GENERATE_SERIES (");
        let mut source = if self.takes("(") {
            SourceName::unnamed(SourceRows::Query(self.subquery()?), start)
        } else if self.takes("UNNEST (") || self.takes("LATERAL UNNEST (") {
            let array = self.term()?;
            self.require(")").map(|()| SourceName::unnamed(SourceRows::Unnest(array), start))?
        } else if self.takes("GENERATE_SERIES (") || self.takes("LATERAL GENERATE_SERIES (") {
            let arguments = self.list_until(")", Self::term)?;
            SourceName::unnamed(SourceRows::Unnest(self.made(call_of("SERIES", start), arguments, start)?), start)
        } else if self.sees("LATERAL (") || self.sees("LATERAL") && *self.peek(2) == TokenKind::Symbol("(") {
            return Err(start.error("LATERAL is not supported; join a subquery that has GROUP BY or ROW_NUMBER"));
        } else {
            SourceName { name: self.topic_like()?, ..SourceName::unnamed(SourceRows::Named, start) }
        };
        let is_named = source.rows == SourceRows::Named;
        source.is_present = is_named && self.takes("AS OF NOW");
        source.alias = self.alias()?;
        source.is_present |= is_named && self.takes("AS OF NOW");
        // In `UNNEST(tags) AS t(tag)`, the second name is that of the column.
        if matches!(source.rows, SourceRows::Unnest(_)) && self.takes("(") {
            source.name = self.identifier()?;
            self.require(")")?;
        } else if let SourceRows::Query(select) = &mut source.rows {
            select.column_names = self.column_names()?;
        } else if is_series && source.alias.is_none() {
            "generate_series".clone_into(&mut source.name.typed);
        }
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
