//! Finds the times, partitions and offsets, or the keys of a table, to which `WHERE` confines a scan.

use crate::expression::{Expression, Operator};
use crate::finite::operators::{RecordBounds, SelectedKeys, TopicScan};
use crate::plan::{PlannedSource, SourceField};
use crate::syntax::tree::Comparison;
use crate::types::{SqlType, TimeRules, time};
use ottla_connector::Value;
use ottla_connector::data::date::instant;
use std::ops::RangeInclusive;
use std::slice;

/// A longer list of keys is read by a scan.
const KEYS_MAX: usize = 1000;

pub(super) fn record_bounds(scan: &TopicScan, conditions: &[&Expression]) -> RecordBounds {
    let source = &scan.source;
    let mut bounds = RecordBounds::default();
    // The last record of a key can be anywhere, and replaces those before it.
    if scan.is_of_table() {
        return RecordBounds { key: selected_keys(source, conditions), ..bounds };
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

/// Returns each combination of the values that the key columns may have.
fn selected_keys(source: &PlannedSource, conditions: &[&Expression]) -> Option<SelectedKeys> {
    let mut keys = vec![Vec::new()];
    for (at, (_, of)) in source.relation.key.columns.iter().enumerate() {
        let column = source.fields.iter().position(|field| *field == SourceField::Key(at))?;
        let values = conditions.iter().filter_map(|condition| demanded(condition, column, of)).min_by_key(Vec::len)?;
        if keys.len() * values.len() > KEYS_MAX {
            return None;
        }
        keys = keys.iter().flat_map(|key| values.iter().map(move |it| [key, slice::from_ref(it)].concat())).collect();
    }
    Some(SelectedKeys { table: source.relation.clone(), values: keys })
}

/// Returns the constants of which a column must equal one for a condition to hold.
fn demanded(condition: &Expression, column: usize, of: &SqlType) -> Option<Vec<Value>> {
    let is_own = |it: &Expression| match (&it.operator, &it.operands[..]) {
        (Operator::SortableTime(_), [text]) => text.column() == Some(column),
        _ => it.column() == Some(column),
    };
    let parts = condition.operands.iter().map(|part| demanded(part, column, of));
    let items = match (&condition.operator, &condition.operands[..]) {
        (Operator::And | Operator::NullAsFalse, _) => return parts.flatten().min_by_key(Vec::len),
        (Operator::Or, _) => return Some(parts.collect::<Option<Vec<_>>>()?.concat()),
        (Operator::Comparison(Comparison::Equal), [item, own]) if is_own(own) => vec![item.clone()],
        (Operator::Comparison(Comparison::Equal) | Operator::In | Operator::InSorted, [own, items @ ..])
            if is_own(own) =>
        {
            items.to_vec()
        }
        (Operator::Call(site), [own, array]) if site.function.name == "EQUALS_ANY" && is_own(own) => {
            let (Some(Value::Array(all)), SqlType::Array(of)) = (array.constant(), &array.of) else { return None };
            all.iter().map(|it| Expression::leaf(Operator::Constant(it.clone()), (**of).clone(), array.span)).collect()
        }
        _ => return None,
    };
    items.into_iter().filter(|item| item.constant() != Some(&Value::Null)).map(|item| key_value(item, of)).collect()
}

/// Returns a constant as a value of a key column, if only that value equals it.
fn key_value(item: Expression, of: &SqlType) -> Option<Value> {
    let is_exact = item.of.is_number() && item.of != SqlType::Double;
    let is_number = item.of.is_integer() && of.is_integer() || is_exact && of.has_any_scale();
    match item.constant()? {
        // One time has many spellings.
        Value::String(text) if *of == SqlType::TimeText => (!may_be_time(text)).then(|| Value::String(text.clone())),
        _ if item.of == *of || is_number => item.cast_to(of).folded().constant().cloned(),
        _ => None,
    }
}

/// The binder may have replaced a time by the text that sorts it, which has a colon.
fn may_be_time(text: &str) -> bool {
    text.contains(':') && !text.starts_with(char::is_alphabetic)
        || time::sortable_time(text, TimeRules::Exact).is_some()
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

#[cfg(test)]
mod tests {
    use super::{Expression, Operator, SqlType, Value, key_value};
    use crate::error::Span;
    use crate::types::parse_as;

    fn numeric_key(text: &str, of: SqlType) -> Option<String> {
        let constant = Expression::leaf(Operator::Constant(parse_as(text, &of).unwrap()), of, Span::default());
        key_value(constant, &SqlType::Numeric).map(|value: Value| SqlType::Numeric.text(&value))
    }

    #[test]
    fn each_exact_number_selects_a_numeric_key() {
        assert_eq!(numeric_key("10", SqlType::Integer).unwrap(), "10");
        assert_eq!(numeric_key("10.0", SqlType::decimal(2, 1)).unwrap(), "10");
        assert_eq!(numeric_key("3.50", SqlType::decimal(1, 2)).unwrap(), "3.5");
        assert_eq!(numeric_key("0.1", SqlType::Double), None);
    }
}
