//! Aggregates.

use super::{Applied, Scope, Stage, Word, cogroups, missing, one, tables, windows};
use crate::judge::cell::Cell;
use crate::judge::formula::{Formula, Variables};
use crate::judge::scenario::Operator;
use ottla_streams::{KGroupedStream, KGroupedTable};
use std::any::Any;

/// Replaces an aggregate by the formula's result.
pub(super) fn change<K: Word, V: Word>(word: &str) -> impl Fn(&K, &V, &mut Cell) + Send + Sync + 'static {
    let formula = Formula::new(word);
    move |key, value, row| {
        let old = std::mem::replace(row, Cell::Null);
        *row = formula.of(Variables { key: Some(key), value: Some(value), aggregate: Some(&old), other: None });
    }
}

pub(super) fn initial(word: &str) -> impl Fn() -> Cell + Send + Sync + 'static {
    let formula = Formula::new(word);
    move || formula.of(Variables::default())
}

impl<K: Word, V: Word> Stage for KGroupedStream<K, V> {
    fn apply(&self, operator: &Operator, _: &Scope) -> Applied {
        let words = &operator.words;
        match operator.name.as_str() {
            "count" => one(tables::named(self.count(), operator)?),
            "reduce" => {
                let group: &KGroupedStream<K, Cell> = (self as &dyn Any).downcast_ref().expect("scenarios reduce text");
                one(tables::named(group.reduce(change(&words[0])), operator)?)
            }
            "aggregate" => one(tables::named(self.aggregate(initial(&words[0]), change(&words[1])), operator)?),
            "cogroup" => cogroups::cogroup(self, operator),
            "windowed_by" => windows::windowed(self, operator),
            _ => missing(operator, "group"),
        }
    }

    fn any(&self) -> &dyn Any {
        self
    }
}

impl<K: Word> Stage for KGroupedTable<K, Cell> {
    fn apply(&self, operator: &Operator, _: &Scope) -> Applied {
        let words = &operator.words;
        match operator.name.as_str() {
            "count" => one(tables::named(self.count(), operator)?),
            "reduce" => one(tables::named(self.reduce(change(&words[0]), change(&words[1])), operator)?),
            "aggregate" => {
                let table = self.aggregate(initial(&words[0]), change(&words[1]), change(&words[2]));
                one(tables::named(table, operator)?)
            }
            _ => missing(operator, "regrouped table"),
        }
    }

    fn any(&self) -> &dyn Any {
        self
    }
}
