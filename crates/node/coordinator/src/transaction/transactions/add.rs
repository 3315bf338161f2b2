//! AddPartitionsToTxn and AddOffsetsToTxn: partitions join the transaction, or are looked up in it.

use super::late::Arrival;
use super::{Outcome, Transactions};
use crate::machine::Now;
use crate::transaction::Fault;
use crate::transaction::command::{Add, Answer};
use crate::transaction::state::{State, Transaction};

impl Transactions {
    pub(super) fn add(&self, add: &Add, now: Now) -> Outcome {
        if add.transactional_id.is_empty() {
            return Err(Fault::InvalidRequest);
        }
        let known = self.transactions.get(&add.transactional_id).ok_or(Fault::InvalidProducerIdMapping)?;
        // Checked first: the producer may have an id already that replaces the present one after the markers.
        if known.is_prepared() {
            return Err(Fault::ConcurrentTransactions);
        }
        check_producer(known, add)?;
        if self.is_late(&Arrival::from(add)) {
            return Err(Fault::ConcurrentTransactions);
        }
        if has_all(known, add) {
            return Ok((None, Ok(Answer::Done)));
        }
        let next = known.with(&add.partitions, self.level_for(add.client_version), now.wall.0);
        Ok((Some(next), Ok(Answer::Done)))
    }

    /// Whether all partitions are in the ongoing transaction, so that nothing has to be written.
    pub(super) fn is_known(&self, add: &Add) -> bool {
        self.transactions.get(&add.transactional_id).is_some_and(|known| has_all(known, add))
    }

    /// The partitions' answers. A partition that is not in the transaction makes the client abort (KIP-890).
    pub(super) fn verify(&self, add: &Add) -> Answer {
        let found = self.verifiable(add);
        let one = |partition| match &found {
            Ok(known) if known.partitions.contains(partition) => Ok(()),
            Ok(_) => Err(Fault::Abortable),
            Err(fault) => Err(*fault),
        };
        Answer::Verified(add.partitions.iter().map(|partition| (partition.clone(), one(partition))).collect())
    }

    fn verifiable(&self, add: &Add) -> Result<&Transaction, Fault> {
        if add.transactional_id.is_empty() {
            return Err(Fault::InvalidRequest);
        }
        let known = self.transactions.get(&add.transactional_id).ok_or(Fault::InvalidProducerIdMapping)?;
        check_producer(known, add)?;
        if known.is_prepared() { Err(Fault::ConcurrentTransactions) } else { Ok(known) }
    }
}

fn has_all(known: &Transaction, add: &Add) -> bool {
    known.state == State::Ongoing && add.partitions.is_subset(&known.partitions)
}

fn check_producer(known: &Transaction, add: &Add) -> Result<(), Fault> {
    if known.producer.id != add.producer.id {
        Err(Fault::InvalidProducerIdMapping)
    } else if known.producer.epoch != add.producer.epoch {
        Err(Fault::ProducerFenced)
    } else {
        Ok(())
    }
}
