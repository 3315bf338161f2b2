//! Delayed requests of old clients, told apart by their connections.
//!
//! Below level 2 of `transaction.version`, all transactions of a producer have the same epoch. So a delayed EndTxn looks
//! like the end of the transaction that is ongoing now (KAFKA-17754):
//!
//! ```text
//!   connection 1:  End ─────────── delayed in the network ────────────▶ commits half of the second transaction
//!   connection 2:       End ▶ done   Add ▶ second transaction, ongoing
//! ```
//! The client sent the second End by a later connection because it had given up the first one. [`Line`] tells such
//! requests apart.

use super::{Change, Transactions};
use crate::line::Line;
use crate::transaction::command::{Add, End, Producer};
use crate::transaction::state::EPOCH_BUMP;
use ottla_host::planted::{self, Bug};
use std::sync::Arc;

/// Requests that a client repeats until they are answered. A client may use a connection for each kind.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// AddPartitionsToTxn and AddOffsetsToTxn.
    Add,
    /// EndTxn.
    End,
}

/// Where a request came from.
pub(super) struct Arrival<'a> {
    id: &'a Arc<str>,
    producer: Producer,
    client_level: i16,
    kind: Kind,
    connection: u64,
}

impl<'a> From<&'a Add> for Arrival<'a> {
    fn from(add: &'a Add) -> Arrival<'a> {
        let Add { transactional_id: id, producer, partitions: _, client_version: client_level, connection } = add;
        Arrival { id, producer: *producer, client_level: *client_level, kind: Kind::Add, connection: *connection }
    }
}

impl<'a> From<&'a End> for Arrival<'a> {
    fn from(end: &'a End) -> Arrival<'a> {
        let End { transactional_id: id, producer, client_version: client_level, connection, .. } = end;
        Arrival { id, producer: *producer, client_level: *client_level, kind: Kind::End, connection: *connection }
    }
}

/// The connections of a producer. The log does not have them, because they end with this broker.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) struct Connections {
    adding: Line,
    ending: Line,
}

impl Connections {
    pub(super) fn note(&mut self, kind: Kind, connection: u64) {
        match kind {
            Kind::Add => self.adding.note(connection),
            Kind::End => self.ending.note(connection),
        }
    }
}

impl Transactions {
    /// Whether the request is late, so that it must not change anything.
    pub(super) fn is_late(&self, arrival: &Arrival<'_>) -> bool {
        !planted::active(Bug::LateEnd) && self.line(arrival).is_some_and(|line| line.is_late(arrival.connection))
    }

    /// The change that remembers the connection, if the producer used another one before.
    pub(super) fn arrived(&self, arrival: &Arrival<'_>) -> Option<Change> {
        self.line(arrival).filter(|line| line.current != arrival.connection)?;
        Some(Change::Arrived(Arc::clone(arrival.id), arrival.kind, arrival.connection))
    }

    /// The connections of the producer, if it is the present one and all its transactions have the same epoch.
    fn line(&self, arrival: &Arrival<'_>) -> Option<Line> {
        let is_present = self.transactions.get(arrival.id).is_some_and(|known| known.producer == arrival.producer);
        if !is_present || self.level_for(arrival.client_level) >= EPOCH_BUMP {
            return None;
        }
        let connections = self.connections.get(arrival.id).copied().unwrap_or_default();
        Some(match arrival.kind {
            Kind::Add => connections.adding,
            Kind::End => connections.ending,
        })
    }
}
