//! Removes the values that nothing uses, so that scans do not decode them and operators do not keep them.

use crate::captured::used_fields;
use crate::expression::Expression;
use crate::finite::operators::{HashJoin, RowOperator, RowStep, TopicScan};
use crate::plan::Purpose;
use crate::syntax::tree::SetOperator;
use std::collections::BTreeSet;

type Positions = BTreeSet<usize>;

/// Returns rows that have exactly the used values.
pub(super) fn narrowed(rows: RowOperator, used: &Positions) -> RowOperator {
    let (rows, kept) = pruned(rows, used.clone());
    if kept.len() == used.len() {
        rows
    } else {
        rows.then(RowStep::Pick(used.iter().map(|at| position(&kept, *at)).collect()))
    }
}

/// Returns rows that have at least the used values, and the former position of each value that they have.
fn pruned(rows: RowOperator, mut used: Positions) -> (RowOperator, Vec<usize>) {
    match rows {
        RowOperator::One | RowOperator::Topology(..) => {
            let all = (0..rows.width()).collect();
            (rows, all)
        }
        RowOperator::Scan(scan) => pruned_scan(*scan, used),
        RowOperator::TimedJoins(plan, values) => {
            (RowOperator::TimedJoins(plan, used.iter().map(|at| values[*at].clone()).collect()), Vec::from_iter(used))
        }
        RowOperator::Join(sides, join) => pruned_join(*sides, join, used),
        RowOperator::Combine(parts, types) => {
            if parts.iter().any(|(operator, _)| *operator != SetOperator::UnionAll) {
                used = (0..types.len()).collect();
            }
            let parts = parts.into_iter().map(|(operator, part)| (operator, narrowed(part, &used))).collect();
            (RowOperator::Combine(parts, used.iter().map(|at| types[*at].clone()).collect()), Vec::from_iter(used))
        }
        RowOperator::Step(input, step) => pruned_step(*input, step, used),
    }
}

fn pruned_scan(mut scan: TopicScan, mut used: Positions) -> (RowOperator, Vec<usize>) {
    used.extend(scan.prefilter.iter().flat_map(Expression::columns));
    scan.source.keep_fields(|at| used.contains(&at), Purpose::Bare);
    scan.source.needs_key |= scan.source.is_present;
    let kept = Vec::from_iter(used);
    renumber(&mut scan.prefilter, &kept);
    (RowOperator::Scan(scan.into()), kept)
}

fn pruned_join([left, right]: [RowOperator; 2], mut join: HashJoin, mut used: Positions) -> (RowOperator, Vec<usize>) {
    let [left_keys, right_keys] = join.keys.each_ref().map(|keys| keys.iter().flat_map(Expression::columns));
    let start = join.widths[0];
    used.extend(join.conditions.iter().flat_map(Expression::columns).chain(left_keys));
    let right_used: Positions = used.split_off(&start).into_iter().map(|at| at - start).chain(right_keys).collect();
    let right_kept = Vec::from_iter(right_used.iter().copied());
    let (left, mut kept) = pruned(left, used);
    renumber(&mut join.keys[0], &kept);
    renumber(&mut join.keys[1], &right_kept);
    join.widths = [kept.len(), right_kept.len()];
    kept.extend(right_kept.iter().map(|at| at + start));
    renumber(&mut join.conditions, &kept);
    (RowOperator::Join([left, narrowed(right, &right_used)].into(), join), kept)
}

fn pruned_step(input: RowOperator, mut step: RowStep, used: Positions) -> (RowOperator, Vec<usize>) {
    let width = input.width();
    // The values that the step makes, as opposed to those that it passes on.
    let (made, mut needed): (Vec<usize>, Positions) = match &mut step {
        RowStep::Project(outputs) => {
            // The error of a value ends the query or skips its row, also if nothing uses that value.
            let made: Vec<usize> =
                (0..outputs.len()).filter(|at| used.contains(at) || !outputs[*at].value.is_safe()).collect();
            *outputs = made.iter().map(|at| outputs[*at].clone()).collect();
            (made, Positions::new())
        }
        RowStep::Pick(positions) => {
            *positions = used.iter().map(|at| positions[*at]).collect();
            (Vec::from_iter(used), positions.iter().copied().collect())
        }
        RowStep::Group(grouping, _) => {
            ((0..grouping.keys.len() + grouping.aggregates.len()).collect(), Positions::new())
        }
        RowStep::Over(calls) | RowStep::Explode(calls) => {
            ((width..width + calls.len()).collect(), used.range(..width).copied().collect())
        }
        RowStep::Sort(orders, _) => (Vec::new(), used.into_iter().chain(0..orders.len()).collect()),
        RowStep::Distinct(positions, ..) => (Vec::new(), used.into_iter().chain(positions.clone()).collect()),
        RowStep::Filter(_) | RowStep::Prefilter(_) | RowStep::Limit(_) => (Vec::new(), used),
    };
    needed.extend(step.expressions_mut().into_iter().flat_map(|expression| expression.columns()));
    let (mut input, mut kept) = if matches!(step, RowStep::Over(_) | RowStep::Sort(..)) {
        (narrowed(input, &needed), Vec::from_iter(needed))
    } else {
        pruned(input, needed)
    };
    renumber(step.expressions_mut(), &kept);
    if matches!(step, RowStep::Project(_)) {
        note_used_fields(&mut input, step.expressions().into_iter().flat_map(used_fields).collect());
    }
    match &mut step {
        RowStep::Pick(positions) => positions.iter_mut().for_each(|at| *at = position(&kept, *at)),
        RowStep::Distinct(positions, ..) => {
            *positions = position(&kept, positions.start)..position(&kept, positions.end)
        }
        _ => {}
    }
    let is_identity = match &step {
        RowStep::Project(outputs) => outputs.iter().map(|it| it.value.column()).eq((0..kept.len()).map(Some)),
        RowStep::Pick(positions) => positions.iter().copied().eq(0..kept.len()),
        _ => false,
    };
    if matches!(step, RowStep::Project(_) | RowStep::Pick(_) | RowStep::Group(..)) {
        kept.clear();
    }
    kept.extend(made);
    (if is_identity { input } else { input.then(step) }, kept)
}

/// Only filters stand between a scan of change events and the step that makes columns of the fields of `after`.
fn note_used_fields(rows: &mut RowOperator, mut used: Positions) {
    match rows {
        RowOperator::Scan(scan) if scan.needs_keys => {
            used.extend(scan.prefilter.iter().flat_map(used_fields));
            scan.used_fields.get_or_insert(used);
        }
        RowOperator::Step(input, RowStep::Filter(tests) | RowStep::Prefilter(tests)) => {
            used.extend(tests.iter().flat_map(used_fields));
            note_used_fields(input, used);
        }
        _ => {}
    }
}

fn renumber<'a>(expressions: impl IntoIterator<Item = &'a mut Expression>, kept: &[usize]) {
    expressions.into_iter().for_each(|expression| expression.move_columns(&|at| position(kept, at)));
}

fn position(kept: &[usize], former: usize) -> usize {
    kept.partition_point(|other| *other < former)
}
