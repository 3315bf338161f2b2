//! Finds the times, partitions and offsets, or the key of a table, to which `WHERE` confines a scan.

use crate::expression::{Expression, Operator};
use crate::finite::operators::{RecordBounds, SelectedKey, TopicScan};
use crate::plan::{PlannedSource, SourceField};
use crate::syntax::tree::Comparison;
use ottla_connector::Value;
use ottla_connector::data::date::instant;
use std::ops::RangeInclusive;

pub(super) fn record_bounds(scan: &TopicScan, conditions: &[&Expression]) -> RecordBounds {
    let source = &scan.source;
    let mut bounds = RecordBounds::default();
    // The last record of a key can be anywhere, and replaces those before it.
    if scan.is_of_table() {
        return RecordBounds { key: selected_key(source, conditions), ..bounds };
    }
    for (column, allowed) in conditions.iter().filter_map(|condition| allowed_values(condition)) {
        let known = match source.fields.get(column) {
            Some(SourceField::Time) if source.relation.time.is_none() => &mut bounds.times,
            Some(SourceField::Partition) => &mut bounds.partitions,
            Some(SourceField::Offset) => &mut bounds.offsets,
            _ => continue,
        };
        *known = *known.start().max(allowed.start())..=*known.end().min(allowed.end());
    }
    bounds
}

fn selected_key(source: &PlannedSource, conditions: &[&Expression]) -> Option<SelectedKey> {
    let value = |key: usize| {
        let column = source.fields.iter().position(|field| *field == SourceField::Key(key))?;
        conditions.iter().find_map(|condition| demanded(condition, column))
    };
    let values = (0..source.relation.key.columns.len()).map(value).collect::<Option<_>>()?;
    Some(SelectedKey { table: source.relation.clone(), values })
}

/// Returns the constant that a column must equal for a condition to hold.
fn demanded(condition: &Expression, column: usize) -> Option<Value> {
    let (Operator::Comparison(Comparison::Equal), [left, right]) = (&condition.operator, &condition.operands[..])
    else {
        return None;
    };
    [(left, right), (right, left)].into_iter().find_map(|(own, other)| {
        let fits = other.of == own.of || other.of.is_integer() && own.of.is_integer() && other.of.widens_to(&own.of);
        (own.column() == Some(column) && fits).then(|| other.clone().cast_to(&own.of).folded().constant().cloned())?
    })
}

/// Returns a column, and a range that has all its values which meet a condition.
fn allowed_values(condition: &Expression) -> Option<(usize, RangeInclusive<i64>)> {
    use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};
    match (&condition.operator, &condition.operands[..]) {
        (Operator::Between, [value, low, high]) => Some((column(value)?, number(low)?..=number(high)?)),
        (Operator::In | Operator::InSorted, [value, items @ ..]) => {
            let numbers = items.iter().map(number).collect::<Option<Vec<i64>>>()?;
            Some((column(value)?, *numbers.iter().min()?..=*numbers.iter().max()?))
        }
        (Operator::Comparison(comparison), [left, right]) => {
            let is_turned = column(left).is_none();
            let (at, bound) = if is_turned { (column(right)?, number(left)?) } else { (column(left)?, number(right)?) };
            match (comparison, is_turned) {
                (Equal, _) => Some((at, bound..=bound)),
                (Greater | GreaterOrEqual, false) | (Less | LessOrEqual, true) => Some((at, bound..=i64::MAX)),
                (Greater | GreaterOrEqual, true) | (Less | LessOrEqual, false) => Some((at, i64::MIN..=bound)),
                (NotEqual, _) => None,
            }
        }
        _ => None,
    }
}

/// Returns the position of a column, also if its ms are used as a timestamp.
fn column(value: &Expression) -> Option<usize> {
    let is_cast = value.operator == Operator::Cast && value.of.is_timestamp();
    let is_converted = is_cast || value.site().is_some_and(|site| site.function.name == "FROM_UNIXTIME");
    if is_converted { column(&value.operands[0]) } else { value.column() }
}

/// Returns an integer or an instant that is the same for all rows.
fn number(value: &Expression) -> Option<i64> {
    value.constant().and_then(|value| instant(value).or(value.as_i64()))
}
