//! The grammar of calls: arguments between keywords, the clauses of aggregates, and `OVER`.

use super::parser::SqlParser;
use super::tokens::TokenKind;
use super::tree::{CallClauses, Identifier, NamedWindow, OverClause, SortOrder, Term, TermForm};
use crate::error::{Checked, Span};
use ottla_connector::Value;

/// The distance of `UNBOUNDED`, to which the position of a row can be added.
const UNBOUNDED: i64 = i64::MAX / 2;

const WINDOWS_MAX: usize = 32;

type CallParts = (TermForm, Vec<Term>);

/// Returns the call of a function for which the statement has another spelling.
pub(super) fn call_of(function: &str, span: Span) -> TermForm {
    TermForm::Call(Identifier { typed: function.to_owned(), is_quoted: false, span })
}

impl SqlParser<'_> {
    /// Parses a call behind its opening parenthesis.
    pub(super) fn call(&mut self, name: Identifier) -> Checked<CallParts> {
        let start = name.span;
        if let Some(parts) = self.with_keywords(&name)? {
            return self.require(")").map(|()| parts);
        }
        let (form, operands) = self.with_clauses(name)?;
        if !self.takes("OVER") {
            return Ok((form, operands));
        }
        let call = self.made(form, operands, start)?;
        self.over(call)
    }

    /// Parses the arguments of `EXTRACT`, `POSITION` or `TRIM`.
    fn with_keywords(&mut self, name: &Identifier) -> Checked<Option<CallParts>> {
        let call = |function, operands| Ok(Some((call_of(function, name.span), operands)));
        match name.name().as_str() {
            "EXTRACT" => {
                let field = if let TokenKind::Text(_) = self.peek(0) { self.text()? } else { self.identifier()?.typed };
                let field = self.made(TermForm::Literal(Value::String(field)), Vec::new(), name.span)?;
                self.require("FROM")?;
                call(if self.postgres.is_some() { "EXTRACT" } else { "DATE_PART" }, vec![field, self.term()?])
            }
            "CURRENT_SETTING" if self.postgres.is_some() => {
                let term = self.term()?;
                if super::is_null_parameter(&term) {
                    return Ok(Some((TermForm::Call(name.clone()), vec![term])));
                }
                let variable =
                    super::literal_text(&term).ok_or_else(|| term.span.unsupported("a computed name of a variable"))?;
                self.variable_call(name.clone(), &variable).map(Some)
            }
            "POSITION" => {
                let wanted = self.nested(Self::concatenation)?;
                self.require("IN")?;
                call("STRPOS", vec![self.term()?, wanted])
            }
            "TRIM" => {
                let sides = [("BOTH", "BTRIM"), ("LEADING", "LTRIM"), ("TRAILING", "RTRIM")];
                let is_column = matches!(self.peek(1), TokenKind::Symbol(_));
                let side = if is_column { None } else { self.choice(&sides) };
                let mut operands = Vec::from_iter((!self.sees("FROM")).then(|| self.term()).transpose()?);
                if self.takes("FROM") {
                    operands.insert(0, self.term()?);
                } else if self.takes(",") {
                    operands.push(self.term()?);
                }
                call(side.unwrap_or(if operands.len() == 1 { "TRIM" } else { "BTRIM" }), operands)
            }
            _ => Ok(None),
        }
    }

    fn with_clauses(&mut self, name: Identifier) -> Checked<CallParts> {
        let mut clauses = CallClauses { is_distinct: self.takes("DISTINCT"), ..CallClauses::default() };
        self.skip_all();
        let mut operands = if self.takes("*") || self.sees(")") { Vec::new() } else { self.list(Self::argument)? };
        if name.name() == "SUBSTRING" {
            self.substring_bounds(&mut operands)?;
        }
        clauses.order = self.sort_keys(&mut operands)?;
        self.require(")").map_err(|_| self.expected("a comma or )"))?;
        if self.takes("WITHIN GROUP ( ORDER BY") {
            let (key, order) = self.sort_key()?;
            if order.is_descending {
                return Err(key.span.unsupported("DESC in WITHIN GROUP"));
            }
            operands.insert(0, key);
            self.require(")")?;
        }
        if self.takes("FILTER ( WHERE") {
            clauses.has_filter = true;
            operands.push(self.term()?);
            self.require(")")?;
        }
        let is_plain = clauses == CallClauses::default();
        Ok((if is_plain { TermForm::Call(name) } else { TermForm::Aggregate(name, clauses) }, operands))
    }

    /// Parses `FROM start` and `FOR length`, as far as they come next.
    fn substring_bounds(&mut self, operands: &mut Vec<Term>) -> Checked<()> {
        if self.takes("FROM") {
            operands.push(self.term()?);
        } else if self.sees("FOR") && operands.len() == 1 {
            operands.push(Term::literal(Value::Int32(1), self.span()));
        }
        operands.extend(self.takes("FOR").then(|| self.term()).transpose()?);
        Ok(())
    }

    /// Parses `ORDER BY` if it comes next, and appends its keys.
    fn sort_keys(&mut self, operands: &mut Vec<Term>) -> Checked<Vec<SortOrder>> {
        let all = if self.takes("ORDER BY") { self.list(Self::sort_key)? } else { Vec::new() };
        let (keys, order): (Vec<Term>, _) = all.into_iter().unzip();
        operands.extend(keys);
        Ok(order)
    }

    fn over(&mut self, call: Term) -> Checked<CallParts> {
        let (clause, keys) = if self.sees("(") {
            self.over_clause()?
        } else {
            (OverClause { base: Some(self.identifier()?.into()), ..OverClause::default() }, Vec::new())
        };
        Ok((TermForm::Over(clause), [call].into_iter().chain(keys).collect()))
    }

    pub(super) fn sees_named_windows(&self) -> bool {
        self.sees("WINDOW") && matches!(self.peek(2), TokenKind::Word(word) if word.eq_ignore_ascii_case("AS"))
    }

    /// Parses `WINDOW name AS (…), …` if it comes next.
    pub(super) fn named_windows(&mut self) -> Checked<Vec<NamedWindow>> {
        let mut windows: Vec<NamedWindow> = Vec::new();
        let mut has_next = self.sees_named_windows() && self.takes("WINDOW");
        while has_next {
            let name = self.identifier()?;
            if windows.len() == WINDOWS_MAX || windows.iter().any(|other| other.name.name() == name.name()) {
                return Err(name
                    .span
                    .error(format!("a query has at most {WINDOWS_MAX} windows, with different names")));
            }
            self.require("AS")?;
            let (clause, keys) = self.over_clause()?;
            let (clause, keys) = clause.completed(&keys, &windows)?;
            windows.push(NamedWindow { name, clause, keys });
            has_next = self.takes(",");
        }
        Ok(windows)
    }

    /// Parses the parentheses behind `OVER`. Returns the keys of `PARTITION BY` and `ORDER BY` with the clause.
    fn over_clause(&mut self) -> Checked<(OverClause, Vec<Term>)> {
        self.require("(")?;
        let has_base = !["PARTITION", "ORDER", "ROWS", "RANGE", "GROUPS", ")"].iter().any(|word| self.sees(word));
        let base = has_base.then(|| self.identifier().map(Box::new)).transpose()?;
        let mut operands = if self.takes("PARTITION BY") { self.list(Self::term)? } else { Vec::new() };
        let partition_keys = operands.len();
        let order = self.sort_keys(&mut operands)?;
        let frame = if self.takes("ROWS BETWEEN") {
            let first = self.frame_bound()?;
            self.require("AND")?;
            Some([first, self.frame_bound()?])
        } else if self.takes("ROWS") {
            Some([self.frame_bound()?, 0])
        } else if self.sees("RANGE") || self.sees("GROUPS") {
            return Err(self.span().unsupported("a frame other than ROWS"));
        } else {
            None
        };
        self.require(")").map(|()| (OverClause { base, partition_keys, order, frame }, operands))
    }

    fn frame_bound(&mut self) -> Checked<i64> {
        if self.takes("CURRENT ROW") {
            return Ok(0);
        }
        let distance = if self.takes("UNBOUNDED") { UNBOUNDED } else { self.whole_number()?.into() };
        let sign = self.choice(&[("PRECEDING", -1), ("FOLLOWING", 1)]);
        Ok(sign.ok_or_else(|| self.expected("PRECEDING or FOLLOWING"))? * distance)
    }
}
