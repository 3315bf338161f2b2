//! The grammar of `SELECT`.

use super::expression::unit_ms;
use super::parser::SqlParser;
use super::tokens::TokenKind;
use super::tree::{
    Emit, NamedQuery, Select, SelectItem, SetOperator, SortOrder, SourceRows, Term, TermForm, WindowClause, WindowShape,
};
use crate::error::Checked;

const UNIONS: [(&str, SetOperator); 4] = [
    ("UNION ALL", SetOperator::UnionAll),
    ("UNION DISTINCT", SetOperator::Union),
    ("UNION", SetOperator::Union),
    ("EXCEPT", SetOperator::Except),
];

/// The most hopping windows that one record belongs to.
const OVERLAP_MAX: i64 = 100_000;

const ROLLUP_KEYS_MAX: usize = 32;

impl SqlParser<'_> {
    pub(super) fn sees_query(&self) -> bool {
        self.sees("SELECT") || self.sees("WITH") || self.sees("VALUES (")
    }

    pub(super) fn select(&mut self) -> Checked<Select> {
        let start = self.span();
        if self.sees("WITH RECURSIVE") {
            return Err(start.unsupported("WITH RECURSIVE"));
        }
        let with = if self.takes("WITH") { self.list(Self::named_query)? } else { Vec::new() };
        let intersection = |it: &mut Self| it.combined(&[("INTERSECT", SetOperator::Intersect)], Self::block);
        let mut select = Select { with, ..self.combined(&UNIONS, intersection)? };
        if self.takes("ORDER BY") {
            select.order_by = self.list(Self::sort_key)?;
        }
        select.emit = self.choice(&[("EMIT CHANGES", Emit::Changes), ("EMIT FINAL", Emit::Final)]);
        self.limits(&mut select)?;
        self.with_dialect(Select { span: self.since(start), ..select })
    }

    /// Parses a query and the parenthesis that closes it. A query takes the stack of three levels.
    pub(super) fn subquery(&mut self) -> Checked<Box<Select>> {
        let select = self.nested(|it| it.nested(|it| it.nested(Self::select)))?;
        self.require(")").map(|()| select.into())
    }

    fn named_query(&mut self) -> Checked<NamedQuery> {
        let name = self.identifier()?;
        let column_names = self.column_names()?;
        self.require("AS (")?;
        Ok(NamedQuery { name, select: Select { column_names, ..*self.subquery()? } })
    }

    fn combined(
        &mut self,
        operators: &[(&str, SetOperator)],
        part: fn(&mut Self) -> Checked<Select>,
    ) -> Checked<Select> {
        let start = self.span();
        let first = part(self)?;
        let mut others = Vec::new();
        while let Some(operator) = self.choice(operators) {
            if self.sees("ALL") {
                return Err(self.span().unsupported("ALL behind INTERSECT or EXCEPT"));
            }
            others.push((operator, part(self)?));
        }
        Ok(if others.is_empty() {
            first
        } else {
            Select::all_of(SourceRows::Combined(first.into(), others), self.since(start))
        })
    }

    /// Parses the clauses from `SELECT` to `HAVING`, the rows of `VALUES`, or a query in parentheses.
    fn block(&mut self) -> Checked<Select> {
        let start = self.span();
        if self.takes("(") {
            return Ok(Select::all_of(SourceRows::Query(self.subquery()?), self.since(start)));
        }
        if self.takes("VALUES") {
            return self.listed_rows(start);
        }
        self.require("SELECT")?;
        let mut select = Select::all_of(SourceRows::One, start);
        if self.takes("DISTINCT ON (") {
            select.distinct = Some(self.list_until(")", Self::term)?);
        } else if self.takes("DISTINCT") {
            select.distinct = Some(Vec::new());
        } else {
            self.skip_all();
        }
        select.items = self.list(Self::select_item)?;
        if self.takes("FROM") {
            select.from = self.source_name()?;
            select.joins = self.joins()?;
        } else if !self.sees_reserved() && !matches!(self.peek(0), TokenKind::End | TokenKind::Symbol(")")) {
            return Err(self.expected("a comma or FROM"));
        }
        select.window = (self.sees("WINDOW") && !self.sees_named_windows()).then(|| self.window()).transpose()?;
        self.refuse_in_postgres(select.window.is_some() || self.sees("EMIT"), "a WINDOW of ksqlDB, or EMIT,")?;
        select.filter = self.takes("WHERE").then(|| self.term()).transpose()?;
        self.group_by(&mut select)?;
        self.refuse_in_postgres(self.sees("PARTITION BY"), "PARTITION BY")?;
        select.partition_by = self.keys("PARTITION BY")?;
        select.having = self.takes("HAVING").then(|| self.term()).transpose()?;
        select.named_windows = self.named_windows()?;
        Ok(Select { span: self.since(start), ..select })
    }

    /// Takes the `ALL` that is the opposite of `DISTINCT`. A column may have that name too, so if the word can begin an item, the
    /// binder decides.
    pub(super) fn skip_all(&mut self) {
        let is_word = |ahead, words: &[&str]| matches!(self.peek(ahead), TokenKind::Word(word) if words.iter().any(|it| it.eq_ignore_ascii_case(word)));
        let ends_item = |ahead| {
            matches!(self.peek(ahead), TokenKind::End | TokenKind::Symbol("," | ")")) || is_word(ahead, &["FROM"])
        };
        let is_keyword = match self.peek(1) {
            TokenKind::Symbol("*") => ends_item(2),
            TokenKind::Symbol("(" | "$") | TokenKind::Number(_) | TokenKind::Text(_) => true,
            TokenKind::Word(_) if is_word(1, &["NOT"]) => !is_word(2, &["IN", "LIKE", "ILIKE", "BETWEEN"]),
            TokenKind::Word(_) if is_word(1, &["NULL", "TRUE", "FALSE"]) => true,
            TokenKind::Word(_)
                if is_word(1, &["AS", "FROM", "IS", "IN", "LIKE", "ILIKE", "BETWEEN", "AND", "OR", "AT", "ORDER"]) =>
            {
                false
            }
            TokenKind::Word(_) | TokenKind::QuotedName(_) => !ends_item(2) || *self.peek(2) == TokenKind::Symbol(")"),
            TokenKind::Symbol(_) | TokenKind::End => false,
        };
        if is_keyword && self.sees("ALL") {
            self.advance();
        }
    }

    /// As in PostgreSQL, null is larger than every value.
    pub(super) fn sort_key(&mut self) -> Checked<(Term, SortOrder)> {
        let key = self.term()?;
        let is_descending = self.choice(&[("ASC", false), ("DESC", true)]).unwrap_or(false);
        let has_nulls_first = self.choice(&[("NULLS FIRST", true), ("NULLS LAST", false)]).unwrap_or(is_descending);
        Ok((key, SortOrder { is_descending, has_nulls_first }))
    }

    fn limits(&mut self, select: &mut Select) -> Checked<()> {
        let mut offset = self.takes("OFFSET").then(|| self.row_count()).transpose()?;
        if self.takes("FETCH FIRST") || self.takes("FETCH NEXT") {
            select.limit = Some(self.row_count()?);
            self.require("ONLY")?;
        } else if !self.takes("LIMIT ALL") && self.takes("LIMIT") {
            select.limit = Some(self.row_count()?);
        }
        if offset.is_none() && self.takes("OFFSET") {
            offset = Some(self.row_count()?);
        }
        select.offset = offset.unwrap_or(0);
        Ok(())
    }

    fn row_count(&mut self) -> Checked<u64> {
        let start = self.span();
        let count = match self.row_count_parameter()? {
            Some(value) => value.as_i64().and_then(|count| count.try_into().ok()),
            None => Some(self.whole_number()?.into()),
        };
        _ = self.takes("ROWS") || self.takes("ROW");
        count.ok_or_else(|| self.since(start).error("this parameter must be a whole number, 0 or more"))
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

    pub(super) fn duration_behind(&mut self, words: &str) -> Checked<Option<i64>> {
        self.takes(words).then(|| self.duration_ms()).transpose()
    }

    pub(super) fn duration_ms(&mut self) -> Checked<i64> {
        let count = self.whole_number()?;
        let unit = if let TokenKind::Word(word) = self.peek(0) { unit_ms(word) } else { None };
        let unit = unit.ok_or_else(|| self.expected("MILLISECONDS, SECONDS, MINUTES, HOURS or DAYS"))?;
        self.advance();
        Ok(i64::from(count) * unit)
    }

    fn group_by(&mut self, select: &mut Select) -> Checked<()> {
        if self.sees("GROUP BY GROUPING SETS") {
            return Err(self.span().error("GROUPING SETS is not supported; use ROLLUP or UNION ALL"));
        }
        for key in self.keys("GROUP BY")? {
            if !matches!(&key.form, TermForm::Call(name) if name.name() == "ROLLUP") {
                select.group_by.push(key);
            } else if select.rollup.is_empty() && (1..=ROLLUP_KEYS_MAX).contains(&key.operands.len()) {
                select.rollup = select.group_by.len()..select.group_by.len() + key.operands.len();
                select.group_by.extend(key.operands);
            } else {
                return Err(key.span.error(format!("GROUP BY takes one ROLLUP, with 1 to {ROLLUP_KEYS_MAX} keys")));
            }
        }
        Ok(())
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
