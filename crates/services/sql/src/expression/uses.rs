//! What the binder reports about a statement, because it may mean something else beside a record that no sample is like.

use super::binder::Binder;
use super::{Expression, Operator};
use crate::types::SqlType;
use std::collections::BTreeSet;

#[derive(Clone, Default)]
pub(crate) struct NameUses {
    /// The columns and the fields that the statement names, as their sources spell them.
    pub(crate) found: BTreeSet<String>,
    /// The names that stand without their source, as they were typed.
    pub(crate) unqualified: BTreeSet<String>,
    /// Those of them that a subquery has taken from a query around it.
    pub(crate) outer: BTreeSet<String>,
    /// The divisions of integers that are computed from the columns of an undeclared source.
    pub(crate) integer_divisions: usize,
    /// The types of the values with such integers that become texts.
    printed_types: Vec<SqlType>,
}

impl NameUses {
    /// Returns whether the statement gives a whole number another result than it did with narrower columns.
    pub(crate) fn changes_rows(&self, narrower: &NameUses) -> bool {
        self.integer_divisions < narrower.integer_divisions || self.printed_types != narrower.printed_types
    }
}

fn is_integer(of: &SqlType) -> bool {
    matches!(of, SqlType::Integer | SqlType::BigInt)
}

impl Binder<'_> {
    pub(super) fn note(&self, change: impl FnOnce(&mut NameUses)) {
        if let Some(uses) = self.rules.uses {
            change(&mut uses.borrow_mut());
        }
    }

    pub(super) fn note_division(&self, quotient: &Expression) {
        let is_doubtful = is_integer(&quotient.of) && self.has_sampled_integer(quotient);
        self.note(|uses| uses.integer_divisions += usize::from(is_doubtful));
    }

    /// The operand of a concatenation has a cast around it.
    pub(super) fn note_text(&self, text: &Expression) {
        if !text.of.is_text() {
            return;
        }
        let is_printing =
            |it: &&Expression| it.of.is_text() && matches!(it.operator, Operator::Cast | Operator::Call(_));
        let values = text.operands.iter().chain([text]).filter(is_printing).flat_map(|printing| &printing.operands);
        for value in values.filter(|value| value.of.contains(is_integer) && self.has_sampled_integer(value)) {
            self.note(|uses| uses.printed_types.push(value.of.clone()));
        }
    }

    /// The column of a query counts too, because that query may read an undeclared topic.
    fn has_sampled_integer(&self, value: &Expression) -> bool {
        match &value.operator {
            Operator::Column(_) | Operator::Parameter(_) | Operator::Subquery(_) => {
                let mut own = self.scope.columns.iter().filter(|column| column.value == *value);
                let is_declared = |source| self.scope.declared.contains(&source);
                value.of.contains(is_integer) && own.all(|it| it.is_listed && !it.source.is_some_and(is_declared))
            }
            Operator::Call(site) if site.function.name == "COUNT" || site.counts_members() => false,
            _ => value.operands.iter().any(|operand| self.has_sampled_integer(operand)),
        }
    }
}
