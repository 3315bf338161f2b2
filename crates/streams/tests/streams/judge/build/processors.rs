//! Processors, each of which shows what the stores return.

use super::streams::named;
use super::{Applied, Declared, Scope, Word, one, tables};
use crate::judge::cell::{Cell, Shown};
use crate::judge::scenario::Operator;
use ottla_streams::{
    Forward, GlobalKTable, KStream, KTable, KeyValueStore, Processor, ReadOnlyStore, Record, Schedule, Session,
    StateStore, Windowed,
};
use std::any::Any;
use std::time::Duration;

type Given<'a> = Record<'a, Cell, Cell>;
type Out = Forward<Cell, Cell>;

fn text(cell: Option<&Cell>) -> String {
    cell.and_then(Shown::shown).unwrap_or_else(|| "null".to_owned())
}

fn forward(out: &mut Out, record: Given<'_>, text: String) {
    out.forward(record.key.clone(), Cell::Text(text));
}

/// Returns the store that the second word names.
fn store<'a, S: 'static>(operator: &Operator, scope: &'a Scope) -> &'a S {
    let Declared(store) = scope.find::<Declared<S>>(&operator.words[1]).expect("the store is declared above");
    store
}

pub(super) fn of_stream<K: Word, V: Word>(stream: &KStream<K, V>, operator: &Operator, scope: &Scope) -> Applied {
    let stream: &KStream<Cell, Cell> = (stream as &dyn Any).downcast_ref().expect("processors take text");
    if operator.name == "process_values" {
        let last: &StateStore<Cell, Cell> = store(operator, scope);
        return one(named(
            stream.process_values(last, |record, mut last, out| {
                if has_changed(&record, &mut last) {
                    out.forward(record.value.clone());
                }
            }),
            operator,
        ));
    }
    one(named(processed(stream, operator, scope), operator))
}

fn processed(stream: &KStream<Cell, Cell>, operator: &Operator, scope: &Scope) -> KStream<Cell, Cell> {
    let (back, gap) = (millis(operator, "back"), millis(operator, "gap"));
    match operator.words[0].as_str() {
        "changes" => stream.process::<StateStore<Cell, Cell>, _, _>(store(operator, scope), |record, mut last, out| {
            if has_changed(&record, &mut last) {
                out.forward(record.key.clone(), record.value.clone());
            }
        }),
        "recent" => stream
            .process::<StateStore<Windowed<Cell>, Cell>, _, _>(store(operator, scope), move |record, windows, out| {
                recent(record, windows, out, back)
            }),
        "spans" => stream.process::<StateStore<Session<Cell>, Cell>, _, _>(
            store(operator, scope),
            move |record, sessions, out| {
                spans(record, sessions, out, gap);
            },
        ),
        "versions" => {
            stream.process::<StateStore<Cell, Cell>, _, _>(store(operator, scope), move |record, versions, out| {
                keep_version(record, versions, out, back);
            })
        }
        "place" => stream.process(&(), |record, (), out| {
            let Record { topic, partition, offset, .. } = record;
            let (time, clock, task) = (out.stream_time(), out.wall_clock(), out.task_id());
            out.commit();
            forward(out, record, format!("{topic}/{partition}/{offset}/{time}/{clock}/{task}"));
        }),
        "looks" => {
            let table: &KTable<Cell, Cell> = scope.find(&operator.words[1]).expect("the table is declared above");
            stream.process(table, looks)
        }
        "finds" => {
            let table: &GlobalKTable<Cell, Cell> = scope.find(&operator.words[1]).expect("the store is declared above");
            stream.process(table, |record, mut rows: ReadOnlyStore<'_, Cell, Cell>, out| {
                forward(out, record, format!("{}/{}", text(Some(record.value)), text(rows.get(record.key))));
            })
        }
        _ => {
            let by_clock = operator.option("clock").is_some();
            let every = operator.time(if by_clock { "clock" } else { "stream" });
            stream.process_with::<StateStore<Cell, Cell>, _>(store(operator, scope), move || Ticks { every, by_clock })
        }
    }
}

fn millis(operator: &Operator, option: &str) -> i64 {
    i64::try_from(operator.time(option).as_millis()).expect("times of scenarios are small")
}

/// Keeps a value, and returns whether it differs from the last of its key.
fn has_changed(record: &Given<'_>, last: &mut KeyValueStore<'_, Cell, Cell>) -> bool {
    let has_changed = last.get(record.key).unwrap_or(&Cell::Null) != record.value;
    if has_changed {
        last.put(record.key, record.value.clone());
    }
    has_changed
}

/// Hands on the values of the last milliseconds, and keeps the value of this time.
fn recent(record: Given<'_>, mut windows: KeyValueStore<'_, Windowed<Cell>, Cell>, out: &mut Out, back: i64) {
    let now = record.timestamp;
    let found = windows.fetch(record.key, now - back..=now);
    let found: Vec<String> = found.iter().map(|(key, value)| format!("{}/{}", key.start, text(Some(value)))).collect();
    windows.put(&Windowed { key: record.key.clone(), start: now, end: now }, record.value.clone());
    forward(out, record, format!("{};", found.join(",")));
}

/// Merges the texts of a key that are close to each other.
fn spans(record: Given<'_>, mut sessions: KeyValueStore<'_, Session<Cell>, Cell>, out: &mut Out, gap: i64) {
    let (mut start, mut end, mut all) = (record.timestamp, record.timestamp, String::new());
    for (session, value) in sessions.fetch(record.key, start - gap..=end + gap) {
        (start, end) = (start.min(session.start), end.max(session.end));
        all.push_str(&text(Some(&value)));
        sessions.delete(&session);
    }
    all.push_str(&text(Some(record.value)));
    sessions.put(&Session { key: record.key.clone(), start, end }, Cell::Text(all.clone()));
    forward(out, record, format!("{start}/{end}/{all}"));
}

/// Writes a version, and hands on the newest value and an older one.
fn keep_version(record: Given<'_>, mut versions: KeyValueStore<'_, Cell, Cell>, out: &mut Out, back: i64) {
    versions.put(record.key, record.value.clone());
    let newest = text(versions.get(record.key));
    let before = text(versions.get_at(record.key, record.timestamp - back));
    forward(out, record, format!("{newest}/{before}"));
}

/// Hands on the row of a table, and writes to it: `drop` deletes the row, `set` replaces it.
fn looks(record: Given<'_>, mut rows: KeyValueStore<'_, Cell, Cell>, out: &mut Out) {
    let time = rows.time_of(record.key);
    let row = rows.get(record.key).zip(time).map(|(row, time)| format!("{}/{time}", text(Some(row))));
    let command = text(Some(record.value));
    match command.as_str() {
        "drop" => rows.delete(record.key),
        "set" => rows.put(record.key, record.value.clone()),
        _ => {}
    }
    forward(out, record, format!("{command}/{}", row.unwrap_or_else(|| "null".to_owned())));
}

/// Keeps, under the first letter of each value, all keys that had such a value.
pub(super) fn index(record: Given<'_>, mut letters: KeyValueStore<'_, Cell, Cell>) {
    let letter = Cell::Text(text(Some(record.value)).chars().take(1).collect());
    let known = letters.get(&letter).and_then(Shown::shown).unwrap_or_default();
    letters.put(&letter, Cell::Text(known + &text(Some(record.key))));
}

/// Computes rows from their value and the one before.
pub(super) fn of_table<K: Word, V: Word>(table: &KTable<K, V>, operator: &Operator, scope: &Scope) -> Applied {
    let table: &KTable<Cell, Cell> = (table as &dyn Any).downcast_ref().expect("processors take text");
    let last: &StateStore<Cell, Cell> = store(operator, scope);
    let computed = table.transform_values(last, |key, value, mut last| {
        let before = text(last.get(key));
        last.put(key, value.cloned().unwrap_or(Cell::Null));
        value.map_or(Cell::Null, |value| Cell::Text(format!("{}/{before}", text(Some(value)))))
    });
    one(tables::named(computed, operator)?)
}

/// Keeps the last value of each key, and hands all of them on when time has passed.
struct Ticks {
    every: Duration,
    by_clock: bool,
}

impl Processor<Cell, Cell, StateStore<Cell, Cell>> for Ticks {
    type Key = Cell;
    type Value = Cell;

    fn init(&mut self, schedule: &mut Schedule) {
        if self.by_clock {
            schedule.every_wall_clock(self.every);
        } else {
            schedule.every_stream_time(self.every);
        }
    }

    fn process(&mut self, record: Given<'_>, mut last: KeyValueStore<'_, Cell, Cell>, _: &mut Out) {
        last.put(record.key, record.value.clone());
    }

    fn punctuate(&mut self, _: i64, mut last: KeyValueStore<'_, Cell, Cell>, out: &mut Out) {
        last.all().into_iter().for_each(|(key, value)| out.forward(key, value));
    }
}
