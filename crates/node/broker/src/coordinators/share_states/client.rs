//! Access to the state of share partitions, on whichever broker their share coordinator runs.

use super::remote::Remote;
use crate::coordinators::routing::partition_of;
use crate::coordinators::shards::Shards;
use crate::peers::brokers::Brokers;
use ottla_coordinator::share::{
    Answer, Command, Operation, ShareKey, ShareStates, StateError, StateWrite, StoredState, Summary,
};
use ottla_host::metric::Histogram;
use ottla_host::{Backoff, Host};
use ottla_metadata::Image;
use ottla_metadata::image::NO_LEADER;
use ottla_metadata::internal::SHARES;
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, PartitionIndex};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// No attempt begins later than this after the first.
const RETRY_MAX: Duration = Duration::from_secs(15);
/// The first and the longest pause between two attempts.
const BACKOFF: Backoff = Backoff::up_to(Duration::from_millis(5), Duration::from_millis(500));

/// Tells a partition leader that the state of a share partition was replaced or deleted. Kafka has no request for that.
/// No leader has this epoch, so every broker of either kind refuses the read, and nothing is stored.
pub(crate) const NOTICE: Operation = Operation::Read { leader_epoch: -1 };

/// Sends operations to share coordinators, and repeats them while a coordinator moves or loads.
///
/// Every operation may be repeated: writes are combined in any order, and a repeated initialization changes nothing.
/// After an error, an operation may have taken effect or not.
pub(crate) struct StateClient {
    host: Host,
    node: BrokerId,
    pub(in crate::coordinators) shards: Shards<ShareStates>,
    remote: Arc<Remote>,
    /// The durations of the writes to coordinators on this broker, in microseconds.
    pub(crate) write_times: Histogram,
    is_stopping: AtomicBool,
}

impl StateClient {
    pub(in crate::coordinators) fn new(
        host: &Host,
        node: BrokerId,
        shards: Shards<ShareStates>,
        brokers: Brokers,
    ) -> StateClient {
        let (remote, write_times) = (Remote::new(host, brokers), Histogram::new());
        StateClient { host: host.clone(), node, shards, remote, write_times, is_stopping: AtomicBool::new(false) }
    }

    /// Stores a newer image, which names the coordinators.
    pub(in crate::coordinators) fn follow(&self, image: &Arc<Image>) {
        self.remote.brokers.follow(image);
    }

    /// Ends all retries, and waits a bounded time for the coordinators on this broker to commit their pending writes.
    pub(in crate::coordinators) async fn finish(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        self.shards.finish().await;
    }

    /// Returns the state for the leader of `leader_epoch`. Older leaders cannot write from then on.
    ///
    /// # Errors
    /// FENCED_LEADER_EPOCH; INVALID_REQUEST if there is no state; the last error of an unavailable coordinator.
    pub(crate) async fn read(&self, key: &ShareKey, leader_epoch: i32) -> Result<StoredState, StateError> {
        match self.apply(key, Operation::Read { leader_epoch }).await? {
            Answer::State(state) => Ok(state),
            Answer::Done | Answer::Summary(_) | Answer::Checkpointed(_) => Err(ErrorCode::UNKNOWN_SERVER_ERROR.into()),
        }
    }

    /// Stores changes, and returns once they are committed.
    ///
    /// # Errors
    /// As [`StateClient::read`], and FENCED_STATE_EPOCH.
    pub(crate) async fn write(&self, key: &ShareKey, write: StateWrite) -> Result<(), StateError> {
        self.apply(key, Operation::Write(write)).await.map(drop)
    }

    /// Returns the summary. Its start offset is -1 if there is no state.
    ///
    /// # Errors
    /// UNKNOWN_TOPIC_OR_PARTITION, or the last error of an unavailable coordinator.
    pub(crate) async fn summary(&self, key: &ShareKey) -> Result<Summary, StateError> {
        match self.apply(key, Operation::Summarize).await? {
            Answer::Summary(summary) => Ok(summary),
            Answer::Done | Answer::State(_) | Answer::Checkpointed(_) => Err(ErrorCode::UNKNOWN_SERVER_ERROR.into()),
        }
    }

    /// Replaces the state with an empty one that begins at `start`.
    ///
    /// # Errors
    /// As [`StateClient::summary`], and FENCED_STATE_EPOCH.
    pub(crate) async fn initialize(&self, key: &ShareKey, state_epoch: i32, start: i64) -> Result<(), StateError> {
        self.apply(key, Operation::Initialize { state_epoch, start }).await.map(drop)
    }

    /// Deletes the state.
    ///
    /// # Errors
    /// As [`StateClient::summary`].
    pub(crate) async fn delete(&self, key: &ShareKey) -> Result<(), StateError> {
        self.apply(key, Operation::Delete).await.map(drop)
    }

    /// Sends a [`NOTICE`] to another broker, and returns when it has responded or cannot be reached.
    pub(crate) async fn notify(&self, leader: BrokerId, key: &ShareKey) {
        drop(self.remote.ask(leader, key.clone(), NOTICE).await);
    }

    /// Applies an operation that another broker has sent, without a retry.
    ///
    /// # Errors
    /// The coordinator's refusal; NOT_COORDINATOR if the coordinator is on another broker.
    pub(crate) async fn apply_here(&self, key: ShareKey, operation: Operation) -> Result<Answer, StateError> {
        let index = partition_of(&self.remote.brokers.image(), &SHARES, &key.to_string());
        self.ask_shard(index.ok_or(ErrorCode::NOT_COORDINATOR)?, key, operation).await
    }

    async fn apply(&self, key: &ShareKey, operation: Operation) -> Result<Answer, StateError> {
        let deadline = self.host.clock.monotonic() + RETRY_MAX;
        let mut pauses = BACKOFF.pauses();
        loop {
            let answer = self.attempt(key, operation.clone()).await;
            let Err(error) = &answer else { return answer };
            let next = self.host.clock.monotonic() + pauses.next_pause();
            if next > deadline || !self.may_pass(error.code, key) {
                return answer;
            }
            self.host.tasks.sleep_until(next).await;
        }
    }

    /// Returns whether a later attempt may succeed.
    fn may_pass(&self, code: ErrorCode, key: &ShareKey) -> bool {
        match code {
            _ if self.is_stopping.load(Ordering::Relaxed) => false,
            ErrorCode::NOT_COORDINATOR
            | ErrorCode::COORDINATOR_NOT_AVAILABLE
            | ErrorCode::COORDINATOR_LOAD_IN_PROGRESS => true,
            // The coordinator's metadata may be behind that of this broker.
            ErrorCode::UNKNOWN_TOPIC_OR_PARTITION => {
                let image = self.remote.brokers.image();
                let topic = image.topic_by_id(&key.topic);
                topic.is_some_and(|topic| topic.partitions.contains_key(&PartitionIndex(key.partition)))
            }
            _ => false,
        }
    }

    async fn attempt(&self, key: &ShareKey, operation: Operation) -> Result<Answer, StateError> {
        let (index, leader) = self.coordinator(key).ok_or(ErrorCode::COORDINATOR_NOT_AVAILABLE)?;
        if leader == self.node {
            self.ask_shard(index, key.clone(), operation).await
        } else {
            self.remote.ask(leader, key.clone(), operation).await
        }
    }

    /// Returns the partition of the state topic that holds `key`, and its leader.
    fn coordinator(&self, key: &ShareKey) -> Option<(i32, BrokerId)> {
        let image = self.remote.brokers.image();
        let index = partition_of(&image, &SHARES, &key.to_string())?;
        let leader = image.partition(SHARES.name, PartitionIndex(index))?.leader;
        (leader != NO_LEADER).then_some((index, leader))
    }

    async fn ask_shard(&self, index: i32, key: ShareKey, operation: Operation) -> Result<Answer, StateError> {
        let shard = self.shards.shard(index).ok_or(ErrorCode::NOT_COORDINATOR)?;
        let begun = matches!(operation, Operation::Write(_)).then(|| self.host.clock.monotonic());
        let answer = shard.ask(Command::Apply(key, operation)).await;
        if let Some(begun) = begun {
            self.write_times.record(self.host.clock.monotonic().since(begun).as_micros() as u64);
        }
        answer
    }
}
