//! A function at one place of a query, and the arguments of one call.

use super::SqlFunction;
use crate::budget::QueryBudget;
use crate::syntax::tree::SortOrder;
use crate::types::{Computed, GroupKey, SqlType, as_double, bad, compare, compare_by_time, time};
use ottla_connector::Value;
use ottla_connector::data::BadRecord;
use parking_lot::Mutex;
use std::any::Any;
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

/// The items of an array between two looks at the budget.
const ITEMS_PER_LOOK: usize = 1024;

/// A text, and the pattern that was compiled from it.
type CompiledText = (String, Arc<dyn Any + Send + Sync>);

pub(crate) struct CallSite {
    pub(crate) function: &'static SqlFunction,
    /// The types of the arguments that are computed for each row.
    pub(crate) types: Arc<[SqlType]>,
    pub(crate) result: SqlType,
    /// The arguments that have to be literals.
    pub(crate) literals: Vec<Value>,
    pub(crate) modifiers: AggregateModifiers,
    /// The order of the values of those types.
    order: fn(&Value, &Value) -> Ordering,
    /// The last pattern. Lock order: a leaf.
    compiled: Mutex<Option<CompiledText>>,
}

/// What only the aggregates of a `SELECT` that ends can have.
#[derive(Default, PartialEq, Clone, serde::Serialize, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct AggregateModifiers {
    pub(crate) is_distinct: bool,
    /// The order of its rows, whose keys are the last operands of the call.
    pub(crate) order: Vec<SortOrder>,
    /// Whether only the budget of the query limits its values. No store has to write them for each row.
    pub(crate) is_unbounded: bool,
}

/// The values of one call. An accessor returns an empty value for an argument that is null or left out.
pub(crate) struct Arguments<'a> {
    pub(crate) site: &'a CallSite,
    pub(crate) values: &'a [Cow<'a, Value>],
    /// That of a bare `SELECT`.
    pub(crate) budget: Option<&'a QueryBudget>,
}

impl CallSite {
    pub(crate) fn new(
        function: &'static SqlFunction,
        types: Vec<SqlType>,
        result: SqlType,
        literals: Vec<Value>,
    ) -> Self {
        let order: fn(&Value, &Value) -> Ordering = match &types[..] {
            [SqlType::CalendarInterval, ..] => |left, right| {
                let length = |it: &Value| (*it != Value::Null).then(|| time::interval_length(it));
                length(left).cmp(&length(right))
            },
            all if all.iter().any(|of| of.contains(SqlType::has_times)) => compare_by_time,
            _ => compare,
        };
        CallSite {
            function,
            order,
            types: types.into(),
            result,
            literals,
            modifiers: AggregateModifiers::default(),
            compiled: Mutex::default(),
        }
    }

    /// Orders two values as the comparisons of its query do.
    pub(crate) fn compare(&self, left: &Value, right: &Value) -> Ordering {
        (self.order)(left, right)
    }

    pub(super) fn is_same(&self, left: &Value, right: &Value) -> bool {
        self.compare(left, right).is_eq()
    }

    pub(crate) fn group_key(&self, values: Vec<Value>) -> GroupKey {
        GroupKey { values, types: self.types.clone() }
    }

    /// Returns the number of values or parts that the call asks for.
    pub(crate) fn wanted(&self) -> Option<usize> {
        self.literals.first()?.as_i64().map(|count| usize::try_from(count).unwrap_or(0))
    }

    /// Returns whether this is `COUNT_DISTINCT`, which is `COUNT` if its caller leaves repeated values out.
    pub(crate) fn counts_members(&self) -> bool {
        self.function.name == "COUNT_DISTINCT"
    }

    /// Returns whether the last argument of `EARLIEST_BY_OFFSET` or `LATEST_BY_OFFSET` is `FALSE`.
    pub(crate) fn counts_nulls(&self) -> bool {
        self.literals.contains(&Value::Boolean(false))
    }
}

impl PartialEq for CallSite {
    fn eq(&self, other: &CallSite) -> bool {
        self.function.name == other.function.name
            && self.types == other.types
            && self.literals == other.literals
            && self.modifiers == other.modifiers
    }
}

impl fmt::Debug for CallSite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.function.name)
    }
}

impl<'a> Arguments<'a> {
    pub(super) fn value(&self, at: usize) -> &'a Value {
        self.values.get(at).map_or(&Value::Null, AsRef::as_ref)
    }

    pub(super) fn is_null(&self, at: usize) -> bool {
        *self.value(at) == Value::Null
    }

    /// Returns the arguments from one on that are not null.
    pub(super) fn present(&self, from: usize) -> impl Iterator<Item = &'a Value> + use<'a> {
        self.values.iter().skip(from).map(AsRef::as_ref).filter(|value| **value != Value::Null)
    }

    pub(super) fn text(&self, at: usize) -> &'a str {
        self.value(at).as_str().unwrap_or_default()
    }

    pub(super) fn bytes(&self, at: usize) -> &'a [u8] {
        if let Value::Bytes(bytes) = self.value(at) { bytes } else { self.text(at).as_bytes() }
    }

    /// Returns an integer, or the number inside a date or a time.
    pub(super) fn integer(&self, at: usize) -> i64 {
        self.integer_or(at, 0)
    }

    pub(super) fn integer_or(&self, at: usize, default: i64) -> i64 {
        self.value(at).as_i64().or_else(|| time::whole_ms(self.value(at))).unwrap_or(default)
    }

    /// Returns the microseconds of an interval or a time.
    pub(super) fn micros(&self, at: usize) -> i128 {
        time::micros(self.value(at)).unwrap_or(0)
    }

    /// Returns an interval or a timestamp as the type of the result.
    pub(super) fn time_result(&self, micros: Option<i128>) -> Computed<Value> {
        micros.and_then(|micros| time::of_micros(micros, &self.site.result)).ok_or_else(outside_calendar)
    }

    pub(super) fn double(&self, at: usize) -> f64 {
        as_double(self.value(at)).unwrap_or_default()
    }

    pub(super) fn items(&self, at: usize) -> &'a [Value] {
        if let Value::Array(items) = self.value(at) { items } else { &[] }
    }

    pub(super) fn entries(&self, at: usize) -> &'a [(Value, Value)] {
        if let Value::Map(entries) = self.value(at) { entries } else { &[] }
    }

    /// Checks that the query has room for a result that is about to be built.
    pub(super) fn admit(&self, bytes: usize) -> Computed<()> {
        self.budget.map_or(Ok(()), |budget| budget.admit(bytes).map_err(bad))
    }

    /// Returns an array that can be much larger than the arguments. It ends as soon as the query has no room for it.
    pub(super) fn array(&self, items: impl IntoIterator<Item = Value>) -> Computed<Value> {
        self.try_array(items.into_iter().map(Ok))
    }

    pub(super) fn try_array(&self, items: impl Iterator<Item = Computed<Value>>) -> Computed<Value> {
        self.admit(items.size_hint().0 * size_of::<Value>())?;
        let mut all = Vec::with_capacity(items.size_hint().0);
        let mut content_bytes = 0;
        for item in items {
            let item = item?;
            content_bytes += item.size() - size_of::<Value>();
            // A full list is copied into one of twice the size.
            if all.len() == all.capacity() || all.len().is_multiple_of(ITEMS_PER_LOOK) {
                let places = all.capacity() * if all.len() == all.capacity() { 3 } else { 1 };
                self.admit(content_bytes + places * size_of::<Value>())?;
            }
            all.push(item);
        }
        Ok(Value::Array(all))
    }

    /// Returns the pattern in an argument. It is compiled again only if its text differs from that of the last call.
    pub(super) fn compiled<T: Send + Sync + 'static>(
        &self,
        at: usize,
        compile: fn(&str) -> Computed<T>,
    ) -> Computed<Arc<T>> {
        let text = self.text(at);
        let mut last = self.site.compiled.lock();
        let known = last.as_ref().filter(|(known, _)| known == text).and_then(|(_, it)| it.clone().downcast().ok());
        if let Some(known) = known {
            return Ok(known);
        }
        let new = Arc::new(compile(text)?);
        *last = Some((text.to_owned(), new.clone()));
        Ok(new)
    }
}

pub(super) fn outside_calendar() -> BadRecord {
    bad("the time is outside of the calendar")
}

/// The most bytes or items of a value that a function makes longer than its arguments.
const LENGTH_MAX: usize = 1 << 20;

/// Checks the length of a result before it is built.
pub(super) fn limited(length: usize) -> Computed<usize> {
    let too_long = || bad(format!("the result is longer than {LENGTH_MAX}"));
    Some(length).filter(|length| *length <= LENGTH_MAX).ok_or_else(too_long)
}

pub(super) fn string(text: impl Into<String>) -> Value {
    Value::String(text.into())
}

pub(super) fn count(number: usize) -> Value {
    Value::Int32(i32::try_from(number).unwrap_or(i32::MAX))
}
