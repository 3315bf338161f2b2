//! Subqueries whose `WHERE` equates their columns with those of the query around them. Such a subquery runs once for all keys.
//!
//! ```text
//! EXISTS (SELECT * FROM t WHERE t.k = o.k)     o.k IN (SELECT t.k FROM t), and false instead of null
//! (SELECT SUM(v) FROM t WHERE t.k = o.k)       the row of o.k in (SELECT t.k, SUM(v) FROM t GROUP BY 1), or the sum of no rows
//! ```

use super::binder::{Binder, constant};
use super::{Expression, Operator, SubqueryUse};
use crate::error::Checked;
use crate::functions::{FunctionBody, SqlFunction};
use crate::syntax::tree::{Comparison, Identifier, Select, SelectItem, Term, TermForm};
use crate::types::SqlType;
use ottla_connector::Value;

/// The most copies of a subquery that one formula gets.
const FORMULA_AGGREGATES_MAX: usize = 8;

/// A subquery without its equalities. It selects their inner sides.
struct KeyedSubquery {
    keys: Select,
    outer_keys: Vec<Term>,
}

impl Binder<'_> {
    /// Returns None unless the subquery has one of the two forms.
    pub(super) fn correlated(&mut self, select: &Select, usage: SubqueryUse) -> Option<Checked<Expression>> {
        let keyed = self.split_equalities(select)?;
        let item_has = |is_wanted: fn(&TermForm) -> bool| {
            select.items.iter().any(
                |item| matches!(item, SelectItem::One(term, _) | SelectItem::Fields(term) if term.count(is_wanted) > 0),
            )
        };
        match (usage, &select.items[..], select.limit) {
            (SubqueryUse::Exists, _, None | Some(1..))
                if !item_has(|form| matches!(form, TermForm::Call(_) | TermForm::Aggregate(..))) =>
            {
                let is_listed = self.planned_subquery(&keyed.keys, SubqueryUse::In, &keyed.outer_keys);
                Some(is_listed.map(|it| it.within(Operator::NullAsFalse, SqlType::Boolean)))
            }
            (SubqueryUse::Scalar, [SelectItem::One(item, _)], None)
                if !item_has(|form| matches!(form, TermForm::Over(_))) =>
            {
                Some(self.value_by_key(select, item, keyed))
            }
            _ => None,
        }
    }

    fn value_by_key(&mut self, select: &Select, item: &Term, mut keyed: KeyedSubquery) -> Checked<Expression> {
        // Each aggregate gets a subquery of its own, so that a division around them fails only for a key that a row has.
        let is_formula = (1..=FORMULA_AGGREGATES_MAX).contains(&item.count(is_aggregate)) && !is_aggregate(&item.form);
        if is_formula && let Some(formula) = over_subqueries(item, select) {
            return self.bind(&formula);
        }
        let literal = |value| Term::literal(value, select.span);
        let mut without_rows = constant(Value::Null, select.span);
        if item.count(is_aggregate) > 0 {
            keyed.keys.group_by = (1..).map(Value::Int32).map(literal).take(keyed.outer_keys.len()).collect();
            let of_nothing = Select { filter: Some(literal(Value::Boolean(false))), ..select.clone() };
            without_rows = self.planned_subquery(&of_nothing, SubqueryUse::Scalar, &[])?;
        }
        keyed.keys.items.push(SelectItem::One(item.clone(), None));
        let mut value = self.planned_subquery(&keyed.keys, SubqueryUse::ByKey, &keyed.outer_keys)?;
        value.operands.push(without_rows);
        Ok(value)
    }

    fn split_equalities(&self, select: &Select) -> Option<KeyedSubquery> {
        let is_plain = select.group_by.is_empty()
            && select.having.is_none()
            && select.window.is_none()
            && select.distinct.is_none()
            && select.order_by.is_empty()
            && select.offset == 0;
        let mut filter = select.filter.clone().filter(|_| is_plain)?;
        let (outer_keys, inner): (Vec<Term>, Vec<Term>) = self.take_equalities(&mut filter, select).into_iter().unzip();
        let name = |number| Identifier { typed: format!("key {number}"), is_quoted: true, span: select.span };
        let items = inner.into_iter().zip(1..).map(|(key, number)| SelectItem::One(key, Some(name(number)))).collect();
        (!outer_keys.is_empty()).then(|| KeyedSubquery {
            keys: Select { items, filter: Some(filter), limit: None, ..select.clone() },
            outer_keys,
        })
    }

    /// Replaces each such equality by `TRUE`, and returns its outer and its inner side.
    fn take_equalities(&self, condition: &mut Term, select: &Select) -> Vec<(Term, Term)> {
        let (outer, inner) = match (&condition.form, &mut condition.operands[..]) {
            (TermForm::And, all) => {
                return all.iter_mut().flat_map(|part| self.take_equalities(part, select)).collect();
            }
            (TermForm::Comparison(Comparison::Equal), [outer, inner] | [inner, outer])
                if self.is_outer_column(outer, select) =>
            {
                (outer.clone(), inner.clone())
            }
            _ => return Vec::new(),
        };
        *condition = Term::literal(Value::Boolean(true), condition.span);
        vec![(outer, inner)]
    }

    /// Returns whether a term is `source.column` with a source that only the query around the subquery has.
    fn is_outer_column(&self, term: &Term, select: &Select) -> bool {
        let (TermForm::Dotted(_), [Term { form: TermForm::Column(source), .. }]) = (&term.form, &term.operands[..])
        else {
            return false;
        };
        let mut inner_names =
            select.sources().map(|inner| inner.alias.as_ref().unwrap_or(&inner.name).typed.to_uppercase());
        let own = source.typed.to_uppercase();
        self.scope.source(source).is_some()
            && !inner_names.any(|name| name == own || name.ends_with(&format!(".{own}")))
    }
}

/// Replaces each aggregate in a term by a query that selects it. Returns None if the rest of the term needs the names of that query.
fn over_subqueries(term: &Term, select: &Select) -> Option<Term> {
    let mut outer = term.clone();
    match &term.form {
        TermForm::Column(_) | TermForm::Scalar(_) | TermForm::Exists(_) | TermForm::InQuery(_) => return None,
        form if is_aggregate(form) => {
            let items = vec![SelectItem::One(term.clone(), None)];
            outer.form = TermForm::Scalar(Select { items, span: term.span, ..select.clone() }.into());
            outer.operands.clear();
        }
        _ => outer.operands = term.operands.iter().map(|part| over_subqueries(part, select)).collect::<Option<_>>()?,
    }
    Some(outer)
}

fn is_aggregate(form: &TermForm) -> bool {
    let (TermForm::Call(name) | TermForm::Aggregate(name, _)) = form else { return false };
    SqlFunction::named(name).is_ok_and(|function| matches!(function.body, FunctionBody::Aggregate(_)))
}
