//! Aggregates of windows.

use super::groups::{change, initial};
use super::{Applied, Stage, Word, missing, one, tables};
use crate::judge::cell::Cell;
use crate::judge::formula::{Formula, Variables};
use crate::judge::scenario::Operator;
use ottla_streams::{
    Closes, KGroupedStream, KTable, SessionWindowedKStream, SessionWindows, SlidingWindows, TimeWindowedKStream,
    TimeWindows, UnlimitedWindows,
};
use std::any::Any;

/// Cuts a group into the windows that the options describe.
pub(super) fn windowed<K: Word, V: Word>(group: &KGroupedStream<K, V>, operator: &Operator) -> Applied {
    let Some(group) = (group as &dyn Any).downcast_ref::<KGroupedStream<Cell, V>>() else {
        return missing(operator, "group of windows");
    };
    if operator.option("session").is_some() {
        one(group.windowed_by(sessions(operator)))
    } else if operator.option("sliding").is_some() {
        one(group.windowed_by(sliding(operator)))
    } else if let Some(start) = operator.option("unlimited") {
        one(group.windowed_by(UnlimitedWindows::from(start.parse().expect("a time is a number"))))
    } else {
        one(group.windowed_by(times(operator)))
    }
}

pub(super) fn sessions(operator: &Operator) -> SessionWindows {
    SessionWindows::gap(operator.time("session")).grace(operator.time("grace"))
}

pub(super) fn sliding(operator: &Operator) -> SlidingWindows {
    SlidingWindows::within(operator.time("sliding")).grace(operator.time("grace"))
}

pub(super) fn times(operator: &Operator) -> TimeWindows {
    let windows = match operator.option("hopping") {
        Some(_) => TimeWindows::hopping(operator.time("hopping"), operator.time("by")),
        None => TimeWindows::tumbling(operator.time("tumbling")),
    };
    windows.grace(operator.time("grace"))
}

/// Gives a table of windows the names and the store that the scenario chose.
pub(super) fn named<W: Word + Closes, V: Word>(mut table: KTable<W, V>, operator: &Operator) -> Applied {
    if operator.option("final").is_some() {
        table = table.emit_final();
    }
    if operator.option("retention").is_some() {
        table = table.retention(operator.time("retention"));
    }
    one(tables::named(table, operator)?)
}

impl<K: Word, V: Word> Stage for TimeWindowedKStream<K, V> {
    fn apply(&self, operator: &Operator, _: &super::Scope) -> Applied {
        let words = &operator.words;
        match operator.name.as_str() {
            "count" => named(self.count(), operator),
            "reduce" => {
                let group: &TimeWindowedKStream<K, Cell> =
                    (self as &dyn Any).downcast_ref().expect("scenarios reduce text");
                named(group.reduce(change(&words[0])), operator)
            }
            "aggregate" => named(self.aggregate(initial(&words[0]), change(&words[1])), operator),
            _ => missing(operator, "windowed group"),
        }
    }

    fn any(&self) -> &dyn Any {
        self
    }
}

impl<K: Word, V: Word> Stage for SessionWindowedKStream<K, V> {
    fn apply(&self, operator: &Operator, _: &super::Scope) -> Applied {
        let words = &operator.words;
        match operator.name.as_str() {
            "count" => named(self.count(), operator),
            "reduce" => {
                let group: &SessionWindowedKStream<K, Cell> =
                    (self as &dyn Any).downcast_ref().expect("scenarios reduce text");
                named(group.reduce(change(&words[0])), operator)
            }
            "aggregate" => {
                let table = self.aggregate(initial(&words[0]), change(&words[1]), merge(&words[2]));
                named(table, operator)
            }
            _ => missing(operator, "group in sessions"),
        }
    }

    fn any(&self) -> &dyn Any {
        self
    }
}

/// Makes one row of two.
pub(super) fn merge<K: Word>(word: &str) -> impl Fn(&K, Cell, Cell) -> Cell + Send + Sync + 'static {
    let formula = Formula::new(word);
    move |key, row, next| {
        formula.of(Variables { key: Some(key), value: Some(&next), aggregate: Some(&row), other: None })
    }
}
