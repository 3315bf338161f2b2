//! The grammar of rows: `(a, b)` in conditions, and `VALUES`.

use super::parser::SqlParser;
use super::tree::{Comparison, Identifier, Select, SelectItem, SetOperator, SourceRows, Term, TermForm};
use crate::error::{Checked, Span};

/// The most characters of a row that is compared with a list.
const LISTED_ROW_CHARS_MAX: usize = 500;

impl SqlParser<'_> {
    /// Returns a test. If its first operand is a row, `=`, `<>` and `IN` become comparisons of the rows' values.
    pub(super) fn made_test(&self, form: TermForm, operands: Vec<Term>, start: Span) -> Checked<Term> {
        let is_unequal = form == TermForm::Comparison(Comparison::NotEqual);
        let is_equality = is_unequal || matches!(form, TermForm::In | TermForm::Comparison(Comparison::Equal));
        if !is_equality || operands[0].form != TermForm::Row {
            return self.made(form, operands, start);
        }
        let (row, others) = (&operands[0], &operands[1..]);
        // The row is copied for each other one, so rows within it would multiply.
        let is_small = row.span.end - row.span.start <= LISTED_ROW_CHARS_MAX && row.operands.iter().all(is_column);
        if others.len() > 1 && !is_small {
            return Err(row.span.error("before a list, a row takes only a few columns; write IN (VALUES (…), …)"));
        }
        let any = self.made(
            TermForm::Or,
            others.iter().map(|other| self.equal_rows(row, other)).collect::<Checked<_>>()?,
            start,
        )?;
        if is_unequal { self.made(TermForm::Not, vec![any], start) } else { Ok(any) }
    }

    fn equal_rows(&self, row: &Term, other: &Term) -> Checked<Term> {
        if other.form != TermForm::Row || other.operands.len() != row.operands.len() {
            return Err(other.span.error(format!("this must be a row of {} values", row.operands.len())));
        }
        let equal = |(left, right): (&Term, &Term)| {
            self.made(TermForm::Comparison(Comparison::Equal), vec![left.clone(), right.clone()], row.span)
        };
        self.made(TermForm::And, row.operands.iter().zip(&other.operands).map(equal).collect::<Checked<_>>()?, row.span)
    }

    /// Parses the rows behind `VALUES`, as the union of a `SELECT` for each.
    pub(super) fn listed_rows(&mut self, start: Span) -> Checked<Select> {
        let mut rows = self.list(Self::listed_row)?;
        let first = rows.remove(0);
        let others = rows.into_iter().map(|row| (SetOperator::UnionAll, row)).collect();
        Ok(Select::all_of(SourceRows::Combined(first.into(), others), self.since(start)))
    }

    fn listed_row(&mut self) -> Checked<Select> {
        let start = self.span();
        self.require("(")?;
        let name = |number: usize| Identifier { typed: format!("column{number}"), is_quoted: false, span: start };
        let values = self.list(Self::term)?.into_iter().zip(1..);
        let items = values.map(|(value, number)| SelectItem::One(value, Some(name(number)))).collect();
        self.require(")").map(|()| Select { items, ..Select::all_of(SourceRows::One, self.since(start)) })
    }
}

fn is_column(term: &Term) -> bool {
    match &term.form {
        TermForm::Dotted(_) | TermForm::Field(_) => matches!(term.operands[0].form, TermForm::Column(_)),
        form => matches!(form, TermForm::Column(_)),
    }
}
