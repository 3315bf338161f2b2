//! Joins. The other side is found by its name and may hold text or numbers.

use super::streams::named;
use super::{Applied, Scope, Word, missing, one, tables};
use crate::judge::cell::{Cell, Shown};
use crate::judge::formula::{Formula, Variables};
use crate::judge::scenario::Operator;
use ottla_streams::{GlobalKTable, JoinWindows, KStream, KTable};

/// Returns the result of a join; its formula is the last word.
fn joined<K: Shown, V: Shown, T: Shown>(
    operator: &Operator,
) -> impl Fn(&K, &V, Option<&T>) -> Cell + Send + Sync + 'static {
    let formula = Formula::new(operator.words.last().expect("a join has a formula"));
    move |key, value, other| {
        let other = other.map(|other| other as &dyn Shown);
        formula.of(Variables { key: Some(key), value: Some(value), other, aggregate: None })
    }
}

/// Joins a stream with whatever the first word names.
pub(crate) fn of_stream<K: Word, V: Word>(stream: &KStream<K, V>, operator: &Operator, scope: &Scope) -> Applied {
    let other = &operator.words[0];
    match operator.name.as_str() {
        "join_table" | "left_join_table" => {
            match (scope.find::<KTable<K, Cell>>(other), scope.find::<KTable<K, i64>>(other)) {
                (Some(table), _) => with_table(stream, table, operator),
                (_, Some(table)) => with_table(stream, table, operator),
                (None, None) => panic!("no table {other} with these keys"),
            }
        }
        "join_global" | "left_join_global" => {
            let table: &GlobalKTable<Cell, Cell> = scope.find(other).expect("the global table is declared above");
            let key = Formula::new(&operator.words[1]);
            let select = move |old: &K, value: &V| key.of_record(old, value);
            let join = joined::<K, V, Cell>(operator);
            one(named(
                match operator.name.as_str() {
                    "join_global" => {
                        stream.join_global(table, select, move |key, value, row| join(key, value, Some(row)))
                    }
                    _ => stream.left_join_global(table, select, join),
                },
                operator,
            ))
        }
        "join" | "left_join" | "outer_join" => with_stream(stream, operator, scope),
        _ => missing(operator, "stream"),
    }
}

fn with_table<K: Word, V: Word, T: Word>(stream: &KStream<K, V>, table: &KTable<K, T>, operator: &Operator) -> Applied {
    let join = joined::<K, V, T>(operator);
    let joined = match operator.name.as_str() {
        "join_table" => stream.join_table(table, move |key, value, row| join(key, value, Some(row))),
        _ => stream.left_join_table(table, join),
    };
    let waits = operator.option("grace").is_some();
    one(named(if waits { joined.grace(operator.time("grace")) } else { joined }, operator))
}

/// Joins a stream with another one.
fn with_stream<K: Word, V: Word>(stream: &KStream<K, V>, operator: &Operator, scope: &Scope) -> Applied {
    let other: &KStream<K, Cell> = scope.find(&operator.words[0]).expect("scenarios join streams of text");
    let mut windows = JoinWindows::within(operator.time("within")).grace(operator.time("grace"));
    if operator.option("before").is_some() {
        windows = windows.before(operator.time("before"));
    }
    if operator.option("after").is_some() {
        windows = windows.after(operator.time("after"));
    }
    let join = joined_any::<K, V, Cell>(operator);
    let joined = match operator.name.as_str() {
        "join" => stream.join(other, windows, move |key, value, other| join(key, Some(value), Some(other))),
        "left_join" => stream.left_join(other, windows, move |key, value, other| join(key, Some(value), other)),
        _ => stream.outer_join(other, windows, join),
    };
    one(named(
        match operator.option("store") {
            Some(store) => joined.store_named(store),
            None => joined,
        },
        operator,
    ))
}

/// Returns the result of a join in which either side may be missing.
fn joined_any<K: Shown, V: Shown, T: Shown>(
    operator: &Operator,
) -> impl Fn(&K, Option<&V>, Option<&T>) -> Cell + Send + Sync + 'static {
    let formula = Formula::new(operator.words.last().expect("a join has a formula"));
    move |key, value, other| {
        let (value, other) = (value.map(|value| value as &dyn Shown), other.map(|other| other as &dyn Shown));
        formula.of(Variables { key: Some(key), value, other, aggregate: None })
    }
}

/// Joins a table with the one that the first word names.
pub(crate) fn of_table<K: Word, V: Word>(table: &KTable<K, V>, operator: &Operator, scope: &Scope) -> Applied {
    let other = &operator.words[0];
    if matches!(operator.name.as_str(), "join_foreign" | "left_join_foreign") {
        let other = scope.find::<KTable<Cell, Cell>>(other).expect("scenarios name rows of text");
        return by_name(table, other, operator);
    }
    if !matches!(operator.name.as_str(), "join" | "left_join" | "outer_join") {
        return missing(operator, "table");
    }
    match (scope.find::<KTable<K, Cell>>(other), scope.find::<KTable<K, i64>>(other)) {
        (Some(other), _) => two_tables(table, other, operator),
        (_, Some(other)) => two_tables(table, other, operator),
        (None, None) => panic!("no table {other} with these keys"),
    }
}

/// Joins a table with the rows that the second word names.
fn by_name<K: Word, V: Word>(table: &KTable<K, V>, other: &KTable<Cell, Cell>, operator: &Operator) -> Applied {
    let (key, join) = (Formula::new(&operator.words[1]), joined_any::<K, V, Cell>(operator));
    let name = move |old: &K, value: &V| key.of_record(old, value);
    let joined = match operator.name.as_str() {
        "join_foreign" => table.join_foreign(other, name, move |key, row, other| join(key, Some(row), Some(other))),
        _ => table.left_join_foreign(other, name, move |key, row, other| join(key, Some(row), other)),
    };
    one(tables::named(joined, operator)?)
}

fn two_tables<K: Word, V: Word, T: Word>(table: &KTable<K, V>, other: &KTable<K, T>, operator: &Operator) -> Applied {
    let join = joined_any::<K, V, T>(operator);
    let joined = match operator.name.as_str() {
        "join" => table.join(other, move |key, row, other| join(key, Some(row), Some(other))),
        "left_join" => table.left_join(other, move |key, row, other| join(key, Some(row), other)),
        _ => table.outer_join(other, join),
    };
    one(tables::named(joined, operator)?)
}
