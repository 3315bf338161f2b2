//! Ends transactions in a partition: a transaction coordinator has a control batch written here (KIP-98).

use super::{AppendError, Partition, RequiredAcks, Unavailable, Written};
use bytes::Bytes;
use ottla_log::Origin;
use ottla_wire::batch::{BatchBuilder, ControlKind, EndTxn, Producer, SharedBatch, ValidBatch};
use ottla_wire::ids::{ProducerEpoch, ProducerId};

/// The end of a producer's transaction, as its coordinator has decided it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TransactionEnd {
    /// The producer.
    pub producer_id: ProducerId,
    /// Epoch of the marker: with `transaction.version` 2 above the one of the transaction's records.
    pub producer_epoch: ProducerEpoch,
    /// Whether the transaction is committed.
    pub commit: bool,
    /// Epoch of the coordinator; the marker of an older one is refused.
    pub coordinator_epoch: i32,
    /// `transaction.version` that the transaction was made with; from 2 on, the marker's epoch must be a new one.
    pub transaction_version: i16,
}

/// Level of `transaction.version` from which on every transaction has an epoch of its own (KIP-890).
const EPOCH_BUMP: i16 = 2;

impl TransactionEnd {
    /// Whether the marker's epoch must be above the one of the transaction's records.
    #[must_use]
    pub fn is_strict(&self) -> bool {
        self.transaction_version >= EPOCH_BUMP
    }

    fn origin(&self) -> Origin {
        Origin::Marker { strict: self.is_strict() }
    }

    pub(super) fn batch(&self, now_ms: i64) -> SharedBatch {
        let producer = Producer { id: self.producer_id, epoch: self.producer_epoch, base_sequence: -1 };
        let kind = if self.commit { ControlKind::Commit } else { ControlKind::Abort };
        let end = EndTxn { coordinator_epoch: self.coordinator_epoch };
        let bytes = Bytes::from(BatchBuilder::end_of_transaction(producer, kind, end, now_ms));
        let batch = ValidBatch::trusted(&bytes).expect("the batch was built here");
        SharedBatch::new(&bytes, &batch)
    }
}

impl Partition {
    /// Appends the marker of a transaction's end; `min_insync` is `min.insync.replicas`. The transaction has ended here
    /// once the marker is committed. A marker may be repeated: one that ends nothing changes nothing.
    ///
    /// # Errors
    /// Why the marker is not in the log.
    pub async fn append_end(&self, end: &TransactionEnd, min_insync: usize) -> Result<Written, AppendError> {
        let batch = end.batch(self.clock.wall().0);
        let ticket = self.submit(batch, end.origin(), RequiredAcks::InSync(min_insync)).await;
        self.write_queued();
        // The writer completes every ticket; one that is dropped died with its partition.
        ticket.await.unwrap_or(Err(Unavailable::NotLeader.into()))
    }
}
