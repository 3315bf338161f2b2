//! Markers of ended transactions: which are not written, and which driver has them.

use super::{Change, Transactions};
use crate::machine::{Decision, Now, Refused, Ticket};
use crate::transaction::command::{Answer, Marked, Markers, TopicPartition};
use crate::transaction::state::{State, Transaction};
use ottla_host::planted::{self, Bug};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Marks markers that no driver has received. It is higher than any ticket, so they are treated like lost markers.
const NO_DRIVER: Ticket = Ticket(u64::MAX);

/// Partitions of one transaction that lack their marker.
#[derive(Clone, PartialEq, Debug)]
struct Unmarked {
    partitions: BTreeSet<TopicPartition>,
    /// The `NextMarkers` that got them.
    given: Ticket,
}

/// Markers that are not written. While a driver waits, it has received all of them.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Outstanding {
    transactions: BTreeMap<Arc<str>, Unmarked>,
    /// The transactional ids by the `NextMarkers` that got their markers.
    by_ticket: BTreeSet<(Ticket, Arc<str>)>,
    /// The driver that waits for markers.
    waiting: Option<Ticket>,
}

impl Outstanding {
    pub(super) fn insert(&mut self, id: Arc<str>, partitions: BTreeSet<TopicPartition>) {
        self.by_ticket.insert((NO_DRIVER, Arc::clone(&id)));
        self.transactions.insert(id, Unmarked { partitions, given: NO_DRIVER });
    }

    pub(super) fn remove(&mut self, id: &Arc<str>) {
        if let Some(unmarked) = self.transactions.remove(id) {
            self.by_ticket.remove(&(unmarked.given, Arc::clone(id)));
        }
    }

    pub(super) fn mark(&mut self, id: &str, partitions: &BTreeSet<TopicPartition>) {
        if let Some(unmarked) = self.transactions.get_mut(id) {
            unmarked.partitions.retain(|partition| !partitions.contains(partition));
        }
    }

    pub(super) fn wait(&mut self, ticket: Ticket) {
        self.waiting = Some(ticket);
    }

    pub(super) fn give(&mut self, ticket: Ticket, ids: Vec<Arc<str>>) {
        self.waiting = None;
        for id in ids {
            if let Some(unmarked) = self.transactions.get_mut(&id) {
                self.by_ticket.remove(&(unmarked.given, Arc::clone(&id)));
                unmarked.given = ticket;
                self.by_ticket.insert((ticket, id));
            }
        }
    }

    /// Transactional ids with markers that a driver has not received, if `received` is the last that it got.
    fn not_received(&self, received: Option<Ticket>) -> Vec<Arc<str>> {
        let first = Ticket(received.map_or(0, |received| received.0.saturating_add(1)));
        self.by_ticket.range((first, Arc::from(""))..).map(|(_, id)| Arc::clone(id)).collect()
    }
}

impl Transactions {
    /// Gives a driver all markers that it has not received, or lets it wait. It takes the place of one that waits.
    pub(super) fn next_markers(&self, received: Option<Ticket>, ticket: Ticket) -> Decision<Transactions> {
        let mut decision = Decision::default();
        if let Some(replaced) = self.outstanding.waiting {
            decision.answers.push((replaced, Err(Refused::NotCoordinator.into())));
        }
        let ids = self.outstanding.not_received(received);
        if ids.is_empty() {
            decision.changes.push(Change::Waiting(ticket));
            return decision;
        }
        let markers = ids.iter().filter_map(|id| {
            let unmarked = self.outstanding.transactions.get(id)?;
            Some(self.markers(id, self.transactions.get(id)?, &unmarked.partitions, ticket))
        });
        decision.answers.push((ticket, Ok(Answer::Markers(markers.collect()))));
        decision.changes.push(Change::Given(ticket, ids));
        decision
    }

    /// Gives the waiting driver the markers of a transaction that ends with this decision.
    pub(super) fn wake_driver(&self, id: &Arc<str>, next: &Transaction, decision: &mut Decision<Transactions>) {
        if let Some(driver) = self.outstanding.waiting.filter(|_| next.is_prepared()) {
            let markers = vec![self.markers(id, next, &next.partitions, driver)];
            decision.answers.push((driver, Ok(Answer::Markers(markers))));
            decision.changes.push(Change::Given(driver, vec![Arc::clone(id)]));
            if planted::active(Bug::EarlyComplete) {
                let complete = next.completed(next.updated_ms);
                decision.changes.push(Change::Transaction(Arc::clone(id), Some(Box::new(complete))));
            }
        }
    }

    fn markers(
        &self,
        id: &Arc<str>,
        transaction: &Transaction,
        partitions: &BTreeSet<TopicPartition>,
        ticket: Ticket,
    ) -> Markers {
        Markers {
            transactional_id: Arc::clone(id),
            producer: transaction.producer,
            commit: transaction.state == State::PrepareCommit,
            coordinator_epoch: self.coordinator_epoch,
            transaction_version: transaction.level,
            partitions: partitions.clone(),
            ticket,
        }
    }

    /// Notes markers that are written; the last one completes the transaction.
    pub(super) fn marked(&self, marked: Marked, ticket: Ticket, now: Now) -> Decision<Transactions> {
        let mut decision = Decision::answer(ticket, Ok(Answer::Done));
        let id = marked.transactional_id;
        let known = self.transactions.get(&id).filter(|known| known.producer == marked.producer);
        let unmarked = self.outstanding.transactions.get(&id).filter(|unmarked| unmarked.given == marked.ticket);
        // A report about a transaction that is complete, or whose markers another driver writes now, changes nothing.
        let (Some(known), Some(unmarked)) = (known, unmarked) else { return decision };
        decision.changes.push(if unmarked.partitions.is_subset(&marked.partitions) {
            Change::Transaction(id, Some(Box::new(known.completed(now.wall.0))))
        } else {
            Change::Marked(id, marked.partitions)
        });
        decision
    }
}
