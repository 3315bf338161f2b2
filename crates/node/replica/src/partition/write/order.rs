//! One rule keeps a producer's batches in order: a batch that skips sequence numbers gets a retriable error once.
//!
//! The batch before it may have been refused, on any connection and by any broker. Both other outcomes would do harm then:
//! - A log that does not know the producer would store the batch. The refused one would be out of order for ever (KAFKA-15591).
//! - OUT_OF_ORDER_SEQUENCE_NUMBER makes librdkafka take a new epoch, and write its unacknowledged records twice.
//!
//! A producer retries its batches in order. If the batch comes again and still skips, no earlier one is left, and the log decides
//! as in Kafka.

use crate::partition::queue::{Entry, Writer};
use crate::partition::{AppendError, Partition};
use ottla_log::{Log, Refusal};
use ottla_wire::ids::{ProducerEpoch, ProducerId};
use std::collections::VecDeque;

/// Most deferred batches that a leader remembers. Beyond that it forgets the oldest.
const DEFERRED_MAX: usize = 4096;
/// Most batches that are deferred for one producer. It has at most five in flight, so after these it does not retry.
const OF_PRODUCER_MAX: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq)]
struct BatchId {
    producer: ProducerId,
    epoch: ProducerEpoch,
    sequence: i32,
}

/// The batches that have had their retriable error in this leader epoch.
#[derive(Default)]
pub(in crate::partition) struct DeferredBatches(VecDeque<BatchId>);

impl DeferredBatches {
    /// Returns false if the batch is not to be deferred any more.
    fn insert(&mut self, batch: BatchId) -> bool {
        let of_producer = self.0.iter().filter(|other| other.producer == batch.producer && other.epoch == batch.epoch);
        if of_producer.count() >= OF_PRODUCER_MAX || self.0.contains(&batch) {
            return false;
        }
        // The batches behind this one are in flight again, and must not be stored before it.
        self.0.retain(|other| {
            other.producer != batch.producer || other.epoch != batch.epoch || other.sequence < batch.sequence
        });
        if self.0.len() >= DEFERRED_MAX {
            self.0.pop_front();
        }
        self.0.push_back(batch);
        true
    }

    pub(in crate::partition) fn clear(&mut self) {
        self.0 = VecDeque::new();
    }
}

/// Returns whether `entry` skips sequence numbers, and the log would store it because it does not know the producer.
pub(super) fn skips_unnoticed(log: &Log, entry: &Entry) -> bool {
    let batch = entry.batch.get();
    batch.base_sequence() > 0
        && batch.has_producer_id()
        && entry.origin.is_client()
        && !log.knows_producer(batch.producer_id())
}

impl Partition {
    /// Returns whether a batch that skips sequence numbers gets [`AppendError::Overtaking`].
    pub(super) fn defers(&self, writer: &mut Writer, entry: &Entry) -> bool {
        let batch = entry.batch.get();
        let producer = batch.producer_id();
        let has_followers = writer.replica.leader().is_some_and(|leader| !leader.is_alone());
        (has_followers || self.context.may_have_refused(producer))
            && writer.deferred.insert(BatchId {
                producer,
                epoch: batch.producer_epoch(),
                sequence: batch.base_sequence(),
            })
    }

    /// Notes a refusal, and returns the error for the producer. The caller holds the writer, so the next batch comes later.
    pub(super) fn refuse(&self, writer: &mut Writer, entry: &Entry, error: AppendError) -> AppendError {
        match error {
            AppendError::Refused(Refusal::OutOfOrderSequence { .. }) if self.defers(writer, entry) => {
                AppendError::Overtaking
            }
            // These open no new gap.
            AppendError::Overtaking
            | AppendError::Refused(
                Refusal::OutOfOrderSequence { .. } | Refusal::InvalidProducerEpoch { .. } | Refusal::Unverified,
            ) => error,
            AppendError::Unavailable(_)
            | AppendError::NotEnoughReplicas
            | AppendError::Mirrored
            | AppendError::Switching
            | AppendError::Refused(_) => {
                let producer = entry.batch.get().producer_id();
                self.context.note_refused(producer);
                // The batches behind this one are in flight again, and are deferred again.
                writer.deferred.0.retain(|batch| batch.producer != producer);
                error
            }
        }
    }
}
