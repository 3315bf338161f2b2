//! The first batch of a transaction: appended only after the coordinator has confirmed that the partition belongs to the
//! ongoing transaction (KIP-890).
//!
//! Without this, a delayed batch could open a transaction that no coordinator knows, and nothing would ever end it. A
//! confirmation may be outdated when it arrives, because an abort marker may have been written meanwhile. So each
//! confirmation is tied to a guard, and the marker removes the guard:
//!
//! ```text
//! begin (guard 7) → the coordinator confirms → abort marker (removes guard 7) → append under guard 7 is refused
//! ```

use super::{Facts, Origin, Producers, Refusal};
use ottla_host::planted::{self, Bug};

/// Maximum number of producers that wait for a confirmation in one partition. If there are more, the producer with the
/// lowest id must start again.
const VERIFICATIONS_MAX: usize = 10_000;

/// Ties a confirmation to the producer state at the time of the request. Each guard is unique within a log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Guard(pub(crate) u64);

impl Guard {
    /// Guard for a broker that does not ask coordinators (`transaction.partition.verification.enable=false`).
    pub const NOT_NEEDED: Guard = Guard(0);
}

/// The first batch of a transaction in this partition.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FirstBatch {
    /// Its producer.
    pub producer_id: i64,
    /// Epoch of the producer.
    pub epoch: i16,
    /// Its first sequence number.
    pub sequence: i32,
    /// Whether each transaction of the producer has an epoch of its own (`transaction.version` 2).
    pub has_own_epoch: bool,
}

/// A confirmation that was requested and not used yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Verification {
    guard: Guard,
    epoch: i16,
    /// Lowest first sequence number of all batches that requested the confirmation. A failed batch will be retried, and
    /// no later batch may be written before it. Otherwise the retry would always be refused.
    sequence: i32,
    has_own_epoch: bool,
    /// When it was first requested, ms since 1970.
    pub(super) since: i64,
}

impl Verification {
    /// Returns whether a batch or marker of the producer invalidates the confirmation once it is in the log.
    fn ends_with(&self, facts: &Facts) -> bool {
        // The marker of the previous transaction has the epoch of the next one, which may already have requested its
        // confirmation.
        let is_of_transaction_before = self.has_own_epoch && facts.is_control && facts.epoch == self.epoch;
        facts.is_transactional && !is_of_transaction_before
    }
}

impl Producers {
    /// Requests the confirmation of a producer's transaction, or joins an earlier request, and returns its guard.
    /// `fresh` is a guard that was never used. Returns None if the transaction is already open here and needs no
    /// confirmation.
    pub(crate) fn begin_verification(
        &mut self,
        first: &FirstBatch,
        fresh: Guard,
        now: i64,
    ) -> Result<Option<Guard>, Refusal> {
        if let Some(producer) = self.get(first.producer_id) {
            if first.epoch < producer.epoch {
                return Err(Refusal::InvalidProducerEpoch { current: producer.epoch, found: first.epoch });
            }
            if first.epoch == producer.epoch && producer.open_transaction.is_some() {
                return Ok(None);
            }
        }
        let FirstBatch { producer_id, epoch, sequence, has_own_epoch } = *first;
        let begun = Verification { guard: fresh, epoch, sequence, has_own_epoch, since: now };
        let verification = self.verifying.entry(producer_id).or_insert(begun);
        if epoch > verification.epoch {
            *verification = begun;
        }
        if epoch == verification.epoch {
            verification.sequence = verification.sequence.min(sequence);
        }
        let guard = verification.guard;
        if self.verifying.len() > VERIFICATIONS_MAX {
            self.verifying.pop_first();
        }
        Ok(Some(guard))
    }

    /// Checks whether a transactional batch may open a transaction here, after the batches in `pending`.
    pub(super) fn check_opening(&self, facts: &Facts, origin: Origin, pending: &[(Facts, i64)]) -> Result<(), Refusal> {
        if planted::active(Bug::UnverifiedTransaction) {
            return Ok(());
        }
        let guard = match origin {
            Origin::Verified(Guard::NOT_NEEDED) | Origin::Coordinator | Origin::Marker { .. } | Origin::Replication => {
                return Ok(());
            }
            Origin::Verified(guard) => guard,
            Origin::Client => return Err(Refusal::Unverified),
        };
        let is_outdated = |verification: &Verification| {
            let mut of_producer = pending.iter().filter(|(other, _)| other.producer_id == facts.producer_id);
            of_producer.any(|(other, _)| verification.ends_with(other))
        };
        let known = self.verifying.get(&facts.producer_id).filter(|known| known.guard == guard && !is_outdated(known));
        let known = known.ok_or(Refusal::Unverified)?;
        let is_new = self.get(facts.producer_id).is_none_or(|producer| producer.batches.is_empty());
        if facts.first_sequence > known.sequence || (known.has_own_epoch && is_new && facts.first_sequence != 0) {
            let last = known.sequence.min(facts.first_sequence) - 1;
            return Err(Refusal::OutOfOrderSequence { last, found: facts.first_sequence });
        }
        Ok(())
    }

    /// Removes a confirmation that a newly written batch or marker has invalidated.
    pub(super) fn end_verification(&mut self, facts: &Facts) {
        if self.verifying.get(&facts.producer_id).is_some_and(|known| known.ends_with(facts)) {
            self.verifying.remove(&facts.producer_id);
        }
    }
}
