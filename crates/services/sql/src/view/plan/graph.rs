//! The operators of a view while they are planned, and what is known about their rows.

use super::keys::UniqueKeys;
use crate::error::{Checked, SqlError};
use crate::expression::SubqueryResult;
use crate::finite::{RowOperator, RowStep};
use crate::view::operators::{OperatorNode, StatelessStep, ViewClock, ViewOperator};
use crate::view::state::StateMap;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A change recurses through the operators.
const OPERATORS_MAX: usize = 1000;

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
    pub(super) nodes: Vec<OperatorNode>,
    /// For each operator, its line in `EXPLAIN` and its inputs.
    labels: Vec<(String, Vec<usize>)>,
    /// The operators that read each topic.
    pub(super) scans: BTreeMap<String, Vec<usize>>,
    /// The topics with which some state grows.
    pub(super) growing: BTreeSet<String>,
    pub(super) warnings: BTreeSet<String>,
    pub(super) clock: ViewClock,
    /// Each with its rows once an expression has used it.
    pub(super) subqueries: Vec<(&'a RowOperator, &'a Arc<SubqueryResult>, Option<PlannedRows>)>,
}

impl<'a> OperatorGraph<'a> {
    pub(super) fn new(subqueries: &'a [(RowOperator, Arc<SubqueryResult>)], clock: ViewClock) -> OperatorGraph<'a> {
        let subqueries = subqueries.iter().map(|(rows, result)| (rows, result, None)).collect();
        let (nodes, labels, scans, growing, warnings) = Default::default();
        OperatorGraph { nodes, labels, scans, growing, warnings, clock, subqueries }
    }

    /// Returns the map for the next operator.
    pub(super) fn next_map(&self) -> StateMap {
        StateMap::of_operator(self.nodes.len() as u16)
    }

    /// Adds an operator behind its inputs, and returns its position. `EXPLAIN` leaves out one with an empty label.
    pub(super) fn add(
        &mut self,
        operator: impl ViewOperator + 'static,
        inputs: &[&PlannedRows],
        label: impl Into<String>,
    ) -> Checked<usize> {
        let position = self.nodes.len();
        if position >= OPERATORS_MAX {
            return Err(SqlError::new(format!(
                "a view has at most {OPERATORS_MAX} operators; store a part as another view"
            )));
        }
        inputs.iter().zip(0..).for_each(|(input, number)| self.nodes[input.node].readers.push((position, number)));
        self.nodes.push(OperatorNode { operator: Box::new(operator), readers: Vec::new() });
        self.labels.push((label.into(), inputs.iter().map(|input| input.node).collect()));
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
        let node = self.add(StatelessStep { step: RowStep::Pick(positions), keeps_order: false }, &[&rows], "")?;
        Ok(PlannedRows { node, width, keys, ..rows })
    }

    /// Returns a line for each operator, with its inputs below it.
    pub(super) fn describe(&self, root: usize) -> Vec<String> {
        let mut lines = Vec::new();
        let mut seen = BTreeSet::new();
        let mut open = vec![(root, 1)];
        while let Some((node, indent)) = open.pop() {
            let (label, inputs) = &self.labels[node];
            let is_new = seen.insert(node);
            let label = if is_new { label } else { "the same subquery" };
            lines.extend((!label.is_empty()).then(|| format!("{}{label}", "  ".repeat(indent))));
            let indent = indent + usize::from(!label.is_empty());
            open.extend(inputs.iter().rev().filter(|_| is_new).map(|input| (*input, indent)));
        }
        lines
    }
}
