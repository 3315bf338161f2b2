//! The grammar of `SELECT`.

use super::expression::unit_ms;
use super::parser::SqlParser;
use super::tokens::TokenKind;
use super::tree::{
    Emit, JoinClause, JoinKind, JoinWindow, Select, SelectItem, SourceName, Term, WindowClause, WindowShape,
};
use crate::error::Checked;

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

/// The most hopping windows that one record belongs to.
const OVERLAP_MAX: i64 = 100_000;

impl SqlParser<'_> {
    pub(super) fn select(&mut self) -> Checked<Select> {
        let start = self.span();
        self.require("SELECT")?;
        let items = self.list(Self::select_item)?;
        self.require("FROM").map_err(|_| self.expected("a comma or FROM"))?;
        let from = self.source_name()?;
        let mut joins = Vec::new();
        while let Some(kind) = self.choice(&JOINS) {
            if joins.len() == JOINS_MAX {
                return Err(self.span().error(format!("a query has at most {JOINS_MAX} joins")));
            }
            joins.push(self.join(kind)?);
        }
        Ok(Select {
            items,
            from,
            joins,
            window: self.sees("WINDOW").then(|| self.window()).transpose()?,
            filter: self.takes("WHERE").then(|| self.term()).transpose()?,
            group_by: self.keys("GROUP BY")?,
            partition_by: self.keys("PARTITION BY")?,
            having: self.takes("HAVING").then(|| self.term()).transpose()?,
            emit: self.choice(&[("EMIT CHANGES", Emit::Changes), ("EMIT FINAL", Emit::Final)]),
            limit: self.takes("LIMIT").then(|| self.whole_number().map(u64::from)).transpose()?,
            span: self.since(start),
        })
    }

    fn select_item(&mut self) -> Checked<SelectItem> {
        let start = self.span();
        if self.takes("*") {
            return Ok(SelectItem::All(None, start));
        }
        if [self.peek(1), self.peek(2)] == [&TokenKind::Symbol("."), &TokenKind::Symbol("*")] {
            let source = self.identifier()?;
            self.require(". *")?;
            return Ok(SelectItem::All(Some(source), self.since(start)));
        }
        let term = self.term()?;
        Ok(if self.takes("-> *") { SelectItem::Fields(term) } else { SelectItem::One(term, self.alias()?) })
    }

    fn source_name(&mut self) -> Checked<SourceName> {
        if self.sees("(") {
            return Err(self.span().unsupported("a subquery"));
        }
        let source = SourceName { name: self.topic_like()?, alias: self.alias()? };
        if self.sees(",") {
            return Err(self.span().error("a list of sources is not supported; write JOIN … ON"));
        }
        Ok(source)
    }

    fn join(&mut self, kind: JoinKind) -> Checked<JoinClause> {
        let source = self.source_name()?;
        let within = self.takes("WITHIN").then(|| self.join_window()).transpose()?;
        self.require("ON")?;
        Ok(JoinClause { kind, source, within, on: self.term()? })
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

    fn window(&mut self) -> Checked<WindowClause> {
        let start = self.span();
        self.require("WINDOW")?;
        // A window may have a name, which means nothing.
        if matches!(self.peek(1), TokenKind::Word(_)) {
            self.advance();
        }
        let shape = self.window_shape()?;
        let window = WindowClause {
            shape,
            retention_ms: self.duration_behind(", RETENTION")?,
            grace_ms: self.duration_behind(", GRACE PERIOD")?,
            span: self.since(start),
        };
        self.require(")").map(|()| window)
    }

    fn window_shape(&mut self) -> Checked<WindowShape> {
        let start = self.span();
        let shape = if let Some(gap_ms) = self.duration_behind("SESSION (")? {
            WindowShape::Session { gap_ms }
        } else if let Some(size_ms) = self.duration_behind("TUMBLING ( SIZE")? {
            WindowShape::Fixed { size_ms, advance_ms: size_ms }
        } else if let Some(size_ms) = self.duration_behind("HOPPING ( SIZE")? {
            self.require(", ADVANCE BY")?;
            WindowShape::Fixed { size_ms, advance_ms: self.duration_ms()? }
        } else {
            return Err(self.expected("TUMBLING (SIZE …), HOPPING (SIZE …, ADVANCE BY …) or SESSION (…)"));
        };
        let fault = match shape {
            WindowShape::Session { gap_ms: 0 } | WindowShape::Fixed { advance_ms: 0, .. } => "has a length of 0",
            WindowShape::Fixed { size_ms, advance_ms } if advance_ms > size_ms => "advances by more than its size",
            WindowShape::Fixed { size_ms, advance_ms } if size_ms / advance_ms > OVERLAP_MAX => {
                "advances so little that one record would be in more than 100,000 windows"
            }
            WindowShape::Fixed { .. } | WindowShape::Session { .. } => return Ok(shape),
        };
        Err(self.since(start).error(format!("the window {fault}")))
    }

    fn duration_behind(&mut self, words: &str) -> Checked<Option<i64>> {
        self.takes(words).then(|| self.duration_ms()).transpose()
    }

    fn duration_ms(&mut self) -> Checked<i64> {
        let count = self.whole_number()?;
        let unit = if let TokenKind::Word(word) = self.peek(0) { unit_ms(word) } else { None };
        let unit = unit.ok_or_else(|| self.expected("MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS"))?;
        self.advance();
        Ok(i64::from(count) * unit)
    }

    /// Parses the list behind `GROUP BY` or `PARTITION BY`, which may stand in parentheses.
    fn keys(&mut self, words: &str) -> Checked<Vec<Term>> {
        if !self.takes(words) {
            return Ok(Vec::new());
        }
        if !self.sees_list_in_parentheses() {
            return self.list(Self::term);
        }
        self.advance();
        self.list_until(")", Self::term)
    }

    fn sees_list_in_parentheses(&self) -> bool {
        let mut depth = 0;
        for ahead in 0.. {
            match self.peek(ahead) {
                TokenKind::Symbol("(" | "[") => depth += 1,
                TokenKind::Symbol(")" | "]") => depth -= 1,
                TokenKind::Symbol(",") if depth == 1 => return true,
                TokenKind::End => break,
                _ => {}
            }
            if depth <= 0 {
                break;
            }
        }
        false
    }
}
