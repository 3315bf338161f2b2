//! The rules of the share coordinator as scripts. After each command, a coordinator that loads the log must be equal.

use super::states::{Progress, State};
use super::{Answer, Change, Command, Operation, ShareKey, ShareStates, StateBatch, StateWrite};
use crate::machine::{Machine, Now, Origin, Stored, Ticket};
use ottla_host::WallClock;
use ottla_messages::records::metadata::{MetadataRecord, PartitionRecord, RemoveTopicRecord, TopicRecord};
use ottla_metadata::Image;
use ottla_sim::script::Words;
use ottla_wire::Uuid;
use std::fmt::Write;
use std::sync::Arc;

const TOPIC: Uuid = Uuid([7; 16]);
const STATES: [&str; 5] = ["available", "acquired", "acknowledged", "archiving", "archived"];

/// A coordinator that writes a snapshot after three updates, and its log. The topic has two partitions.
struct Scene {
    machine: ShareStates,
    image: Image,
    log: Vec<Stored>,
}

impl Scene {
    fn new() -> Scene {
        let partition = |partition_id| PartitionRecord { partition_id, topic_id: TOPIC, ..PartitionRecord::default() };
        let topic = MetadataRecord::Topic(TopicRecord { name: "t".into(), topic_id: TOPIC });
        let mut image = Image::default();
        image
            .apply(&[topic, MetadataRecord::Partition(partition(0)), MetadataRecord::Partition(partition(1))])
            .unwrap();
        Scene { machine: ShareStates::new(3, Arc::new(image.clone())), image, log: Vec::new() }
    }

    fn run(&mut self, line: &str) -> String {
        let words = Words::parse(line);
        let mut out = String::new();
        match words.verb {
            "restart" => self.machine = self.loaded(),
            "checkpoint" => self.checkpoint(&mut out),
            "delete-topic" => self.delete_topic(words.has("unseen"), &mut out),
            _ => drop(self.ask(Command::Apply(key(&words), operation(&words)), &mut out)),
        }
        let stored = |machine: &ShareStates| {
            let one = |(key, state): (&ShareKey, &State)| (key.clone(), state.current.clone(), state.fence);
            machine.states.all.iter().map(one).collect::<Vec<_>>()
        };
        assert_eq!(stored(&self.loaded()), stored(&self.machine), "the log holds the whole state after {line}");
        out
    }

    fn loaded(&self) -> ShareStates {
        let mut machine = ShareStates::new(3, Arc::new(self.image.clone()));
        for (key, value) in &self.log {
            machine.load(key, value.as_deref(), Origin::Plain).unwrap();
        }
        machine
    }

    /// Writes all pages and deletes the older records, as the broker does.
    fn checkpoint(&mut self, out: &mut String) {
        let (noted, mut after) = (self.log.len(), None);
        while let Some(Answer::Checkpointed(Some(next))) = self.ask(Command::Checkpoint(after), out) {
            after = Some(next);
        }
        self.log.drain(..noted);
        writeln!(out, "{noted} records deleted").unwrap();
    }

    fn delete_topic(&mut self, is_unseen: bool, out: &mut String) {
        self.image.apply(&[MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC })]).unwrap();
        if is_unseen {
            self.machine = self.loaded();
        }
        self.ask(Command::Image(Arc::new(self.image.clone())), &mut String::new());
        while let Some(command) = self.machine.due(Now::default()) {
            self.ask(command, out);
        }
    }

    fn ask(&mut self, command: Command, out: &mut String) -> Option<Answer> {
        let now = Now { wall: WallClock(1000), ..Now::default() };
        let mut decision = self.machine.decide(command, Ticket(1), now);
        for change in decision.changes {
            self.log.extend(self.machine.encode(&change).unwrap());
            out.push_str(&show_change(&change));
            self.machine.replay(change);
        }
        let (_, answer) = decision.answers.pop().unwrap();
        match &answer {
            Ok(Answer::Done) => writeln!(out, "done"),
            Ok(Answer::Checkpointed(_)) => Ok(()),
            Ok(Answer::State(state)) => {
                writeln!(out, "state epoch {} start {}{}", state.state_epoch, state.start, show_batches(&state.batches))
            }
            Ok(Answer::Summary(summary)) => writeln!(out, "{summary:?}"),
            Err(error) => writeln!(out, "{}: {error}", error.code.name()),
        }
        .unwrap();
        answer.ok()
    }
}

fn key(words: &Words<'_>) -> ShareKey {
    let partition = words.number("partition").unwrap_or(0);
    ShareKey { group: words.text("group").unwrap_or("g").into(), topic: TOPIC, partition }
}

fn operation(words: &Words<'_>) -> Operation {
    let (state_epoch, leader_epoch) = (words.number("epoch").unwrap_or(1), words.number("leader").unwrap_or(0));
    let start = words.number("start").unwrap_or(-1);
    match words.verb {
        "initialize" => Operation::Initialize { state_epoch, start },
        "read" => Operation::Read { leader_epoch },
        "write" => {
            let (complete_count, batches) = (words.number("complete").unwrap_or(0), words.list("batches").map(batch));
            Operation::Write(StateWrite {
                state_epoch,
                leader_epoch,
                start,
                complete_count,
                batches: batches.collect(),
            })
        }
        "delete" => Operation::Delete,
        "summary" => Operation::Summarize,
        verb => panic!("{verb} is no command"),
    }
}

/// Parses `3-5:available:2`.
fn batch(text: &str) -> StateBatch {
    let [first, last, state, deliveries] = text.split(['-', ':']).collect::<Vec<_>>()[..] else { panic!("{text}") };
    let state = STATES.iter().position(|name| *name == state).unwrap() as i8;
    StateBatch {
        first: first.parse().unwrap(),
        last: last.parse().unwrap(),
        state,
        deliveries: deliveries.parse().unwrap(),
    }
}

fn show_batches(batches: &[StateBatch]) -> String {
    let one = |batch: &StateBatch| {
        format!(" {}-{}:{}:{}", batch.first, batch.last, STATES[batch.state as usize], batch.deliveries)
    };
    batches.iter().map(one).collect()
}

fn show_change(change: &Change) -> String {
    let show = |Progress { leader_epoch, start, complete_count, batches, .. }: &Progress| {
        format!("leader {leader_epoch} start {start} complete {complete_count}{}", show_batches(batches))
    };
    match change {
        Change::Snapshot(key, Some(snapshot)) => {
            let (number, epoch) = (snapshot.progress.snapshot_epoch, snapshot.state_epoch);
            format!(
                "snapshot {number} of {}-{}: epoch {epoch} {}\n",
                key.group,
                key.partition,
                show(&snapshot.progress)
            )
        }
        Change::Snapshot(key, None) => format!("tombstone of {}-{}\n", key.group, key.partition),
        Change::Update(key, update) => format!("update of {}-{}: {}\n", key.group, key.partition, show(update)),
        Change::Initialized(..) | Change::Read(_) | Change::Image(..) | Change::Swept => String::new(),
    }
}

#[test]
fn scripts_have_the_outcomes_that_they_state() {
    ottla_sim::scripts!("share/scripts").check_all(Scene::new, Scene::run);
}

#[test]
fn checkpoint_in_pages_keeps_writes_between_the_pages() {
    let mut scene = Scene::new();
    let groups = || (0..2500).map(|number| ShareKey { group: format!("g{number}").into(), topic: TOPIC, partition: 0 });
    let out = &mut String::new();
    for key in groups() {
        scene.ask(Command::Apply(key.clone(), Operation::Initialize { state_epoch: 1, start: 5 }), out);
        scene.ask(Command::Apply(key, Operation::Read { leader_epoch: 0 }), out);
    }
    let (noted, mut after, mut pages) = (scene.log.len(), None, 1);
    while let Some(Answer::Checkpointed(Some(next))) = scene.ask(Command::Checkpoint(after), out) {
        let batches = vec![batch(&format!("{pages}-9:available:{pages}"))];
        let write = StateWrite { state_epoch: 1, leader_epoch: 0, start: 5, complete_count: 0, batches };
        for key in groups().step_by(100) {
            scene.ask(Command::Apply(key, Operation::Write(write.clone())), out);
        }
        (after, pages) = (Some(next), pages + 1);
    }
    scene.log.drain(..noted);
    assert_eq!((pages, scene.machine.states.all.len()), (3, 2500));
    assert!(scene.run("read group=g0").ends_with("start 5 5-9:available:2\n"));
}

#[test]
fn key_of_find_coordinator_may_have_colons_in_its_group() {
    let key = ShareKey { group: "a:b".into(), topic: TOPIC, partition: 3 };
    assert_eq!(ShareKey::parse(&key.to_string()), Some(key));
    for broken in ["", "g", "g:3", "g:nonsense:3", &format!(" :{TOPIC}:3"), &format!("g:{TOPIC}:x")] {
        assert_eq!(ShareKey::parse(broken), None, "{broken}");
    }
}
