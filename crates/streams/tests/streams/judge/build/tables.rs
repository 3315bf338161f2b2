//! Operators of tables.

use super::{Applied, Scope, Stage, Word, joins, missing, one, processors};
use crate::judge::cell::Cell;
use crate::judge::formula::{Condition, Formula};
use crate::judge::scenario::Operator;
use ottla_streams::{GlobalKTable, KTable, Session, Suppressed, Windowed};
use std::any::Any;

/// Gives a table the names and the store that the scenario chose.
pub(crate) fn named<K: Word, V: Word>(mut table: KTable<K, V>, operator: &Operator) -> Result<KTable<K, V>, String> {
    for (option, value) in &operator.options {
        table = match option.as_str() {
            "store" => table.named(value),
            "name" => table.operator_named(value),
            "cached" => table.cached(value != "no"),
            "logged" => table.logged(value != "no"),
            "versioned" => table.versioned(operator.time(option)),
            _ => table,
        };
    }
    Ok(table)
}

impl<K: Word, V: Word> Stage for KTable<K, V> {
    fn apply(&self, operator: &Operator, scope: &Scope) -> Applied {
        match operator.name.as_str() {
            "filter" => {
                let keep = Condition::new(&operator.words);
                one(named(self.filter(move |key, value| keep.holds(key, value)), operator)?)
            }
            "map_values" => {
                let value = Formula::new(&operator.words[0]);
                one(named(self.map_values(move |key, old| value.of_record(key, old)), operator)?)
            }
            "suppress" => suppress(self, operator),
            "to_stream" => match operator.words.first() {
                Some(key) => {
                    let key = Formula::new(key);
                    one(self.to_stream().select_key(move |old, value| key.of_record(old, value)))
                }
                None => one(self.to_stream()),
            },
            "transform_values" => processors::of_table(self, operator, scope),
            "group_by" => {
                let (group, row) = (Formula::new(&operator.words[0]), Formula::new(&operator.words[1]));
                let groups = self.group_by(move |key, value| (group.of_record(key, value), row.of_record(key, value)));
                one(match operator.option("name") {
                    Some(name) => groups.named(name),
                    None => groups,
                })
            }
            _ => joins::of_table(self, operator, scope),
        }
    }

    fn any(&self) -> &dyn Any {
        self
    }
}

/// `.suppress close`, or `.suppress until=10`.
fn suppress<K: Word, V: Word>(table: &KTable<K, V>, operator: &Operator) -> Applied {
    if operator.option("until").is_some() {
        return held(table, Suppressed::until(operator.time("until")), operator);
    }
    let table: &dyn Any = table;
    if let Some(table) = table.downcast_ref::<KTable<Windowed<Cell>, V>>() {
        return held(table, Suppressed::until_close(), operator);
    }
    let table = table.downcast_ref::<KTable<Session<Cell>, V>>().expect("windows close, nothing else does");
    held(table, Suppressed::until_close(), operator)
}

fn held<K: Word, V: Word>(table: &KTable<K, V>, mut suppressed: Suppressed<K>, operator: &Operator) -> Applied {
    if let Some(rows) = operator.option("rows") {
        suppressed = suppressed.rows(rows.parse().expect("a number of rows"));
    }
    let table = table.suppress(suppressed);
    one(match operator.option("name") {
        Some(name) => table.operator_named(name),
        None => table,
    })
}

impl Stage for GlobalKTable<Cell, Cell> {
    fn apply(&self, operator: &Operator, _: &Scope) -> Applied {
        missing(operator, "global table")
    }

    fn any(&self) -> &dyn Any {
        self
    }
}
