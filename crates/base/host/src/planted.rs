//! Bugs that the simulation must catch. Each is a line of code that goes wrong only while a test has planted it.
//!
//! ```
//! use ottla_host::planted::{Bug, active, plant};
//!
//! assert!(!active(Bug::AckBeforeFlush));
//! let planted = plant(Bug::AckBeforeFlush);
//! assert!(active(Bug::AckBeforeFlush));
//! drop(planted);
//! assert!(!active(Bug::AckBeforeFlush));
//! ```

use std::cell::Cell;
use std::marker::PhantomData;

/// A mistake that somebody could make. Its site asks `active`; the suite must fail within 1,000 seeds while it is planted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Hash)]
pub enum Bug {
    /// Durable mode acknowledges what the journal does not hold yet.
    AckBeforeFlush,
    /// A truncation leaves the bytes in the segment.
    SkippedTruncate,
    /// A segment is rolled, or a log closed, without its producer snapshot.
    LostSnapshot,
    /// Two batches of one combined write change places.
    ReorderedAppend,
    /// The recovery point passes bytes that were not synced.
    EarlyRecoveryPoint,
    /// A new segment's directory entry is not synced.
    UnsyncedDirectory,
    /// The journal is recycled before the segments it covers are synced.
    EarlyRecycle,
    /// A batch of an idempotent producer is not compared with its last five.
    ForgottenDuplicate,
    /// Recovery believes the tail of a segment without checking it.
    TrustedTail,
    /// A failed sync counts as done.
    IgnoredSyncError,
    /// A write that took only a part counts as whole.
    IgnoredShortWrite,
    /// Records may take the last byte of a disk, and there is no ballast.
    UnreservedDisk,
    /// Connections may take the last descriptor, and EMFILE counts as a failed disk.
    UncountedConnections,
    /// Requests may take 512 MiB, whatever the process has.
    FixedRequestMemory,
    /// An appended request keeps its memory, and a follower's fetch waits for that memory.
    StarvedFollower,
    /// The requests of a client are dropped when it closes its connection.
    DroppedRequest,
    /// In durable mode the watermark passes what the journal does not hold yet.
    EarlyWatermark,
    /// A leader that was deposed goes on until the next decision about its partition.
    LateEpochFence,
    /// A coordinator answers before its records are committed.
    EarlyAnswer,
    /// A coordinator goes on with what it has decided and could not write.
    KeptState,
    /// The last record of a coordinator's log is not loaded.
    ShortLoad,
    /// Sessions do not begin anew once a coordinator is loaded.
    LostSessions,
    /// A member whose session has ended stays.
    DeafSession,
    /// A commit is taken from whoever sends it, in whatever generation or epoch.
    UncheckedCommit,
    /// A member is given a partition that another has not given up.
    EarlyTake,
    /// A delayed EndTxn of an old client ends the client's next transaction.
    LateEnd,
    /// An EndTxn with the epoch of an older transaction ends the ongoing one.
    StaleEnd,
    /// A producer that starts gets the epoch of the one before.
    SharedEpoch,
    /// A transaction is complete before its markers are written.
    EarlyComplete,
    /// A coordinator that has loaded its log forgets which markers are not written.
    LostMarkers,
    /// A transaction whose client is gone is never aborted.
    EndlessTransaction,
    /// A delayed TxnOffsetCommit of an old client replaces newer offsets.
    LateOffsets,
    /// The last stable offset passes an open transaction.
    EarlyStable,
    /// Readers are not told of one of the aborted transactions.
    ForgottenAbort,
    /// A partition takes the first batch of a transaction that its coordinator has not confirmed.
    UnverifiedTransaction,
    /// A compaction lets a record of an aborted transaction supersede a committed one.
    LostKey,
    /// A compaction passes the last stable offset.
    EarlyCompaction,
    /// A compaction removes segments before all of their replacements are complete.
    EarlyRemoval,
    /// Tombstones go with the first compaction that meets them.
    ShortTombstones,
    /// A compaction removes the last batch of a producer.
    LostProducer,
    /// A replica stays eligible to lead although its broker did not stop cleanly.
    KeptEligible,
    /// The last known leader is elected while a replica is eligible.
    HastyLastLeader,
    /// A broker whose log has come back shorter stays eligible to lead.
    ShortenedLeader,
    /// A leader goes on appending until a planned change has deposed it.
    AbruptHandOver,
    /// A compaction removes tombstones and markers while a replica is out of sync.
    UnheldDeletion,
    /// A follower appends compacted batches, whatever their leader has purged.
    UnprovenGap,
    /// A stray log is deleted because of the leader's table of epochs.
    TrustedEpochs,
    /// A leader does not verify the batches that a reader fetches again and again.
    UnnoticedStall,
    /// A repair copies another replica's batches without verifying them.
    UncheckedRepair,
    /// A repaired segment lacks its transaction index.
    ForgottenRepairedAbort,
    /// A restarted log reports that it has purged no tombstone.
    ForgottenPurge,
    /// A log believes its file of gaps, although another program has compacted it since.
    OutdatedGapFile,
    /// A new copy replaces the log before it has every committed record.
    EarlyNewCopy,
    /// A first copy continues under a leader that has purged what the copy needs.
    MixedFirstCopy,
    /// A repair drops intact batches that its source has lost.
    CopiedHole,
    /// The repair of a compacted segment takes batches that the segment never had.
    ForeignBatch,
    /// A broker serves before it has followed the metadata to its own registration.
    EarlyUnfence,
    /// A follower of the metadata quorum fetches on before it has flushed what it has.
    EarlyFetch,
    /// The high watermark does not wait for a replica that was proposed for the ISR.
    UncountedMember,
    /// A proposed ISR is taken back when its answer is lost.
    EarlyTakeBack,
    /// A follower joins the ISR before it has reached the start of the leader's epoch.
    EarlyJoin,
    /// A leader counts a fetch that it answers with a diverging epoch.
    DivergingProgress,
    /// A follower truncates to the leader's end of an epoch, wherever its own log has that epoch's end.
    BlindTruncation,
    /// A follower takes over the leader's high watermark before it truncates.
    EarlyAdoption,
    /// A follower appends the answer to a fetch of a former leader epoch.
    LateRecords,
    /// A truncation of the metadata log does not take back the voters that it had set.
    KeptVoters,
    /// A producer gives a batch a new number when it sends it again.
    RenumberedRetry,
    /// A producer takes a batch without an answer for written.
    GuessedAcknowledgement,
    /// A consumer commits the record that its application has in hand.
    EarlyCommit,
    /// A consumer commits up to the last unfinished record in place of the first.
    SkippedUnfinished,
    /// A consumer shows records of aborted transactions.
    ShownAbort,
    /// The records of an aborted step do not come again.
    ForgottenRewind,
    /// A transaction is committed before its records are acknowledged.
    HastyCommit,
    /// A consumer keeps its position when a topic is created again.
    KeptPosition,
    /// A share partition confirms an acknowledgement before its state is written.
    EarlyConfirmation,
    /// A share partition takes a hole between stored ranges for compaction.
    SkippedHole,
    /// A record stays locked after the session of its holder has ended.
    OrphanedLock,
    /// A repeated delivery does not raise the delivery count.
    UncountedDelivery,
    /// The start of a share partition passes an unfinished record.
    HastyStart,
    /// The share coordinator accepts a write of a deposed leader.
    DeposedWriter,
    /// A snapshot of a share partition lacks the updates since the last one.
    BareSnapshot,
    /// A record is archived before its dead letter is written.
    EarlyArchive,
    /// The next record of a key is delivered while the one before waits for its retry.
    ReleasedKey,
    /// The next record of a key is delivered before the end of the one before is stored.
    EarlyKey,
    /// A member of a streams group is given a task that another has not released.
    EarlyTask,
    /// A conversion between a classic group and a streams group loses its offsets.
    LostOffsets,
    /// A segment counts as copied as soon as its copy has started.
    EarlyLocalDeletion,
    /// A copy is finished although its deletion has started.
    LateFinish,
    /// A segment above the last stable offset is copied.
    UnstableCopy,
    /// A remote segment is read whatever its leader epochs are.
    IgnoredLineage,
    /// Remote objects are deleted before the log start has risen.
    HastyRemoteDeletion,
    /// Objects are collected because an old image lacks their topic.
    StaleCollection,
    /// Copied segments count twice against `retention.bytes`.
    DoubleCount,
    /// A leader with an empty log starts at offset 0 although it has remote records.
    EmptyLeader,
    /// A second attempt of an upload encrypts with another data key.
    ChangedDataKey,
    /// A replica that starts behind remote records ignores their producer snapshot.
    IgnoredRemoteSnapshot,
    /// A log remembers the source's producers after a mirror has stopped.
    KeptProducers,
    /// The leader of a mirror partition begins its own leader epoch in the log.
    MirrorEpoch,
    /// A mirror does not compare its log with that of the source's new leader.
    UncheckedSource,
    /// A mirror truncates to the high watermark of the source's new leader.
    ListedTruncation,
    /// The leader of a mirror partition takes over the source's high watermark.
    SourceWatermark,
    /// Batches of the source are appended after the mirror has stopped.
    AppendAfterStop,
    /// A mirror partition is stopped before its abort markers are committed.
    EarlyStop,
    /// Copied group offsets are not limited to the mirror's high watermark.
    UnlimitedOffsets,
    /// A copied group offset is committed after the mirror has stopped.
    LateMirrorCommit,
    /// A planned switch ignores open transactions.
    HastySwitch,
    /// A point of a backup keeps the commit markers of a transaction that it has only in part.
    TornTransaction,
    /// A backup's retention drops the records that only earlier points need.
    ForgottenHistory,
    /// A backup's writer does not look for missing packs.
    UncheckedPacks,
    /// A cluster that may be a copy owns the store without watching the token.
    SkippedWatch,
    /// A start keeps the store's token, which a copy of the stopped cluster knows too.
    KeptToken,
    /// An owner changes the store without reading the token first.
    UnreadToken,
}

/// All of them.
pub const ALL: [Bug; 112] = [
    Bug::AckBeforeFlush,
    Bug::SkippedTruncate,
    Bug::LostSnapshot,
    Bug::ReorderedAppend,
    Bug::EarlyRecoveryPoint,
    Bug::UnsyncedDirectory,
    Bug::EarlyRecycle,
    Bug::ForgottenDuplicate,
    Bug::TrustedTail,
    Bug::IgnoredSyncError,
    Bug::IgnoredShortWrite,
    Bug::UnreservedDisk,
    Bug::UncountedConnections,
    Bug::FixedRequestMemory,
    Bug::StarvedFollower,
    Bug::DroppedRequest,
    Bug::EarlyWatermark,
    Bug::LateEpochFence,
    Bug::EarlyAnswer,
    Bug::KeptState,
    Bug::ShortLoad,
    Bug::LostSessions,
    Bug::DeafSession,
    Bug::UncheckedCommit,
    Bug::EarlyTake,
    Bug::LateEnd,
    Bug::StaleEnd,
    Bug::SharedEpoch,
    Bug::EarlyComplete,
    Bug::LostMarkers,
    Bug::EndlessTransaction,
    Bug::LateOffsets,
    Bug::EarlyStable,
    Bug::ForgottenAbort,
    Bug::UnverifiedTransaction,
    Bug::LostKey,
    Bug::EarlyCompaction,
    Bug::EarlyRemoval,
    Bug::ShortTombstones,
    Bug::LostProducer,
    Bug::KeptEligible,
    Bug::HastyLastLeader,
    Bug::ShortenedLeader,
    Bug::AbruptHandOver,
    Bug::UnheldDeletion,
    Bug::UnprovenGap,
    Bug::TrustedEpochs,
    Bug::UnnoticedStall,
    Bug::UncheckedRepair,
    Bug::ForgottenRepairedAbort,
    Bug::ForgottenPurge,
    Bug::OutdatedGapFile,
    Bug::EarlyNewCopy,
    Bug::MixedFirstCopy,
    Bug::CopiedHole,
    Bug::ForeignBatch,
    Bug::EarlyUnfence,
    Bug::EarlyFetch,
    Bug::UncountedMember,
    Bug::EarlyTakeBack,
    Bug::EarlyJoin,
    Bug::DivergingProgress,
    Bug::BlindTruncation,
    Bug::EarlyAdoption,
    Bug::LateRecords,
    Bug::KeptVoters,
    Bug::RenumberedRetry,
    Bug::GuessedAcknowledgement,
    Bug::EarlyCommit,
    Bug::SkippedUnfinished,
    Bug::ShownAbort,
    Bug::ForgottenRewind,
    Bug::HastyCommit,
    Bug::KeptPosition,
    Bug::EarlyConfirmation,
    Bug::SkippedHole,
    Bug::OrphanedLock,
    Bug::UncountedDelivery,
    Bug::HastyStart,
    Bug::DeposedWriter,
    Bug::BareSnapshot,
    Bug::EarlyArchive,
    Bug::ReleasedKey,
    Bug::EarlyKey,
    Bug::EarlyTask,
    Bug::LostOffsets,
    Bug::EarlyLocalDeletion,
    Bug::LateFinish,
    Bug::UnstableCopy,
    Bug::IgnoredLineage,
    Bug::HastyRemoteDeletion,
    Bug::StaleCollection,
    Bug::DoubleCount,
    Bug::EmptyLeader,
    Bug::ChangedDataKey,
    Bug::IgnoredRemoteSnapshot,
    Bug::KeptProducers,
    Bug::MirrorEpoch,
    Bug::UncheckedSource,
    Bug::ListedTruncation,
    Bug::SourceWatermark,
    Bug::AppendAfterStop,
    Bug::EarlyStop,
    Bug::UnlimitedOffsets,
    Bug::LateMirrorCommit,
    Bug::HastySwitch,
    Bug::TornTransaction,
    Bug::ForgottenHistory,
    Bug::UncheckedPacks,
    Bug::SkippedWatch,
    Bug::KeptToken,
    Bug::UnreadToken,
];

/// Whether this build can plant bugs and play held locks: a debug build, or one with the feature `planted`.
pub const IS_BUILT_IN: bool = cfg!(any(debug_assertions, feature = "planted"));

thread_local! {
    /// The bug of this thread: a simulation runs in one.
    static PLANTED: Cell<Option<Bug>> = const { Cell::new(None) };
}

/// Whether `bug` is planted in this thread. Always false, at no cost, in a release build.
#[must_use]
#[inline]
pub fn active(bug: Bug) -> bool {
    IS_BUILT_IN && PLANTED.with(Cell::get) == Some(bug)
}

/// Plants `bug` in this thread until the answer is dropped.
///
/// # Panics
/// This build cannot plant bugs.
#[must_use]
pub fn plant(bug: Bug) -> Planted {
    PLANTED.with(|planted| planted.set(Some(bug)));
    assert!(active(bug), "a release build plants bugs only with --features ottla-host/planted");
    Planted { _thread: PhantomData }
}

/// A bug that is planted as long as this lives, in the thread that holds it.
#[derive(Debug)]
pub struct Planted {
    _thread: PhantomData<*const ()>,
}

impl Drop for Planted {
    fn drop(&mut self) {
        PLANTED.with(|planted| planted.set(None));
    }
}
