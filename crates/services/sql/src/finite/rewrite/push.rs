//! Moves conditions towards the scans.

use super::bounds::record_bounds;
use crate::expression::{Expression, Operator};
use crate::finite::operators::{RowOperator, RowStep, TopicScan};
use crate::syntax::tree::SetOperator;

/// The most parts of expressions that are copied for one tree. Beyond that, a condition stays where it is.
const COPIED_PARTS_MAX: usize = 20_000;

/// A row for which the test is false or null is not wanted. A safe test has left its place, and must be applied somewhere. Any
/// other one is a copy of what stays in its place, and may be dropped.
#[derive(Clone)]
pub(super) struct PushedCondition {
    pub(super) test: Expression,
    /// Whether it has passed an operator that multiplies or keeps rows, so that even a copy is worth computing.
    pub(super) saves_work: bool,
}

#[derive(Default)]
pub(super) struct ConditionPusher {
    copied_parts: usize,
}

impl ConditionPusher {
    pub(super) fn push(&mut self, rows: RowOperator, conditions: Vec<PushedCondition>) -> RowOperator {
        match rows {
            RowOperator::One | RowOperator::Topology(..) | RowOperator::TimedJoins(..) => checked(rows, conditions),
            RowOperator::Scan(scan) => checked(RowOperator::Scan(confined(*scan, &conditions).into()), conditions),
            RowOperator::Join(sides, join) => self.push_into_joins(*sides, join, conditions),
            RowOperator::Combine(parts, types) => {
                let is_set = parts.iter().any(|(operator, _)| *operator != SetOperator::UnionAll);
                let (down, stay): (Vec<_>, _) = conditions.into_iter().partition(|PushedCondition { test, .. }| {
                    (!is_set || test.respects_groups()) && self.may_copy(test.parts() * parts.len())
                });
                let parts = parts.into_iter().map(|(operator, part)| (operator, self.push(part, down.clone())));
                checked(RowOperator::Combine(parts.collect(), types), stay)
            }
            RowOperator::Step(input, RowStep::Filter(tests)) => {
                let mut conditions = conditions;
                let stay = split(tests, &mut conditions);
                self.push(*input, conditions).filtered(stay)
            }
            RowOperator::Step(input, RowStep::Prefilter(tests)) => {
                let mut conditions = conditions;
                split(tests, &mut conditions);
                self.push(*input, conditions.into_iter().map(PushedCondition::saving_work).collect())
            }
            RowOperator::Step(input, step) => {
                let (mut down, mut stay) = (Vec::new(), Vec::new());
                for condition in conditions {
                    let below = self.below(&step, &input, &condition);
                    // A safe test of a value that can fail has to wait for that value.
                    let has_moved = below.as_ref().is_some_and(|it| it.test.is_safe() || !condition.test.is_safe());
                    stay.extend((!has_moved).then_some(condition));
                    down.extend(below);
                }
                checked(self.push(*input, down).then(step), stay)
            }
        }
    }

    /// Returns the condition for the input of a step, if removing those rows changes no other row of its output.
    fn below(&mut self, step: &RowStep, input: &RowOperator, condition: &PushedCondition) -> Option<PushedCondition> {
        let test = &condition.test;
        let is_of_groups =
            |is_key: &dyn Fn(usize) -> bool| test.respects_groups() && test.columns().into_iter().all(is_key);
        let test = match step {
            RowStep::Project(outputs) => {
                return Some(PushedCondition { test: self.substituted(test, &|at| &outputs[at].value)?, ..*condition });
            }
            RowStep::Pick(positions) => {
                let mut moved = condition.clone();
                moved.test.move_columns(&|at| positions[at]);
                return Some(moved);
            }
            // Without a key outside of `ROLLUP`, there is a group even for no rows.
            RowStep::Group(grouping, rollup)
                if rollup.len() < grouping.keys.len()
                    && is_of_groups(&|at| at < grouping.keys.len() && !rollup.contains(&at)) =>
            {
                self.substituted(test, &|at| &grouping.keys[at])?
            }
            RowStep::Over(calls) if is_of_groups(&|at| calls.iter().all(|call| is_partitioned_by(call, at))) => {
                test.clone()
            }
            RowStep::Distinct(positions, ..) if is_of_groups(&|at| positions.contains(&at)) => test.clone(),
            RowStep::Explode(_) if test.is_within(&(0..input.width())) => test.clone(),
            RowStep::Sort(_, usize::MAX) => test.clone(),
            RowStep::Group(..) | RowStep::Over(_) | RowStep::Distinct(..) | RowStep::Explode(_) => return None,
            RowStep::Sort(..) | RowStep::Limit(_) | RowStep::Filter(_) | RowStep::Prefilter(_) => return None,
        };
        Some(PushedCondition { test, saves_work: true })
    }

    /// Replaces the columns of a test by the expressions that compute them.
    fn substituted<'a>(&mut self, test: &Expression, value: &dyn Fn(usize) -> &'a Expression) -> Option<Expression> {
        let mut values = test.columns().into_iter().map(value);
        if !values.all(|value| self.may_copy(value.parts() - 1) && !value.is_volatile()) {
            return None;
        }
        let mut test = test.clone();
        test.replace(&mut |part| part.column().map(|at| value(at).clone().cast_to(&part.of)));
        Some(test)
    }

    pub(super) fn may_copy(&mut self, parts: usize) -> bool {
        self.copied_parts += parts;
        parts == 0 || self.copied_parts <= COPIED_PARTS_MAX
    }
}

impl PushedCondition {
    pub(super) fn saving_work(self) -> PushedCondition {
        PushedCondition { saves_work: true, ..self }
    }
}

/// Adds what some tests imply to `conditions`, and returns those that have to stay in their place.
pub(super) fn split(tests: Vec<Expression>, conditions: &mut Vec<PushedCondition>) -> Vec<Expression> {
    let mut stay = Vec::new();
    for test in tests {
        let implied = [&test].into_iter().chain(shared_by_branches(&test)).filter(|test| !test.is_volatile());
        conditions.extend(implied.map(|test| PushedCondition { test: test.clone(), saves_work: false }));
        stay.extend((!test.is_safe()).then_some(test));
    }
    stay
}

/// Returns the conditions that each branch of an `OR` has.
fn shared_by_branches(test: &Expression) -> Vec<&Expression> {
    const COMPARED_MAX: usize = 64;
    let (Operator::Or, [first, others @ ..]) = (&test.operator, &test.operands[..]) else { return Vec::new() };
    let is_shared = |own: &&Expression| others.iter().all(|branch| branch.conjuncts().contains(own));
    first.conjuncts().into_iter().take(COMPARED_MAX).filter(is_shared).collect()
}

/// Applies the conditions that get no further.
pub(super) fn checked(rows: RowOperator, conditions: Vec<PushedCondition>) -> RowOperator {
    let (safe, copies): (Vec<_>, Vec<_>) = conditions.into_iter().partition(|it| it.test.is_safe());
    let rows = rows.filtered(safe.into_iter().map(|it| it.test).collect());
    let copies: Vec<Expression> = copies.into_iter().filter(|it| it.saves_work).map(|it| it.test).collect();
    if copies.is_empty() { rows } else { rows.then(RowStep::Prefilter(copies)) }
}

fn confined(mut scan: TopicScan, conditions: &[PushedCondition]) -> TopicScan {
    let tests: Vec<&Expression> = conditions.iter().map(|condition| &condition.test).collect();
    scan.bounds = record_bounds(&scan, &tests);
    if scan.is_of_table() {
        scan.prefilter = tests.into_iter().cloned().collect();
    }
    scan
}

fn is_partitioned_by(call: &Expression, column: usize) -> bool {
    let Operator::Over(_, clause) = &call.operator else { return false };
    let plain = |key: &Expression| {
        if matches!(key.operator, Operator::SortableTime(_)) { key.operands[0].column() } else { key.column() }
    };
    call.operands[..clause.partition_keys].iter().any(|key| plain(key) == Some(column))
}
