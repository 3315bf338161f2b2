//! Copies a run of encoded records straight into their batches.

use super::buffer::Item;
use super::prepared::room_of;
use super::{Delivery, Handle, SendError};
use ottla_host::Monotonic;
use ottla_wire::batch::NewRecord;
use std::sync::Arc;

/// How the partition of a record is chosen.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum PartitionChoice<'r> {
    /// It is this one.
    Given(i32),
    /// The partitioner gets these bytes of the key.
    ByKey(Option<&'r [u8]>),
}

/// Checks the transaction and reads the clock once for all its records, so drop it after each run.
pub struct RecordAppender {
    handle: Arc<Handle>,
    now: Monotonic,
    batch_bytes_max: usize,
}

impl RecordAppender {
    pub(crate) fn new(handle: Arc<Handle>) -> RecordAppender {
        RecordAppender { now: handle.cluster().now(), handle, batch_bytes_max: usize::MAX }
    }

    /// Keeps the batches of this run smaller than the producer's. A reader of a single record has to fetch its whole batch.
    #[must_use]
    pub fn with_batches_of(self, batch_bytes_max: usize) -> RecordAppender {
        RecordAppender { batch_bytes_max, ..self }
    }

    /// Puts a record into a batch. A negative timestamp stands for the present time.
    ///
    /// # Errors
    /// The record cannot be written.
    pub async fn append(
        &mut self,
        topic: &str,
        choice: PartitionChoice<'_>,
        mut record: NewRecord<'_>,
    ) -> Result<Delivery, SendError> {
        if record.timestamp < 0 {
            record.timestamp = self.handle.now_ms();
        }
        let (partition, spread_by) = match choice {
            PartitionChoice::Given(partition) => (Some(partition), None),
            PartitionChoice::ByKey(bytes) => (None, bytes),
        };
        let item =
            Item { topic, partition, spread_by, size: room_of(&record), record, batch_bytes_max: self.batch_bytes_max };
        if let Ok(Some(added)) = self.handle.try_add(&item, self.now) {
            return Ok(added);
        }
        let added = self.handle.add(&item).await;
        self.now = self.handle.cluster().now();
        added
    }
}
