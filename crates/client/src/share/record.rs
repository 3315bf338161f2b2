//! Records of a queue as the application gets them, and what it can decide about them.

use super::session::Kind;
use super::shared::{Held, Shared};
use crate::consume::Record;
use crate::data::{DataError, Decode};
use std::fmt;
use std::ops::Deref;
use std::sync::Arc;

/// What becomes of a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Acknowledgement {
    /// It is done, and is not delivered to the group again.
    Accept,
    /// It is delivered again, to any member, until the group's delivery limit is reached.
    Release,
    /// It can never be done. It gets a dead letter if the group has a topic for them.
    Reject,
}

impl From<Acknowledgement> for Kind {
    fn from(acknowledgement: Acknowledgement) -> Kind {
        match acknowledgement {
            Acknowledgement::Accept => Kind::Accept,
            Acknowledgement::Release => Kind::Release,
            Acknowledgement::Reject => Kind::Reject,
        }
    }
}

/// The record in hand, with all fields and methods of a [`Record`]. Unless it is decided here, the next call accepts it.
pub struct ShareRecord<'a> {
    record: Record<'a>,
    owned: &'a OwnedShareRecord,
    shared: &'a Shared,
    is_decided: &'a mut bool,
}

impl<'a> ShareRecord<'a> {
    pub(super) fn new(owned: &'a OwnedShareRecord, shared: &'a Shared, is_decided: &'a mut bool) -> ShareRecord<'a> {
        ShareRecord { record: owned.get(), owned, shared, is_decided }
    }

    /// Returns how often the group has delivered the record, this time included.
    #[must_use]
    pub fn delivery_count(&self) -> i16 {
        self.owned.delivery_count()
    }

    /// Accepts the record now, instead of at the next call.
    pub fn accept(self) {
        self.acknowledge(Acknowledgement::Accept);
    }

    /// Gives the record back, so that it is delivered again.
    pub fn release(self) {
        self.acknowledge(Acknowledgement::Release);
    }

    /// Gives up on the record.
    pub fn reject(self) {
        self.acknowledge(Acknowledgement::Reject);
    }

    /// Decides the record. The broker learns it with the next fetch, or after 20 ms.
    pub fn acknowledge(self, acknowledgement: Acknowledgement) {
        *self.is_decided = true;
        self.shared.state.lock().decide(self.shared.cluster.now(), self.owned, acknowledgement.into());
    }

    /// Keeps the record for one more lock duration from now on (KIP-1222). Long work calls this now and then.
    pub fn renew(&self) {
        let now = self.shared.cluster.now();
        let mut state = self.shared.state.lock();
        state.demand.progress_at = now;
        state.session(self.owned.held.broker).touch(now, self.owned.held.lot);
    }
}

impl<'a> Deref for ShareRecord<'a> {
    type Target = Record<'a>;

    fn deref(&self) -> &Record<'a> {
        &self.record
    }
}

impl fmt::Debug for ShareRecord<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.record.fmt(f)
    }
}

/// A record that `run` gives to its work. It may go to another task or thread.
#[derive(Clone)]
pub struct OwnedShareRecord {
    pub(super) held: Arc<Held>,
    pub(super) index: usize,
}

impl OwnedShareRecord {
    /// Returns the record.
    #[must_use]
    pub fn get(&self) -> Record<'_> {
        self.held.delivery.record(self.index)
    }

    /// Decodes the key.
    ///
    /// # Errors
    /// The bytes are not of this format.
    pub fn key<'r, T: Decode<'r>>(&'r self) -> Result<T, DataError> {
        self.get().key()
    }

    /// Decodes the value.
    ///
    /// # Errors
    /// The bytes are not of this format.
    pub fn value<'r, T: Decode<'r>>(&'r self) -> Result<T, DataError> {
        self.get().value()
    }

    /// Returns how often the group has delivered the record, this time included.
    #[must_use]
    pub fn delivery_count(&self) -> i16 {
        self.held.delivery.delivery_count(self.index)
    }
}

impl fmt::Debug for OwnedShareRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}
