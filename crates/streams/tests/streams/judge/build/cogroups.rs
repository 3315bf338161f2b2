//! Groups that share an aggregate.

use super::groups::{change, initial};
use super::windows::{merge, named, sessions, sliding, times};
use super::{Applied, Scope, Stage, Word, missing, one, tables};
use crate::judge::cell::Cell;
use crate::judge::scenario::Operator;
use ottla_streams::{CogroupedKStream, KGroupedStream, SessionWindowedCogroupedKStream, TimeWindowedCogroupedKStream};
use std::any::Any;

/// Begins an aggregate that other groups share.
pub(super) fn cogroup<K: Word, V: Word>(group: &KGroupedStream<K, V>, operator: &Operator) -> Applied {
    match (group as &dyn Any).downcast_ref::<KGroupedStream<Cell, V>>() {
        Some(group) => one(group.cogroup(change::<Cell, V>(&operator.words[0]))),
        None => missing(operator, "group of windows"),
    }
}

impl Stage for CogroupedKStream<Cell, Cell> {
    fn apply(&self, operator: &Operator, scope: &Scope) -> Applied {
        let words = &operator.words;
        match operator.name.as_str() {
            "cogroup" => {
                let group: &KGroupedStream<Cell, Cell> = scope.find(&words[0]).expect("the group is declared above");
                one(self.clone().cogroup(group, change(&words[1])))
            }
            "aggregate" => one(tables::named(self.aggregate(initial(&words[0])), operator)?),
            "windowed_by" if operator.option("session").is_some() => one(self.windowed_by(sessions(operator))),
            "windowed_by" if operator.option("sliding").is_some() => one(self.windowed_by(sliding(operator))),
            "windowed_by" => one(self.windowed_by(times(operator))),
            _ => missing(operator, "cogroup"),
        }
    }

    fn any(&self) -> &dyn Any {
        self
    }
}

impl Stage for TimeWindowedCogroupedKStream<Cell, Cell> {
    fn apply(&self, operator: &Operator, _: &Scope) -> Applied {
        named(self.aggregate(initial(&operator.words[0])), operator)
    }

    fn any(&self) -> &dyn Any {
        self
    }
}

impl Stage for SessionWindowedCogroupedKStream<Cell, Cell> {
    fn apply(&self, operator: &Operator, _: &Scope) -> Applied {
        let words = &operator.words;
        named(self.aggregate(initial(&words[0]), merge(&words[1])), operator)
    }

    fn any(&self) -> &dyn Any {
        self
    }
}
