//! The controller of this node. While it leads the quorum, it decides and commits commands in sequence. It responds
//! once the local broker has applied the change.

mod announce;
pub(super) mod duties;
mod inquiry;
mod unclean;

use super::membership::Membership;
use super::meters::Meters;
use crate::peers::outgoing::Outgoing;
use inquiry::Inquiry;
use ottla_host::Watched;
use ottla_host::reserves::MemoryUse;
use ottla_host::{Host, Monotonic};
use ottla_messages::records::metadata::{AbortTransactionRecord, MetadataRecord};
use ottla_metadata::condition::IdMemory;
use ottla_metadata::controller::{
    Answer, Budget, Command, Controller, Moment, Patience, RECORDS_PER_BATCH_MAX, Refusal, Sessions,
};
use ottla_metadata::duties::Duties;
use ottla_metadata::{BrokerConfig, Image};
use ottla_raft::state::event::Leadership;
use ottla_raft::{AppendError, Quorum, VersionedRecord};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// Maximum time that a response waits for this broker to apply the change, if there are other brokers.
const SHOWN_MAX: Duration = Duration::from_millis(100);

/// Controller state of this node.
enum Draft {
    /// Becomes a follower, because another node or no node leads.
    Follower,
    /// This node leads.
    Leader(Leader),
}

/// State of the active controller.
struct Leader {
    /// The image including appended records that are not yet committed.
    image: Box<Image>,
    /// Leader epoch in the quorum.
    epoch: LeaderEpoch,
    /// Offset of the next record.
    next_offset: Offset,
    /// Which brokers are alive.
    sessions: Sessions,
    /// When the last record was appended.
    wrote_at: Monotonic,
    /// Periodic tasks of the controller.
    chores: Box<Duties>,
}

/// A command that waits for its commit.
struct Queued<F> {
    decided: Decided,
    epoch: LeaderEpoch,
    /// Resolves when the command's records are committed; None if it has no records.
    committed: Option<F>,
}

/// Result of a command.
struct Decided {
    answer: Answer,
    /// Offset of the last record that the response depends on.
    last: Offset,
    /// No other broker is registered.
    is_alone: bool,
}

/// How far the records of this leader are committed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Committed {
    /// Epoch in which this node leads; None while it does not.
    epoch: Option<LeaderEpoch>,
    last: Offset,
}

/// Waits until all pieces of a decision are committed.
async fn last_of<F: Future<Output = Result<Offset, AppendError>>>(pieces: Vec<F>) -> Result<Offset, AppendError> {
    let mut last = Offset(-1);
    for piece in pieces {
        last = piece.await?;
    }
    Ok(last)
}

/// The controller as the rest of the broker sees it.
pub(crate) struct Control {
    host: Host,
    rules: Controller,
    outgoing: Outgoing,
    /// Taken alone, and never held across a wait.
    draft: Mutex<Draft>,
    /// Held while a client's command is decided. So a heartbeat waits for one such decision at most.
    client_turn: tokio::sync::Mutex<()>,
    quorum: OnceLock<Quorum>,
    /// Session timeouts of brokers.
    patience: Patience,
    /// `metadata.max.idle.interval.ms`.
    idle_interval: Duration,
    /// Periodic tasks for each epoch in which this node leads.
    chores: Duties,
    cluster_id: OnceLock<String>,
    /// Node that leads the quorum.
    leader: Watched<Option<BrokerId>>,
    committed: Watched<Committed>,
    /// Signals that work is due earlier than the task in `duties` expects.
    duties: Notify,
    /// Signals that the image of the active controller has changed.
    drafted: Notify,
    pub(crate) inquiry: Inquiry,
    pub(crate) membership: Membership,
    pub(crate) meters: Meters,
}

impl Control {
    pub(crate) fn new(host: Host, config: &BrokerConfig) -> Control {
        let outgoing = Outgoing::new(config);
        Control {
            inquiry: Inquiry::new(host.clone(), config, &outgoing),
            host,
            rules: Controller::new(config),
            outgoing,
            draft: Mutex::new(Draft::Follower),
            client_turn: tokio::sync::Mutex::default(),
            quorum: OnceLock::new(),
            patience: Patience {
                session: Duration::from_millis(config.quorum.session_timeout_ms),
                ..Patience::default()
            },
            idle_interval: Duration::from_millis(config.quorum.idle_interval_ms),
            chores: Duties::begin(config, Monotonic::default()),
            cluster_id: OnceLock::new(),
            leader: Watched::new(None),
            committed: Watched::new(Committed { epoch: None, last: Offset(-1) }),
            duties: Notify::new(),
            drafted: Notify::new(),
            membership: Membership::new(),
            meters: Meters::default(),
        }
    }

    /// Attaches the quorum. Call it only once.
    pub(crate) fn connect(&self, quorum: Quorum, cluster_id: String) {
        let first = self.quorum.set(quorum).is_ok() && self.cluster_id.set(cluster_id).is_ok();
        debug_assert!(first, "a broker has one quorum");
    }

    /// Returns the id of the cluster; empty before the quorum has started.
    pub(crate) fn cluster_id(&self) -> &str {
        self.cluster_id.get().map_or("", String::as_str)
    }

    /// Returns the quorum, once it has started.
    pub(crate) fn quorum(&self) -> Option<&Quorum> {
        self.quorum.get()
    }

    /// Publishes leader changes while the quorum runs.
    pub(super) async fn watch_leadership(self: Arc<Self>, mut leadership: watch::Receiver<Leadership>) {
        loop {
            let leader = leadership.borrow_and_update().leader;
            self.leader.change(|_| leader);
            if leadership.changed().await.is_err() {
                return;
            }
        }
    }

    /// Returns the leader of the quorum as it was last published. The quorum itself may be ahead. A loop that read it there and
    /// waited here would never yield, and could take all threads from the task that publishes it.
    pub(super) fn leader(&self) -> Option<BrokerId> {
        self.leader.get()
    }

    /// Waits until [`Control::leader`] returns a leader other than `former`.
    pub(super) async fn until_led_by_another(&self, former: Option<BrokerId>) {
        self.leader.until(|leader| leader.is_some() && leader != former).await;
    }

    /// Returns the finalized `kraft.version`: how the quorum keeps its voters.
    pub(crate) fn kraft_version(&self) -> i16 {
        self.quorum().map_or(0, |quorum| quorum.status().kraft_version.0)
    }

    /// Returns whether this node is the active controller of a cluster with at most one broker.
    pub(crate) fn leads_one_broker(&self) -> bool {
        matches!(&*self.draft.lock(), Draft::Leader(leader) if leader.image.brokers().count() <= 1)
    }

    /// Returns the rules that the controller decides by.
    pub(crate) fn rules(&self) -> &Controller {
        &self.rules
    }

    /// Returns the memory that the metadata takes on this node.
    pub(crate) fn memory_of(&self, image: &Image) -> IdMemory {
        self.rules.memory_of(image, self.host.reserves.memory_for(MemoryUse::Metadata))
    }

    /// Returns how this node secures its connections to other nodes.
    pub(crate) fn outgoing(&self) -> &Outgoing {
        &self.outgoing
    }

    /// Decides and commits a client's command, and waits until this broker has applied the change. If there are other
    /// brokers, that wait is limited to [`SHOWN_MAX`].
    ///
    /// # Errors
    /// The refusal of the whole command; refusals of its parts are in the response.
    pub(crate) async fn submit(&self, command: &Command) -> Result<Answer, Refusal> {
        self.submit_within(command, &|_| true).await
    }

    /// Like [`Control::submit`], for a client with a quota for changes of partitions.
    ///
    /// # Errors
    /// As [`Control::submit`].
    pub(crate) async fn submit_within(&self, command: &Command, budget: Budget<'_>) -> Result<Answer, Refusal> {
        let turn = self.client_turn.lock().await;
        let queued = self.append(command, budget)?;
        drop(turn);
        let Decided { answer, last, is_alone } = self.await_commit(queued).await?;
        if is_alone {
            self.membership.until_followed(last).await?;
            if matches!(
                command,
                Command::CreateTopics { .. } | Command::CreatePartitions { .. } | Command::DeleteTopics(_)
            ) {
                self.membership.until_stored().await;
            }
            return Ok(answer);
        }
        let late = self.host.tasks.sleep_until(self.host.clock.monotonic() + SHOWN_MAX);
        tokio::select! {
            biased;
            followed = self.membership.until_followed(last) => followed?,
            () = late => {}
        }
        Ok(answer)
    }

    /// Decides and commits a command: for requests of brokers, which must not wait for the broker of this node.
    ///
    /// # Errors
    /// As [`Control::submit`].
    pub(crate) async fn commit(&self, command: &Command) -> Result<Answer, Refusal> {
        let queued = self.append(command, &|_| true)?;
        Ok(self.await_commit(queued).await?.answer)
    }

    async fn await_commit(
        &self,
        queued: Queued<impl Future<Output = Result<Offset, AppendError>>>,
    ) -> Result<Decided, Refusal> {
        let Queued { decided, epoch, committed } = queued;
        match committed {
            Some(committed) => {
                let appended = self.host.clock.monotonic();
                if let Err(error) = committed.await {
                    return Err(self.give_up(epoch, &error).await);
                }
                self.meters.committed(self.host.clock.monotonic().since(appended));
            }
            // The response may depend on uncommitted records of other commands.
            None => self.until_committed(epoch, decided.last).await?,
        }
        Ok(decided)
    }

    /// Waits until everything up to `last` is committed by this leader.
    async fn until_committed(&self, epoch: LeaderEpoch, last: Offset) -> Result<(), Refusal> {
        let is_over = |now: Committed| now.epoch != Some(epoch) || now.last >= last;
        match self.committed.until(is_over).await.epoch {
            Some(now) if now == epoch => Ok(()),
            Some(_) | None => Err(ErrorCode::NOT_CONTROLLER.into()),
        }
    }

    /// Decides a command and queues its records.
    fn append(
        &self,
        command: &Command,
        budget: Budget<'_>,
    ) -> Result<Queued<impl Future<Output = Result<Offset, AppendError>> + Send + use<>>, Refusal> {
        let mut draft = self.draft.lock();
        let (Draft::Leader(leader), Some(quorum)) = (&mut *draft, self.quorum.get()) else {
            return Err(ErrorCode::NOT_CONTROLLER.into());
        };
        let Leader { image, epoch, next_offset, sessions, .. } = leader;
        let now = self.host.clock.monotonic();
        if let Command::Heartbeat(beat) = command {
            sessions.heard(beat, now);
        }
        let moment = self.moment(sessions, *next_offset, budget, now);
        let decision = self.rules.decide(image, command, moment)?;
        self.meters.decided(&decision.records, self.host.clock.monotonic().since(now));
        let decided = |leader: &Leader| Decided {
            answer: decision.answer,
            last: leader.next_offset.plus(-1),
            is_alone: leader.image.brokers().count() <= 1,
        };
        if decision.records.is_empty() {
            return Ok(Queued { epoch: *epoch, decided: decided(leader), committed: None });
        }
        let mut after = image.clone();
        after.apply(&decision.records).map_err(|fault| {
            tracing::error!(%fault, "the controller decided records that do not fit the cluster");
            Refusal::new(ErrorCode::UNKNOWN_SERVER_ERROR, fault.to_string())
        })?;
        self.rules.check_memory(command, image, &after, self.host.reserves.memory_for(MemoryUse::Metadata))?;
        let version = after.metadata_version();
        sessions.follow(&decision.records, next_offset.0);
        *next_offset = next_offset.plus(decision.records.len() as i64);
        leader.wrote_at = now;
        let records = decision.records.into_iter();
        let mut records = records.map(|record| VersionedRecord { version: version.record_version(&record), record });
        let mut pieces = Vec::new();
        loop {
            let piece: Vec<_> = records.by_ref().take(RECORDS_PER_BATCH_MAX).collect();
            if piece.is_empty() {
                break;
            }
            pieces.push(quorum.append(leader.epoch, piece));
        }
        leader.image = after;
        // Sessions may have begun or ended.
        self.duties.notify_one();
        self.drafted.notify_one();
        Ok(Queued { epoch: leader.epoch, decided: decided(leader), committed: Some(last_of(pieces)) })
    }

    fn moment<'a>(
        &'a self,
        sessions: &'a Sessions,
        next_offset: Offset,
        budget: Budget<'a>,
        now: Monotonic,
    ) -> Moment<'a> {
        Moment {
            budget,
            next_offset: next_offset.0,
            chance: &*self.host.chance,
            now,
            sessions,
            cluster_id: self.cluster_id(),
            kraft_version: self.kraft_version(),
        }
    }

    /// Resigns, because the draft contains uncommitted records. If this node leads again, it starts from the committed
    /// state.
    async fn give_up(&self, epoch: LeaderEpoch, error: &AppendError) -> Refusal {
        let is_leading = match &mut *self.draft.lock() {
            Draft::Leader(leader) => leader.epoch == epoch,
            Draft::Follower => false,
        };
        if is_leading {
            if matches!(error, AppendError::NotLeader(_)) {
                // This is usual when the active controller stops. Those who have asked try its successor.
                tracing::info!(%error, "metadata records were not committed");
            } else {
                tracing::error!(%error, "metadata records were not committed");
            }
            self.stop_leading();
            if let Some(quorum) = self.quorum.get() {
                quorum.resign().await;
            }
        }
        let code = match error {
            AppendError::NotLeader(_) => ErrorCode::NOT_CONTROLLER,
            AppendError::TooLarge { .. } => ErrorCode::POLICY_VIOLATION,
            AppendError::DiskFull => ErrorCode::KAFKA_STORAGE_ERROR,
            AppendError::Encode(_) | AppendError::Unavailable(_) => ErrorCode::UNKNOWN_SERVER_ERROR,
        };
        Refusal::new(code, error.to_string())
    }

    /// Returns whether this broker has applied all committed metadata. Returns true without a quorum.
    pub(crate) fn has_caught_up(&self) -> bool {
        let Some(quorum) = self.quorum() else { return true };
        let status = quorum.status();
        status.leader.is_some() && status.high_watermark.is_some_and(|end| self.membership.followed().plus(1) >= end)
    }

    /// Records that this broker has stopped applying metadata, and wakes all waiters.
    pub(super) fn end_following(&self) {
        self.membership.end_following();
        self.duties.notify_one();
        self.drafted.notify_one();
    }

    /// Becomes the active controller, starting from `image`; the next record gets `next_offset`. In a new cluster,
    /// `bootstrap` is appended first. An unfinished metadata transaction of the former controller is aborted.
    pub(super) fn lead(
        &self,
        image: &Image,
        (epoch, mut next_offset): (LeaderEpoch, Offset),
        bootstrap: Vec<VersionedRecord>,
    ) {
        let mut image = Box::new(image.clone());
        let mut first = bootstrap;
        if image.is_in_transaction() {
            let record = MetadataRecord::AbortTransaction(AbortTransactionRecord::default());
            first.push(VersionedRecord { version: image.metadata_version().record_version(&record), record });
        }
        if let Some(quorum) = self.quorum.get().filter(|_| !first.is_empty()) {
            if let Err(fault) = image.apply(first.iter().map(|one| &one.record)) {
                tracing::error!(%fault, "the records that a controller begins with do not fit the cluster");
            }
            next_offset = next_offset.plus(first.len() as i64);
            // The result is not needed: a commit appears in the feed, and a failure also fails later appends.
            drop(quorum.append(epoch, first));
        }
        let now = self.host.clock.monotonic();
        let sessions = Sessions::begin(&image, next_offset.0 - 1, self.patience, now);
        *self.draft.lock() = Draft::Leader(Leader {
            image,
            epoch,
            next_offset,
            sessions,
            wrote_at: now,
            chores: Box::new(self.chores.anew(now)),
        });
        self.committed.change(|committed| Committed { epoch: Some(epoch), ..committed });
        self.duties.notify_one();
        self.drafted.notify_one();
    }

    /// Becomes a follower, because another node or no node leads.
    pub(super) fn stop_leading(&self) {
        *self.draft.lock() = Draft::Follower;
        self.committed.change(|committed| Committed { epoch: None, ..committed });
    }

    /// Records that all records up to `last` are committed.
    pub(super) fn has_committed(&self, last: Offset) {
        if let Draft::Leader(leader) = &mut *self.draft.lock() {
            // The quorum's control records are interleaved with the controller's records.
            leader.next_offset = leader.next_offset.max(last.plus(1));
        }
        self.committed.change(|committed| Committed { last, ..committed });
    }

    /// Records that a node has fetched metadata, which proves that its process is running.
    pub(crate) fn has_fetched(&self, node: BrokerId) {
        if let Draft::Leader(leader) = &mut *self.draft.lock() {
            leader.sessions.fetched(node, self.host.clock.monotonic());
        }
    }

    /// Records that a broker's process has probably ended, because its connection closed or its node refuses
    /// connections. Without further contact, the broker is fenced soon.
    pub(crate) fn has_disconnected(&self, broker: BrokerId) {
        let Draft::Leader(leader) = &mut *self.draft.lock() else { return };
        if let Some(epoch) = leader.image.broker(broker).map(|broker| broker.epoch) {
            leader.sessions.disconnected(broker, epoch);
            self.duties.notify_one();
        }
    }
}
