//! Stories as text: commands in, records and answers out.

use super::super::command::{Add, Answer, Command, End, Filter, Init, Marked, Markers, Producer, TopicPartition};
use super::super::state::Transaction;
use super::super::{Change, Fault, TransactionSettings, Transactions};
use crate::machine::{Decision, Machine, Now, Origin, Ticket};
use ottla_host::{Monotonic, WallClock};
use ottla_sim::script::Words;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::collections::BTreeSet;
use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

fn id_in(words: &Words<'_>) -> Arc<str> {
    words.text("id").unwrap_or("a").into()
}

/// `7/3`: producer id 7 at epoch 3.
fn producer_in(words: &Words<'_>, key: &str) -> Option<Producer> {
    let (id, epoch) = words.text(key)?.split_once('/').unwrap();
    Some(Producer { id: ProducerId(id.parse().unwrap()), epoch: ProducerEpoch(epoch.parse().unwrap()) })
}

fn level_in(words: &Words<'_>) -> i16 {
    words.number("level").unwrap_or(2)
}

fn connection_in(words: &Words<'_>) -> u64 {
    words.number("connection").unwrap_or(0)
}

/// `t-0,t-1`
fn partitions_in(words: &Words<'_>) -> BTreeSet<TopicPartition> {
    let one = words.list("of").map(|name| name.rsplit_once('-').unwrap());
    one.map(|(topic, partition)| (topic.into(), partition.parse().unwrap())).collect()
}

/// A machine at a time, and the log that it has written.
struct Scene {
    machine: Transactions,
    level: i16,
    now: Now,
    asked: u64,
    fresh: i64,
    /// The driver that got markers last.
    given: Ticket,
    log: Vec<(Vec<u8>, Option<Vec<u8>>)>,
}

fn machine(level: i16) -> Transactions {
    Transactions::new(Arc::new(TransactionSettings::default()), 5, level)
}

impl Scene {
    fn new() -> Scene {
        let now = Now { monotonic: Monotonic(1_000_000_000), wall: WallClock(1000), ..Now::default() };
        Scene { machine: machine(2), level: 2, now, asked: 0, fresh: 0, given: Ticket(0), log: Vec::new() }
    }

    fn run(&mut self, line: &str) -> String {
        let words = &Words::parse(line);
        let mut out = String::new();
        match words.verb {
            "wait" => self.wait(words, &mut out),
            "restart" => self.restart(&mut out),
            "level" => {
                self.level = words.need("to");
                self.ask(Command::Version(self.level), &mut out);
            }
            "epoch" => self.set_epoch(words),
            _ => self.ask(self.command(words, None), &mut out),
        }
        // As a broker does: it gets a producer id from the controller, and sends the command again.
        if out.ends_with("needs a producer id\n") && !words.has("alone") {
            self.fresh += 1;
            self.ask(self.command(words, Some(ProducerId(self.fresh))), &mut out);
        }
        out
    }

    fn ask(&mut self, command: Command, out: &mut String) {
        self.asked += 1;
        let decision = self.machine.decide(command, Ticket(self.asked), self.now);
        self.follow(decision, out);
    }

    fn follow(&mut self, decision: Decision<Transactions>, out: &mut String) {
        for change in decision.changes {
            if let Change::Transaction(id, transaction) = &change {
                let text = transaction.as_ref().map_or_else(|| "nothing".to_owned(), |one| written(one));
                if id.is_empty() { writeln!(out, "write barrier") } else { writeln!(out, "write {id} {text}") }
                    .unwrap();
            }
            if let Change::Given(ticket, _) = &change {
                self.given = *ticket;
            }
            self.log.extend(self.machine.encode(&change).unwrap());
            self.machine.replay(change);
        }
        for (ticket, answer) in decision.answers.iter().filter(|(ticket, _)| *ticket != Ticket::NOBODY) {
            writeln!(out, "#{} {}", ticket.0, answer.as_ref().map_or_else(refused, answered)).unwrap();
        }
    }

    /// The producer of a transactional id has used its epochs up to this one.
    fn set_epoch(&mut self, words: &Words<'_>) {
        let mut transaction = self.machine.get(&id_in(words)).unwrap().clone();
        transaction.producer.epoch = ProducerEpoch(words.need("to"));
        self.machine.replay(Change::Transaction(id_in(words), Some(Box::new(transaction))));
    }

    /// Passes time; checks come when they are due.
    fn wait(&mut self, words: &Words<'_>, out: &mut String) {
        let end = self.now.monotonic + Duration::from_secs(words.need("seconds"));
        while let Some(deadline) = self.machine.deadline().filter(|deadline| *deadline <= end) {
            self.pass(deadline.max(self.now.monotonic));
            let command = self.machine.due(self.now).expect("a check is due at its deadline");
            let decision = self.machine.decide(command, Ticket::NOBODY, self.now);
            self.follow(decision, out);
        }
        self.pass(end);
    }

    fn pass(&mut self, to: Monotonic) {
        self.now.wall.0 += i64::try_from(to.since(self.now.monotonic).as_millis()).unwrap();
        self.now.monotonic = to;
    }

    /// Another broker loads what was written.
    fn restart(&mut self, out: &mut String) {
        self.machine = machine(self.level);
        self.log.iter().for_each(|(key, value)| self.machine.load(key, value.as_deref(), Origin::Plain).unwrap());
        let decision = self.machine.begin(self.now);
        self.follow(decision, out);
    }

    fn command(&self, words: &Words<'_>, fresh: Option<ProducerId>) -> Command {
        let transactional_id = id_in(words);
        let producer = producer_in(words, "by").unwrap_or(Producer { id: ProducerId(1), epoch: ProducerEpoch(0) });
        let (partitions, client_version, connection) = (partitions_in(words), level_in(words), connection_in(words));
        let add = Add { transactional_id: id_in(words), producer, partitions, client_version, connection };
        match words.verb {
            "init" => {
                let timeout_ms = words.number("timeout").unwrap_or(60_000);
                Command::Init(Init { transactional_id, timeout_ms, expected: producer_in(words, "expected"), fresh })
            }
            "add" => Command::Add(add),
            "verify" => Command::Verify(add),
            "commit" | "abort" => {
                let commit = words.verb == "commit";
                Command::End(End { transactional_id, producer, commit, client_version, fresh, connection })
            }
            "markers" => {
                let received = words.number("received").map(Ticket);
                Command::NextMarkers(received.or((!words.has("begins")).then_some(self.given)))
            }
            "marked" => {
                let ticket = words.number("ticket").map_or(self.given, Ticket);
                Command::Marked(Marked { transactional_id, producer, partitions: partitions_in(words), ticket })
            }
            "describe" => Command::Describe(transactional_id),
            "list" => Command::List(Filter {
                states: words.text("states").into_iter().map(str::to_owned).collect(),
                producer_ids: words.number("producer").into_iter().collect(),
                duration_ms: words.number("longer").unwrap_or(-1),
            }),
            other => panic!("{other} is no command"),
        }
    }
}

fn names(partitions: &BTreeSet<TopicPartition>) -> String {
    let names: Vec<String> = partitions.iter().map(|(topic, partition)| format!("{topic}-{partition}")).collect();
    if names.is_empty() { "no partitions".to_owned() } else { names.join(",") }
}

fn shown(producer: Producer) -> String {
    format!("{}/{}", producer.id.0, producer.epoch.0)
}

fn written(one: &Transaction) -> String {
    let mut out = format!("{:?} {} {} start {}", one.state, shown(one.producer), names(&one.partitions), one.start_ms);
    write!(out, " updated {} level {}", one.updated_ms, one.level).unwrap();
    if one.previous_id != one.producer.id {
        write!(out, " previous id {}", one.previous_id.0).unwrap();
    }
    if let Some(next) = one.next_id {
        write!(out, " next id {}", next.0).unwrap();
    }
    out
}

fn refused(fault: &Fault) -> String {
    format!("{:?}: {fault}", fault.code())
}

fn answered(answer: &Answer) -> String {
    match answer {
        Answer::Done => "done".to_owned(),
        Answer::Producer(producer) => format!("goes on as {}", shown(*producer)),
        Answer::NeedsProducerId => "needs a producer id".to_owned(),
        Answer::Verified(partitions) => {
            let one = |(partition, result): &(TopicPartition, Result<(), Fault>)| {
                let result = result.as_ref().map_or_else(refused, |()| "is in it".to_owned());
                format!("{}-{} {result}", partition.0, partition.1)
            };
            partitions.iter().map(one).collect::<Vec<_>>().join("; ")
        }
        Answer::Markers(markers) => markers.iter().map(marker).collect::<Vec<_>>().join("; "),
        Answer::Described(one) => {
            let (producer, partitions) = (shown(one.producer), names(&one.partitions));
            format!("{} {producer} {partitions} start {} timeout {}", one.state, one.start_ms, one.timeout_ms)
        }
        Answer::Listed(listings) => {
            let one =
                listings.iter().map(|one| format!("{} {} {}", one.transactional_id, one.producer_id.0, one.state));
            one.collect::<Vec<_>>().join("; ")
        }
    }
}

fn marker(one: &Markers) -> String {
    let kind = if one.commit { "commit" } else { "abort" };
    let (id, producer, partitions) = (&one.transactional_id, shown(one.producer), names(&one.partitions));
    let (epoch, level) = (one.coordinator_epoch, one.transaction_version);
    format!("{kind} {id} {producer} {partitions} coordinator epoch {epoch} level {level}")
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("transaction/scripts").check_all(Scene::new, Scene::run);
}
