//! The transactional ids of one partition of `__transaction_state` as a machine.
//!
//! A decision changes the state at once, and the runtime holds its answers back until its records are committed. So a
//! driver learns of a transaction's end, and writes markers, only after the end can no longer be lost.
//!
//! A coordinator that was replaced without its knowledge decides on an old state. It would take a new commit for a repeat,
//! or fence the rightful producer. So these answers wait for a [`barrier`], although they change nothing.

mod add;
mod due;
mod end;
mod init;
mod late;
mod markers;
mod show;

use super::Fault;
use super::command::{Answer, Command, TopicPartition};
use super::record::{self, RecordError};
use super::settings::TransactionSettings;
use super::state::{State, Transaction};
use crate::machine::{Decision, Machine, Now, Origin, Refused, Stored, Ticket};
use crate::memory::{ENTRY_BYTES, Footprint, ID_BYTES};
use due::Check;
use late::{Arrival, Connections, Kind};
use markers::Outstanding;
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::ProducerId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A change of the state.
#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    /// Written to the log: the new state of a transactional id; None if the id is forgotten.
    Transaction(Arc<str>, Option<Box<Transaction>>),
    /// Partitions have their marker, and others of the same transaction do not.
    Marked(Arc<str>, BTreeSet<TopicPartition>),
    /// The producer of a transactional id uses another connection, or a late request came by an earlier one.
    Arrived(Arc<str>, Kind, u64),
    /// A driver waits for markers.
    Waiting(Ticket),
    /// The driver of this ticket gets the markers of these transactional ids.
    Given(Ticket, Vec<Arc<str>>),
    /// The finalized level of `transaction.version`.
    Version(i16),
    /// When a check is next due.
    Check(Check, Monotonic),
}

/// The transactional ids of one partition of `__transaction_state`.
pub struct Transactions {
    settings: Arc<TransactionSettings>,
    /// Leader epoch of the partition; markers carry it.
    coordinator_epoch: i32,
    /// Finalized level of `transaction.version`.
    level: i16,
    transactions: BTreeMap<Arc<str>, Transaction>,
    /// Ongoing transactions that have a timeout, by the time (ms since 1970) when they exceed it.
    timeouts: BTreeSet<(i64, Arc<str>)>,
    /// Markers that are not written.
    outstanding: Outstanding,
    /// Connections of producers that do not know of epoch bumps.
    connections: BTreeMap<Arc<str>, Connections>,
    /// When the checks are next due.
    checks: due::Checks,
}

impl Transactions {
    /// No transactional ids.
    #[must_use]
    pub fn new(settings: Arc<TransactionSettings>, coordinator_epoch: i32, transaction_version: i16) -> Transactions {
        Transactions {
            settings,
            coordinator_epoch,
            level: transaction_version,
            transactions: BTreeMap::new(),
            timeouts: BTreeSet::new(),
            outstanding: Outstanding::default(),
            connections: BTreeMap::new(),
            checks: due::Checks::default(),
        }
    }

    /// Returns the state of a transactional id.
    #[must_use]
    pub fn get(&self, transactional_id: &str) -> Option<&Transaction> {
        self.transactions.get(transactional_id)
    }

    /// The level that a transaction is made with. At level 0 the log has no room for what an epoch bump needs.
    fn level_for(&self, client_level: i16) -> i16 {
        if self.level == 0 { 0 } else { client_level }
    }

    fn set(&mut self, id: Arc<str>, transaction: Option<Transaction>) {
        if let Some(before) = self.transactions.get(&id).and_then(Transaction::times_out_ms) {
            self.timeouts.remove(&(before, Arc::clone(&id)));
        }
        self.outstanding.remove(&id);
        let Some(transaction) = transaction else {
            self.transactions.remove(&id);
            self.connections.remove(&id);
            return;
        };
        if transaction.state == State::Empty {
            // The next requests come from a client that was initialized just now, by connections of any age.
            self.connections.remove(&id);
        }
        if let Some(at) = transaction.times_out_ms() {
            self.timeouts.insert((at, Arc::clone(&id)));
        }
        if transaction.is_prepared() {
            self.outstanding.insert(Arc::clone(&id), transaction.partitions.clone());
        }
        self.transactions.insert(id, transaction);
    }
}

/// The new state of a transactional id, and the caller's answer.
type Outcome = Result<(Option<Transaction>, Result<Answer, Fault>), Fault>;

impl Transactions {
    /// Makes a decision about one transactional id: if it has a new state, a waiting driver may have new markers.
    fn decision(&self, id: &Arc<str>, ticket: Ticket, outcome: Outcome) -> Decision<Transactions> {
        let (next, answer) = match outcome {
            Ok((next, answer)) => (next, answer),
            Err(fault) => (None, Err(fault)),
        };
        let needs_commit = answer.as_ref().map_or_else(Fault::ends_producer, is_final);
        let mut decision = Decision::answer(ticket, answer);
        if let Some(next) = next {
            self.wake_driver(id, &next, &mut decision);
            decision.changes.insert(0, Change::Transaction(Arc::clone(id), Some(Box::new(next))));
        } else if needs_commit {
            decision.changes.push(barrier());
        }
        decision
    }
}

/// Returns whether a producer takes the answer for the end of its transaction, or for its own end.
fn is_final(answer: &Answer) -> bool {
    match answer {
        Answer::Producer(_) => true,
        Answer::Verified(partitions) => partitions.iter().any(|(_, found)| found.is_err_and(|it| it.ends_producer())),
        Answer::Done | Answer::NeedsProducerId | Answer::Markers(_) | Answer::Described(_) | Answer::Listed(_) => false,
    }
}

/// Returns a record that changes nothing: the tombstone of the empty transactional id, which no producer can have. Its
/// commit proves that this coordinator had no successor when it decided, because a successor does not fetch from it.
fn barrier() -> Change {
    Change::Transaction("".into(), None)
}

impl Footprint for Transactions {
    fn memory_bytes(&self) -> usize {
        self.transactions.iter().map(|(id, one)| ID_BYTES + id.len() + one.partitions.len() * ENTRY_BYTES).sum()
    }
}

impl Machine for Transactions {
    type Command = Command;
    type Answer = Answer;
    type Refusal = Fault;
    type Change = Change;
    type Fault = RecordError;

    fn is_light(&self, command: &Command) -> bool {
        match command {
            Command::Verify(_) | Command::Describe(_) => true,
            Command::Add(add) => self.is_known(add),
            Command::Init(_)
            | Command::End(_)
            | Command::NextMarkers(_)
            | Command::Marked(_)
            | Command::List(_)
            | Command::Version(_)
            | Command::Due => false,
        }
    }

    fn decide(&self, command: Command, ticket: Ticket, now: Now) -> Decision<Transactions> {
        match command {
            Command::Init(init) => self.decision(&init.transactional_id, ticket, self.init(&init, now)),
            Command::Add(add) => {
                let mut decision = self.decision(&add.transactional_id, ticket, self.add(&add, now));
                decision.changes.extend(self.arrived(&Arrival::from(&add)));
                decision
            }
            Command::End(end) => {
                let mut decision = self.decision(&end.transactional_id, ticket, self.end(&end, now));
                decision.changes.extend(self.arrived(&Arrival::from(&end)));
                decision
            }
            Command::Verify(add) => self.decision(&add.transactional_id, ticket, Ok((None, Ok(self.verify(&add))))),
            Command::NextMarkers(received) => self.next_markers(received, ticket),
            Command::Marked(marked) => self.marked(marked, ticket, now),
            Command::Describe(id) => Decision::answer(ticket, self.describe(&id)),
            Command::List(filter) => Decision::answer(ticket, Ok(self.list(&filter, now))),
            Command::Version(level) => {
                Decision { changes: vec![Change::Version(level)], answers: vec![(ticket, Ok(Answer::Done))] }
            }
            Command::Due => self.check_due(now),
        }
    }

    fn done() -> Answer {
        Answer::Done
    }

    fn replay(&mut self, change: Change) {
        match change {
            Change::Transaction(id, transaction) => self.set(id, transaction.map(|transaction| *transaction)),
            Change::Marked(id, partitions) => self.outstanding.mark(&id, &partitions),
            Change::Arrived(id, kind, connection) => self.connections.entry(id).or_default().note(kind, connection),
            Change::Waiting(ticket) => self.outstanding.wait(ticket),
            Change::Given(ticket, ids) => self.outstanding.give(ticket, ids),
            Change::Version(level) => self.level = level,
            Change::Check(check, at) => self.checks.set(check, at),
        }
    }

    fn load(&mut self, key: &[u8], value: Option<&[u8]>, _: Origin) -> Result<(), RecordError> {
        if let Some((id, transaction)) = record::decode(key, value)? {
            self.set(Arc::clone(&id), transaction);
            if planted::active(Bug::LostMarkers) {
                self.outstanding.remove(&id);
            }
        }
        Ok(())
    }

    fn end_transaction(&mut self, _: ProducerId, _: bool) {
        // `__transaction_state` has no records of transactions.
    }

    /// Prepared transactions have been outstanding since they were loaded; only the checks have to begin.
    fn begin(&self, now: Now) -> Decision<Transactions> {
        Decision { changes: self.first_checks(now), answers: Vec::new() }
    }

    fn encode(&self, change: &Change) -> Result<Option<Stored>, Refused> {
        match change {
            Change::Transaction(id, transaction) => {
                record::encode(id, transaction.as_deref(), self.level).map(Some).map_err(|_| Refused::TooLarge)
            }
            Change::Marked(..)
            | Change::Arrived(..)
            | Change::Waiting(_)
            | Change::Given(..)
            | Change::Version(_)
            | Change::Check(..) => Ok(None),
        }
    }

    fn due(&self, now: Now) -> Option<Command> {
        self.deadline().is_some_and(|deadline| deadline <= now.monotonic).then_some(Command::Due)
    }

    fn put_off(&mut self, until: Monotonic) {
        if let Some((_, check)) = self.first_check() {
            self.checks.set(check, until);
        }
    }

    fn deadline(&self) -> Option<Monotonic> {
        self.first_check().map(|(deadline, _)| deadline)
    }
}
