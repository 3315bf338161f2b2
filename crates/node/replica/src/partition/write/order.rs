//! The order of a producer's first batches in a partition.
//!
//! A log lets an unknown producer begin at any sequence number, because its records may have been deleted. If the first batch is
//! refused and the second arrives a moment later, the second would be stored first, and the retry of the first would be out of
//! order for ever (KAFKA-15591). So later batches are refused until the first has come again. Once the log knows the producer,
//! its sequence numbers keep the order.
//!
//! The first batch may never come, for example because another leader has written it to a topic that was deleted since. A producer
//! retries its batches in order, so the wait also ends when a batch that was held back comes again.

use crate::partition::{AppendError, Partition, Unavailable};
use ottla_log::{Log, Refusal};
use ottla_wire::batch::BatchHeader;
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::collections::BTreeMap;

/// Most producers that a partition remembers to have turned away. Beyond that it forgets the lowest id.
const TURNED_MAX: usize = 4096;
/// Later batches that are refused for one producer. It has at most five in flight, so after these it has given up the first.
const OVERTAKING_MAX: u8 = 16;

/// The position of a batch among those of its producer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Sequenced {
    /// Its producer.
    pub producer: ProducerId,
    epoch: ProducerEpoch,
    sequence: i32,
}

impl Sequenced {
    /// Returns None if the producer is not idempotent.
    #[must_use]
    pub fn of(batch: &BatchHeader<'_>) -> Option<Sequenced> {
        let epoch = batch.producer_epoch();
        batch.has_producer_id().then(|| Sequenced {
            producer: batch.producer_id(),
            epoch,
            sequence: batch.base_sequence(),
        })
    }

    /// Returns whether the producer retries this batch before `other`. It does not retry those of a former epoch.
    #[must_use]
    pub fn is_retried_before(self, other: Sequenced) -> bool {
        self.epoch > other.epoch || (self.epoch == other.epoch && self.sequence < other.sequence)
    }
}

/// The batch that a producer has to send first.
struct Awaited {
    batch: Sequenced,
    /// A stopping mirror has refused it. What the log knows under the producer's id may then be from the other cluster.
    is_by_mirror: bool,
    /// The highest sequence number that was held back since the producer's last other refusal.
    held: i32,
    overtaken: u8,
}

/// The first batch of each producer that was told to retry.
#[derive(Default)]
pub(in crate::partition) struct Turned(BTreeMap<ProducerId, Awaited>);

impl Turned {
    /// Remembers the batch of a client if its producer will retry after `error`.
    pub(super) fn note(&mut self, log: &Log, batch: &BatchHeader<'_>, error: AppendError) {
        let Some(batch) = Sequenced::of(batch) else { return };
        match error {
            AppendError::Mirrored => self.0.clear(),
            AppendError::Switching => self.insert(batch, true),
            AppendError::NotEnoughReplicas
            | AppendError::Unavailable(Unavailable::NotLeader | Unavailable::Offline)
            | AppendError::Refused(Refusal::DiskFull | Refusal::Offline) => self.await_if_unknown(log, batch),
            AppendError::Overtaking | AppendError::Unavailable(Unavailable::Deleted) | AppendError::Refused(_) => {}
        }
    }

    fn await_if_unknown(&mut self, log: &Log, batch: Sequenced) {
        if !log.knows_producer(batch.producer) {
            self.insert(batch, false);
        }
    }

    /// Every refusal begins the wait anew, because the batches behind the refused one are in flight again.
    fn insert(&mut self, refused: Sequenced, is_by_mirror: bool) {
        let before = self.0.remove(&refused.producer).filter(|before| before.batch.is_retried_before(refused));
        if self.0.len() >= TURNED_MAX {
            self.0.pop_first();
        }
        let is_by_mirror = is_by_mirror || before.as_ref().is_some_and(|before| before.is_by_mirror);
        let batch = before.map_or(refused, |before| before.batch);
        self.0.insert(batch.producer, Awaited { batch, is_by_mirror, held: batch.sequence, overtaken: 0 });
    }

    /// Returns whether the batch of a client has to wait for an earlier one.
    pub(super) fn holds_back(&mut self, log: &Log, batch: &BatchHeader<'_>) -> bool {
        let producer = batch.producer_id();
        let Some(awaited) = self.0.get_mut(&producer) else { return false };
        let overtakes = batch.producer_epoch() == awaited.batch.epoch && batch.base_sequence() > awaited.held;
        if overtakes && awaited.overtaken < OVERTAKING_MAX && (awaited.is_by_mirror || !log.knows_producer(producer)) {
            awaited.held = batch.base_sequence();
            awaited.overtaken += 1;
            return true;
        }
        self.0.remove(&producer);
        false
    }

    /// Forgets what a mirror has refused, because another leader may take those batches.
    pub(in crate::partition) fn forget_those_of_mirror(&mut self) {
        self.0.retain(|_, awaited| !awaited.is_by_mirror);
    }
}

impl Partition {
    /// Keeps later batches behind `batch`, which was refused before it got to this partition and will be retried.
    pub async fn await_retry(&self, batch: Sequenced) {
        self.queue.when_free(self, |writer| writer.turned.await_if_unknown(&writer.log, batch)).await;
    }
}
