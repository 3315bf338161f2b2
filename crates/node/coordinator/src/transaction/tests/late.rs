//! Requests that the network delays or repeats: none touches a transaction that is newer than the request.

use super::super::command::{Add, Answer, Command, End, Init, Marked, Producer};
use super::super::state::Transaction;
use super::super::{Fault, TransactionSettings, Transactions};
use crate::machine::{Machine, Now, Ticket};
use ottla_host::{Monotonic, WallClock};
use ottla_wire::ids::ProducerId;
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::sync::Arc;

const ID: &str = "a";

/// What becomes of a request.
#[derive(Clone, Copy, Debug)]
enum Fate {
    Answered,
    /// It is delivered, its answer is lost, and the client repeats it by another connection.
    AnswerLost,
    /// It is delivered at a later time; the client repeats it by another connection.
    Delayed,
}

fn fate() -> impl Strategy<Value = Fate> {
    prop_oneof![3 => Just(Fate::Answered), 1 => Just(Fate::AnswerLost), 2 => Just(Fate::Delayed)]
}

/// One transaction: what becomes of its requests, whether it is committed, and which delayed requests arrive within.
#[derive(Clone, Debug)]
struct Plan {
    fates: Vec<Fate>,
    commit: bool,
    recovers: bool,
    arriving: usize,
}

fn plan() -> impl Strategy<Value = Plan> {
    let parts = (prop::collection::vec(fate(), 4), any::<bool>(), any::<bool>(), 0..4_usize);
    parts.prop_map(|(fates, commit, recovers, arriving)| Plan { fates, commit, recovers, arriving })
}

struct World {
    machine: Transactions,
    /// Level of the client.
    level: i16,
    asked: u64,
    fresh: i64,
    connection: u64,
    producer: Option<Producer>,
    delayed: Vec<Command>,
}

impl World {
    fn new(level: i16) -> World {
        let machine = Transactions::new(Arc::new(TransactionSettings::default()), 1, 2);
        World { machine, level, asked: 0, fresh: 0, connection: 1, producer: None, delayed: Vec::new() }
    }

    fn deliver(&mut self, command: Command) -> Result<Answer, Fault> {
        self.asked += 1;
        let now = Now { monotonic: Monotonic(self.asked), wall: WallClock(1000), ..Now::default() };
        let mut decision = self.machine.decide(command, Ticket(self.asked), now);
        decision.changes.into_iter().for_each(|change| self.machine.replay(change));
        decision.answers.pop().expect("a request is answered at once").1
    }

    /// Sends a request until it is answered, as clients do.
    fn send(&mut self, fate: Fate, request: impl Fn(&World) -> Command) -> Answer {
        match fate {
            Fate::Answered => {}
            Fate::AnswerLost => {
                let _ = self.deliver(request(self));
                self.connection += 1;
            }
            Fate::Delayed => {
                self.delayed.push(request(self));
                self.connection += 1;
            }
        }
        for _ in 0..4 {
            match self.deliver(request(self)) {
                Ok(Answer::NeedsProducerId) => self.fresh += 1,
                Ok(answer) => return answer,
                Err(Fault::ConcurrentTransactions) => self.write_markers(),
                Err(fault) => panic!("the client is refused: {fault}"),
            }
        }
        panic!("the client is never served");
    }

    fn write_markers(&mut self) {
        if !self.known().is_some_and(Transaction::is_prepared) {
            return;
        }
        let Ok(Answer::Markers(markers)) = self.deliver(Command::NextMarkers(None)) else {
            panic!("markers are outstanding")
        };
        for one in markers {
            let (transactional_id, producer) = (one.transactional_id, one.producer);
            let marked = Marked { transactional_id, producer, partitions: one.partitions, ticket: one.ticket };
            self.deliver(Command::Marked(marked)).unwrap();
        }
    }

    fn known(&self) -> Option<&Transaction> {
        self.machine.get(ID)
    }

    fn fresh(&self) -> Option<ProducerId> {
        (self.fresh > 0).then_some(ProducerId(self.fresh))
    }

    fn init(&mut self, fate: Fate) {
        let expected = self.producer;
        let request = |world: &World| {
            Command::Init(Init { transactional_id: ID.into(), timeout_ms: 1000, expected, fresh: world.fresh() })
        };
        let Answer::Producer(producer) = self.send(fate, request) else { panic!("the client gets a producer") };
        self.producer = Some(producer);
    }

    fn add(&mut self, fate: Fate, partition: i32) {
        let (producer, client_version) = (self.producer.unwrap(), self.level);
        self.send(fate, |world| {
            let partitions = BTreeSet::from([("t".into(), partition)]);
            let connection = world.connection;
            Command::Add(Add { transactional_id: ID.into(), producer, partitions, client_version, connection })
        });
    }

    fn end(&mut self, fate: Fate, commit: bool) {
        let (producer, client_version) = (self.producer.unwrap(), self.level);
        let request = |world: &World| {
            let (fresh, connection) = (world.fresh(), world.connection);
            Command::End(End { transactional_id: ID.into(), producer, commit, client_version, fresh, connection })
        };
        let Answer::Producer(producer) = self.send(fate, request) else { panic!("the client gets a producer") };
        self.producer = Some(producer);
    }

    /// Delivers delayed requests of older transactions while one is ongoing.
    fn deliver_delayed(&mut self, count: usize, older: usize) {
        let before = self.known().cloned();
        for _ in 0..count.min(older) {
            let late = self.delayed.remove(0);
            let text = format!("{late:?}");
            let _ = self.deliver(late);
            assert_eq!(self.known().cloned(), before, "{text} has touched a newer transaction");
        }
    }
}

fn run(level: i16, plans: &[Plan]) {
    let mut world = World::new(level);
    world.init(Fate::Answered);
    for (at, plan) in plans.iter().enumerate() {
        if plan.recovers {
            world.init(plan.fates[0]);
        }
        let older = world.delayed.len();
        world.add(plan.fates[1], 2 * i32::try_from(at).unwrap());
        world.deliver_delayed(plan.arriving, older);
        world.add(plan.fates[2], 2 * i32::try_from(at).unwrap() + 1);
        world.end(plan.fates[3], plan.commit);
        let ended = world.known().map(|known| known.state.name()).unwrap();
        assert!(ended.ends_with(if plan.commit { "Commit" } else { "Abort" }), "the client is told what is true");
        world.write_markers();
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 400, ..ProptestConfig::default() })]

    #[test]
    fn a_delayed_request_leaves_newer_transactions_alone(plans in prop::collection::vec(plan(), 1..20)) {
        run(2, &plans);
    }

    #[test]
    fn a_delayed_request_of_an_old_client_leaves_newer_transactions_alone(plans in prop::collection::vec(plan(), 1..20)) {
        run(0, &plans);
    }
}
