//! The controller of this node. While it leads the quorum, it decides and commits commands in sequence. It responds
//! once the local broker has applied the change.

mod inquiry;
mod unclean;

use super::meters::Meters;
use crate::outgoing::Outgoing;
use crate::watched::Watched;
use inquiry::Inquiry;
use ottla_host::{Host, Monotonic};
use ottla_messages::records::metadata::{AbortTransactionRecord, MetadataRecord, NoOpRecord};
use ottla_metadata::controller::{
    Answer, Budget, Command, Controller, Moment, Patience, RECORDS_PER_BATCH_MAX, Refusal, Sessions,
};
use ottla_metadata::duties::Duties;
use ottla_metadata::{BrokerConfig, Image};
use ottla_raft::state::event::Leadership;
use ottla_raft::{AppendError, Quorum, VersionedRecord};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use ottla_wire::{ErrorCode, Uuid};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// Sentinel above every offset, set when the broker stops applying metadata.
const ENDED: Offset = Offset(i64::MAX);

/// Maximum time that a response waits for this broker to apply the change, if there are other brokers.
const SHOWN_MAX: Duration = Duration::from_millis(100);
/// Maximum interval between checks for periodic work.
const IDLE_MAX: Duration = Duration::from_secs(3_600);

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
    quorum: OnceLock<Quorum>,
    /// Session timeouts of brokers.
    patience: Patience,
    /// `metadata.max.idle.interval.ms`.
    idle_interval: Duration,
    /// Periodic tasks for each epoch in which this node leads.
    chores: Duties,
    cluster_id: OnceLock<String>,
    /// The last controller to respond belongs to another cluster.
    is_astray: AtomicBool,
    /// Node that leads the quorum.
    leader: Watched<Option<BrokerId>>,
    /// Incarnation id of the broker in this process.
    incarnation: OnceLock<Uuid>,
    /// Epoch of this broker's registration; -1 before it has one.
    broker_epoch: AtomicI64,
    committed: Watched<Committed>,
    /// Last metadata offset that this broker has applied.
    followed: Watched<Offset>,
    /// Triggers a heartbeat. A stopping broker waits until this broker has reported that it saw the shutdown.
    report: Notify,
    /// Signals that work is due earlier than the time returned by [`Control::next_duty`].
    duties: Notify,
    /// Signals that the image of the active controller has changed.
    drafted: Notify,
    inquiry: Inquiry,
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
            quorum: OnceLock::new(),
            patience: Patience {
                session: Duration::from_millis(config.quorum.session_timeout_ms),
                ..Patience::default()
            },
            idle_interval: Duration::from_millis(config.quorum.idle_interval_ms),
            chores: Duties::begin(config, Monotonic::default()),
            cluster_id: OnceLock::new(),
            is_astray: AtomicBool::new(false),
            leader: Watched::new(None),
            incarnation: OnceLock::new(),
            broker_epoch: AtomicI64::new(-1),
            committed: Watched::new(Committed { epoch: None, last: Offset(-1) }),
            followed: Watched::new(Offset(-1)),
            report: Notify::new(),
            duties: Notify::new(),
            drafted: Notify::new(),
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

    /// Returns whether the contacted controllers belong to another cluster. If so, the mismatch has been logged.
    pub(crate) fn is_astray(&self) -> bool {
        self.is_astray.load(Ordering::Relaxed)
    }

    pub(super) fn set_astray(&self, is_astray: bool) {
        self.is_astray.store(is_astray, Ordering::Relaxed);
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

    /// Waits until the quorum has a leader other than `former`.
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
        let Decided { answer, last, is_alone } = self.decide(command, budget).await?;
        if is_alone {
            self.until_followed(last).await?;
            return Ok(answer);
        }
        let late = self.host.tasks.sleep_until(self.host.clock.monotonic() + SHOWN_MAX);
        tokio::select! {
            biased;
            followed = self.until_followed(last) => followed?,
            () = late => {}
        }
        Ok(answer)
    }

    /// Decides and commits a command: for requests of brokers, which must not wait for the broker of this node.
    ///
    /// # Errors
    /// As [`Control::submit`].
    pub(crate) async fn commit(&self, command: &Command) -> Result<Answer, Refusal> {
        Ok(self.decide(command, &|_| true).await?.answer)
    }

    async fn decide(&self, command: &Command, budget: Budget<'_>) -> Result<Decided, Refusal> {
        let Queued { decided, epoch, committed } = self.append(command, budget)?;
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
        let moment = Moment {
            budget,
            next_offset: next_offset.0,
            chance: &*self.host.chance,
            now,
            sessions,
            cluster_id: self.cluster_id(),
            kraft_version: self.kraft_version(),
        };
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

    /// Resigns, because the draft contains uncommitted records. If this node leads again, it starts from the committed
    /// state.
    async fn give_up(&self, epoch: LeaderEpoch, error: &AppendError) -> Refusal {
        let is_leading = match &mut *self.draft.lock() {
            Draft::Leader(leader) => leader.epoch == epoch,
            Draft::Follower => false,
        };
        if is_leading {
            tracing::error!(%error, "metadata records were not committed");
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

    /// Returns the last metadata offset that this broker has applied, or -1.
    pub(crate) fn followed(&self) -> Offset {
        self.followed.get()
    }

    /// Returns whether this broker has applied all committed metadata. Returns true without a quorum.
    pub(crate) fn has_caught_up(&self) -> bool {
        let Some(quorum) = self.quorum() else { return true };
        let status = quorum.status();
        status.leader.is_some() && status.high_watermark.is_some_and(|end| self.followed().plus(1) >= end)
    }

    /// Waits until `is_shown` is true for this broker's published image, or until metadata updates end.
    pub(crate) async fn until_shown(&self, is_shown: impl Fn() -> bool) {
        self.followed.until(|now| now == ENDED || is_shown()).await;
    }

    /// Waits until this broker has applied the record at `offset`.
    ///
    /// # Errors
    /// The broker has stopped applying metadata.
    async fn until_followed(&self, offset: Offset) -> Result<(), Refusal> {
        if self.followed.until(|reached| reached >= offset).await == ENDED {
            let text = "committed, but this broker cannot follow the metadata any more";
            return Err(Refusal::new(ErrorCode::UNKNOWN_SERVER_ERROR, text));
        }
        Ok(())
    }

    /// Returns the epoch of this broker's registration; None before it has one.
    pub(crate) fn broker_epoch(&self) -> Option<i64> {
        Some(self.broker_epoch.load(Ordering::SeqCst)).filter(|epoch| *epoch >= 0)
    }

    /// Returns whether the broker in this process has this incarnation id.
    pub(crate) fn is_own(&self, incarnation: Uuid) -> bool {
        self.incarnation.get() == Some(&incarnation)
    }

    /// Stores the incarnation id of the broker in this process. Call it only once.
    pub(super) fn set_incarnation(&self, incarnation: Uuid) {
        let is_first = self.incarnation.set(incarnation).is_ok();
        debug_assert!(is_first, "a process has one broker");
    }

    /// Waits until the controller needs a heartbeat with this broker's metadata offset.
    pub(super) async fn report_wanted(&self) {
        self.report.notified().await;
    }

    /// Triggers an immediate heartbeat.
    pub(super) fn want_report(&self) {
        self.report.notify_one();
    }

    /// Stores the broker epoch of this broker's registration.
    pub(super) fn take_seat(&self, epoch: i64) {
        self.broker_epoch.store(epoch, Ordering::SeqCst);
    }

    /// Records that this broker has stopped applying metadata, and wakes all waiters.
    pub(super) fn end_following(&self) {
        self.followed.change(|_| ENDED);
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

    /// Records that this broker has applied all records up to `last`.
    pub(super) fn has_followed(&self, last: Offset) {
        self.followed.change(|reached| reached.max(last));
    }

    /// Returns when the next periodic task is due; None unless this node is the active controller.
    pub(super) fn next_duty(&self) -> Option<Monotonic> {
        let Draft::Leader(leader) = &*self.draft.lock() else { return None };
        let sign = leader.sign_of_life(self.idle_interval);
        // An idle controller with one broker still checks periodically.
        let later = self.host.clock.monotonic() + IDLE_MAX;
        // A single broker needs no rebalancing.
        let chore = (leader.image.brokers().count() > 1).then(|| leader.chores.next());
        Some([leader.sessions.next_end(), sign, chore].into_iter().flatten().fold(later, Monotonic::min))
    }

    /// Returns whether this broker has stopped applying metadata.
    pub(super) fn has_ended(&self) -> bool {
        self.followed.get() == ENDED
    }

    /// Waits until [`Control::next_duty`] may have changed.
    pub(super) async fn duties_changed(&self) {
        self.duties.notified().await;
    }

    /// Returns a broker whose session has expired, as [`Sessions::expire`] does. A sole broker is never returned,
    /// because no other broker could take over.
    pub(super) fn next_silent(&self) -> Option<(BrokerId, i64)> {
        let Draft::Leader(leader) = &mut *self.draft.lock() else { return None };
        let silent = leader.sessions.expire(self.host.clock.monotonic());
        silent.filter(|_| leader.image.brokers().count() > 1)
    }

    /// Returns the next periodic command that is due.
    pub(super) fn next_chore(&self) -> Option<Command> {
        let Draft::Leader(leader) = &mut *self.draft.lock() else { return None };
        leader.chores.due(&leader.image, self.host.clock.monotonic(), &*self.host.chance)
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

    /// Appends a no-op record if the log has been idle and other nodes need to measure how fresh their metadata is.
    pub(super) fn give_sign_of_life(&self) {
        let now = self.host.clock.monotonic();
        let mut draft = self.draft.lock();
        let (Draft::Leader(leader), Some(quorum)) = (&mut *draft, self.quorum.get()) else { return };
        if leader.sign_of_life(self.idle_interval).is_some_and(|due| due <= now) {
            leader.wrote_at = now;
            leader.next_offset = leader.next_offset.plus(1);
            let record = VersionedRecord::new(MetadataRecord::NoOp(NoOpRecord {}), 0);
            // If this append fails, later appends fail too, and their results are checked.
            drop(quorum.append(leader.epoch, vec![record]));
        }
    }
}

impl Leader {
    fn sign_of_life(&self, interval: Duration) -> Option<Monotonic> {
        let has_others = self.image.brokers().count().max(self.image.controllers().count()) > 1;
        (has_others && !interval.is_zero()).then(|| self.wrote_at + interval)
    }
}
