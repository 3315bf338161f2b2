//! What the binder reports about a statement, because it may mean something else beside a record that no sample is like.

use super::binder::Binder;
use super::{Expression, Operator};
use crate::formats::ANY_VALUE;
use crate::syntax::tree::{Term, TermForm};
use crate::types::SqlType;
use std::collections::{BTreeMap, BTreeSet};

/// The functions that write the numbers within their first argument into a text.
const PRINTING: [&str; 4] = ["TO_JSON_STRING", "JSON_EMBED", "ARRAY_JOIN", "ARRAY_TO_STRING"];

/// The functions whose result is an integer, whatever the types of their rows are.
const COUNTING: [&str; 5] = ["COUNT", "ROW_NUMBER", "RANK", "DENSE_RANK", "NTILE"];

#[derive(Clone, Default)]
pub(crate) struct NameUses {
    /// The columns and the fields that the statement names, as their sources spell them.
    pub(crate) found: BTreeSet<String>,
    /// The columns that a `*` stands for.
    pub(crate) starred: BTreeSet<String>,
    /// The names that stand without their source, as they were typed.
    pub(crate) unqualified: BTreeSet<String>,
    /// Those of them that a subquery has taken from a query around it.
    pub(crate) outer: BTreeSet<String>,
    /// How often the statement divides or prints an integer of an undeclared source. The same number gives another result there
    /// as a `DOUBLE`.
    pub(crate) integer_uses: usize,
    /// How often it computes a decimal from such a number. A `DOUBLE` may round that result.
    pub(crate) decimal_uses: usize,
    /// Whether it divides an inferred integer of a view by another integer. A fraction in any record changes each such quotient.
    pub(crate) divides_inferred: bool,
    /// The spans of the texts that it reads from fields without a cast. Each has whether its samples were of several kinds.
    pub(crate) texts: BTreeMap<[usize; 2], bool>,
    /// The types that the statement shows for its parameters, by their numbers.
    pub(crate) parameters: BTreeMap<usize, SqlType>,
}

impl NameUses {
    /// Returns whether the statement names a column or a field, also by a `*`.
    pub(crate) fn has(&self, name: &str) -> bool {
        self.found.contains(name) || self.starred.contains(name)
    }

    /// Returns whether the result could be another one if some of these columns were of the type `DOUBLE`.
    pub(crate) fn needs_exact_numbers(&self, columns: &[(String, SqlType)]) -> bool {
        self.integer_uses + self.decimal_uses > 0
            && columns.iter().any(|(name, of)| self.has(name) && exact_numbers(of) > 0)
    }
}

fn place(term: &Term) -> [usize; 2] {
    [term.span.start, term.span.end]
}

/// Counts the integers and the decimals within a type.
fn exact_numbers(of: &SqlType) -> usize {
    usize::from(of.is_number() && *of != SqlType::Double) + of.parts().into_iter().map(exact_numbers).sum::<usize>()
}

impl Binder<'_> {
    pub(crate) fn note(&self, change: impl FnOnce(&mut NameUses)) {
        if let Some(uses) = self.rules.uses {
            change(&mut uses.borrow_mut());
        }
    }

    pub(super) fn note_division(&self, quotient: &Expression) {
        if matches!(quotient.of, SqlType::Integer | SqlType::BigInt) {
            self.note_integers(quotient);
        }
        self.note(|uses| uses.divides_inferred |= quotient.of == SqlType::InferredInteger);
    }

    pub(super) fn note_call(&self, function: &str, arguments: &[Expression]) {
        if let Some(printed) = arguments.first().filter(|_| PRINTING.contains(&function)) {
            self.note_integers(printed);
        }
    }

    /// Notes what a bound term does with the types of samples. The operand of a concatenation has a cast around it.
    pub(super) fn note_term(&mut self, term: &Term, bound: &Expression) {
        use TermForm::{Cast, Column, Dotted, Field, Member, RoundingCast, Subscript};
        if matches!(term.form, Cast(_) | RoundingCast(_)) {
            self.casts.insert(place(term));
            self.note(|uses| _ = uses.texts.remove(&place(&term.operands[0])));
        } else if matches!(term.form, Column(_) | Dotted(_) | Field(_) | Member(false) | Subscript) {
            self.note_field(term, bound);
        } else if bound.of.contains(|part| matches!(part, SqlType::Decimal { .. })) {
            // A term that only passes a decimal on rounds nothing.
            let is_computed = matches!(bound.operator, Operator::Arithmetic(_));
            let computed = || bound.operands.iter().filter(|it| is_computed || it.operator == Operator::Cast);
            self.note(|uses| uses.decimal_uses += usize::from(computed().any(|it| self.has_sampled_type(it))));
        }
        let is_printing = |it: &&Expression| it.operator == Operator::Cast && it.of.contains(SqlType::is_text);
        for printed in bound.operands.iter().chain([bound]).filter(is_printing).flat_map(|cast| &cast.operands) {
            self.note_integers(printed);
        }
    }

    /// Notes a term that reads a column or a field.
    pub(crate) fn note_field(&self, term: &Term, bound: &Expression) {
        self.note(|uses| uses.texts.extend(bound.of.is_text().then(|| (place(term), bound.of == ANY_VALUE))));
    }

    fn note_integers(&self, value: &Expression) {
        self.note(|uses| uses.integer_uses += if self.has_sampled_type(value) { exact_numbers(&value.of) } else { 0 });
    }

    /// Returns whether a fraction in some record could turn a part of a value into a `DOUBLE`. The column of a query counts
    /// too, because that query may read an undeclared topic.
    fn has_sampled_type(&self, value: &Expression) -> bool {
        match &value.operator {
            _ if exact_numbers(&value.of) == 0 || self.casts.contains(&[value.span.start, value.span.end]) => false,
            Operator::Column(_) | Operator::Parameter(_) | Operator::Subquery(_) => {
                let mut own = self.scope.columns.iter().filter(|column| column.value == *value);
                let is_declared = |source| self.scope.declared.contains(&source);
                own.all(|it| it.is_listed && !it.source.is_some_and(is_declared))
            }
            Operator::Call(site) | Operator::Over(site, _)
                if COUNTING.contains(&site.function.name) || site.counts_members() =>
            {
                false
            }
            _ => value.operands.iter().any(|operand| self.has_sampled_type(operand)),
        }
    }
}
