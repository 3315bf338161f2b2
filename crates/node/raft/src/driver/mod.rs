//! The quorum of this node: carries out what `state` decides, and hands committed metadata on in order.

mod change;
mod config;
mod describe;
mod feed;
mod follow;
mod history;
mod incoming;
mod open;
mod peers;
mod publish;
mod shortage;
mod task;
mod write;

#[cfg(test)]
mod tests;

use crate::records::VersionedRecord;
use crate::state::change::{ChangeRefusal, VoterChange};
use crate::state::event::{Leadership, Request};
use crate::state::ids::{KraftVersion, OffsetAndEpoch, VoterSet};
use change::Changed;
use ottla_wire::EncodeError;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::{mpsc, oneshot, watch};

pub use change::ChangeError;
pub use config::{QuorumConfig, StartError};
pub use describe::{Description, ReplicaStatus};
pub use feed::{Committed, Feed};
pub use peers::{Call, Destination, NoPeers, Peers, Reply};

/// Commands that may wait for the quorum's task.
const COMMANDS_MAX: usize = 1_024;

/// Requests of other replicas, and replies of theirs, that may wait for the quorum's task.
const MESSAGES_MAX: usize = 256;

/// Bytes that are read for another replica at a time, however many it wants.
const READ_BYTES_MAX: u32 = 8 * 1024 * 1024;

/// Why records were not committed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum AppendError {
    /// This node does not lead the epoch, or no longer: the records may or may not be committed by another leader.
    #[error("this node does not lead epoch {0}")]
    NotLeader(LeaderEpoch),
    /// More than one batch can hold, 8 MiB.
    #[error("{size} bytes of metadata records in one batch, at most {limit} are allowed")]
    TooLarge {
        /// Bytes of the batch.
        size: usize,
        /// Limit.
        limit: usize,
    },
    /// A record cannot be written in its version.
    #[error("metadata record: {0}")]
    Encode(#[from] EncodeError),
    /// No room on the disk; nothing was written.
    #[error("the disk of the metadata log is full")]
    DiskFull,
    /// Too much waits already, or the quorum stopped or failed.
    #[error("the metadata quorum does not take records: {0}")]
    Unavailable(&'static str),
}

/// The quorum of this node has stopped or failed, and does not answer any more.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the metadata quorum of this node has stopped")]
pub struct Stopped;

/// Where the quorum stands, for DescribeQuorum and metrics.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct QuorumStatus {
    /// Epoch.
    pub epoch: LeaderEpoch,
    /// Leader in it.
    pub leader: Option<BrokerId>,
    /// Who got this node's vote in the epoch.
    pub voted: Option<BrokerId>,
    /// Kafka's name of this node's role, such as `follower` or `observer`.
    pub role: &'static str,
    /// All before it is committed.
    pub high_watermark: Option<Offset>,
    /// First offset kept.
    pub start: Offset,
    /// Offset of the next record.
    pub end: Offset,
    /// Latest snapshot.
    pub snapshot: Option<OffsetAndEpoch>,
    /// Voters.
    pub voters: VoterSet,
    /// How the quorum keeps its voters.
    pub kraft_version: KraftVersion,
}

enum Command {
    Append { epoch: LeaderEpoch, records: Vec<VersionedRecord>, done: oneshot::Sender<Result<Offset, AppendError>> },
    WriteSnapshot { id: OffsetAndEpoch, last_timestamp_ms: i64, records: Vec<VersionedRecord> },
    ChangeVoters { change: VoterChange, done: oneshot::Sender<Result<Changed, ChangeRefusal>> },
    JudgeVoters { change: VoterChange, done: oneshot::Sender<Result<(), ChangeRefusal>> },
    Describe { done: oneshot::Sender<Description> },
    Resign,
    Stop { done: oneshot::Sender<()> },
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Command::Append { .. } => "Append",
            Command::WriteSnapshot { .. } => "WriteSnapshot",
            Command::ChangeVoters { .. } => "ChangeVoters",
            Command::JudgeVoters { .. } => "JudgeVoters",
            Command::Describe { .. } => "Describe",
            Command::Resign => "Resign",
            Command::Stop { .. } => "Stop",
        })
    }
}

/// A request of another replica, and who waits for the reply.
#[derive(Debug)]
struct Incoming {
    request: Request,
    done: oneshot::Sender<Reply>,
}

/// The quorum of this node. Clones are the same quorum.
#[derive(Clone, Debug)]
pub struct Quorum {
    commands: mpsc::Sender<Command>,
    requests: mpsc::Sender<Incoming>,
    leadership: watch::Receiver<Leadership>,
    status: watch::Receiver<QuorumStatus>,
    failure: watch::Receiver<Option<Arc<str>>>,
    is_stopping: Arc<AtomicBool>,
}

impl Quorum {
    /// Appends records as one batch, all or nothing, in the order of calls. The future answers the offset of the last one
    /// once all are committed, which is after they are on the device. `epoch` is that of [`Leadership`].
    pub fn append(
        &self,
        epoch: LeaderEpoch,
        records: Vec<VersionedRecord>,
    ) -> impl Future<Output = Result<Offset, AppendError>> + Send + use<> {
        let (done, outcome) = oneshot::channel();
        let queued = self.commands.try_send(Command::Append { epoch, records, done });
        async move {
            queued.map_err(|error| match error {
                mpsc::error::TrySendError::Full(_) => AppendError::Unavailable("too many appends wait"),
                mpsc::error::TrySendError::Closed(_) => AppendError::Unavailable("it has stopped"),
            })?;
            outcome.await.unwrap_or(Err(AppendError::Unavailable("it has stopped")))
        }
    }

    /// Answers a request of another replica of the quorum. A Fetch waits for news as long as it wants to.
    ///
    /// # Errors
    /// The quorum has stopped.
    pub async fn request(&self, request: Request) -> Result<Reply, Stopped> {
        let (done, reply) = oneshot::channel();
        self.requests.send(Incoming { request, done }).await.map_err(|_| Stopped)?;
        reply.await.map_err(|_| Stopped)
    }

    /// Answers [`Committed::SnapshotDue`] with the records of the image as applied up to there.
    pub async fn write_snapshot(&self, id: OffsetAndEpoch, last_timestamp_ms: i64, records: Vec<VersionedRecord>) {
        // Stopped in the meantime: no snapshot is needed.
        let _ = self.commands.send(Command::WriteSnapshot { id, last_timestamp_ms, records }).await;
    }

    /// Who leads, as it changes. The same goes through the feed, in order with the batches.
    #[must_use]
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.clone()
    }

    /// Where the quorum stands.
    #[must_use]
    pub fn status(&self) -> QuorumStatus {
        self.status.borrow().clone()
    }

    /// Returns true as soon as the voters are not just this node, and false if the quorum stops before.
    pub fn until_others(&self, own: BrokerId) -> impl Future<Output = bool> + use<> {
        let mut status = self.status.clone();
        async move { status.wait_for(|status| status.voters.ids().ne([own])).await.is_ok() }
    }

    /// Describes the quorum with all of its replicas.
    ///
    /// # Errors
    /// The quorum has stopped.
    pub async fn describe(&self) -> Result<Description, Stopped> {
        let (done, description) = oneshot::channel();
        self.commands.send(Command::Describe { done }).await.map_err(|_| Stopped)?;
        description.await.map_err(|_| Stopped)
    }

    /// Steps down if leader: the controller cannot go on. A quorum of one elects itself again after a while.
    pub async fn resign(&self) {
        // Stopped in the meantime: it leads no more.
        let _ = self.commands.send(Command::Resign).await;
    }

    /// Stops: what is written is flushed, waiting appends are refused.
    pub async fn stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        let (done, stopped) = oneshot::channel();
        if self.commands.send(Command::Stop { done }).await.is_ok() {
            // An error says that it ended by itself.
            let _ = stopped.await;
        }
    }

    /// Ends when the quorum has failed, with the reason; the process has to end then. Never after a stop.
    pub async fn failed(&self) -> Arc<str> {
        let mut failure = self.failure.clone();
        loop {
            if let Some(reason) = failure.borrow_and_update().clone() {
                return reason;
            }
            if failure.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}
