//! Turns the sources of a query into scans and joins that have only the values which it uses.

use super::bounds::record_bounds;
use crate::expression::{Expression, Operator};
use crate::finite::operators::{FiniteQuery, HashJoin, RowOperator, RowStep, TopicScan};
use crate::plan::{PlannedSource, Purpose, QueryPlan};
use crate::syntax::tree::{Comparison, JoinKind, Select};
use crate::types::SqlType;
use ottla_connector::Value;
use std::ops::Range;
use std::rc::Rc;

/// The sources of a query, before it is known which of their values it uses.
pub(super) struct FromClause {
    /// Each with its positions in the joined row.
    pub(super) inputs: Vec<(FromInput, Range<usize>)>,
    /// For each input behind the first, the conditions of its join.
    pub(super) joins: Vec<(JoinKind, Vec<Expression>)>,
}

pub(super) enum FromInput {
    One,
    Scan(Box<PlannedSource>),
    /// With the expression for each position.
    Query(Rc<FiniteQuery>, Vec<Expression>),
    Topology(Box<QueryPlan>, Box<Select>, Vec<Expression>),
    Unnest(Expression),
}

impl FromClause {
    /// Returns the operators and the width of their rows. They have only the values that some expression uses, and the expressions
    /// get the new positions. With `has_filter`, the first one is `WHERE`.
    pub(super) fn operators(mut self, expressions: &mut [&mut Expression], has_filter: bool) -> (RowOperator, usize) {
        let items = self.inputs.iter().filter(|(input, _)| matches!(input, FromInput::Unnest(_)));
        let mut used: Vec<usize> = items.map(|(_, own)| own.start).collect();
        let arrays = self
            .inputs
            .iter_mut()
            .filter_map(|(input, _)| if let FromInput::Unnest(it) = input { Some(it) } else { None });
        let conditions = self.joins.iter_mut().flat_map(|(_, conditions)| conditions);
        let mut all: Vec<&mut Expression> =
            expressions.iter_mut().map(|it| &mut **it).chain(arrays).chain(conditions).collect();
        used.extend(all.iter().flat_map(|expression| expression.columns()));
        used.sort_unstable();
        used.dedup();
        let position = |at: usize| used.partition_point(|other| *other < at);
        all.iter_mut().for_each(|expression| expression.move_columns(&position));
        // Only behind inner joins, each row of the result has passed every join and begins with a record of the first source.
        let is_inner = self.joins.iter().all(|(kind, _)| *kind == JoinKind::Inner);
        let filters = if has_filter && is_inner { expressions[0].conjuncts() } else { Vec::new() };
        let is_used = |own: &Range<usize>, at: usize| used.binary_search(&(own.start + at)).is_ok();
        let mut inputs = self.inputs.into_iter();
        let mut rows =
            inputs.next().map_or(RowOperator::One, |(first, own)| first.operator(&|at| is_used(&own, at), &filters));
        for ((input, own), (kind, conditions)) in inputs.zip(self.joins) {
            let widths = [position(own.start), position(own.end) - position(own.start)];
            rows = match input {
                FromInput::Unnest(array) => {
                    let rows = rows.then(RowStep::Explode(vec![array]));
                    conditions
                        .into_iter()
                        .filter(|it| !is_true(it))
                        .fold(rows, |rows, it| rows.then(RowStep::Filter(it)))
                }
                right => {
                    let right = right.operator(&|at| is_used(&own, at), &[]);
                    let sides = [
                        narrowed(rows, &filters, 0..widths[0]),
                        narrowed(right, &filters, widths[0]..position(own.end)),
                    ];
                    RowOperator::Join(sides.into(), hash_join(kind, widths, conditions, &filters))
                }
            };
        }
        (rows, used.len())
    }
}

impl FromInput {
    /// Returns the rows with the values that are used. All rows that meet the conditions are among them.
    fn operator(self, is_used: &dyn Fn(usize) -> bool, conditions: &[&Expression]) -> RowOperator {
        let used = |values: Vec<Expression>| values.into_iter().filter(|value| value.column().is_some_and(is_used));
        match self {
            FromInput::One => RowOperator::One,
            FromInput::Unnest(_) => unreachable!("UNNEST extends the rows before it"),
            FromInput::Query(query, values) => RowOperator::Query(query).with_values(used(values)),
            FromInput::Topology(plan, select, values) => {
                RowOperator::Topology(plan.with_fields(used(values)).into(), select)
            }
            FromInput::Scan(mut source) => {
                source.keep_fields(is_used, Purpose::Bare);
                source.needs_key |= source.is_present;
                let bounds = record_bounds(&source, conditions);
                RowOperator::Scan(TopicScan { source: *source, bounds, needs_keys: false }.into())
            }
        }
    }
}

/// Applies the conditions of `WHERE` that need only one side of a join before that join. A condition that can fail or is random
/// stays behind it, where it sees only rows with a partner.
fn narrowed(rows: RowOperator, filters: &[&Expression], side: Range<usize>) -> RowOperator {
    use Operator::{And, Between, Column, Comparison, Constant, In, IsNull, Not, Or, SortableTime};
    let stays = |part: &Expression| match part.operator {
        Column(at) => !side.contains(&at),
        ref other => {
            !matches!(other, Constant(_) | Comparison(_) | Between | In | IsNull | Not | And | Or | SortableTime)
        }
    };
    let operands: Vec<Expression> =
        filters.iter().copied().filter(|filter| filter.find(&stays).is_none()).cloned().collect();
    let Some(span) = operands.first().map(|first| first.span) else { return rows };
    let mut condition = Expression { operator: And, operands, of: SqlType::Boolean, span };
    condition.move_columns(&|at| at - side.start);
    rows.then(RowStep::Filter(condition))
}

fn is_true(condition: &Expression) -> bool {
    condition.operator == Operator::Constant(Value::Boolean(true))
}

/// An equality of `WHERE` between both sides serves as a key too, as it must for a list of sources with commas.
fn hash_join(kind: JoinKind, widths: [usize; 2], conditions: Vec<Expression>, filters: &[&Expression]) -> HashJoin {
    let mut join = HashJoin { kind, keys: Default::default(), conditions: Vec::new(), widths };
    let mut pairs: Vec<[Expression; 2]> = filters.iter().filter_map(|filter| key_pair(filter, widths)).collect();
    for condition in conditions.into_iter().filter(|it| !is_true(it)) {
        match key_pair(&condition, widths) {
            Some(pair) => pairs.push(pair),
            None => join.conditions.push(condition),
        }
    }
    join.keys = pairs.into_iter().map(|[left, right]| (left, right)).unzip::<_, _, Vec<_>, Vec<_>>().into();
    join
}

/// Returns the sides of an equality with one type, if each uses only its own side of the join.
fn key_pair(condition: &Expression, [left_width, right_width]: [usize; 2]) -> Option<[Expression; 2]> {
    let (Operator::Comparison(Comparison::Equal), [first, second]) = (&condition.operator, &condition.operands[..])
    else {
        return None;
    };
    let is_within = |key: &Expression, side: Range<usize>| {
        !key.columns().is_empty() && key.columns().iter().all(|at| side.contains(at))
    };
    let fits = |[left, right]: &[&Expression; 2]| {
        is_within(left, 0..left_width) && is_within(right, left_width..left_width + right_width)
    };
    let common = first.of.common(&second.of)?;
    let [left, mut right] =
        [[first, second], [second, first]].into_iter().find(fits)?.map(|key| key.clone().cast_to(&common));
    right.move_columns(&|at| at - left_width);
    Some([left, right])
}
