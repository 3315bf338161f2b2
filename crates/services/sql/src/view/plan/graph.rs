//! The operators of a view while they are planned, and what is known about their rows.

use super::keys::UniqueKeys;
use super::stored::{OPERATORS_MAX, PlanNode, PlanOperator};
use crate::error::{Checked, SqlError};
use crate::expression::SubqueryResult;
use crate::finite::RowOperator;
use crate::view::operators::GroupOutput;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The rows of an operator.
#[derive(Clone)]
pub(super) struct PlannedRows {
    pub(super) node: usize,
    pub(super) width: usize,
    /// Whether a row can leave.
    pub(super) retracts: bool,
    /// The topics each of whose records may stay among these rows.
    pub(super) growing: BTreeSet<String>,
    pub(super) keys: UniqueKeys,
}

pub(super) struct OperatorGraph<'a> {
    /// Each stands behind its inputs.
    pub(super) nodes: Vec<PlanNode>,
    /// For each operator, its line in `EXPLAIN`.
    labels: Vec<String>,
    /// The topics with which some state grows.
    pub(super) growing: BTreeSet<String>,
    pub(super) warnings: BTreeSet<String>,
    /// Whether operators may differ from those of a view without a stored plan.
    pub(super) is_optimizing: bool,
    /// Each with its rows once an expression has used it.
    pub(super) subqueries: Vec<(&'a RowOperator, &'a Arc<SubqueryResult>, Option<PlannedRows>)>,
}

impl<'a> OperatorGraph<'a> {
    pub(super) fn new(subqueries: &'a [(RowOperator, Arc<SubqueryResult>)]) -> OperatorGraph<'a> {
        let subqueries = subqueries.iter().map(|(rows, result)| (rows, result, None)).collect();
        let (nodes, labels, growing, warnings) = Default::default();
        OperatorGraph { nodes, labels, growing, warnings, is_optimizing: false, subqueries }
    }

    /// Returns an empty graph, in which a part of the same statement is planned only to learn about its rows.
    pub(super) fn for_trial(&self) -> OperatorGraph<'a> {
        let subqueries = self.subqueries.iter().map(|(rows, result, _)| (*rows, *result, None)).collect();
        OperatorGraph { subqueries, ..OperatorGraph::new(&[]) }
    }

    /// Lets the groups or the best rows behind the last operator stand for the published rows, if no operator with state lies between.
    pub(super) fn mark_result_holder(&mut self, mut node: usize) {
        loop {
            let PlanNode { operator, inputs } = &mut self.nodes[node];
            match operator {
                PlanOperator::Project { .. } | PlanOperator::Pick { .. } | PlanOperator::Filter { .. } => {
                    node = inputs[0]
                }
                PlanOperator::Group { role, .. } => {
                    role.output = GroupOutput::ViewResult;
                    return;
                }
                PlanOperator::BestRow { holds_result, .. } => {
                    *holds_result = true;
                    return;
                }
                _ => return,
            }
        }
    }

    /// Adds an operator behind its inputs, and returns its position. `EXPLAIN` leaves out one with an empty label.
    pub(super) fn add(
        &mut self,
        operator: PlanOperator,
        inputs: &[&PlannedRows],
        label: impl Into<String>,
    ) -> Checked<usize> {
        let position = self.nodes.len();
        if position >= OPERATORS_MAX {
            return Err(SqlError::new(format!(
                "a view has at most {OPERATORS_MAX} operators; store a part as another view"
            )));
        }
        self.nodes.push(PlanNode { operator, inputs: inputs.iter().map(|input| input.node).collect() });
        self.labels.push(label.into());
        Ok(position)
    }

    /// Notes that the state has all of these rows.
    pub(super) fn keep(&mut self, rows: &PlannedRows) {
        self.growing.extend(rows.growing.iter().cloned());
    }

    /// Keeps the values at these positions.
    pub(super) fn pick(&mut self, rows: PlannedRows, positions: Vec<usize>) -> Checked<PlannedRows> {
        if positions.iter().copied().eq(0..rows.width) {
            return Ok(rows);
        }
        let keys = rows.keys.moved(&Vec::from_iter(positions.iter().copied().map(Some)));
        let width = positions.len();
        let node = self.add(PlanOperator::Pick { positions }, &[&rows], "")?;
        Ok(PlannedRows { node, width, keys, ..rows })
    }

    /// Returns a line for each operator, with its inputs below it.
    pub(super) fn describe(&self, root: usize) -> Vec<String> {
        let mut lines = Vec::new();
        let mut seen = BTreeSet::new();
        let mut open = vec![(root, 1)];
        while let Some((node, indent)) = open.pop() {
            let is_new = seen.insert(node);
            let label = if is_new { &self.labels[node] } else { "the same subquery" };
            lines.extend((!label.is_empty()).then(|| format!("{}{label}", "  ".repeat(indent))));
            let indent = indent + usize::from(!label.is_empty());
            open.extend(self.nodes[node].inputs.iter().rev().filter(|_| is_new).map(|input| (*input, indent)));
        }
        lines
    }
}
