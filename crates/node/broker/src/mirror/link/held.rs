//! A partition that a link fetches, and the work on its log.

use crate::partitions::copies::{Copied, Copies};
use crate::storage::throttles::Throttles;
use bytes::Bytes;
use ottla_host::Host;
use ottla_log::log::FollowError;
use ottla_mirror::partition::{Failure, Follower, LastBatch, Log, Route, Step};
use ottla_mirror::source::Source;
use ottla_mirror::status::Trouble;
use ottla_replica::{CopyError, FetchedRecords};
use ottla_wire::ids::Offset;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, oneshot};

/// Bytes after which a partition waits for the commit of those before them. So a leader that copies a backlog stays at most twice
/// as far ahead of its followers, and they stay in sync.
const WINDOW_BYTES: usize = 16 << 20;

/// What the links of one mirror share.
pub(in crate::mirror) struct Around {
    pub(in crate::mirror) host: Host,
    pub(in crate::mirror) copies: Arc<Copies>,
    pub(in crate::mirror) throttles: Arc<Throttles>,
    pub(in crate::mirror) mirror: Arc<str>,
    pub(in crate::mirror) source: Source,
    /// The id that the source must have.
    pub(in crate::mirror) cluster_id: String,
    /// `fetch.max.bytes`.
    pub(in crate::mirror) bytes_max: i32,
    /// `max.partition.fetch.bytes`.
    pub(in crate::mirror) partition_bytes_max: i32,
    /// Is notified when a partition needs a new route.
    pub(in crate::mirror) released: Arc<Notify>,
}

/// The right to fetch a partition on one route. Dropping it releases the partition, so none is forgotten by a link that fails.
pub(in crate::mirror) struct Held {
    around: Arc<Around>,
    pub(super) copy: Arc<Copied>,
    pub(super) route: Route,
    turn: u64,
    /// The end of the log that the decisions rest on. An append anywhere else is refused.
    pub(super) end: Offset,
    /// The source has compared epochs, and is asked to do so with each fetch.
    pub(super) has_epochs: bool,
    /// Our last batch, read for the alignment.
    pub(super) last: Option<LastBatch>,
    /// The end of the log when the present window began, and the bytes since.
    window: (Offset, usize),
}

/// What a link does next with a partition.
pub(super) enum Next {
    Align(Held),
    Fetch(Held, Offset),
    Nothing,
}

impl Held {
    pub(in crate::mirror) fn new(around: &Arc<Around>, copy: &Arc<Copied>, route: Route, turn: u64) -> Held {
        let (around, copy) = (around.clone(), copy.clone());
        Held { around, copy, route, turn, end: Offset(0), has_epochs: false, last: None, window: (Offset(0), 0) }
    }

    /// Lets the partition decide, unless it has another route by now.
    pub(super) fn decide<T>(&self, decide: impl FnOnce(&mut Follower, &Log) -> T) -> Option<T> {
        let log = self.copy.log();
        let mut follower = self.copy.follower.lock();
        (follower.turn() == Some(self.turn) && log.end == self.end).then(|| decide(&mut follower, &log))
    }

    /// Releases the partition because of a trouble that may pass.
    pub(super) fn give_up(self, trouble: &Trouble) {
        self.decide(|follower, _| follower.release(Some(trouble.clone())));
    }

    /// Reads the end of the log, for an alignment.
    pub(super) async fn prepare(mut self) -> Next {
        let partition = &self.copy.partition;
        let Ok(position) = partition.promised().await else { return Next::Nothing };
        self.end = position.end;
        let (done, read) = oneshot::channel();
        let view = partition.view().clone();
        let work = Box::new(move || drop(done.send(view.last_batch())));
        self.around.host.tasks.offload(partition.view().log_dir().lane(), work).await;
        let now = self.around.host.clock.wall();
        match read.await {
            Ok(Ok(last)) => {
                let age = |at: i64| Duration::from_millis(now.0.saturating_sub(at).max(0).unsigned_abs());
                self.last = last.map(|last| LastBatch { header: last.header, age: age(last.written_at.0) });
                Next::Align(self)
            }
            Ok(Err(error)) => {
                let cause = format!("The end of the log here cannot be read: {error}.");
                self.give_up(&Trouble::new(cause, "Check the log directory of the partition's leader here."));
                Next::Nothing
            }
            Err(_) => Next::Nothing,
        }
    }

    /// Carries out a step. `batches` are those of the response that it follows from.
    pub(super) async fn carry_out(mut self, step: Step, batches: Bytes) -> Next {
        let copy = self.copy.clone();
        let done = match step {
            Step::Fetch(from) => return Next::Fetch(self, from),
            Step::Release => return Next::Nothing,
            Step::Append { skip, start } => self.append(batches.slice(skip..), start.unwrap_or(Offset(0))).await,
            Step::Truncate(to) => match copy.partition.truncate_to(copy.epoch, to).await {
                Ok(()) => return Box::pin(self.prepare()).await,
                Err(error) => Err(error),
            },
            Step::Restart(at) => {
                if self.end > Offset(0) {
                    tracing::warn!(
                        partition = %copy.partition.view().name(),
                        "the source has deleted the offsets from {} to {} before they were copied; the mirror goes on behind them",
                        self.end, at.plus(-1)
                    );
                }
                copy.partition.restart_at(copy.epoch, at).await
            }
        };
        // The next fetch waits for the journal, so that no more is fetched than the disk takes.
        let Ok(position) = copy.partition.promised().await else { return Next::Nothing };
        self.end = position.end;
        if let Err(error) = done {
            return self.refused(&error);
        }
        let had_trouble = self.decide(|follower, _| follower.appended());
        if had_trouble == Some(true) {
            self.around.copies.changed.notify_one();
        }
        had_trouble.map_or(Next::Nothing, |_| Next::Fetch(self, position.end))
    }

    async fn append(&mut self, batches: Bytes, log_start: Offset) -> Result<(), CopyError> {
        let (partition, epoch) = (&self.copy.partition, self.copy.epoch);
        if !batches.is_empty() && partition.view().log_dir().lacks_room() {
            return Err(FollowError::Storage(ottla_log::Refusal::DiskFull).into());
        }
        self.window.1 += batches.len();
        let watermark = self.copy.follower.lock().lag.source_watermark().unwrap_or(Offset(0));
        partition.append_fetched(FetchedRecords { epoch, from: self.end, batches, watermark, log_start }).await?;
        let end = partition.view().end();
        if self.window.1 >= WINDOW_BYTES {
            partition.committed_to(self.window.0.min(end), epoch).await?;
            self.window = (end, 0);
        }
        // The start cannot pass our high watermark, and the source does not repeat it while nothing changes.
        if partition.view().start() < log_start.min(end) {
            partition.committed_to(log_start.min(end), epoch).await?;
            partition.expire_to(epoch, log_start).await?;
        }
        Ok(())
    }

    fn refused(self, error: &CopyError) -> Next {
        self.decide(|follower, log| match error {
            CopyError::Changed | CopyError::Unavailable(_) => follower.release(None),
            CopyError::Append(FollowError::Batch(_)) => follower.damaged(log),
            CopyError::Append(FollowError::Offset { .. }) => follower.fail(Failure::Unrelated(log.end.plus(-1))),
            CopyError::Append(FollowError::Storage(_))
            | CopyError::Truncate(_)
            | CopyError::NoRoom { .. }
            | CopyError::Compacted(_)
            | CopyError::Busy
            | CopyError::NewCopy(_)
            | CopyError::Behind(_) => follower.release(Some(Trouble::new(
                format!("The copy cannot be stored: {error}."),
                "Check the log directory of the partition's leader here.",
            ))),
        });
        Next::Nothing
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        let mut follower = self.copy.follower.lock();
        if follower.turn() == Some(self.turn) {
            follower.release(None);
        }
        drop(follower);
        self.around.released.notify_one();
        self.around.copies.changed.notify_one();
    }
}
