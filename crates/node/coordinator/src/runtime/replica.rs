//! The partition under a machine, as its runtime sees it.

use crate::machine::Refused;
use ottla_host::tasks::BoxFuture;
use ottla_wire::ids::Offset;

/// Why an operation on the partition failed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ReplicaError {
    /// Another broker leads the partition, or a new leader epoch has begun. The runtime's state is obsolete.
    #[error("this broker does not lead the partition in this term")]
    NotLeader,
    /// The log cannot be written or read.
    #[error("{0}")]
    Failed(String),
    /// The log refuses the batch because of its producer or its transaction coordinator; it is not in the log.
    #[error(transparent)]
    Refused(Refused),
}

/// What a batch holds, which decides how the log checks it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Content {
    /// Records, of a transaction or of none.
    Records,
    /// The marker of a transaction.
    Marker {
        /// Whether its epoch must be above the one of the transaction's records (`transaction.version` 2).
        is_strict: bool,
    },
}

/// A batch for the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Append {
    /// The batch.
    pub bytes: Vec<u8>,
    /// What it holds.
    pub content: Content,
}

/// What the partition accepts at the moment. Topic settings and the ISR change within a leader epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct WriteLimits {
    /// `max.message.bytes` of the topic.
    pub batch_bytes_max: usize,
    /// Whether the ISR is smaller than `min.insync.replicas`, so that no record can be committed.
    pub lacks_replicas: bool,
}

impl Default for WriteLimits {
    fn default() -> WriteLimits {
        WriteLimits { batch_bytes_max: 1_048_588, lacks_replicas: false }
    }
}

/// A partition that this broker leads, in one leader epoch.
pub trait Replica: Send + Sync {
    /// Returns the current limits. The runtime reads them before every decision.
    fn limits(&self) -> WriteLimits;

    /// Appends a batch and returns the end of the log behind it. After an error other than `Refused`, the batch may be in the
    /// log or not.
    fn append(&self, batch: Append) -> BoxFuture<'_, Result<Offset, ReplicaError>>;

    /// First offset of the log.
    fn start(&self) -> Offset;

    /// End of the log.
    fn end(&self) -> Offset;

    /// Reads whole batches, starting with the batch that contains `from`. Only the first batch may exceed `bytes_max`.
    /// The result is empty at the log end.
    fn read(&self, from: Offset, bytes_max: usize) -> BoxFuture<'_, Result<Vec<u8>, ReplicaError>>;

    /// Everything before it is committed.
    fn watermark(&self) -> Offset;

    /// Waits until the high watermark exceeds `seen`, and returns it.
    fn moved(&self, seen: Offset) -> BoxFuture<'_, Result<Offset, ReplicaError>>;
}
