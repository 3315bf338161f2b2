//! Stories as text: commands in, effects out.

use super::toy::{Alarm, Ask, Toy};
use crate::machine::{Now, Refused, Ticket};
use crate::runtime::batch::Marker;
use crate::runtime::load::replay;
use crate::runtime::replica::WriteLimits;
use crate::runtime::state::{AtOnce, Effect, Effects, Event, RuntimeSettings, State};
use ottla_host::{Monotonic, WallClock};
use ottla_wire::batch::{Batches, ValidBatch};
use ottla_wire::ids::{Offset, ProducerEpoch, ProducerId};
use std::fmt::Write;
use std::time::Duration;

/// A state under a script, and the log that the script writes.
struct Scene {
    state: State<Toy>,
    now: Now,
    tickets: u64,
    /// Batches in the log.
    log: Vec<Vec<u8>>,
    /// A batch that the state wants appended.
    handed_out: Option<Vec<u8>>,
    begun: Effects<Toy>,
}

fn ms(text: &str) -> Duration {
    Duration::from_millis(text.parse().unwrap_or_else(|_| panic!("{text} is no number")))
}

fn producer(text: &str) -> ProducerId {
    ProducerId(text.parse().expect("a producer id"))
}

/// Parses `batch=200 lacks-replicas`.
fn limits(words: &[&str]) -> WriteLimits {
    let bytes = words.iter().find_map(|word| word.strip_prefix("batch="));
    WriteLimits {
        batch_bytes_max: bytes.map_or(WriteLimits::default().batch_bytes_max, |text| text.parse().expect("bytes")),
        lacks_replicas: words.contains(&"lacks-replicas"),
    }
}

impl Scene {
    /// `start linger=0 batch=200`: milliseconds, bytes.
    fn new(words: &[&str]) -> Scene {
        let mut settings = RuntimeSettings { commit_timeout: Duration::from_secs(5), ..RuntimeSettings::default() };
        for word in words {
            match word.split_once('=') {
                Some(("linger", text)) => settings.linger = Some(ms(text)),
                Some(("batch", _)) => {}
                _ => panic!("{word} is no setting"),
            }
        }
        let mut begun = Vec::new();
        let state = State::new(settings, Box::new(Toy::default), &mut begun);
        Scene { state, now: Now::default(), tickets: 0, log: Vec::new(), handed_out: None, begun }
    }

    fn end(&self) -> Offset {
        let counts = self.log.iter().map(|batch| ValidBatch::trusted(batch).expect("a batch").record_count());
        Offset(counts.map(i64::from).sum())
    }

    fn run(&mut self, verb: &str, words: &[&str]) -> String {
        let mut out = std::mem::take(&mut self.begun);
        let owned = |word: &&str| (*word).to_owned();
        match verb {
            "start" | "limits" => {
                self.state.replace_limits(limits(words));
            }
            "put" => {
                let pairs = words.iter().filter_map(|pair| pair.split_once('='));
                let ask = Ask::Put(pairs.map(|(key, value)| (key.to_owned(), value.to_owned())).collect());
                self.ask(ask, &mut out);
            }
            "put-long" => self.ask(Ask::Put(vec![(words[0].to_owned(), super::toy::too_large())]), &mut out),
            "pend" => {
                let (key, value) = words[1].split_once('=').expect("key and value");
                self.ask(Ask::Pend(producer(words[0]), key.to_owned(), value.to_owned()), &mut out);
            }
            "end" => {
                self.tickets += 1;
                let marker = Marker {
                    producer_id: producer(words[0]),
                    producer_epoch: ProducerEpoch(1),
                    commit: words[1] == "commit",
                    coordinator_epoch: 0,
                    is_strict: false,
                };
                self.step(Event::Ended(Ticket(self.tickets), marker), &mut out);
            }
            "drop" => self.ask(Ask::Drop(words.iter().map(owned).collect()), &mut out),
            "get" => self.ask(Ask::Get(words[0].to_owned()), &mut out),
            "read" => self.ask(Ask::Read(words[0].to_owned()), &mut out),
            "wait" => self.ask(Ask::Wait(words[0].to_owned()), &mut out),
            "alarm" => self.ask(self.alarm(words), &mut out),
            "at-once" => {
                let ask = match words[0] {
                    "get" => Ask::Get(words[1].to_owned()),
                    "wait" => Ask::Wait(words[1].to_owned()),
                    "alarm" => self.alarm(&words[1..]),
                    "drop" => Ask::Drop(vec![words[1].to_owned()]),
                    other => panic!("unknown command {other}"),
                };
                return match self.state.answer_at_once(&ask, self.now) {
                    Some(AtOnce { answer, is_sooner }) => {
                        let answer = answer.unwrap_or_else(|refused| refused.to_string());
                        format!("at once: {answer}{}\n", if is_sooner { ", and a deadline is sooner" } else { "" })
                    }
                    None => "not at once\n".to_owned(),
                };
            }
            "idle" => self.step(Event::Idle, &mut out),
            "tick" => {
                self.now.monotonic = self.now.monotonic + ms(words[0]);
                self.now.wall = WallClock(self.now.wall.0 + ms(words[0]).as_millis() as i64);
                self.step(Event::Tick, &mut out);
            }
            "written" => {
                self.log.extend(self.handed_out.take());
                let end = self.end();
                self.step(Event::Appended(end), &mut out);
            }
            "write-fails" => {
                self.handed_out = None;
                self.step(Event::NotAppended, &mut out);
            }
            "write-refused" => {
                self.handed_out = None;
                self.step(Event::Refused(Refused::ProducerFenced), &mut out);
            }
            // In the log, but nobody knows.
            "write-unsure" => {
                self.log.extend(self.handed_out.take());
                self.step(Event::NotAppended, &mut out);
            }
            "committed" => self.step(Event::Committed(Offset(words[0].parse().expect("an offset"))), &mut out),
            "load" => self.load(&mut out),
            "load-fails" => self.step(Event::NotLoaded, &mut out),
            "unload" => self.step(Event::Unloaded, &mut out),
            other => panic!("unknown command {other}"),
        }
        self.shown(out)
    }

    fn alarm(&self, words: &[&str]) -> Ask {
        let alarm = match words.get(1) {
            None => Alarm::Plain,
            Some(&"stuck") => Alarm::Stuck,
            Some(&"large") => Alarm::Large,
            Some(other) => panic!("{other} is no alarm"),
        };
        Ask::Alarm(self.now.monotonic + ms(words[0]), alarm)
    }

    fn ask(&mut self, ask: Ask, out: &mut Effects<Toy>) {
        self.tickets += 1;
        self.step(Event::Asked(Ticket(self.tickets), ask), out);
    }

    fn load(&mut self, out: &mut Effects<Toy>) {
        let machine = self.state.loading().expect("it is loading");
        for batch in &self.log {
            replay(machine, batch, &mut Vec::new()).expect("the log can be read");
        }
        let end = self.end();
        self.step(Event::Loaded(end), out);
    }

    fn step(&mut self, event: Event<Ask>, out: &mut Effects<Toy>) {
        self.state.step(self.now, event, out);
    }

    fn shown(&mut self, out: Effects<Toy>) -> String {
        let mut text = String::new();
        for effect in out {
            let line = match effect {
                Effect::Load => "load the log".to_owned(),
                Effect::Append(append) => {
                    let line = format!("append{}", records(&append.bytes));
                    assert!(self.handed_out.replace(append.bytes).is_none(), "one batch at a time");
                    line
                }
                Effect::Answer(ticket, Ok(answer)) => format!("{}: {answer}", ticket.0),
                Effect::Answer(ticket, Err(refused)) => format!("{}: refused, {refused}", ticket.0),
                Effect::RefuseAll(refused) => format!("all who wait: refused, {refused}"),
            };
            writeln!(text, "{line}").expect("a string takes it");
        }
        match self.state.deadline() {
            Some(Monotonic(at)) => writeln!(text, "(until {} ms)", at / 1_000_000).expect("a string takes it"),
            None if text.is_empty() => text.push_str("(nothing)\n"),
            None => {}
        }
        text
    }
}

fn records(batch: &[u8]) -> String {
    let mut text = String::new();
    for (header, bytes) in Batches::new(batch).map(|found| found.expect("a batch")) {
        let valid = ValidBatch::trusted(bytes).expect("a batch");
        if header.has_producer_id() {
            write!(text, " of producer {}", header.producer_id().0).expect("a string takes it");
            assert!(header.is_transactional() && header.base_sequence() == -1, "coordinators number no records");
        }
        if header.is_control() {
            text.push_str(" a marker");
            continue;
        }
        for record in valid.records(&mut Vec::new(), 1 << 20).expect("records") {
            let record = record.expect("a record");
            let shown = |bytes: Option<&[u8]>| bytes.map_or("-".into(), |it| String::from_utf8_lossy(it).into_owned());
            write!(text, " {}={:.10}", shown(record.key), shown(record.value)).expect("a string takes it");
        }
    }
    text
}

/// The first command of a script has the settings of its scene.
fn run(scene: &mut Option<Scene>, line: &str) -> String {
    let words: Vec<&str> = line.split_whitespace().collect();
    scene.get_or_insert_with(|| Scene::new(&words[1..])).run(words[0], &words[1..])
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("runtime/state/scripts").check_all(|| None, run);
}
