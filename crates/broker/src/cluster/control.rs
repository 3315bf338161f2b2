//! The controller of this node: while it leads the quorum, commands are decided one after another, committed, and answered
//! once this broker itself shows what they changed.

use crate::outgoing::Outgoing;
use crate::watched::Watched;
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

/// Stands for every offset once nothing is followed any more.
const ENDED: Offset = Offset(i64::MAX);

/// Longest time that the answer to a client waits until this broker shows the change, if other brokers serve as well.
const SHOWN_MAX: Duration = Duration::from_millis(100);
/// Longest pause between two looks at the periodic work.
const IDLE_MAX: Duration = Duration::from_secs(3_600);

/// What this node knows as the controller.
enum Draft {
    /// Another node leads, or none.
    Follower,
    /// This node leads.
    Leader(Leader),
}

/// What the active controller knows.
struct Leader {
    /// The cluster as it is once all that was appended is committed.
    image: Box<Image>,
    /// Term of this leader.
    epoch: LeaderEpoch,
    /// Offset of the next record.
    next_offset: Offset,
    /// Which brokers are alive.
    sessions: Sessions,
    /// When the last record was appended.
    wrote_at: Monotonic,
    /// What is decided from time to time without being asked for.
    chores: Box<Duties>,
}

/// A command on its way.
struct Queued<F> {
    decided: Decided,
    epoch: LeaderEpoch,
    /// Says when its records are committed; None without any.
    committed: Option<F>,
}

/// What a command has come to.
struct Decided {
    answer: Answer,
    /// Offset of the last record that the answer rests on.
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
    /// How long brokers may be silent.
    patience: Patience,
    /// `metadata.max.idle.interval.ms`.
    idle_interval: Duration,
    /// The chores of each term that this node leads in.
    chores: Duties,
    cluster_id: OnceLock<String>,
    /// The controller that answered last belongs to another cluster.
    is_astray: AtomicBool,
    /// Node that leads the quorum.
    leader: Watched<Option<BrokerId>>,
    /// Number of the broker in this process.
    incarnation: OnceLock<Uuid>,
    /// Epoch of this broker's registration; -1 before it has one.
    broker_epoch: AtomicI64,
    committed: Watched<Committed>,
    /// Last offset whose record this broker shows.
    followed: Watched<Offset>,
    /// A broker that stops waits until this one has reported that it knows of that.
    report: Notify,
    /// Something is to be done earlier than [`Control::next_duty`] has said.
    duties: Notify,
}

impl Control {
    pub(crate) fn new(host: Host, config: &BrokerConfig) -> Control {
        Control {
            host,
            rules: Controller::new(config),
            outgoing: Outgoing::new(config),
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
        }
    }

    /// Connects it with the quorum. Once.
    pub(crate) fn connect(&self, quorum: Quorum, cluster_id: String) {
        let first = self.quorum.set(quorum).is_ok() && self.cluster_id.set(cluster_id).is_ok();
        debug_assert!(first, "a broker has one quorum");
    }

    /// Id of the cluster; empty before the quorum has started.
    pub(crate) fn cluster_id(&self) -> &str {
        self.cluster_id.get().map_or("", String::as_str)
    }

    /// Whether the controllers that this node asks belong to another cluster; the log has said so then.
    pub(crate) fn is_astray(&self) -> bool {
        self.is_astray.load(Ordering::Relaxed)
    }

    pub(super) fn set_astray(&self, is_astray: bool) {
        self.is_astray.store(is_astray, Ordering::Relaxed);
    }

    /// The quorum, once it has started.
    pub(crate) fn quorum(&self) -> Option<&Quorum> {
        self.quorum.get()
    }

    /// Passes on who leads the quorum, for as long as it runs.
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

    /// Finalized `kraft.version`: how the quorum keeps its voters.
    pub(crate) fn kraft_version(&self) -> i16 {
        self.quorum().map_or(0, |quorum| quorum.status().kraft_version.0)
    }

    /// The rules that the controller decides by.
    pub(crate) fn rules(&self) -> &Controller {
        &self.rules
    }

    /// Returns how this node secures its connections to other nodes.
    pub(crate) fn outgoing(&self) -> &Outgoing {
        &self.outgoing
    }

    /// Decides and commits a command, and waits until this broker shows the change: for requests of clients. If other brokers
    /// serve as well, a slow broker holds the answer up only for [`SHOWN_MAX`].
    ///
    /// # Errors
    /// The refusal of the whole command; refusals of its parts are in the answer.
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
                if let Err(error) = committed.await {
                    return Err(self.give_up(epoch, &error).await);
                }
            }
            // The answer may rest on records that others wait for.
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
        Ok(Queued { epoch: leader.epoch, decided: decided(leader), committed: Some(last_of(pieces)) })
    }

    /// The draft holds what was not committed: this node steps down, and begins anew from what was when it leads again.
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

    /// Last offset whose record this broker shows; -1 for none.
    pub(crate) fn followed(&self) -> Offset {
        self.followed.get()
    }

    /// Whether this broker shows all that is committed. Without a quorum there is nothing to show.
    pub(crate) fn has_caught_up(&self) -> bool {
        let Some(quorum) = self.quorum() else { return true };
        let status = quorum.status();
        status.leader.is_some() && status.high_watermark.is_some_and(|end| self.followed().plus(1) >= end)
    }

    /// Waits until `is_shown` holds of the image that this broker shows, or until that changes no more.
    pub(crate) async fn until_shown(&self, is_shown: impl Fn() -> bool) {
        self.followed.until(|now| now == ENDED || is_shown()).await;
    }

    /// Waits until this broker shows the record at `offset`.
    ///
    /// # Errors
    /// That it never will, since it cannot follow the metadata any more.
    async fn until_followed(&self, offset: Offset) -> Result<(), Refusal> {
        if self.followed.until(|reached| reached >= offset).await == ENDED {
            let text = "committed, but this broker cannot follow the metadata any more";
            return Err(Refusal::new(ErrorCode::UNKNOWN_SERVER_ERROR, text));
        }
        Ok(())
    }

    /// Epoch of this broker's registration; None before it has one.
    pub(crate) fn broker_epoch(&self) -> Option<i64> {
        Some(self.broker_epoch.load(Ordering::SeqCst)).filter(|epoch| *epoch >= 0)
    }

    /// Whether a broker with this number runs in this process.
    pub(crate) fn is_own(&self, incarnation: Uuid) -> bool {
        self.incarnation.get() == Some(&incarnation)
    }

    /// Remembers the number of the broker in this process. Once.
    pub(super) fn set_incarnation(&self, incarnation: Uuid) {
        let is_first = self.incarnation.set(incarnation).is_ok();
        debug_assert!(is_first, "a process has one broker");
    }

    /// Waits until the controller waits to hear how far this broker has followed the metadata.
    pub(super) async fn report_wanted(&self) {
        self.report.notified().await;
    }

    /// Has this broker report at once.
    pub(super) fn want_report(&self) {
        self.report.notify_one();
    }

    /// Remembers how this broker is registered.
    pub(super) fn take_seat(&self, epoch: i64) {
        self.broker_epoch.store(epoch, Ordering::SeqCst);
    }

    /// This broker follows no further: whoever waits for it is told so.
    pub(super) fn end_following(&self) {
        self.followed.change(|_| ENDED);
        self.duties.notify_one();
    }

    /// This node leads from `image` on; the next record gets `next_offset`. `bootstrap` is appended first when the cluster
    /// is new. A decision that the former controller did not finish is taken back.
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
            // Whether it was committed shows in the feed, or in the failure of what is appended behind it.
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
    }

    /// Another node leads, or none.
    pub(super) fn stop_leading(&self) {
        *self.draft.lock() = Draft::Follower;
        self.committed.change(|committed| Committed { epoch: None, ..committed });
    }

    /// Everything up to `last` is committed.
    pub(super) fn has_committed(&self, last: Offset) {
        if let Draft::Leader(leader) = &mut *self.draft.lock() {
            // Records of the quorum itself lie between those of the controller.
            leader.next_offset = leader.next_offset.max(last.plus(1));
        }
        self.committed.change(|committed| Committed { last, ..committed });
    }

    /// This broker shows everything up to `last`.
    pub(super) fn has_followed(&self, last: Offset) {
        self.followed.change(|reached| reached.max(last));
    }

    /// When the active controller has something to do by itself; None while another node is that.
    pub(super) fn next_duty(&self) -> Option<Monotonic> {
        let Draft::Leader(leader) = &*self.draft.lock() else { return None };
        let sign = leader.sign_of_life(self.idle_interval);
        // An idle controller of one broker looks again from time to time.
        let later = self.host.clock.monotonic() + IDLE_MAX;
        // One broker has nothing to share with others.
        let chore = (leader.image.brokers().count() > 1).then(|| leader.chores.next());
        Some([leader.sessions.next_end(), sign, chore].into_iter().flatten().fold(later, Monotonic::min))
    }

    /// Whether nothing is followed any more.
    pub(super) fn has_ended(&self) -> bool {
        self.followed.get() == ENDED
    }

    /// Waits until [`Control::next_duty`] may have changed.
    pub(super) async fn duties_changed(&self) {
        self.duties.notified().await;
    }

    /// Returns a broker that was silent too long, as [`Sessions::expire`] does. The only broker is left in peace: fencing it
    /// would help nobody.
    pub(super) fn next_silent(&self) -> Option<(BrokerId, i64)> {
        let Draft::Leader(leader) = &mut *self.draft.lock() else { return None };
        let silent = leader.sessions.expire(self.host.clock.monotonic());
        silent.filter(|_| leader.image.brokers().count() > 1)
    }

    /// Returns a command that nobody has asked for and that is due.
    pub(super) fn next_chore(&self) -> Option<Command> {
        let Draft::Leader(leader) = &mut *self.draft.lock() else { return None };
        leader.chores.due(&self.rules, &leader.image, (self.host.clock.monotonic(), &*self.host.chance))
    }

    /// A node has fetched metadata: its process runs.
    pub(crate) fn has_fetched(&self, node: BrokerId) {
        if let Draft::Leader(leader) = &mut *self.draft.lock() {
            leader.sessions.fetched(node, self.host.clock.monotonic());
        }
    }

    /// The process of a broker has probably ended: its connection is closed, or its node refuses connections. If nothing
    /// else is heard of it, it is fenced soon.
    pub(crate) fn has_disconnected(&self, broker: BrokerId) {
        let Draft::Leader(leader) = &mut *self.draft.lock() else { return };
        if let Some(epoch) = leader.image.broker(broker).map(|broker| broker.epoch) {
            leader.sessions.disconnected(broker, epoch);
            self.duties.notify_one();
        }
    }

    /// Writes a record that says nothing if none was written for a while and other nodes wait to hear how fresh their
    /// metadata is.
    pub(super) fn give_sign_of_life(&self) {
        let now = self.host.clock.monotonic();
        let mut draft = self.draft.lock();
        let (Draft::Leader(leader), Some(quorum)) = (&mut *draft, self.quorum.get()) else { return };
        if leader.sign_of_life(self.idle_interval).is_some_and(|due| due <= now) {
            leader.wrote_at = now;
            leader.next_offset = leader.next_offset.plus(1);
            let record = VersionedRecord::new(MetadataRecord::NoOp(NoOpRecord {}), 0);
            // If it is not committed, neither is what follows, and that is noticed.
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
