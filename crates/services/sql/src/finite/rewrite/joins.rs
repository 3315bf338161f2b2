//! Orders the sources of inner joins, and gives each condition to the side or the keys of a join.

use super::push::{ConditionPusher, PushedCondition, checked, split};
use crate::expression::Expression;
use crate::finite::operators::{HashJoin, RowOperator, RowStep};
use crate::syntax::tree::JoinKind;
use std::collections::BTreeSet;
use std::ops::Range;

impl ConditionPusher {
    pub(super) fn push_into_joins(
        &mut self,
        sides: [RowOperator; 2],
        join: HashJoin,
        mut conditions: Vec<PushedCondition>,
    ) -> RowOperator {
        if !is_movable(&join) {
            return self.push_into_sides(sides, join, conditions);
        }
        let mut sources = Vec::new();
        flatten(RowOperator::Join(sides.into(), join), &mut sources, &mut conditions);
        let order = connected_order(&sources, &conditions);
        let mut positions = vec![0; sources.last().map_or(0, |(_, own)| own.end)];
        order.iter().flat_map(|at| sources[*at].1.clone()).enumerate().for_each(|(new, old)| positions[old] = new);
        conditions.iter_mut().for_each(|condition| condition.test.move_columns(&|at| positions[at]));
        let mut sources: Vec<_> = sources.into_iter().map(|(rows, _)| Some(rows)).collect();
        let ordered = order.iter().filter_map(|at| sources[*at].take());
        let Some(RowOperator::Join(sides, join)) = ordered.reduce(|left, right| left.paired(right, JoinKind::Inner))
        else {
            unreachable!("a join has two sources")
        };
        let rows = self.push_into_sides(*sides, join, conditions);
        if order.is_sorted() { rows } else { rows.then(RowStep::Pick(positions)) }
    }

    fn push_into_sides(
        &mut self,
        [left, right]: [RowOperator; 2],
        mut join: HashJoin,
        conditions: Vec<PushedCondition>,
    ) -> RowOperator {
        let sides = join.sides();
        // The rows of a side that have no partner are not wanted if the nulls beside them fail a condition.
        let keeps =
            [0, 1].map(|at| join.keeps(at) && !conditions.iter().any(|it| it.test.rejects_nulls(&sides[1 - at])));
        join.kind = match keeps {
            [false, false] => JoinKind::Inner,
            [true, false] => JoinKind::Left,
            [false, true] => JoinKind::Right,
            [true, true] => JoinKind::Outer,
        };
        // A pair that is skipped for its error counts as a partner, so an outer join has to see that pair. The keys that
        // exist already can fail, and a false condition without columns excuses their errors on both sides.
        let has_keys = !join.keys[0].is_empty();
        let is_held = |test: &mut Expression| {
            if test.is_safe() { has_keys && test.columns().is_empty() } else { keeps != [false; 2] }
        };
        let held = join.conditions.extract_if(.., is_held).collect();
        let mut own = Vec::new();
        let last = [held, split(std::mem::take(&mut join.conditions), &mut own)].concat();
        let mut down = [Vec::new(), Vec::new()];
        let own = distribute(own, &sides, [!keeps[0], !keeps[1]], &mut down);
        let mut stay = distribute(conditions, &sides, [!keeps[1], !keeps[0]], &mut down);
        let moved = stay.extract_if(.., |it| keeps == [false; 2] && it.test.is_safe());
        for test in own.into_iter().chain(moved).map(|it| it.test).filter(Expression::is_safe) {
            match test.key_pair(&sides).filter(|pair| pair.iter().all(Expression::is_safe)) {
                Some(pair) => join.add_keys(pair),
                None => join.conditions.push(test),
            }
        }
        join.conditions.extend(last);
        let across = [0, 1].map(|at| if keeps[at] { Vec::new() } else { self.across_keys(&join, &down[1 - at], at) });
        let mut down = down.into_iter().zip(across).map(|(own, across)| [own, across].concat());
        let sides = [left, right].map(|side| self.push(side, down.next().unwrap_or_default()));
        checked(RowOperator::Join(sides.into(), join), stay)
    }

    /// Returns for one side what the conditions of the other side demand of the columns that both have equal.
    fn across_keys(&mut self, join: &HashJoin, known: &[PushedCondition], side: usize) -> Vec<PushedCondition> {
        let mut copies = Vec::new();
        for (from, to) in join.keys[1 - side].iter().zip(&join.keys[side]) {
            let Some((from, to)) = from.column().zip(to.column()) else { continue };
            let is_of_key =
                |test: &Expression| test.is_within(&(from..from + 1)) && test.is_safe() && test.respects_groups();
            for condition in known.iter().filter(|it| is_of_key(&it.test) && self.may_copy(it.test.parts())) {
                let mut copy = condition.clone();
                copy.test.move_columns(&|_| to);
                copies.push(copy);
            }
        }
        copies
    }
}

/// Moves each condition that needs only one open side to that side, and returns the others.
fn distribute(
    conditions: Vec<PushedCondition>,
    sides: &[Range<usize>; 2],
    is_open: [bool; 2],
    down: &mut [Vec<PushedCondition>; 2],
) -> Vec<PushedCondition> {
    let mut rest = Vec::new();
    for mut condition in conditions {
        match (0..2).find(|at| is_open[*at] && condition.test.is_within(&sides[*at])) {
            Some(side) => {
                condition.test.move_columns(&|at| at - sides[side].start);
                down[side].push(condition.saving_work());
            }
            None => rest.push(condition),
        }
    }
    rest
}

/// A join that computes something that can fail keeps its place, so that it gets no further rows.
fn is_movable(join: &HashJoin) -> bool {
    join.kind == JoinKind::Inner && join.keys[0].is_empty() && join.conditions.iter().all(Expression::is_safe)
}

/// Collects the sources of consecutive inner joins, each with its positions.
fn flatten(rows: RowOperator, sources: &mut Vec<(RowOperator, Range<usize>)>, conditions: &mut Vec<PushedCondition>) {
    match rows {
        RowOperator::Join(sides, join) if is_movable(&join) => {
            let ([left, right], [_, own]) = (*sides, join.sides());
            flatten(left, sources, conditions);
            sources.push((right, own));
            split(join.conditions, conditions);
        }
        first => {
            let own = 0..first.width();
            sources.push((first, own));
        }
    }
}

/// Keeps the written order, except that a source waits until a key, or else any condition, connects it with those before it.
fn connected_order(sources: &[(RowOperator, Range<usize>)], conditions: &[PushedCondition]) -> Vec<usize> {
    let used = |part: &Expression| -> BTreeSet<usize> {
        part.columns().into_iter().map(|at| sources.partition_point(|(_, own)| own.end <= at)).collect()
    };
    let tests = conditions.iter().map(|condition| &condition.test);
    let equalities = tests.clone().filter(|test| test.is_safe()).filter_map(|test| test.equated(|_, _| true));
    let keys: Vec<[BTreeSet<usize>; 2]> = equalities.map(|pair| pair.each_ref().map(used)).collect();
    let links: Vec<BTreeSet<usize>> = tests.map(used).filter(|link| link.len() > 1).collect();
    let mut order = vec![0];
    let mut waiting: Vec<usize> = (1..sources.len()).collect();
    while !waiting.is_empty() {
        let is_joined = |all: &BTreeSet<usize>| !all.is_empty() && all.iter().all(|at| order.contains(at));
        let has_key = |next: &usize| {
            keys.iter().any(|[one, other]| {
                [(one, other), (other, one)].iter().any(|(old, new)| is_joined(old) && new.iter().eq([next]))
            })
        };
        let has_link = |next: &usize| links.iter().any(|link| link.iter().filter(|at| !order.contains(at)).eq([next]));
        let next = waiting.iter().position(has_key).or_else(|| waiting.iter().position(has_link));
        order.push(waiting.remove(next.unwrap_or(0)));
    }
    order
}
