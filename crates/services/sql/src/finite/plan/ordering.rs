//! Plans `ORDER BY`, `DISTINCT`, `OFFSET` and `LIMIT`.

use crate::bare::ResultColumn;
use crate::error::Checked;
use crate::expression::Binder;
use crate::finite::operators::{RowOperator, RowStep};
use crate::plan::OutputColumn;
use crate::syntax::tree::{Select, Term, TermForm};

/// The keys of `ORDER BY` and then those of `DISTINCT ON`. They stand before the outputs until the rows are in order.
pub(super) struct ResultOrder {
    pub(super) keys: Vec<OutputColumn>,
}

/// Returns the output that a term names, or whose position it is.
pub(super) fn output_position(term: &Term, names: &[String], plain_names: &[String]) -> Checked<Option<usize>> {
    match &term.form {
        TermForm::Column(name) => {
            Ok([names, plain_names].iter().find_map(|all| name.position(all.iter().map(String::as_str))))
        }
        TermForm::Literal(value) => {
            let position = value.as_i64().and_then(|number| usize::try_from(number).ok()?.checked_sub(1));
            let wrong = || {
                term.span.error(format!("a constant here must be the position of a column, from 1 to {}", names.len()))
            };
            position.filter(|at| *at < names.len()).map(Some).ok_or_else(wrong)
        }
        _ => Ok(None),
    }
}

impl ResultOrder {
    pub(super) fn terms(select: &Select) -> impl Iterator<Item = &Term> {
        select.order_by.iter().map(|(term, _)| term).chain(select.distinct.iter().flatten())
    }

    pub(super) fn bind(
        select: &Select,
        outputs: &[OutputColumn],
        plain_names: &[String],
        binder: &mut Binder<'_>,
    ) -> Checked<ResultOrder> {
        let names: Vec<String> = outputs.iter().map(|output| output.name.clone()).collect();
        let mut keys = Vec::new();
        for term in ResultOrder::terms(select) {
            let known = output_position(term, &names, plain_names)?;
            let key = known.map_or_else(|| binder.bind(term), |at| Ok(outputs[at].value.clone()))?;
            if select.distinct.as_ref().is_some_and(Vec::is_empty) && outputs.iter().all(|output| output.value != key) {
                return Err(term.span.error("with DISTINCT, each key of ORDER BY must be selected"));
            }
            let value = if keys.len() < select.order_by.len() { key.sortable() } else { key };
            keys.push(OutputColumn { name: String::new(), value });
        }
        Ok(ResultOrder { keys })
    }

    /// Takes rows with the keys and these outputs, and returns the outputs of the wanted rows.
    pub(super) fn apply(&self, select: &Select, rows: RowOperator, outputs: &[ResultColumn]) -> RowOperator {
        let keys = self.keys.len();
        let sort_keys = select.order_by.len();
        let end = select.limit.map_or(u64::MAX, |limit| limit.saturating_add(select.offset));
        let has_distinct_on = keys > sort_keys;
        let kept = if has_distinct_on { usize::MAX } else { end.try_into().unwrap_or(usize::MAX) };
        let output_types = outputs.iter().map(|column| column.of.clone()).collect();
        let key_types = self.keys[sort_keys..].iter().map(|key| key.value.of.clone()).collect();
        let steps = [
            (
                select.distinct.is_some() && !has_distinct_on,
                RowStep::Distinct(keys..keys + outputs.len(), output_types),
            ),
            (sort_keys > 0, RowStep::Sort(select.order_by.iter().map(|(_, order)| *order).collect(), kept)),
            (has_distinct_on, RowStep::Distinct(sort_keys..keys, key_types)),
            (select.limit.is_some() || select.offset > 0, RowStep::Limit(select.offset..end)),
            (keys > 0, RowStep::Strip(keys)),
        ];
        steps.into_iter().filter(|(is_needed, _)| *is_needed).fold(rows, |rows, (_, step)| rows.then(step))
    }
}
