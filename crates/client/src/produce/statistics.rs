//! What a producer has done, and what it still holds.

/// The totals of a producer since its start, and its present backlog.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ProducerStatistics {
    /// Records that it has accepted.
    pub records: u64,
    /// Their bytes before compression.
    pub bytes: u64,
    /// The batches that it has begun for them.
    pub batches: u64,
    /// How often a batch, or a part of one, was not written.
    pub failures: u64,
    /// Batches that wait for their acknowledgement now.
    pub waiting_batches: usize,
    /// The part of `buffer.memory` that they hold.
    pub waiting_bytes: usize,
}
