//! Functions of nulls, arrays and maps, and those that make several rows of one.

use super::FunctionBody::{Lambdas, Lenient, Rows, Strict};
use super::calendar::months_later;
use super::call::{count, limited, outside_calendar, string};
use super::{Arguments, LambdaUse};
use crate::types::{Computed, SqlType, bad, compare, is_same, time};
use ottla_connector::Value;

/// `CUBE_EXPLODE` makes two rows to the power of this.
const CUBE_ITEMS_MAX: usize = 16;
const CUBE_BYTES_MAX: usize = 64 << 20;

functions! {
    "COALESCE" "T... -> T" "Returns the first argument that is not null." "COALESCE(NULL, 2, 3)" => "2", Lenient(first_present);
    "IFNULL" "T, T -> T" "Returns the first argument, or the second if the first is null." "IFNULL(NULL, 0)" => "0",
        Lenient(first_present);
    "NULLIF" "T, T -> T" "Returns null if the arguments are equal, and otherwise the first." "NULLIF(0, 0)" => "null",
        Lenient(|it| Ok(if it.site.is_same(it.value(0), it.value(1)) { Value::Null } else { it.value(0).clone() }));
    "AS_VALUE" "T -> T" "Returns its argument. It copies a key column into the value of a stored result." "AS_VALUE(1)" => "1",
        Lenient(first_present);
    "EXPLODE" "ARRAY<T> -> T"
        "Makes a row for each item. Several such functions in one `SELECT` go through their items side by side."
        "EXPLODE(ARRAY[1, 2])" => "1, 2", Rows(first_present);
    "CUBE_EXPLODE" "ARRAY<T> -> ARRAY<T>" "Makes a row for each way to replace items by null."
        "CUBE_EXPLODE(ARRAY[1, 2])" => "[null,null], [null,2], [1,null], [1,2]", Rows(cube);
    "TRANSFORM" "ARRAY<T>, T => V -> ARRAY<V> | MAP<K, V>, (K, V) => K2, (K, V) => V2 -> MAP<K2, V2>"
        "Replaces each item, or each key and value, by the result of a lambda." "TRANSFORM(ARRAY[1, 2], n => n * 10)" => "[10,20]",
        Lambdas(LambdaUse::Transform);
    "FILTER" "ARRAY<T>, T => BOOLEAN -> ARRAY<T> | MAP<K, V>, (K, V) => BOOLEAN -> MAP<K, V>"
        "Keeps the items or entries for which a lambda is true." "FILTER(ARRAY[1, 2, 3], n => n > 1)" => "[2,3]",
        Lambdas(LambdaUse::Filter);
    "REDUCE" "ARRAY<T>, S, (S, T) => S -> S | MAP<K, V>, S, (S, K, V) => S -> S"
        "Begins with the second argument, and lets a lambda combine it with each item or entry."
        "REDUCE(ARRAY[1, 2], 10, (sum, n) => sum + n)" => "13", Lambdas(LambdaUse::Reduce);
    "ARRAY_LENGTH" "ARRAY<T>, [INT] -> INT" "Returns the number of items. With PostgreSQL's dimension 1, it is null for an empty array."
        "ARRAY_LENGTH(ARRAY[5, 6])" => "2", Strict(length);
    "EQUALS_ANY" "T, ARRAY<T> -> BOOLEAN" "Is `= ANY (array)`: like `IN`, with the items of an array." "EQUALS_ANY(6, ARRAY[5, 6])" => "true",
        Lenient(equals_any);
    "ARRAY_POSITION" "ARRAY<T>, T -> INT" "Returns the position of the first such item, or null." "ARRAY_POSITION(ARRAY[5, 6], 6)" => "2",
        Lenient(|it| Ok(it.items(0).iter().position(|item| it.site.is_same(item, it.value(1))).map_or(Value::Null, |at| count(at + 1))));
    "ARRAY_TO_STRING" "ARRAY<C>, STRING -> STRING" "Like `ARRAY_JOIN`, without the nulls." "ARRAY_TO_STRING(ARRAY[1, NULL, 2], '+')" => r#""1+2""#,
        Strict(|it| joined(it, |item| *item != Value::Null));
    "ARRAY_CONTAINS" "ARRAY<T>, T -> BOOLEAN" "Returns whether an array has an item." "ARRAY_CONTAINS(ARRAY[5, 6], 6)" => "true",
        Lenient(|it| Ok(Value::Boolean(it.items(0).iter().any(|item| it.site.is_same(item, it.value(1))))));
    "ARRAY_MIN" "ARRAY<C> -> C" "Returns the smallest item that is not null." "ARRAY_MIN(ARRAY[5, NULL, 6])" => "5",
        Strict(|it| Ok(present(it).min_by(|a, b| it.site.compare(a, b)).cloned().unwrap_or_default()));
    "ARRAY_MAX" "ARRAY<C> -> C" "Returns the largest item that is not null." "ARRAY_MAX(ARRAY[5, NULL, 6])" => "6",
        Strict(|it| Ok(present(it).max_by(|a, b| it.site.compare(a, b)).cloned().unwrap_or_default()));
    "ARRAY_SORT" "ARRAY<C>, [STRING] -> ARRAY<C>" "Sorts in the order `'ASC'` (the default) or `'DESC'`. Nulls come last."
        "ARRAY_SORT(ARRAY[5, NULL, 6], 'DESC')" => "[6,5,null]", Strict(sorted);
    "ARRAY_DISTINCT" "ARRAY<T> -> ARRAY<T>" "Keeps the first of equal items." "ARRAY_DISTINCT(ARRAY[6, 5, 6])" => "[6,5]",
        Strict(|it| Ok(distinct(it, it.items(0).iter())));
    "ARRAY_CONCAT" "ARRAY<T>, ARRAY<T> -> ARRAY<T>" "Joins two arrays. One of them may be null."
        "ARRAY_CONCAT(ARRAY[1], ARRAY[1, 2])" => "[1,1,2]",
        Lenient(|it| Ok(it.present(0).next().map_or(Value::Null, |_| Value::Array([it.items(0), it.items(1)].concat()))));
    "ARRAY_UNION" "ARRAY<T>, ARRAY<T> -> ARRAY<T>" "Returns the distinct items of both arrays."
        "ARRAY_UNION(ARRAY[1, 2], ARRAY[2, 3])" => "[1,2,3]", Strict(|it| Ok(distinct(it, it.items(0).iter().chain(it.items(1)))));
    "ARRAY_INTERSECT" "ARRAY<T>, ARRAY<T> -> ARRAY<T>" "Returns the distinct items that both arrays have."
        "ARRAY_INTERSECT(ARRAY[1, 2], ARRAY[2, 3])" => "[2]",
        Strict(|it| Ok(by_membership(it, Result::is_ok)));
    "ARRAY_EXCEPT" "ARRAY<T>, ARRAY<T> -> ARRAY<T>" "Returns the distinct items that only the first array has."
        "ARRAY_EXCEPT(ARRAY[1, 2], ARRAY[2, 3])" => "[1]",
        Strict(|it| Ok(by_membership(it, Result::is_err)));
    "ARRAY_REMOVE" "ARRAY<T>, T -> ARRAY<T>" "Removes the items that equal the second argument, which may be null."
        "ARRAY_REMOVE(ARRAY[1, 2, 1], 1)" => "[2]", Lenient(without);
    "ARRAY_JOIN" "ARRAY<C>, [STRING] -> STRING" "Joins the items as texts, with a comma or the second argument between them."
        "ARRAY_JOIN(ARRAY[1, 2], '+')" => r#""1+2""#, Lenient(|it| joined(it, |_| true));
    "SLICE" "ARRAY<T>, INT, INT -> ARRAY<T>" "Returns the items from one position to another, or null if the array lacks one of them."
        "SLICE(ARRAY[5, 6, 7], 2, 3)" => "[6,7]", Lenient(slice);
    "GENERATE_SERIES" "INT, INT, [INT] -> ARRAY<INT> | BIGINT, BIGINT, [INT] -> ARRAY<BIGINT>"
        "Returns the numbers from the first to the second, in steps of 1 or of the third." "GENERATE_SERIES(1, 7, 3)" => "[1,4,7]",
        Strict(series_in_any_direction);
    "SERIES" "TIMESTAMP, TIMESTAMP, INTERVAL -> ARRAY<TIMESTAMP> | TIMESTAMP, TIMESTAMP, CALENDAR INTERVAL -> ARRAY<TIMESTAMP> | INT, INT, [INT] -> ARRAY<INT> | BIGINT, BIGINT, [BIGINT] -> ARRAY<BIGINT>"
        "Is `GENERATE_SERIES` in `FROM`. It also takes times, and is empty if the step leads away from the second argument." "SERIES(3, 1)" => "[]",
        Strict(|it| if it.site.types[0].is_timestamp() { time_series(it) } else { series(it, it.integer_or(2, 1)) });
    "MAP_KEYS" "MAP<K, V> -> ARRAY<K>" "Returns the keys." "MAP_KEYS(MAP('a' := 1))" => r#"["a"]"#,
        Strict(|it| Ok(Value::Array(it.entries(0).iter().map(|(key, _)| key.clone()).collect())));
    "MAP_VALUES" "MAP<K, V> -> ARRAY<V>" "Returns the values." "MAP_VALUES(MAP('a' := 1))" => "[1]",
        Strict(|it| Ok(Value::Array(it.entries(0).iter().map(|(_, value)| value.clone()).collect())));
    "MAP_UNION" "MAP<K, V>, MAP<K, V> -> MAP<K, V>" "Returns the entries of both maps. For a key of both, the second map wins."
        "MAP_UNION(MAP('a' := 1), MAP('a' := 2))" => r#"{"a":2}"#,
        Lenient(|it| Ok(it.present(0).next().map_or(Value::Null, |_| map_of([it.entries(0), it.entries(1)].concat()))));
    "AS_MAP" "ARRAY<STRING>, ARRAY<V> -> MAP<STRING, V>" "Pairs keys with values." "AS_MAP(ARRAY['a'], ARRAY[1])" => r#"{"a":1}"#,
        Strict(|it| Ok(map_of(it.items(0).iter().cloned().zip(it.items(1).iter().cloned()))));
    "ENTRIES" "MAP<K, V>, BOOLEAN -> ARRAY<STRUCT<K K, V V>>" "Returns the entries, sorted by their keys if the second argument is true."
        "ENTRIES(MAP('a' := 1), TRUE)" => r#"[{"K":"a","V":1}]"#, Strict(entries);
}

/// Returns the map of some entries. Of those with one key, the last value stays at the position of the first.
pub(crate) fn map_of(entries: impl IntoIterator<Item = (Value, Value)>) -> Value {
    let mut numbered: Vec<(usize, (Value, Value))> = entries.into_iter().enumerate().collect();
    numbered.sort_by(|(_, left), (_, right)| compare(&left.0, &right.0));
    numbered.dedup_by(|(_, later), (_, kept)| {
        let is_repeated = is_same(&later.0, &kept.0);
        if is_repeated {
            kept.1 = std::mem::take(&mut later.1);
        }
        is_repeated
    });
    numbered.sort_by_key(|(at, _)| *at);
    Value::Map(numbered.into_iter().map(|(_, entry)| entry).collect())
}

fn distinct<'a>(arguments: &Arguments<'_>, items: impl Iterator<Item = &'a Value>) -> Value {
    let mut sorted: Vec<(usize, &Value)> = items.enumerate().collect();
    sorted.sort_by(|(_, left), (_, right)| arguments.site.compare(left, right));
    sorted.dedup_by(|(_, later), (_, kept)| arguments.site.is_same(later, kept));
    sorted.sort_by_key(|(at, _)| *at);
    Value::Array(sorted.into_iter().map(|(_, item)| item.clone()).collect())
}

/// Returns the distinct items of the first array whose search in the second one ends as wanted.
fn by_membership(arguments: &Arguments<'_>, is_wanted: fn(&Result<usize, usize>) -> bool) -> Value {
    let mut others: Vec<&Value> = arguments.items(1).iter().collect();
    others.sort_by(|left, right| arguments.site.compare(left, right));
    let search = |item| others.binary_search_by(|other| arguments.site.compare(other, item));
    distinct(arguments, arguments.items(0).iter().filter(|item| is_wanted(&search(item))))
}

fn length(arguments: &Arguments<'_>) -> Computed<Value> {
    match (arguments.value(1).as_i64(), arguments.items(0).len()) {
        (Some(1), 0) => Ok(Value::Null),
        (None | Some(1), length) => Ok(count(length)),
        (Some(_), _) => Err(bad("the dimension must be 1")),
    }
}

fn equals_any(arguments: &Arguments<'_>) -> Computed<Value> {
    let (wanted, items) = (arguments.value(0), arguments.items(1));
    let is_found = *wanted != Value::Null && items.iter().any(|item| arguments.site.is_same(item, wanted));
    let is_unknown =
        arguments.is_null(1) || items.contains(&Value::Null) || *wanted == Value::Null && !items.is_empty();
    Ok(if is_unknown && !is_found { Value::Null } else { Value::Boolean(is_found) })
}

fn present<'a>(arguments: &Arguments<'a>) -> impl Iterator<Item = &'a Value> {
    arguments.items(0).iter().filter(|item| **item != Value::Null)
}

fn first_present(arguments: &Arguments<'_>) -> Computed<Value> {
    Ok(arguments.present(0).next().cloned().unwrap_or_default())
}

fn cube(arguments: &Arguments<'_>) -> Computed<Value> {
    if present(arguments).count() > CUBE_ITEMS_MAX {
        return Err(bad(format!("the array has more than {CUBE_ITEMS_MAX} items")));
    }
    if arguments.value(0).size() << present(arguments).count() > CUBE_BYTES_MAX {
        return Err(bad(format!("the rows have more than {CUBE_BYTES_MAX} bytes")));
    }
    arguments.admit(arguments.value(0).size() << present(arguments).count())?;
    let mut rows = vec![Vec::new()];
    for item in arguments.items(0) {
        let choices = [&Value::Null].into_iter().chain(Some(item).filter(|item| **item != Value::Null));
        let longer =
            |row: &Vec<Value>| Vec::from_iter(choices.clone().map(|it| [&row[..], std::slice::from_ref(it)].concat()));
        rows = rows.iter().flat_map(longer).collect();
    }
    Ok(if arguments.is_null(0) { Value::Null } else { Value::Array(rows.into_iter().map(Value::Array).collect()) })
}

fn sorted(arguments: &Arguments<'_>) -> Computed<Value> {
    let mut items: Vec<Value> = present(arguments).cloned().collect();
    match arguments.text(1).to_uppercase().as_str() {
        "" | "ASC" | "ASCENDING" => items.sort_by(|left, right| arguments.site.compare(left, right)),
        "DESC" | "DESCENDING" => items.sort_by(|left, right| arguments.site.compare(right, left)),
        _ => return Err(bad("the order is 'ASC' or 'DESC'")),
    }
    items.resize(arguments.items(0).len(), Value::Null);
    Ok(Value::Array(items))
}

fn without(arguments: &Arguments<'_>) -> Computed<Value> {
    let kept = arguments.items(0).iter().filter(|item| !arguments.site.is_same(item, arguments.value(1)));
    Ok(if arguments.is_null(0) { Value::Null } else { Value::Array(kept.cloned().collect()) })
}

fn joined(arguments: &Arguments<'_>, is_kept: fn(&Value) -> bool) -> Computed<Value> {
    let (Value::Array(items), SqlType::Array(of)) = (arguments.value(0), &arguments.site.types[0]) else {
        return Ok(Value::Null);
    };
    let separator = if arguments.values.len() > 1 { arguments.text(1) } else { "," };
    limited(items.len().saturating_mul(separator.len().saturating_sub(1)))?;
    Ok(string(items.iter().filter(|item| is_kept(item)).map(|item| of.text(item)).collect::<Vec<_>>().join(separator)))
}

fn slice(arguments: &Arguments<'_>) -> Computed<Value> {
    let items = arguments.items(0);
    let bounds = usize::try_from(arguments.integer_or(1, 1) - 1).ok();
    let bounds = bounds.zip(usize::try_from(arguments.integer_or(2, items.len() as i64)).ok());
    let part = bounds.and_then(|(start, end)| items.get(start..end)).filter(|_| !arguments.is_null(0));
    Ok(part.map_or(Value::Null, |part| Value::Array(part.to_vec())))
}

fn series_in_any_direction(arguments: &Arguments<'_>) -> Computed<Value> {
    let direction = arguments.integer(1).cmp(&arguments.integer(0)) as i64;
    let step = arguments.integer_or(2, if direction < 0 { -1 } else { 1 });
    if step == 0 || direction * step.signum() < 0 {
        return Err(bad("the step does not lead from the first number to the second"));
    }
    series(arguments, step)
}

/// As in PostgreSQL, each step starts at the last time, so a series of months stays at a day to which it was cut.
fn time_series(arguments: &Arguments<'_>) -> Computed<Value> {
    let SqlType::Array(of) = &arguments.site.result else { return Ok(Value::Null) };
    let (months, rest) = time::interval_parts(arguments.value(2));
    let step = |time| if months == 0 { Some(time + rest) } else { Some(months_later(time, months)? + rest) };
    let [first, last] = [arguments.micros(0), arguments.micros(1)];
    let direction = step(first).map_or(i128::from(months), |second| second - first).signum();
    if direction == 0 {
        return Err(bad("the step is 0"));
    }
    let times =
        std::iter::successors(Some(first), |time| step(*time)).take_while(|time| (last - time) * direction >= 0);
    let item = |(time, count)| limited(count).and_then(|_| time::of_micros(time, of).ok_or_else(outside_calendar));
    arguments.try_array(times.zip(1..).map(item))
}

fn series(arguments: &Arguments<'_>, step: i64) -> Computed<Value> {
    let [first, last, step] = [arguments.integer(0), arguments.integer(1), step].map(i128::from);
    if step == 0 {
        return Err(bad("the step is 0"));
    }
    if (last - first) * step.signum() < 0 {
        return Ok(Value::Array(Vec::new()));
    }
    let length = limited(usize::try_from((last - first) / step + 1).unwrap_or(usize::MAX))?;
    let number = |at: usize| match arguments.value(0) {
        Value::Int32(_) => Value::Int32((first + step * at as i128) as i32),
        _ => Value::Int64((first + step * at as i128) as i64),
    };
    arguments.array((0..length).map(number))
}

fn entries(arguments: &Arguments<'_>) -> Computed<Value> {
    let mut entries = arguments.entries(0).to_vec();
    if *arguments.value(1) == Value::Boolean(true) {
        entries.sort_by(|(left, _), (right, _)| compare(left, right));
    }
    Ok(Value::Array(entries.into_iter().map(|(key, value)| Value::Struct(vec![key, value])).collect()))
}
