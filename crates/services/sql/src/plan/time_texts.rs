//! Lets the groups and the joins of a topology go by the times in inferred texts. Its stores compare keys by their bytes.

use super::joins::JoinMethod;
use super::planner::QueryPlan;
use crate::error::Checked;
use crate::expression::Binder;
use crate::syntax::tree::RelationKind;
use crate::types::TimeRules;

impl QueryPlan {
    /// Only a bare query has inferred texts, so no join depends on the partition of a key. A table keeps the key of its records.
    pub(super) fn join_texts_by_time(&mut self) {
        let joins = self.joins.iter_mut().filter(|_| self.input_kind == RelationKind::Stream);
        // The key of the records behind such a join is no longer the one that a later join was planned with.
        for join in joins.skip_while(|join| !join.left.keys.iter().any(|key| key.of.has_times())) {
            join.left.has_key = false;
            if matches!(join.method, JoinMethod::Streams(_)) {
                join.right.has_key = false;
                join.left
                    .keys
                    .iter_mut()
                    .chain(&mut join.right.keys)
                    .for_each(|key| *key = key.clone().sortable(TimeRules::Exact));
            }
        }
    }

    pub(super) fn group_texts_by_time(&mut self, binder: &Binder<'_>) -> Checked<()> {
        let Some(grouping) = &mut self.grouping else { return Ok(()) };
        let mut shown = Vec::new();
        for key in &mut grouping.keys {
            let is_text = key.of.has_times();
            shown.push((key.clone(), if is_text { binder.first_spelling(key.clone())? } else { key.clone() }));
            *key = key.clone().sortable(TimeRules::Exact);
        }
        for expression in self.outputs.iter_mut().map(|output| &mut output.value).chain(&mut self.having) {
            expression.replace(&mut |part| {
                let of_key = shown.iter().find(|(key, _)| key == part).map(|(_, value)| value);
                of_key.or(part.is_aggregate().then_some(part)).cloned()
            });
        }
        Ok(())
    }
}
