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
    /// The texts that are made of such integers.
    integer_texts: usize,
}

impl NameUses {
    /// Returns the number of expressions that give a whole number another result once its column has fractions.
    pub(crate) fn of_integers(&self) -> usize {
        self.integer_divisions + self.integer_texts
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
        let is_doubtful = |number: &Expression| is_integer(&number.of) && self.has_sampled_integer(number);
        let casts = text.operands.iter().filter(|operand| operand.operator == Operator::Cast && operand.of.is_text());
        if text.of.is_text() && text.operands.iter().chain(casts.flat_map(|cast| &cast.operands)).any(is_doubtful) {
            self.note(|uses| uses.integer_texts += 1);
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
