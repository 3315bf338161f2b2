//! Stories of requests against a store and its topic, without a broker. A line of a story is one of:
//! - `METHOD PATH BODY => EXPECTED`: `error CODE TEXT`, or JSON of which objects may lack fields.
//! - `+ KEY VALUE`: the bytes of the next record that the last request has written.
//! - `< KEY VALUE`: a record of another writer.
//! - `$NAME TEXT`: a schema, which later lines use as a JSON string.
//! - `restart`: compacts the topic, drops its tombstones, and reads it again.
//! - `repair`: writes what the leader writes after a race.

use super::{Options, Routed, Site};
use crate::record::Record;
use crate::store::{Entry, Store};
use ottla_host::setting::Settings;
use ottla_net::http::request;
use ottla_web::Rights;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

#[derive(Default)]
struct World {
    store: Store,
    topic: Vec<Record>,
    written: VecDeque<Record>,
}

impl World {
    fn append(&mut self, records: Vec<Record>) {
        for record in &records {
            // The stories show the effect of skipped records.
            drop(self.store.apply(Entry {
                offset: 0,
                timestamp_ms: 7,
                epoch: None,
                key: &record.key,
                value: record.value.as_deref(),
            }));
        }
        self.topic.extend(records.clone());
        self.written = records.into();
    }

    fn restart(&mut self) {
        let mut keys = BTreeSet::new();
        let newest = std::mem::take(self).topic.into_iter().rev().filter(|record| keys.insert(record.key.clone()));
        let kept: Vec<Record> = newest.filter(|record| record.value.is_some()).collect();
        self.append(kept.into_iter().rev().collect());
    }

    fn call(&mut self, method: &str, line: &str) -> Result<(), String> {
        let (call, expected) = line.split_once(" => ").unwrap();
        let (target, body) = call.split_once(' ').unwrap_or((call, ""));
        let site = Site {
            options: Options::read(&BTreeMap::new()).unwrap(),
            record_bytes_max: 1 << 20,
            cluster_id: "c".into(),
            group: "g".into(),
            topic: "t".into(),
        };
        let request = request(method.parse().unwrap(), target, body.to_owned()).unwrap();
        let decided = Routed::of(&request, Rights::all()).and_then(|routed| routed.decide(&self.store, &site));
        let (body, records) = decided.map_or_else(|error| (error.body(), Vec::new()), |done| (done.body, done.records));
        self.append(records);
        assert!(!self.written.iter().any(|record| self.store.lacks(record)), "{line}");
        let found: Value = serde_json::from_slice(&body).unwrap_or_default();
        let is_right = match expected.strip_prefix("error ").map(|rest| rest.split_once(' ').unwrap_or((rest, ""))) {
            Some((code, text)) => found["error_code"].as_u64() == code.parse().ok() && found.to_string().contains(text),
            None => found["error_code"].is_null() && covers(&found, &serde_json::from_str(expected).expect(line)),
        };
        if is_right { Ok(()) } else { Err(found.to_string()) }
    }

    fn expect_written(&mut self, expected: &Record) -> Result<(), String> {
        let found = self.written.pop_front().ok_or("no record")?;
        let text = [&found.key[..], found.value.as_deref().unwrap_or_default()].join(&b' ');
        if found == *expected { Ok(()) } else { Err(String::from_utf8(text).unwrap()) }
    }
}

fn covers(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::Object(_), Value::Object(fields)) => fields.iter().all(|(name, value)| covers(&found[name], value)),
        (Value::Array(found), Value::Array(items)) => {
            found.len() == items.len() && found.iter().zip(items).all(|(one, other)| covers(one, other))
        }
        _ => found == expected,
    }
}

fn record(line: &str) -> Record {
    let (key, value) = line.split_once(' ').unwrap();
    Record { key: key.into(), value: (value != "null").then(|| value.into()) }
}

/// Runs a story, and returns the lines that have another result.
fn run(story: &str) -> Vec<String> {
    let (mut world, mut schemas, mut faults) = (World::default(), BTreeMap::<&str, String>::new(), Vec::new());
    for line in story.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (verb, rest) = line.split_once(' ').unwrap_or((line, ""));
        let rest = schemas.iter().rev().fold(rest.to_owned(), |rest, (name, text)| rest.replace(name, text));
        let mut result = Ok(());
        match verb {
            "restart" => world.restart(),
            "repair" => world.append(world.store.repairs()),
            "<" => world.append(vec![record(&rest)]),
            "+" => result = world.expect_written(&record(&rest)),
            _ if verb.starts_with('$') => drop(schemas.insert(verb, json!(rest).to_string())),
            _ => result = world.call(verb, &rest),
        }
        faults.extend(result.err().map(|found| format!("{line}\n    but: {found}")));
    }
    faults
}

#[test]
fn stories_have_their_results() {
    let files = std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/src/rest/stories")).unwrap();
    let faults: Vec<Vec<String>> =
        files.map(|file| run(&std::fs::read_to_string(file.unwrap().path()).unwrap())).collect();
    assert!(!faults.is_empty() && faults.concat().is_empty(), "{}", faults.concat().join("\n"));
}

#[test]
fn schema_that_no_record_can_hold_is_refused_unparsed() {
    let register = |schema: String, expected: &str| {
        World::default().call("POST", &format!("/subjects/a/versions {} => {expected}", json!({ "schema": schema })))
    };
    assert_eq!(register("x".repeat(1 << 20) + "x", "error 42209 kafkastore.max.request.size"), Ok(()));
    assert_eq!(register(" ".repeat(1 << 20) + "\"int\"", r#"{"id":1}"#), Ok(()));
}

#[test]
fn schema_whose_stored_form_is_beyond_a_limit_of_the_parser_is_refused() {
    let register = |depth: usize, expected: &str| {
        let types = r#"syntax = "proto3"; import "google/protobuf/descriptor.proto";
            message M { M b = 1; int32 c = 2; } extend google.protobuf.FileOptions { M a = 50000; }"#;
        let schema = format!("{types} option (a){}.c = 1;", ".b".repeat(depth));
        let body = json!({ "schemaType": "PROTOBUF", "schema": schema });
        World::default().call("POST", &format!("/subjects/a/versions?normalize=true {body} => {expected}"))
    };
    assert_eq!(register(30, r#"{"id":1}"#), Ok(()));
    assert_eq!(register(31, "error 42201 the form in which it is stored"), Ok(()));
}

#[test]
fn deposed_writer_sees_that_its_id_was_taken() {
    let version = |subject: &str, schema: &str| {
        Record::version(
            &serde_json::from_value(json!({ "subject": subject, "version": 1, "id": 1, "schema": schema })).unwrap(),
        )
    };
    let (mut world, records) = (World::default(), [version("a", "x"), version("a", "y"), version("b", "y")]);
    world.append(records.to_vec());
    assert_eq!(records.map(|record| world.store.lacks(&record)), [false, true, true]);
}
