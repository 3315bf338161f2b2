//! Random commands: whatever comes in whatever order, the log holds the state, and every transaction gets its markers.

use super::super::command::{Add, Answer, Command, End, Filter, Init, Marked, Markers, Producer, TopicPartition};
use super::super::state::{State, Transaction};
use super::super::{Change, TransactionSettings, Transactions};
use crate::machine::{Decision, Machine, Now, Origin, Ticket};
use ottla_host::{Monotonic, WallClock};
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

const IDS: [&str; 2] = ["a", "b"];

/// A command with its numbers left open: producers and epochs are near the present ones, so that many are right.
#[derive(Clone, Debug)]
enum Step {
    Init { id: usize, off: Option<i16>, has_fresh: bool },
    Add { id: usize, off: i16, partition: i32, level: i16 },
    End { id: usize, off: i16, commit: bool, level: i16, has_fresh: bool },
    NextMarkers,
    Mark { at: usize, whole: bool },
    Exhaust { id: usize },
    Wait { seconds: u64 },
    Restart,
}

fn step() -> impl Strategy<Value = Step> {
    let id = 0..IDS.len();
    let off = prop_oneof![8 => Just(0_i16), 2 => Just(-1), 1 => Just(1)];
    let level = prop_oneof![1 => Just(0_i16), 2 => Just(2_i16)];
    let expected = prop::option::of(off.clone());
    prop_oneof![
        3 => (id.clone(), expected, any::<bool>()).prop_map(|(id, off, has_fresh)| Step::Init { id, off, has_fresh }),
        6 => (id.clone(), off.clone(), 0..3, level.clone())
            .prop_map(|(id, off, partition, level)| Step::Add { id, off, partition, level }),
        5 => (id.clone(), off, any::<bool>(), level, any::<bool>())
            .prop_map(|(id, off, commit, level, has_fresh)| Step::End { id, off, commit, level, has_fresh }),
        4 => Just(Step::NextMarkers),
        6 => (0..4_usize, any::<bool>()).prop_map(|(at, whole)| Step::Mark { at, whole }),
        1 => id.prop_map(|id| Step::Exhaust { id }),
        2 => (0..40_u64).prop_map(|seconds| Step::Wait { seconds }),
        1 => Just(Step::Restart),
    ]
}

struct Walk {
    machine: Transactions,
    level: i16,
    now: Now,
    asked: u64,
    fresh: i64,
    log: Vec<(Vec<u8>, Option<Vec<u8>>)>,
    /// Markers that drivers have been given.
    given: Vec<Markers>,
}

fn machine(level: i16) -> Transactions {
    Transactions::new(Arc::new(TransactionSettings::default()), 1, level)
}

impl Walk {
    fn new(level: i16) -> Walk {
        let now = Now { monotonic: Monotonic(1), wall: WallClock(1_000_000), ..Now::default() };
        Walk { machine: machine(level), level, now, asked: 0, fresh: 0, log: Vec::new(), given: Vec::new() }
    }

    fn producer(&self, id: usize, off: i16) -> Producer {
        let known = self.machine.get(IDS[id]).map(|known| known.producer);
        let known = known.unwrap_or(Producer { id: ProducerId(1), epoch: ProducerEpoch(0) });
        // No client has the last epoch.
        Producer { id: known.id, epoch: ProducerEpoch(known.epoch.0.saturating_add(off).min(i16::MAX - 1)) }
    }

    fn fresh(&mut self, is_given: bool) -> Option<ProducerId> {
        self.fresh += 1;
        is_given.then_some(ProducerId(self.fresh))
    }

    fn run(&mut self, step: &Step) {
        match *step {
            Step::Init { id, off, has_fresh } => {
                let fresh = self.fresh(has_fresh);
                let expected = off.map(|off| self.producer(id, off));
                self.ask(Command::Init(Init { transactional_id: IDS[id].into(), timeout_ms: 30_000, expected, fresh }));
            }
            Step::Add { id, off, partition, level } => {
                let partitions = BTreeSet::from([(Arc::from("t"), partition)]);
                let (transactional_id, producer) = (IDS[id].into(), self.producer(id, off));
                self.ask(Command::Add(Add {
                    transactional_id,
                    producer,
                    partitions,
                    client_version: level,
                    connection: 0,
                }));
            }
            Step::End { id, off, commit, level, has_fresh } => {
                let (transactional_id, producer, fresh) =
                    (IDS[id].into(), self.producer(id, off), self.fresh(has_fresh));
                let end = End { transactional_id, producer, commit, client_version: level, fresh, connection: 0 };
                self.ask(Command::End(end));
            }
            Step::NextMarkers => {
                let received = self.given.last().map(|markers| markers.ticket);
                self.ask(Command::NextMarkers(received))
            }
            Step::Mark { at, whole } => self.mark(at, whole),
            Step::Exhaust { id } => self.exhaust(id),
            Step::Wait { seconds } => self.wait(seconds),
            Step::Restart => self.restart(),
        }
    }

    /// Reports markers as written: all of a transaction, or one.
    fn mark(&mut self, at: usize, whole: bool) {
        let Some(markers) = self.given.get(at).cloned() else { return };
        let partitions: BTreeSet<TopicPartition> =
            markers.partitions.into_iter().take(if whole { usize::MAX } else { 1 }).collect();
        let Markers { transactional_id, producer, ticket, .. } = markers;
        self.ask(Command::Marked(Marked { transactional_id, producer, partitions, ticket }));
        if whole {
            self.given.remove(at);
        }
    }

    /// The producer has used up its epochs.
    fn exhaust(&mut self, id: usize) {
        let Some(mut known) = self.machine.get(IDS[id]).cloned() else { return };
        if !known.is_prepared() {
            known.producer.epoch = ProducerEpoch(i16::MAX - 1);
            let change = Change::Transaction(IDS[id].into(), Some(Box::new(known)));
            self.log.extend(self.machine.encode(&change).unwrap());
            self.machine.replay(change);
        }
    }

    fn wait(&mut self, seconds: u64) {
        let end = self.now.monotonic + Duration::from_secs(seconds);
        while let Some(deadline) = self.machine.deadline().filter(|deadline| *deadline <= end) {
            self.pass(deadline.max(self.now.monotonic));
            let command = self.machine.due(self.now).expect("a check is due at its deadline");
            let decision = self.machine.decide(command, Ticket::NOBODY, self.now);
            self.follow(decision);
        }
        self.pass(end);
    }

    fn pass(&mut self, to: Monotonic) {
        self.now.wall.0 += i64::try_from(to.since(self.now.monotonic).as_millis()).unwrap();
        self.now.monotonic = to;
    }

    fn ask(&mut self, command: Command) {
        self.asked += 1;
        let decision = self.machine.decide(command, Ticket(self.asked), self.now);
        let is_answered = decision.answers.iter().any(|(ticket, _)| *ticket == Ticket(self.asked));
        let waits = decision.changes.contains(&Change::Waiting(Ticket(self.asked)));
        assert!(is_answered != waits, "a request is answered at once, except that of a driver");
        self.follow(decision);
    }

    fn follow(&mut self, decision: Decision<Transactions>) {
        for change in decision.changes {
            if let Change::Transaction(id, Some(next)) = &change {
                check_step(self.machine.get(id), next);
            }
            self.log.extend(self.machine.encode(&change).unwrap());
            self.machine.replay(change);
        }
        for (_, answer) in decision.answers {
            match answer {
                Ok(Answer::Markers(markers)) => self.given.extend(markers),
                Ok(Answer::Producer(producer)) => assert!(producer.epoch.0 < i16::MAX, "no client has the last epoch"),
                _ => {}
            }
        }
    }

    fn loaded(&self) -> Transactions {
        let mut machine = machine(self.level);
        self.log.iter().for_each(|(key, value)| machine.load(key, value.as_deref(), Origin::Plain).unwrap());
        machine
    }

    fn restart(&mut self) {
        self.machine = self.loaded();
        let decision = self.machine.begin(self.now);
        self.follow(decision);
    }

    /// The log holds the state, except what only the present coordinator needs.
    fn check(&self) {
        let loaded = self.loaded();
        for id in IDS {
            let kept = |known: &Transaction| Transaction { last_epoch: None, ..known.clone() };
            let mut known = self.machine.get(id).map(kept);
            if let (Some(known), 0) = (&mut known, self.level) {
                // The values of level 0 lack them.
                known.previous_id = ProducerId(-1);
                assert!(known.next_id.is_none() && known.level == 0, "level 0 has no epoch bumps");
            }
            assert_eq!(loaded.get(id).cloned(), known, "the log holds the state");
        }
    }
}

/// What holds for each transition.
fn check_step(before: Option<&Transaction>, next: &Transaction) {
    let Some(before) = before else { return assert_eq!(next.state, State::Empty, "an id begins without transaction") };
    let (from, to) = (before.producer, next.producer);
    assert!(from.id != to.id || from.epoch <= to.epoch, "an epoch never goes back");
    match next.state {
        State::Empty | State::Ongoing => assert!(!before.is_prepared(), "a transaction gets its markers first"),
        State::PrepareCommit | State::PrepareAbort => {
            assert_eq!(before.state, State::Ongoing, "an ongoing transaction is ended");
            assert_eq!(before.partitions, next.partitions, "each partition gets a marker");
        }
        State::CompleteCommit => {
            let is_empty = before.state == State::Ongoing && before.partitions.is_empty();
            assert!(before.state == State::PrepareCommit || is_empty, "a committed transaction stays committed");
        }
        State::CompleteAbort => {
            assert_ne!(before.state, State::PrepareCommit, "a committed transaction stays committed")
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn the_log_holds_the_state(level in 0..3_i16, steps in prop::collection::vec(step(), 1..150)) {
        let mut walk = Walk::new(level);
        for step in &steps {
            walk.run(step);
            walk.check();
        }
        // A driver that writes all markers completes every transaction that has ended.
        walk.wait(60);
        walk.restart();
        walk.given.clear();
        walk.ask(Command::NextMarkers(None));
        let given: BTreeMap<Arc<str>, Markers> =
            walk.given.iter().map(|markers| (markers.transactional_id.clone(), markers.clone())).collect();
        prop_assert_eq!(given.len(), walk.given.len(), "a transaction's markers are given once");
        while !walk.given.is_empty() {
            walk.mark(0, true);
        }
        let states = ["Ongoing", "PrepareCommit", "PrepareAbort"].map(str::to_owned).into();
        let filter = Filter { states, producer_ids: BTreeSet::new(), duration_ms: -1 };
        let listed = walk.machine.decide(Command::List(filter), Ticket(1), walk.now);
        prop_assert_eq!(&listed.answers, &vec![(Ticket(1), Ok(Answer::Listed(Vec::new())))]);
    }
}
