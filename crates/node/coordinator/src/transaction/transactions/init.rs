//! InitProducerId: a client begins to use a transactional id, or recovers after an error (KIP-360).

use super::{Outcome, Transactions};
use crate::machine::Now;
use crate::transaction::Fault;
use crate::transaction::command::{Answer, Init, Producer};
use crate::transaction::state::{State, Transaction, is_exhausted};
use ottla_host::planted::{self, Bug};

impl Transactions {
    pub(super) fn init(&self, init: &Init, now: Now) -> Outcome {
        if init.transactional_id.is_empty() {
            return Err(Fault::InvalidRequest);
        }
        if init.timeout_ms <= 0 || init.timeout_ms > self.settings.timeout_ms_max {
            return Err(Fault::InvalidTimeout);
        }
        let Some(known) = self.transactions.get(&init.transactional_id) else {
            let Some(fresh) = init.fresh else { return Ok((None, Ok(Answer::NeedsProducerId))) };
            return Ok(initialized(Transaction::first(fresh, init.timeout_ms, now.wall.0)));
        };
        if known.is_prepared() {
            return Err(Fault::ConcurrentTransactions);
        }
        if init.expected.is_some_and(|expected| !is_own(known, expected)) {
            return Err(Fault::ProducerFenced);
        }
        match known.state {
            State::Ongoing => self.take_over(init, known, now),
            State::Empty | State::CompleteCommit | State::CompleteAbort => next_producer(init, known, now),
            State::PrepareCommit | State::PrepareAbort => Err(Fault::ConcurrentTransactions),
        }
    }

    /// Aborts the transaction of the former producer. The client tries again, and then gets an epoch of its own.
    fn take_over(&self, init: &Init, known: &Transaction, now: Now) -> Outcome {
        // A client that recovers aborts its own transaction alone. Kafka aborts the ongoing one also for an older epoch,
        // so that a delayed request aborts a newer transaction.
        if init.expected.is_some_and(|expected| expected.epoch != known.producer.epoch) {
            return Err(Fault::ProducerFenced);
        }
        Ok((Some(known.fenced(self.level, now.wall.0)), Err(Fault::ConcurrentTransactions)))
    }
}

/// Whether the client may be the present producer: it has its id, or the one before, whose epochs were used up.
fn is_own(known: &Transaction, expected: Producer) -> bool {
    expected.id == known.producer.id || (expected.id == known.previous_id && is_exhausted(expected.epoch))
}

/// The producer's next epoch, or its next id if the epochs are used up.
fn next_producer(init: &Init, known: &Transaction, now: Now) -> Outcome {
    let last_epoch = match init.expected.map(|expected| expected.epoch) {
        Some(epoch) if epoch != known.producer.epoch => {
            if known.last_epoch != Some(epoch) {
                return Err(Fault::ProducerFenced);
            }
            // The client has not received the answer to its former request. Another bump would be harmless, but a delayed
            // copy of that request would fence the client.
            if !known.is_at_last_epoch() {
                return Ok((None, Ok(Answer::Producer(known.producer))));
            }
            Some(epoch)
        }
        epoch => epoch,
    };
    if known.is_exhausted() && init.fresh.is_none() {
        return Ok((None, Ok(Answer::NeedsProducerId)));
    }
    let fresh = init.fresh.filter(|_| known.is_exhausted());
    if planted::active(Bug::SharedEpoch) {
        return Ok((None, Ok(Answer::Producer(known.producer))));
    }
    let next = known.initialized(fresh, init.timeout_ms, now.wall.0);
    Ok(initialized(Transaction { last_epoch, ..next }))
}

fn initialized(next: Transaction) -> (Option<Transaction>, Result<Answer, Fault>) {
    let producer = next.producer;
    (Some(next), Ok(Answer::Producer(producer)))
}
