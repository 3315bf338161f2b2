//! Makes the operators of a stored plan. It decides nothing, so each release makes the same ones.

use super::keys::KeyColumns;
use super::stored::{PlanNode, PlanOperator, StoredPlan};
use crate::bare::ResultColumn;
use crate::captured::used_fields;
use crate::catalog::Relation;
use crate::error::Span;
use crate::expression::SubqueryResult;
use crate::finite::RowStep;
use crate::plan::Grouping;
use crate::types::TimeRules;
use crate::view::operators::{
    BestRowOperator, ChangeScan, ClockOperator, ClockWatch, GroupOperator, JoinOperator, LookupOperator, OneRow,
    OperatorNode, OverOperator, SetOperation, StatelessStep, StreamScan, TableScan, TopOperator, UnionAll,
    ViewAggregate, ViewClock, ViewOperator,
};
use crate::view::result::ResultLayout;
use crate::view::state::StateMap;
use std::collections::{BTreeMap, BTreeSet};

/// The operators of a view before their first change. [`StoredPlan`] describes most fields.
pub(crate) struct ViewPlan {
    pub(crate) columns: Vec<ResultColumn>,
    pub(crate) keys: Vec<KeyColumns>,
    /// A state fits this plan only if it has noted this signature.
    pub(crate) signature: String,
    pub(in crate::view) times: TimeRules,
    pub(crate) lines: Vec<String>,
    pub(crate) warnings: Vec<String>,
    /// The topics whose change events it reads as a table, each with the used columns that have a default and can be null.
    pub(crate) captured_topics: BTreeMap<String, BTreeSet<String>>,
    pub(in crate::view) nodes: Vec<OperatorNode>,
    pub(in crate::view) root: usize,
    pub(in crate::view) layout: ResultLayout,
    /// The operators that read each topic.
    pub(in crate::view) scans: BTreeMap<String, Vec<usize>>,
}

impl ViewPlan {
    pub(crate) fn new(plan: StoredPlan, signature: String, clock: ViewClock) -> ViewPlan {
        let StoredPlan { columns, keys, times, nodes: planned, root, only_grows, omits_first_count, lines, warnings } =
            plan;
        let mut nodes: Vec<OperatorNode> = Vec::new();
        let mut scans: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        let mut captured_topics: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        let layout = match only_grows {
            true => ResultLayout::Growing { omits_first_count },
            false if planned.iter().any(|node| node.operator.holds_result()) => ResultLayout::Derived,
            false => ResultLayout::Copied,
        };
        let used = Vec::from_iter((0..planned.len()).map(|position| fields_used_behind(&planned, position)));
        for (position, (PlanNode { operator, inputs }, used)) in planned.into_iter().zip(used).enumerate() {
            if let Some(topic) = operator.topic() {
                scans.entry(topic.clone()).or_default().push(position);
            }
            if let PlanOperator::TableScan { source, needs_keys: true, .. } = &operator {
                let columns = captured_topics.entry(source.relation.topic.clone()).or_default();
                columns.extend(defaulted_columns(&source.relation, used.as_ref()));
            }
            inputs.into_iter().zip(0..).for_each(|(input, number)| nodes[input].readers.push((position, number)));
            let operator = running(operator, StateMap::of_operator(position as u16), clock, used);
            nodes.push(OperatorNode { operator, readers: Vec::new() });
        }
        ViewPlan { columns, keys, signature, times, lines, warnings, captured_topics, nodes, root, layout, scans }
    }
}

/// Returns the fields of `after` that the operators behind a scan of change events use, up to the one that makes columns of them.
fn fields_used_behind(nodes: &[PlanNode], mut position: usize) -> Option<BTreeSet<usize>> {
    let PlanOperator::TableScan { needs_keys: true, prefilter, .. } = &nodes[position].operator else { return None };
    let mut used = BTreeSet::from_iter(prefilter.iter().flat_map(used_fields));
    loop {
        position = nodes.iter().position(|node| node.inputs.first() == Some(&position))?;
        match &nodes[position].operator {
            PlanOperator::Filter { tests }
            | PlanOperator::Prefilter { tests }
            | PlanOperator::Lookup { operands: tests, .. }
            | PlanOperator::Clock(ClockWatch { comparisons: tests, .. }) => {
                used.extend(tests.iter().flat_map(used_fields))
            }
            PlanOperator::Pick { positions } if positions.first() == Some(&0) => {}
            PlanOperator::Project { outputs } => {
                used.extend(outputs.iter().flat_map(|output| used_fields(&output.value)));
                return Some(used);
            }
            _ => return None,
        }
    }
}

fn defaulted_columns(relation: &Relation, used: Option<&BTreeSet<usize>>) -> Vec<String> {
    let has_default = |name: &&String| relation.captured.as_ref().is_some_and(|table| table.defaulted.contains(name));
    let fields = relation.changed_fields().unwrap_or_default().iter().enumerate();
    let names = fields.filter(|(at, _)| used.is_none_or(|used| used.contains(at))).map(|(_, (name, _))| name);
    names.filter(has_default).cloned().collect()
}

fn running(
    operator: PlanOperator,
    map: StateMap,
    clock: ViewClock,
    used: Option<BTreeSet<usize>>,
) -> Box<dyn ViewOperator> {
    let stateless = |step| Box::new(StatelessStep { step, keeps_order: false });
    match operator {
        PlanOperator::OneRow => Box::new(OneRow),
        PlanOperator::StreamScan { source, keeps_order } => Box::new(StreamScan::new(source, keeps_order)),
        PlanOperator::TableScan { source, keeps_order, needs_keys: true, prefilter } => {
            Box::new(ChangeScan::new(source, map, keeps_order, &prefilter, used))
        }
        PlanOperator::TableScan { source, keeps_order, needs_keys: false, prefilter } => {
            Box::new(TableScan::new(source, map, keeps_order, prefilter))
        }
        PlanOperator::Filter { tests } => stateless(RowStep::Filter(tests)),
        PlanOperator::Prefilter { tests } => stateless(RowStep::Prefilter(tests)),
        PlanOperator::Project { outputs } => stateless(RowStep::Project(outputs)),
        PlanOperator::Pick { positions } => stateless(RowStep::Pick(positions)),
        PlanOperator::Sort { orders } => stateless(RowStep::Sort(orders, usize::MAX)),
        PlanOperator::Explode { arrays, keeps_order } => {
            Box::new(StatelessStep { step: RowStep::Explode(arrays), keeps_order })
        }
        PlanOperator::Join { join, band, keeps_order } => Box::new(JoinOperator::new(join, band, map, keeps_order)),
        PlanOperator::UnionAll { keeps_order } => Box::new(UnionAll { keeps_order }),
        PlanOperator::SetOperation { operators, types, keeps_order } => {
            Box::new(SetOperation { operators, types: types.into(), map, keeps_order })
        }
        PlanOperator::Group { keys, aggregates, rollup, retracts, keeps_order, role } => {
            let aggregates = aggregates.into_iter().map(|call| ViewAggregate::new(call, retracts)).collect();
            Box::new(GroupOperator::new(&Grouping::by(keys), &rollup, aggregates, map, keeps_order).with_role(role))
        }
        PlanOperator::Over { calls, partition_keys, keeps_order } => {
            Box::new(OverOperator::new(calls, partition_keys, map, keeps_order))
        }
        PlanOperator::Top(rule) => Box::new(TopOperator::new(rule, map)),
        PlanOperator::BestRow { rule, holds_result } => Box::new(BestRowOperator::new(rule, holds_result, map)),
        PlanOperator::Lookup { usage, keys, operands } => {
            Box::new(LookupOperator::new(SubqueryResult::new(usage, Span::default(), keys), operands, map))
        }
        PlanOperator::Clock(watch) => Box::new(ClockOperator::new(watch, map, clock)),
    }
}
