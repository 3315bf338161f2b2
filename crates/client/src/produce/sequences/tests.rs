//! The rules of one partition as stories.

use super::{BatchId, Expired, Refusal, Rules, Sequences};
use ottla_host::Monotonic;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

/// Time after which a batch is given up unless the story says otherwise.
const DUE: Duration = Duration::from_secs(120);
/// Pause before a batch is sent again.
const PAUSE: Duration = Duration::from_millis(100);

struct Scene {
    partition: Sequences<String>,
    ids: BTreeMap<String, BatchId>,
    now: Monotonic,
}

impl Scene {
    /// `rules idempotent|plain|transactional retries=9`
    fn new(line: &str) -> Scene {
        let retries = line.split_once("retries=").map_or(u32::MAX, |(_, retries)| retries.trim().parse().unwrap());
        let rules = Rules {
            is_numbered: !line.contains("plain"),
            restarts: !line.contains("transactional"),
            retries,
            in_flight_max: 5,
        };
        let epoch = if line.contains("last epoch") { i16::MAX } else { 0 };
        let partition = Sequences::new(rules, (ProducerId(7), ProducerEpoch(epoch)));
        Scene { partition, ids: BTreeMap::new(), now: Monotonic(0) }
    }

    fn run(&mut self, line: &str, out: &mut String) {
        let words: Vec<&str> = line.split_whitespace().collect();
        let again = self.now + PAUSE;
        let id = |name: &str| self.ids.get(name).copied().unwrap_or(BatchId(u64::MAX));
        match words[..] {
            ["push", name, records] => self.push(name, records, DUE),
            ["push", name, records, "for", ms] => self.push(name, records, Duration::from_millis(ms.parse().unwrap())),
            ["send"] => self.send(out),
            ["written", name] => {
                let id = id(name);
                let load = self.partition.written(id);
                say(out, &load.map_or(format!("{name}: nobody waits"), |load| format!("{load} is acknowledged")));
            }
            ["lost", name] => {
                let id = id(name);
                let refusal = self.partition.lost(id, again);
                say(out, &text(name, refusal));
            }
            ["refused", name, code] => {
                let id = id(name);
                let code = ErrorCode::from_name(code).unwrap();
                let refusal = self.partition.refused(id, code, again);
                say(out, &text(name, refusal));
            }
            ["split", name, ref parts @ ..] => {
                let id = id(name);
                let parts: Vec<(i32, String)> = parts
                    .iter()
                    .zip(1..)
                    .map(|(records, at)| (records.parse().unwrap(), format!("{name}{at}")))
                    .collect();
                let first = self.partition.next_id;
                self.ids.extend((first..).zip(&parts).map(|(id, (_, name))| (name.clone(), BatchId(id))));
                self.partition.split(id, parts);
            }
            ["wait", ms] => {
                self.now = self.now + Duration::from_millis(ms.parse().unwrap());
                for Expired { load, may_be_written } in self.partition.expire(self.now) {
                    let end = if may_be_written { "may have been written" } else { "was not written" };
                    say(out, &format!("{load} is given up and {end}"));
                }
            }
            ["created-again"] => self.partition.begin_anew(),
            ["identify", id, epoch] => {
                let producer = (ProducerId(id.parse().unwrap()), ProducerEpoch(epoch.parse().unwrap()));
                self.partition.identify(producer);
            }
            _ => panic!("{line:?} is no command"),
        }
    }

    fn push(&mut self, name: &str, records: &str, time: Duration) {
        let id = self.partition.push(records.parse().unwrap(), self.now + time, name.to_owned());
        self.ids.insert(name.to_owned(), id);
    }

    fn send(&mut self, out: &mut String) {
        let has_one = self.partition.next_load(self.now).is_some();
        let sent = self.partition.send(self.now).map(|(_, stamp, name)| (stamp, name.clone()));
        assert_eq!(has_one, sent.is_some(), "what next_load promises, send keeps");
        let line = match sent {
            Some((Some(stamp), name)) => {
                format!("{name} leaves as {} of epoch {}", stamp.base_sequence, stamp.epoch)
            }
            Some((None, name)) => format!("{name} leaves"),
            None if self.partition.needs_id() => "a new producer id is needed".to_owned(),
            None if self.partition.must_restart() && !self.partition.rules.restarts => {
                "the transaction has to be aborted".to_owned()
            }
            None => "nothing leaves".to_owned(),
        };
        say(out, &line);
    }
}

fn text(name: &str, refusal: Refusal<String>) -> String {
    match refusal {
        Refusal::Again => format!("{name} waits"),
        Refusal::Split => format!("{name} has to be split"),
        Refusal::Failed(load) => format!("{load} has failed"),
        Refusal::Forgotten => format!("{name}: nobody waits"),
    }
}

fn say(out: &mut String, line: &str) {
    writeln!(out, "{line}").unwrap();
}

/// `rules …` begins a new scene.
fn run(scene: &mut Scene, line: &str) -> String {
    let mut said = String::new();
    if line.starts_with("rules") {
        *scene = Scene::new(line);
    } else {
        scene.run(line, &mut said);
    }
    said
}

#[test]
fn scripts() {
    ottla_sim::scripts!("produce/sequences/scripts", Paragraphs).check_all(|| Scene::new(""), run);
}
