//! EndTxn: a client commits or aborts its transaction.
//!
//! From level 2 of `transaction.version` on (KIP-890), each end bumps the producer epoch, so that an epoch names one
//! transaction. The state after the end then answers a request as follows; *repeated* is a request with the epoch before
//! the last bump, because the client has not received the answer.
//!
//! | state          | repeated abort | abort | repeated commit | commit |
//! |----------------|----------------|-------|-----------------|--------|
//! | Empty          | fenced         | bump  | fenced          | refuse |
//! | CompleteAbort  | done           | bump  | refuse          | refuse |
//! | CompleteCommit | refuse         | bump  | done            | refuse |

use super::late::Arrival;
use super::{Outcome, Transactions};
use crate::machine::Now;
use crate::transaction::Fault;
use crate::transaction::command::{Answer, End, Producer};
use crate::transaction::state::{EPOCH_BUMP, State, Transaction, is_exhausted};
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::ProducerEpoch;

impl Transactions {
    pub(super) fn end(&self, end: &End, now: Now) -> Outcome {
        if end.transactional_id.is_empty() {
            return Err(Fault::InvalidRequest);
        }
        let known = self.transactions.get(&end.transactional_id).ok_or(Fault::InvalidProducerIdMapping)?;
        if self.level_for(end.client_version) >= EPOCH_BUMP {
            end_with_bump(end, known, now)
        } else if self.is_late(&Arrival::from(end)) {
            Err(Fault::ConcurrentTransactions)
        } else {
            end_without_bump(end, known, now)
        }
    }
}

/// Ends the transaction of a client whose epoch stays the same, so that a repeated request looks like the first.
fn end_without_bump(end: &End, known: &Transaction, now: Now) -> Outcome {
    if known.producer.id != end.producer.id {
        return Err(Fault::InvalidProducerIdMapping);
    }
    if known.producer.epoch != end.producer.epoch {
        return Err(Fault::ProducerFenced);
    }
    let done = Ok((None, Ok(Answer::Producer(known.producer))));
    match (known.state, end.commit) {
        (State::PrepareCommit | State::PrepareAbort, _) => Err(Fault::ConcurrentTransactions),
        (State::CompleteCommit, true) | (State::CompleteAbort, false) => done,
        (State::CompleteCommit, false) | (State::CompleteAbort, true) | (State::Empty, _) => {
            Err(Fault::InvalidTxnState)
        }
        (State::Ongoing, commit) => Ok(ended(known.ended(commit, now.wall.0))),
    }
}

fn end_with_bump(end: &End, known: &Transaction, now: Now) -> Outcome {
    // Checked first: the producer may have an id already that replaces the present one after the markers.
    if known.is_prepared() {
        return Err(Fault::ConcurrentTransactions);
    }
    let is_repeated = is_repeated(known, end.producer);
    if known.producer.id != end.producer.id && !is_repeated {
        return Err(Fault::InvalidProducerIdMapping);
    }
    let is_current = (known.producer.epoch == end.producer.epoch && !is_repeated) || planted::active(Bug::StaleEnd);
    match (known.state, end.commit) {
        (State::Ongoing | State::Empty, _) if !is_current => Err(Fault::ProducerFenced),
        (State::CompleteCommit | State::CompleteAbort, _) if !is_current && !is_repeated => Err(Fault::ProducerFenced),
        (State::CompleteCommit, true) | (State::CompleteAbort, false) if is_repeated => repeat(end, known, now),
        (State::Ongoing, commit) => end_now(end, known, commit, now),
        // The client cannot know whether any partition was added before it aborts.
        (State::Empty | State::CompleteCommit | State::CompleteAbort, false) if is_current => {
            end_now(end, known, false, now)
        }
        (
            State::Empty | State::CompleteCommit | State::CompleteAbort | State::PrepareCommit | State::PrepareAbort,
            _,
        ) => Err(Fault::InvalidTxnState),
    }
}

/// Whether the producer is the one before the last bump of the epoch, or before the id that replaced its own.
fn is_repeated(known: &Transaction, producer: Producer) -> bool {
    let Producer { id, epoch } = known.producer;
    let is_bumped = id == producer.id && i32::from(epoch.0) == i32::from(producer.epoch.0) + 1;
    let is_replaced = known.previous_id == producer.id && id != producer.id && epoch == ProducerEpoch(0);
    is_bumped || (is_replaced && is_exhausted(producer.epoch))
}

fn end_now(end: &End, known: &Transaction, commit: bool, now: Now) -> Outcome {
    if known.is_exhausted() && end.fresh.is_none() {
        return Ok((None, Ok(Answer::NeedsProducerId)));
    }
    let next_id = end.fresh.filter(|_| known.is_exhausted());
    Ok(ended(known.ended_with_bump(commit, next_id, now.wall.0)))
}

/// Answers a client that has not received the answer to its request.
fn repeat(end: &End, known: &Transaction, now: Now) -> Outcome {
    if !known.is_at_last_epoch() {
        return Ok((None, Ok(Answer::Producer(known.producer))));
    }
    // The coordinator aborted the transaction with the last epoch, which no client may have.
    let Some(fresh) = end.fresh else { return Ok((None, Ok(Answer::NeedsProducerId))) };
    let next = known.initialized(Some(fresh), known.timeout_ms, now.wall.0);
    Ok(ended(Transaction { state: known.state, last_epoch: Some(end.producer.epoch), ..next }))
}

fn ended(next: Transaction) -> (Option<Transaction>, Result<Answer, Fault>) {
    let producer = next.producer_after();
    (Some(next), Ok(Answer::Producer(producer)))
}
