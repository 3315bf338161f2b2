//! The operators of a stored plan. `view/operators` has their code, and describes their fields and their state.

use super::expressions::StoredUsage;
use crate::bare::ResultColumn;
use crate::expression::{Expression, SubqueryUse};
use crate::finite::HashJoin;
use crate::plan::{OutputColumn, PlannedSource};
use crate::syntax::tree::{SetOperator, SortOrder};
use crate::types::{SqlType, TimeRules};
use crate::view::operators::{ClockWatch, GroupRole, JoinBand, TopRule};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ops::Range;

/// A change recurses through the operators.
pub(in crate::view::plan) const OPERATORS_MAX: usize = 1000;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct StoredPlan {
    pub(crate) columns: Vec<ResultColumn>,
    /// The unique keys of the result, the shortest first. An empty one says that it has at most one row.
    pub(crate) keys: Vec<BTreeSet<usize>>,
    pub(crate) times: TimeRules,
    /// Each stands behind its inputs. Its position is the prefix of its state.
    pub(in crate::view::plan) nodes: Vec<PlanNode>,
    /// The position of the operator whose rows are the result.
    pub(in crate::view::plan) root: usize,
    /// Whether no row ever leaves the result. Each row is then published at once, unless the topic has rows to replace.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::view::plan) only_grows: bool,
    /// Whether the published record of a growing result's row stands for its count of 1.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(in crate::view::plan) omits_first_count: bool,
    /// A line for each operator, with the state that it keeps.
    pub(crate) lines: Vec<String>,
    pub(crate) warnings: Vec<String>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::view::plan) struct PlanNode {
    pub(in crate::view::plan) operator: PlanOperator,
    pub(in crate::view::plan) inputs: Vec<usize>,
}

/// `keeps_order` says whether a later operator depends on the order of the rows.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::view::plan) enum PlanOperator {
    OneRow,
    StreamScan {
        source: PlannedSource,
        keeps_order: bool,
    },
    TableScan {
        source: PlannedSource,
        keeps_order: bool,
        needs_keys: bool,
        prefilter: Vec<Expression>,
    },
    Filter {
        tests: Vec<Expression>,
    },
    Prefilter {
        tests: Vec<Expression>,
    },
    Project {
        outputs: Vec<OutputColumn>,
    },
    Pick {
        positions: Vec<usize>,
    },
    Sort {
        orders: Vec<SortOrder>,
    },
    Explode {
        arrays: Vec<Expression>,
        keeps_order: bool,
    },
    Join {
        join: HashJoin,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        band: Option<JoinBand>,
        keeps_order: bool,
    },
    UnionAll {
        keeps_order: bool,
    },
    SetOperation {
        operators: Vec<SetOperator>,
        types: Vec<SqlType>,
        keeps_order: bool,
    },
    Group {
        keys: Vec<Expression>,
        aggregates: Vec<Expression>,
        /// The positions of the keys of `ROLLUP`.
        rollup: Range<usize>,
        /// Whether rows can leave the input.
        retracts: bool,
        keeps_order: bool,
        #[serde(default, skip_serializing_if = "GroupRole::is_plain")]
        role: GroupRole,
    },
    Over {
        calls: Vec<Expression>,
        partition_keys: usize,
        keeps_order: bool,
    },
    Top(TopRule),
    BestRow {
        rule: TopRule,
        holds_result: bool,
    },
    Lookup {
        #[serde(with = "StoredUsage")]
        usage: SubqueryUse,
        /// So many of the first operands are the keys of the subquery.
        keys: usize,
        operands: Vec<Expression>,
    },
    Clock(ClockWatch),
}

impl PlanOperator {
    /// Returns whether its entries stand for the published rows.
    pub(in crate::view::plan) fn holds_result(&self) -> bool {
        matches!(self, PlanOperator::Group { role, .. } if role.holds_result())
            || matches!(self, PlanOperator::BestRow { holds_result: true, .. })
    }

    /// Returns the topic that it reads.
    pub(in crate::view::plan) fn topic(&self) -> Option<&String> {
        let (PlanOperator::StreamScan { source, .. } | PlanOperator::TableScan { source, .. }) = self else {
            return None;
        };
        Some(&source.relation.topic)
    }
}

impl StoredPlan {
    /// Returns the topics that it reads.
    pub(crate) fn topics(&self) -> BTreeSet<&String> {
        self.nodes.iter().filter_map(|node| node.operator.topic()).collect()
    }

    /// Returns whether each record of a topic counts, as opposed to the last one of each key.
    pub(crate) fn reads_history(&self, topic: &str) -> bool {
        let mut operators = self.nodes.iter().map(|node| &node.operator);
        operators.any(|it| matches!(it, PlanOperator::StreamScan { source, .. } if source.relation.topic == topic))
    }

    /// Returns whether the operators fit together, as those of each plan do that no person has edited.
    pub(super) fn is_connected(&self) -> bool {
        let is_sound = |(position, node): (usize, &PlanNode)| {
            let has_calls = match &node.operator {
                PlanOperator::Group { keys, aggregates, rollup, .. } => {
                    aggregates.iter().all(Expression::is_aggregate) && keys.get(rollup.clone()).is_some()
                }
                _ => true,
            };
            has_calls && node.inputs.iter().all(|input| *input < position)
        };
        self.nodes.len() <= OPERATORS_MAX && self.root < self.nodes.len() && self.nodes.iter().enumerate().all(is_sound)
    }
}
