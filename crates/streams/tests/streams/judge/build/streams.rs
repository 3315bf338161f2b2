//! Operators of streams.

use super::{Applied, Scope, Stage, Word, joins, one, processors, tables};
use crate::judge::cell::{Cell, Shown};
use crate::judge::formula::{Condition, Formula};
use crate::judge::scenario::Operator;
use crate::judge::text::token;
use ottla_streams::{Encode, Encoded, KStream, Place};
use std::any::Any;
use std::rc::Rc;

/// Gives a result the name that the scenario chose.
pub(crate) fn named<K, V>(stream: KStream<K, V>, operator: &Operator) -> KStream<K, V> {
    match operator.option("name") {
        Some(name) => stream.named(name),
        None => stream,
    }
}

impl<K: Word, V: Word> Stage for KStream<K, V> {
    fn apply(&self, operator: &Operator, scope: &Scope) -> Applied {
        match operator.name.as_str() {
            "filter" | "peek" | "split" | "merge" | "repartition" | "to" | "to_each" | "for_each" => {
                route(self, operator, scope)
            }
            "map" | "map_values" | "select_key" | "flat_map" | "flat_map_values" => convert(self, operator),
            "group_by" | "group_by_key" | "to_table" => group(self, operator),
            "process" | "process_values" => processors::of_stream(self, operator, scope),
            _ => joins::of_stream(self, operator, scope),
        }
    }

    fn any(&self) -> &dyn Any {
        self
    }
}

/// Operators that keep the types.
fn route<K: Word, V: Word>(stream: &KStream<K, V>, operator: &Operator, scope: &Scope) -> Applied {
    let seen = scope.seen.clone();
    let show = move |key: &K, value: &V| {
        seen.lock().expect("nothing panics in between").push(format!("* {} {}", written(key), written(value)));
    };
    match operator.name.as_str() {
        "filter" => {
            let keep = Condition::new(&operator.words);
            one(named(stream.filter(move |key, value| keep.holds(key, value)), operator))
        }
        "peek" => one(named(stream.peek(show), operator)),
        "for_each" => {
            stream.for_each(show);
            one(stream.clone())
        }
        "merge" => {
            let other: &KStream<K, V> = scope.find(&operator.words[0]).expect("merged streams have the same types");
            one(stream.merge(other))
        }
        "repartition" => {
            let mut stream = stream.repartition();
            if let Some(count) = operator.option("partitions") {
                stream = stream.partitions(count.parse().expect("a number of partitions"));
            }
            if operator.option("chosen").is_some() {
                stream = stream.partitioned_by(|_, _, partitions| partitions - 1);
            }
            one(named(stream, operator))
        }
        "to" => {
            let mut sink = stream.to(&operator.words[0]);
            if operator.option("chosen").is_some() {
                sink = sink.partitioned_by(|_, _, partitions| partitions - 1);
            }
            if let Some(name) = operator.option("name") {
                sink.named(name);
            }
            one(stream.clone())
        }
        "to_each" => {
            let topic = Formula::new(&operator.words[0]);
            stream.to_each(move |key, value| topic.of_record(key, value).shown().expect("a topic has a name"));
            one(stream.clone())
        }
        _ => split(stream, operator),
    }
}

fn written(data: &impl Encode) -> String {
    let mut bytes = Vec::new();
    let encoded = data.encode(&Place::value("seen"), &mut bytes).expect("scenarios hold text and numbers");
    token(matches!(encoded, Encoded::Bytes).then_some(&bytes))
}

/// A record goes to the first branch whose condition holds.
fn split<K: Word, V: Word>(stream: &KStream<K, V>, operator: &Operator) -> Applied {
    let conditions: Vec<Condition> = operator.words.chunks(3).map(Condition::new).collect();
    let count = conditions.len();
    let choose = move |key: &K, value: &V| {
        conditions.iter().position(|condition| condition.holds(key, value)).unwrap_or(usize::MAX)
    };
    fn all<K: Word, V: Word, const N: usize>(branches: [KStream<K, V>; N]) -> Applied {
        Ok(branches.into_iter().map(|branch| Rc::new(branch) as Rc<dyn Stage>).collect())
    }
    match count {
        1 => all(stream.split::<1>(choose)),
        2 => all(stream.split::<2>(choose)),
        3 => all(stream.split::<3>(choose)),
        _ => panic!("scenarios split into at most three branches"),
    }
}

/// Operators that make text.
fn convert<K: Word, V: Word>(stream: &KStream<K, V>, operator: &Operator) -> Applied {
    let first = Formula::new(&operator.words[0]);
    let second = operator.words.get(1).map(|word| Formula::new(word));
    let second = move |key: &dyn Shown, value: &dyn Shown| match &second {
        Some(formula) => formula.of_record(key, value),
        None => panic!("the operator needs a second formula"),
    };
    match operator.name.as_str() {
        "map" => one(named(stream.map(move |key, value| (first.of_record(key, value), second(key, value))), operator)),
        "map_values" => one(named(stream.map_values(move |key, value| first.of_record(key, value)), operator)),
        "select_key" => one(named(stream.select_key(move |key, value| first.of_record(key, value)), operator)),
        "flat_map" => one(named(
            stream.flat_map(move |key, value, out| {
                out.extend(words(value).iter().map(|word| (first.of_record(key, word), second(key, word))));
            }),
            operator,
        )),
        _ => one(named(
            stream.flat_map_values(move |key, value, out| {
                out.extend(words(value).iter().map(|word| first.of_record(key, word)));
            }),
            operator,
        )),
    }
}

/// Returns the words of a value; null has none.
fn words(value: &impl Shown) -> Vec<Cell> {
    let text = value.shown().unwrap_or_default();
    text.split(' ').filter(|word| !word.is_empty()).map(|word| Cell::Text(word.to_owned())).collect()
}

fn group<K: Word, V: Word>(stream: &KStream<K, V>, operator: &Operator) -> Applied {
    let name = operator.option("name");
    match operator.name.as_str() {
        "group_by" => {
            let key = Formula::new(&operator.words[0]);
            let group = stream.group_by(move |old, value| key.of_record(old, value));
            one(match name {
                Some(name) => group.named(name),
                None => group,
            })
        }
        "group_by_key" => {
            let group = stream.group_by_key();
            one(match name {
                Some(name) => group.named(name),
                None => group,
            })
        }
        _ => {
            let stream = (stream as &dyn Any).downcast_ref::<KStream<K, Cell>>();
            one(tables::named(stream.expect("tables are made of text").to_table(), operator)?)
        }
    }
}
