//! Builds the topology of a scenario with the public API, statement by statement.

mod cogroups;
mod groups;
mod joins;
mod processors;
mod streams;
mod tables;
mod windows;

use crate::judge::cell::{Cell, Shown};
use crate::judge::formula::Formula;
use crate::judge::scenario::{Operator, Scenario};
use crate::judge::text::unquoted;
use ottla_streams::{AutoOffsetReset, Data, SessionWindows, Store, StreamsBuilder, TimeWindows};
use std::any::Any;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

/// A type of keys or values that scenarios can have.
pub(crate) trait Word: Data + Shown + Clone + Send + Sync {}
impl<T: Data + Shown + Clone + Send + Sync> Word for T {}

/// A stream, table or group, whose types are hidden.
pub(crate) trait Stage {
    /// Calls an operator. Returns its results, or the operator that does not exist here.
    fn apply(&self, operator: &Operator, scope: &Scope) -> Applied;
    fn any(&self) -> &dyn Any;
}

pub(crate) type Results = Vec<Rc<dyn Stage>>;
pub(crate) type Applied = Result<Results, String>;

/// What statements refer to.
#[derive(Default)]
pub(crate) struct Scope {
    named: HashMap<String, Rc<dyn Stage>>,
    /// Lines of `.peek` and `.for_each`.
    pub(crate) seen: Arc<Mutex<Vec<String>>>,
}

impl Scope {
    /// Returns a named result if it has this type.
    fn find<T: 'static>(&self, name: &str) -> Option<&T> {
        self.named.get(name).and_then(|stage| stage.any().downcast_ref())
    }
}

/// Wraps one result.
fn one(stage: impl Stage + 'static) -> Applied {
    Ok(vec![Rc::new(stage)])
}

fn missing(operator: &Operator, on: &str) -> Applied {
    Err(format!("{on} .{}", operator.name))
}

/// A store for processors.
struct Declared<S>(S);

impl<S: 'static> Stage for Declared<S> {
    fn apply(&self, operator: &Operator, _: &Scope) -> Applied {
        missing(operator, "store")
    }

    fn any(&self) -> &dyn Any {
        self
    }
}

/// Calls all statements. Returns the name of the first operator that does not exist here, if there is one.
pub(crate) fn build(scenario: &Scenario, builder: &StreamsBuilder, scope: &mut Scope) -> Result<(), String> {
    for statement in &scenario.statements {
        let mut results = head(&statement.chain[0], builder, scope)?;
        for operator in &statement.chain[1..] {
            results = results[0].clone().apply(operator, scope)?;
        }
        for (name, result) in statement.names.iter().zip(results) {
            scope.named.insert(name.clone(), result);
        }
    }
    Ok(())
}

/// Returns where a source begins, if its options say so.
fn reset(head: &Operator) -> Option<AutoOffsetReset> {
    head.option("reset").map(|word| match word {
        "latest" => AutoOffsetReset::Latest,
        _ => AutoOffsetReset::Earliest,
    })
}

fn head(head: &Operator, builder: &StreamsBuilder, scope: &Scope) -> Applied {
    if let Some(known) = scope.named.get(&head.name) {
        return Ok(vec![known.clone()]);
    }
    let topic = &head.words[0];
    match head.name.as_str() {
        "stream" => {
            let stream = match head.option("time").map(Formula::new) {
                None => builder.streams::<Cell, Cell>(topic.split(',')),
                Some(time) => builder.stream_with_time(topic, move |key: &Cell, value: &Cell, _| {
                    let time = time.of_record(key, value).shown();
                    time.and_then(|text| text.parse().ok()).expect("the formula makes a number")
                }),
            };
            one(streams::named(reset(head).map_or(stream.clone(), |reset| stream.offset_reset(reset)), head))
        }
        "stream_matching" => one(streams::named(builder.stream_matching::<Cell, Cell>(unquoted(topic)), head)),
        "table" => one(tables::named(builder.table::<Cell, Cell>(topic), head)?),
        "global_table" => {
            let table = builder.global_table::<Cell, Cell>(topic);
            one(match head.option("store") {
                Some(store) => table.named(store),
                None => table,
            })
        }
        "store" => {
            let store = builder.store::<Cell, Cell>(topic);
            builder.logged(&store, head.option("logged") != Some("no"));
            if head.option("memory").is_some() {
                builder.stored(&store, Store::in_memory());
            }
            one(Declared(store))
        }
        "window_store" => {
            let (size, retention) = (head.time("size"), head.time("retention"));
            one(Declared(
                builder.window_store::<Cell, Cell>(topic, TimeWindows::tumbling(size).grace(retention - size)),
            ))
        }
        "session_store" => {
            one(Declared(builder.session_store::<Cell, Cell>(topic, SessionWindows::gap(head.time("retention")))))
        }
        "versioned_store" => one(Declared(builder.versioned_store::<Cell, Cell>(topic, head.time("history")))),
        "global_store" => one(builder.global_store::<Cell, Cell, Cell, Cell>(topic, &head.words[1], processors::index)),
        other => panic!("nothing is called {other}"),
    }
}
