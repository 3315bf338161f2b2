//! Changes of the groups' state, and the list in which a decision collects them.

use super::offsets::{Claim, Transaction};
use super::record::Record;
use super::timers::Timer;
use super::{Answer, Fault, classic, consumer, share, streams};
use crate::machine::Ticket;
use ottla_host::Monotonic;
use ottla_metadata::Image;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::marker::PhantomData;
use std::sync::Arc;

/// A change of the groups' state.
#[derive(Clone, PartialEq, Debug)]
pub enum Change {
    /// Written to the log, and known to every later leader.
    Record(Record<'static>),
    /// Written to the log as part of this producer's transaction.
    Transactional(ProducerId, ProducerEpoch, Record<'static>),
    /// Written to the log: the history of a group, or its end.
    History(Arc<str>, Option<Arc<str>>),
    /// Volatile: the log is loaded. The groups that have no history now are of unknown age.
    Loaded,
    /// Volatile: a producer has a claim.
    Claim(ProducerId, Claim),
    /// Volatile: a producer commits offsets on a different connection than before.
    Arrived(Transaction),
    /// A volatile change of a classic group.
    Classic(Arc<str>, classic::VolatileChange),
    /// A volatile change of a share group.
    Share(Arc<str>, share::VolatileChange),
    /// A volatile change of a KIP-848 group.
    Consumer(Arc<str>, consumer::VolatileChange),
    /// A volatile change of a streams group.
    Streams(Arc<str>, streams::VolatileChange),
    /// The cluster as last seen.
    Image(Arc<Image>),
    /// Sets or cancels a timer.
    Timer(Timer, Option<Monotonic>),
}

/// A kind of group, with the changes that it has besides records.
pub trait Changeable {
    /// The timers of one group.
    type Timer;
    /// A change of one group that is not written to the log.
    type VolatileChange;

    /// Names a timer among those of all groups.
    fn timer(group: Arc<str>, timer: Self::Timer) -> Timer;

    /// Names a volatile change among those of all groups.
    fn volatile(group: Arc<str>, change: Self::VolatileChange) -> Change;
}

/// The result of a decision about one group of kind `K`. Each kind adds the functions that write its records.
pub struct ChangeList<K> {
    group: Arc<str>,
    /// In the order in which they are applied. The records among them are written in one batch.
    pub changes: Vec<Change>,
    /// Answers to the caller and to earlier callers that were waiting.
    pub answers: Vec<(Ticket, Result<Answer, Fault>)>,
    kind: PhantomData<K>,
}

impl<K: Changeable> ChangeList<K> {
    /// Starts an empty list.
    #[must_use]
    pub fn new(group: &Arc<str>) -> ChangeList<K> {
        ChangeList { group: Arc::clone(group), changes: Vec::new(), answers: Vec::new(), kind: PhantomData }
    }

    /// Returns the id of the group.
    #[must_use]
    pub fn group(&self) -> &Arc<str> {
        &self.group
    }

    /// Writes a record.
    pub fn record(&mut self, record: Record<'static>) {
        self.changes.push(Change::Record(record));
    }

    /// Adds a volatile change. It is ignored unless the group exists by then.
    pub fn note(&mut self, change: K::VolatileChange) {
        self.changes.push(K::volatile(Arc::clone(&self.group), change));
    }

    /// Sets a timer, or moves it.
    pub fn set_timer(&mut self, timer: K::Timer, deadline: Monotonic) {
        self.changes.push(Change::Timer(K::timer(Arc::clone(&self.group), timer), Some(deadline)));
    }

    /// Cancels a timer.
    pub fn end_timer(&mut self, timer: K::Timer) {
        self.changes.push(Change::Timer(K::timer(Arc::clone(&self.group), timer), None));
    }
}
