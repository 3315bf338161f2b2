//! Drives one share partition for as long as this broker leads its partition: runs the machine under a lock, and its
//! effects in tasks. An idle share partition has neither a task nor a timer.

mod effects;
mod recheck;

use super::download::Download;
use super::error::ShareError;
use super::load::{Load, Loaded, UNRESOLVED};
use super::member::Member;
use super::reader::Reader;
use super::services::Services;
use super::waiting::Waiting;
use ottla_coordinator::share::ShareKey;
use ottla_host::Tasks;
use ottla_host::skips::SkipShare;
use ottla_host::tasks::TaskHandle;
use ottla_metadata::settings::config::shares::ShareSettings;
use ottla_replica::{Change, Partition, Watcher, Watching};
use ottla_share::{
    AcknowledgeError, Acknowledgement, Acquired, Context, DeadLetters, Departure, Effect, Event, FetchLimits,
    FinishedRecords, Holder, Progress, Reason, SharePartition, StoredState, Ticket,
};
use ottla_wire::ErrorCode;
use ottla_wire::ids::{LeaderEpoch, Offset};
use parking_lot::Mutex;
use recheck::Stored;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};
use std::sync::{Arc, Weak};
use tokio::sync::oneshot;

/// The table that lists a share partition. It is called without the share partition's lock.
pub(super) trait Owner: Send + Sync {
    /// Removes a share partition that has ended.
    fn remove(&self, share: &LedShare);

    /// Removes a share partition, and remembers it for the metrics.
    fn put_to_rest(&self, share: &LedShare);

    /// Removes a share partition if it is idle and its group has no session.
    fn remove_if_unused(&self, share: &LedShare);
}

/// The result of acknowledgements, which arrives when they are stored or refused.
pub(crate) struct Confirmation(oneshot::Receiver<Result<(), ShareError>>);

impl Confirmation {
    pub(crate) fn refused(error: ShareError) -> Confirmation {
        let (reply, confirmation) = oneshot::channel();
        drop(reply.send(Err(error)));
        Confirmation(confirmation)
    }

    /// Waits for the result. The state client bounds the time of a write.
    pub(crate) async fn result(self) -> Result<(), ShareError> {
        self.0.await.unwrap_or_else(|_| Err(ErrorCode::NOT_LEADER_OR_FOLLOWER.into()))
    }
}

/// A share partition on its leader.
pub(super) struct LedShare {
    pub(super) key: ShareKey,
    pub(super) waiting: Arc<Waiting>,
    pub(super) download: Arc<Download>,
    epoch: AtomicI32,
    watching: Watching,
    services: Arc<Services>,
    owner: Weak<dyn Owner>,
    /// The group's last session has ended, so this is dropped as soon as it is idle.
    is_retiring: AtomicBool,
    /// Lock order: after the table, and before the queue of waiting fetches.
    phase: Mutex<Phase>,
}

enum Phase {
    Loading,
    Active(Box<Active>),
    /// The table does not list it any more. Requests that still refer to it get this error.
    Ended(ShareError),
}

struct Active {
    machine: SharePartition,
    stored: Stored,
    replies: BTreeMap<Ticket, oneshot::Sender<Result<(), ShareError>>>,
    last_ticket: u64,
    /// Why the last write has failed.
    write_error: Option<ShareError>,
    timer: Option<Arc<dyn TaskHandle>>,
    /// The task of the last write. Its retries must end with this state, because another may be loaded next.
    write: Option<Arc<dyn TaskHandle>>,
    /// Records that need dead letters. A task writes them while there are any; it removes those that are written.
    letters: VecDeque<DeadLetters>,
}

impl Drop for Active {
    fn drop(&mut self) {
        self.timer.iter().chain(&self.write).for_each(|task| task.abort());
    }
}

/// Reports the changes of the partition to the share partition.
struct Listener {
    waiting: Arc<Waiting>,
    share: Weak<LedShare>,
    tasks: Arc<dyn Tasks>,
}

impl Watcher for Listener {
    fn changed(&self, _: u32, change: Change) {
        match change {
            Change::Committed | Change::Trimmed => self.waiting.announce(),
            Change::Grown | Change::FollowerTrimmed => {}
            // The leader may have changed. A watcher may take only leaf locks, so a task checks that.
            Change::Other => {
                self.waiting.announce_to_all();
                let share = self.share.clone();
                self.tasks.spawn("share leadership", Box::pin(async move { LedShare::tick(&share) }));
            }
        }
    }
}

impl LedShare {
    /// Returns a share partition whose state is being loaded. `rested_in` is the leader epoch in which this broker has
    /// last had it, if it remembers.
    pub(super) fn start(
        services: &Arc<Services>,
        owner: Weak<dyn Owner>,
        key: ShareKey,
        partition: &Arc<Partition>,
        rested_in: Option<LeaderEpoch>,
    ) -> Arc<LedShare> {
        let (waiting, tasks) = (Arc::new(Waiting::default()), &services.host.tasks);
        let share = Arc::new_cyclic(|share| {
            let listener = Listener { waiting: waiting.clone(), share: share.clone(), tasks: tasks.clone() };
            LedShare {
                key,
                waiting,
                download: Arc::default(),
                epoch: AtomicI32::new(partition.leader_epoch().0),
                watching: partition.watch(Arc::new(listener), 0),
                services: services.clone(),
                owner,
                is_retiring: AtomicBool::new(false),
                phase: Mutex::new(Phase::Loading),
            }
        });
        tasks.spawn("share state read", Box::pin(share.clone().load(rested_in)));
        share
    }

    pub(super) fn partition(&self) -> &Arc<Partition> {
        self.watching.partition()
    }

    /// Returns the leader epoch in which the state was last read.
    pub(super) fn epoch(&self) -> LeaderEpoch {
        LeaderEpoch(self.epoch.load(Ordering::SeqCst))
    }

    /// Returns whether this belongs to the current leadership of `partition`.
    pub(super) fn is_of(&self, partition: &Arc<Partition>) -> bool {
        Arc::ptr_eq(self.partition(), partition) && self.check_leadership().is_ok()
    }

    pub(super) fn has_ended(&self) -> bool {
        matches!(*self.phase.lock(), Phase::Ended(_))
    }

    /// Returns None unless the state is loaded.
    pub(super) fn progress(&self) -> Option<Progress> {
        if let Phase::Active(active) = &*self.phase.lock() { Some(active.machine.progress()) } else { None }
    }

    /// Returns the offset at which a fetch would begin to read, if it could acquire anything.
    pub(super) fn next_offset(&self, settings: &ShareSettings) -> Option<Offset> {
        let Phase::Active(active) = &*self.phase.lock() else { return None };
        active.machine.next_offset(&self.services.context(settings))
    }

    /// Acquires records, whose batches `reader` keeps. There are none while the state is being loaded.
    pub(super) fn acquire(
        self: &Arc<Self>,
        (member, settings): (&Member, &ShareSettings),
        limits: FetchLimits,
        reader: &mut Reader<'_>,
    ) -> Result<Acquired, ShareError> {
        let acquired = self.run(settings, |active, cx, out| {
            if member.is_closed() {
                return Acquired { has_more: true, ..Acquired::default() };
            }
            active.machine.acquire(cx, (member.holder, limits), reader, out)
        });
        acquired.map(Option::unwrap_or_default)
    }

    pub(super) fn acknowledge(
        self: &Arc<Self>,
        settings: &ShareSettings,
        holder: Holder,
        acknowledgements: &[Acknowledgement],
    ) -> Confirmation {
        let confirmation = self.run(settings, |active, cx, out| {
            let (reply, confirmation) = oneshot::channel();
            active.last_ticket += 1;
            let ticket = Ticket(active.last_ticket);
            active.replies.insert(ticket, reply);
            active.machine.step(cx, Event::Acknowledge { ticket, holder, acknowledgements }, out);
            Confirmation(confirmation)
        });
        match confirmation {
            Ok(Some(confirmation)) => confirmation,
            Ok(None) => Confirmation::refused(AcknowledgeError::NothingInFlight.into()),
            Err(error) => Confirmation::refused(error),
        }
    }

    /// Releases the records of a member whose session has ended, and completes its waiting fetches.
    pub(super) fn release(self: &Arc<Self>, holder: Holder, departure: Departure) {
        self.step(Event::Left(holder, departure));
        self.waiting.announce_to_all();
    }

    /// Has this dropped as soon as it is idle, unless its group has a session again by then.
    pub(super) fn retire(&self) {
        self.is_retiring.store(true, Ordering::SeqCst);
        if let Some(owner) = self.owner.upgrade() {
            owner.remove_if_unused(self);
        }
    }

    /// Takes back [`LedShare::retire`].
    pub(super) fn stay(&self) {
        self.is_retiring.store(false, Ordering::SeqCst);
    }

    /// Ends the share partition if that loses nothing. Returns whether it has ended.
    pub(super) fn end_if_idle(&self) -> bool {
        let mut phase = self.phase.lock();
        let is_busy = match &*phase {
            // The read marks the state as this leader's, so the waits that a former leader has left must run first.
            Phase::Loading => true,
            Phase::Active(active) => !active.machine.is_idle(),
            Phase::Ended(_) => false,
        };
        if !is_busy {
            *phase = Phase::Ended(ErrorCode::NOT_LEADER_OR_FOLLOWER.into());
        }
        !is_busy
    }

    /// Ends the share partition. Requests that wait for it fail, and the next fetch loads the state again.
    pub(super) fn end(&self, error: &ShareError) {
        if let Some(owner) = self.owner.upgrade() {
            owner.remove(self);
        }
        let former = std::mem::replace(&mut *self.phase.lock(), Phase::Ended(error.clone()));
        if let Phase::Active(mut active) = former {
            for reply in std::mem::take(&mut active.replies).into_values() {
                drop(reply.send(Err(error.clone())));
            }
        }
        self.waiting.announce_to_all();
    }

    /// Fails unless this broker has led the partition without a break since the state was read.
    fn check_leadership(&self) -> Result<(), ShareError> {
        self.partition().leads()?;
        self.partition().is_committed(Offset(0), self.epoch())?;
        Ok(())
    }

    async fn load(self: Arc<Self>, rested_in: Option<LeaderEpoch>) {
        let begin = self.services.host.clock.monotonic();
        let load = Load {
            services: &self.services,
            key: &self.key,
            partition: self.partition(),
            epoch: self.epoch(),
            was_resting: rested_in == Some(self.epoch()),
        };
        let loaded = load.run().await;
        let time = self.services.host.clock.monotonic().since(begin);
        self.services.meters.load_time.record(u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
        match loaded.and_then(|loaded| self.activate(&loaded)) {
            // The group's last session may have ended meanwhile.
            Ok(()) => self.step(Event::Tick),
            Err(error) => {
                self.warn_of_state(&error);
                self.end(&error);
            }
        }
    }

    fn activate(self: &Arc<Self>, Loaded { state, state_epoch }: &Loaded) -> Result<(), ShareError> {
        let (settings, mut effects) = (self.services.settings(&self.key.group), vec![Effect::WakeFetch]);
        let cx = self.services.context(&settings);
        let machine = SharePartition::load(&cx, state, &mut effects).map_err(|error| ShareError {
            code: ErrorCode::UNKNOWN_SERVER_ERROR,
            message: Some(error.to_string().into()),
        })?;
        let start = if let StoredState::Written { start, .. } = state { start.0 } else { UNRESOLVED };
        let mut active = Active {
            machine,
            stored: Stored { state_epoch: *state_epoch, start, checked: cx.now },
            replies: BTreeMap::new(),
            last_ticket: 0,
            write_error: None,
            timer: None,
            write: None,
            letters: VecDeque::new(),
        };
        let mut phase = self.phase.lock();
        if let Phase::Loading = *phase {
            self.perform(&mut active, effects);
            *phase = Phase::Active(Box::new(active));
        }
        Ok(())
    }

    fn tick(share: &Weak<LedShare>) {
        if let Some(share) = share.upgrade() {
            share.step(Event::Tick);
        }
    }

    /// Applies an event that no request waits for.
    fn step(self: &Arc<Self>, event: Event<'_>) {
        let settings = self.services.settings(&self.key.group);
        drop(self.run(&settings, |active, cx, out| active.machine.step(cx, event, out)));
    }

    fn count(&self, finished: FinishedRecords) {
        if finished == FinishedRecords::default() {
            return;
        }
        let reason = finished.last_given_up.map(|(Offset(offset), reason)| {
            let what = match reason {
                Reason::Rejected => "was rejected by a member",
                Reason::OutOfAttempts => "has reached the delivery limit",
            };
            format!("offset {offset} of {} {what}", self.partition().view().name())
        });
        let share = SkipShare { read: finished.accepted + finished.given_up, skipped: finished.given_up };
        self.services.meters.count_finished(&self.key.group, self.services.host.clock.wall(), share, reason);
    }

    /// Calls the machine and performs its effects. Returns None while the state is being loaded.
    fn run<R>(
        self: &Arc<Self>,
        settings: &ShareSettings,
        call: impl FnOnce(&mut Active, &Context<'_>, &mut Vec<Effect>) -> R,
    ) -> Result<Option<R>, ShareError> {
        self.check_leadership().inspect_err(|error| self.end(error))?;
        let result = match &mut *self.phase.lock() {
            Phase::Loading => return Ok(None),
            Phase::Ended(error) => return Err(error.clone()),
            Phase::Active(active) => {
                let mut effects = Vec::new();
                let result = call(active, &self.services.context(settings), &mut effects);
                self.count(active.machine.take_finished());
                self.perform(active, effects);
                result
            }
        };
        if self.is_retiring.load(Ordering::SeqCst)
            && let Some(owner) = self.owner.upgrade()
        {
            owner.remove_if_unused(self);
        }
        Ok(Some(result))
    }
}
