//! Plans `ORDER BY`, `DISTINCT`, `OFFSET` and `LIMIT`.

use crate::error::Checked;
use crate::expression::Binder;
use crate::finite::operators::RowStep;
use crate::plan::OutputColumn;
use crate::syntax::tree::{Select, SortOrder, Term, TermForm};
use std::ops::Range;

/// The keys of `ORDER BY` and then those of `DISTINCT ON`. They stand before the outputs until the rows are in order.
pub(super) struct ResultOrder {
    pub(super) keys: Vec<OutputColumn>,
    sort_orders: Vec<SortOrder>,
    is_distinct: bool,
    /// The positions of the rows that `OFFSET` and `LIMIT` leave.
    pub(super) wanted: Range<u64>,
    /// The rows are counted apart for each combination of so many first outputs.
    pub(super) partition_keys: usize,
}

impl Default for ResultOrder {
    fn default() -> ResultOrder {
        ResultOrder {
            keys: Vec::new(),
            sort_orders: Vec::new(),
            is_distinct: false,
            wanted: 0..u64::MAX,
            partition_keys: 0,
        }
    }
}

/// Returns the output that a term names, or whose position it is.
pub(super) fn output_position(term: &Term, names: &[String], plain_names: &[String]) -> Checked<Option<usize>> {
    match &term.form {
        TermForm::Column(name) => Ok([names, plain_names]
            .iter()
            .find_map(|all| name.as_spelled(all.iter().map(String::as_str)).position(all.iter().map(String::as_str)))),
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
            if known.is_some() {
                binder.note_field(term, &key);
            }
            if select.distinct.as_ref().is_some_and(Vec::is_empty) && outputs.iter().all(|output| output.value != key) {
                return Err(term.span.error("with DISTINCT, each key of ORDER BY must be selected"));
            }
            let value = if keys.len() < select.order_by.len() { key.sortable(binder.rules.times) } else { key };
            keys.push(OutputColumn { name: String::new(), value });
        }
        Ok(ResultOrder::by(select, keys))
    }

    pub(super) fn by(select: &Select, keys: Vec<OutputColumn>) -> ResultOrder {
        ResultOrder {
            keys,
            sort_orders: select.order_by.iter().map(|(_, order)| *order).collect(),
            is_distinct: select.distinct.is_some(),
            wanted: select.offset..select.limit.map_or(u64::MAX, |limit| limit.saturating_add(select.offset)),
            partition_keys: 0,
        }
    }

    /// Returns the steps that take rows with these keys and outputs, and return the outputs of the wanted rows.
    pub(super) fn steps(&self, values: &[OutputColumn]) -> Vec<RowStep> {
        let keys = self.keys.len();
        let sort_keys = self.sort_orders.len();
        let has_distinct_on = keys > sort_keys;
        let is_partitioned = self.partition_keys > 0;
        let is_limited = self.wanted != (0..u64::MAX);
        let kept = usize::try_from(self.wanted.end).ok().filter(|_| !has_distinct_on && !is_partitioned);
        let distinct = |positions: Range<usize>, wanted| {
            RowStep::Distinct(
                positions.clone(),
                values[positions].iter().map(|it| it.value.of.clone()).collect(),
                wanted,
            )
        };
        let steps = [
            (self.is_distinct && !has_distinct_on).then(|| distinct(keys..values.len(), 0..1)),
            (sort_keys > 0).then(|| RowStep::Sort(self.sort_orders.clone(), kept.unwrap_or(usize::MAX))),
            has_distinct_on.then(|| distinct(sort_keys..keys + self.partition_keys, 0..1)),
            (is_limited && is_partitioned).then(|| distinct(keys..keys + self.partition_keys, self.wanted.clone())),
            (is_limited && !is_partitioned).then(|| RowStep::Limit(self.wanted.clone())),
            (keys > 0).then(|| RowStep::Pick((keys..values.len()).collect())),
        ];
        steps.into_iter().flatten().collect()
    }
}
