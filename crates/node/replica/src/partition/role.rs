//! The part that a partition plays: decisions of the controller, reports of followers, and what follows from them.

use super::queue::Writer;
use super::reports::Reported;
use super::watch::Change;
use super::{NotFollower, Partition};
use crate::fetch::Position;
use crate::state::{Assignment, Cut, Effect, Ends, Event, FollowerFetch, IsrOutcome, Moment, Proposal, Role, Stays};
use ottla_host::Monotonic;
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use smallvec::SmallVec;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, Ordering};

/// Of a replica that does not lead: no batch was written in an epoch like this.
const NEVER: i32 = i32::MAX;

/// What the state says, for those who do not hold the writer.
pub(super) struct Published {
    watermark: AtomicI64,
    leader_epoch: AtomicI32,
    /// First epoch since which it has led without a break, or [`NEVER`].
    leads_since: AtomicI32,
    /// Log end when the epoch of this leader began.
    epoch_start: AtomicI64,
    /// Least log start of its followers.
    followers_start: AtomicI64,
    /// The replica whose progress last moved the watermark; -1 if a change of the ISR did.
    committed_by: AtomicI32,
    lacks_replicas: AtomicBool,
    deleted: AtomicBool,
    moved_away: AtomicBool,
    /// It leads with an empty log, and remote storage may have records of the partition.
    awaits_tier: AtomicBool,
    /// It leads, and appends the batches of another cluster.
    mirrors: AtomicBool,
}

impl Published {
    pub(super) fn new(watermark: Offset) -> Published {
        Published {
            watermark: AtomicI64::new(watermark.0),
            leader_epoch: AtomicI32::new(LeaderEpoch::UNKNOWN.0),
            leads_since: AtomicI32::new(NEVER),
            epoch_start: AtomicI64::new(0),
            followers_start: AtomicI64::new(i64::MAX),
            committed_by: AtomicI32::new(-1),
            lacks_replicas: AtomicBool::new(false),
            deleted: AtomicBool::new(false),
            moved_away: AtomicBool::new(false),
            awaits_tier: AtomicBool::new(false),
            mirrors: AtomicBool::new(false),
        }
    }

    pub(super) fn watermark(&self) -> Offset {
        Offset(self.watermark.load(Ordering::SeqCst))
    }

    pub(super) fn leader_epoch(&self) -> LeaderEpoch {
        LeaderEpoch(self.leader_epoch.load(Ordering::SeqCst))
    }

    pub(super) fn leads(&self) -> bool {
        self.leads_since.load(Ordering::SeqCst) != NEVER
    }

    /// Whether a batch that was written in `epoch` is still where it was: the log was not truncated since.
    pub(super) fn has_led_since(&self, epoch: LeaderEpoch) -> bool {
        self.leads_since.load(Ordering::SeqCst) <= epoch.0
    }

    pub(super) fn epoch_start(&self) -> Offset {
        Offset(self.epoch_start.load(Ordering::SeqCst))
    }

    pub(super) fn followers_start(&self) -> Offset {
        Offset(self.followers_start.load(Ordering::SeqCst))
    }

    pub(super) fn lacks_replicas(&self) -> bool {
        self.lacks_replicas.load(Ordering::SeqCst)
    }

    pub(super) fn is_deleted(&self) -> bool {
        self.deleted.load(Ordering::SeqCst)
    }

    pub(super) fn delete(&self) {
        self.deleted.store(true, Ordering::SeqCst);
    }

    pub(super) fn has_moved_away(&self) -> bool {
        self.moved_away.load(Ordering::SeqCst)
    }

    pub(super) fn awaits_tier(&self) -> bool {
        self.awaits_tier.load(Ordering::SeqCst)
    }

    pub(super) fn set_awaits_tier(&self, awaits: bool) {
        self.awaits_tier.store(awaits, Ordering::SeqCst);
    }

    pub(super) fn mirrors(&self) -> bool {
        self.mirrors.load(Ordering::SeqCst)
    }

    pub(super) fn move_away(&self) {
        self.moved_away.store(true, Ordering::SeqCst);
    }
}

impl Partition {
    /// Takes a decision of the controller.
    pub async fn assign(&self, assignment: &Assignment) {
        self.queue.when_free(self, |writer| self.assign_writer(writer, assignment)).await;
    }

    /// Refuses clients from now on, without waiting for the writer, which a hung disk may hold. [`Partition::assign`] follows.
    pub fn stop_leading(&self) {
        self.published.leads_since.store(NEVER, Ordering::SeqCst);
        self.ring();
    }

    /// Takes a decision of the controller; for threads of log directories, which may wait.
    pub fn assign_on_thread(&self, assignment: &Assignment) {
        self.queue.on_thread(self, |writer| self.assign_writer(writer, assignment));
    }

    fn assign_writer(&self, writer: &mut Writer, assignment: &Assignment) {
        self.activate();
        let log = self.view.end();
        let counted = if self.context.durable { self.view.journalled_end() } else { log };
        // Between two epochs the log may have been truncated, and what was counted before is more than there is.
        self.durability.reset_counted(counted);
        let event = Event::Assigned { assignment: assignment.clone(), ends: Ends { log, counted } };
        let moment = self.moment();
        writer.replica.step(&moment, event, &mut writer.effects);
        writer.is_copy = assignment.intake.is_copy();
        self.hold_deletions(writer, assignment);
        self.waiting.progress.notify_waiters();
        if writer.new_copy.as_ref().is_some_and(|copy| self.check_follows(writer, copy.epoch).is_err()) {
            self.abandon_copy(writer);
        }
        self.await_tier_if_short(writer);
        if assignment.leader.is_some() && self.lost_watermark.swap(-1, Ordering::SeqCst) >= 0 {
            // The checkpointed watermark must not cover the records that take the place of the lost ones.
            writer.log.revise_checkpoints();
            drop(self.settle_checkpoints());
        }
        self.publish_role(writer);
        self.publish_followers(writer, &moment);
        self.do_effects(writer);
        if self.view.is_tiered() {
            self.context.tier_due.notify_one();
        }
    }

    /// The role is published before the watermark moves in it: whoever waits for an offset of a former epoch must not take
    /// the new watermark for an answer.
    pub(super) fn publish_role(&self, writer: &Writer) {
        let (epoch, since) = match writer.replica.role() {
            Role::Leader(leader) => {
                self.reports.lead(Some(leader.epoch()), leader.followers());
                self.published.epoch_start.store(leader.epoch_start().0, Ordering::SeqCst);
                (leader.epoch(), leader.since().0)
            }
            Role::Follower { epoch, .. } => {
                self.reports.lead(None, std::iter::empty());
                (*epoch, NEVER)
            }
        };
        let mirrors = writer.replica.leader().is_some_and(|leader| leader.intake().is_copy());
        self.published.mirrors.store(mirrors, Ordering::SeqCst);
        self.published.leads_since.store(since, Ordering::SeqCst);
        self.published.leader_epoch.store(epoch.0, Ordering::SeqCst);
    }

    /// Publishes what a leader knows of its followers. This comes before the watermark moves, so that nobody who was woken by
    /// the watermark reads an older state.
    fn publish_followers(&self, writer: &Writer, moment: &Moment) {
        let Some(leader) = writer.replica.leader() else { return };
        self.published.lacks_replicas.store(leader.lacks_replicas(), Ordering::SeqCst);
        let start = leader.followers_start(moment).0;
        if self.published.followers_start.swap(start, Ordering::SeqCst) != start {
            self.waiting.tell(Change::FollowerTrimmed);
        }
    }

    /// Notes that a follower has fetched from the end of its log `at` in the leader epoch `epoch`, so that it holds everything
    /// before. The fetch must have found that offset in the log, and no diverging epoch. The caller then calls
    /// [`Partition::write_queued`].
    ///
    /// # Errors
    /// Why the fetch does not count, and must not be answered with records.
    pub fn fetched(
        &self,
        epoch: LeaderEpoch,
        (follower, broker_epoch): (BrokerId, i64),
        at: Position,
        now: Monotonic,
    ) -> Result<(), NotFollower> {
        let registered = self.context.eligible().get(&follower).copied();
        if broker_epoch != -1 && registered.is_some_and(|registered| registered > broker_epoch) {
            return Err(NotFollower::Outdated);
        }
        let fetch = FollowerFetch {
            follower,
            broker_epoch,
            offset: at.end,
            log_start: at.start,
            at: now,
            leader_end: self.view.end(),
        };
        if self.reports.fetched(epoch, fetch) { Ok(()) } else { Err(NotFollower::Unassigned) }
    }

    /// Lets followers that lag leave the ISR, and looks at which brokers are alive by now. To be called every half
    /// `replica.lag.time.max.ms`, and when brokers have come or gone.
    pub fn look(&self) {
        self.reports.look();
        self.write_queued();
    }

    /// Proposes an ISR without a follower that has sent no fetch for as long as it may lag, if it lacks a record.
    pub async fn drop_absent(&self, follower: BrokerId) {
        self.queue.when_free(self, |writer| self.step(writer, Event::Absent(follower))).await;
        self.look();
    }

    /// Decides whether the controller is asked for another leader: see [`crate::state::Replica::yield_to`].
    ///
    /// # Errors
    /// Returns why this leader stays.
    pub async fn yield_to(&self, cut: &Cut) -> Result<(), Stays> {
        self.queue.when_free(self, |writer| writer.replica.yield_to(&self.moment(), cut)).await
    }

    /// Takes in what came of a proposal of a new ISR.
    pub fn isr_answered(&self, proposal: &Proposal, outcome: IsrOutcome) {
        self.reports.answered(proposal.leader_epoch, proposal.number, outcome);
        self.write_queued();
    }

    pub(super) fn take_reports(&self, writer: &mut Writer) {
        if !self.reports.are_there() {
            return;
        }
        let mut fetches = SmallVec::<[_; 4]>::new();
        let Reported { answers, looks } = self.reports.take(&mut fetches);
        let (epoch, moment) = (writer.replica.leader_epoch(), self.moment());
        let mut tell = |event, by| {
            let before = writer.replica.watermark();
            writer.replica.step(&moment, event, &mut writer.effects);
            self.note_commit(writer, before, by);
        };
        for (_, number, outcome) in answers.into_iter().filter(|(of, ..)| *of == epoch) {
            tell(Event::IsrAnswered(number, outcome), BrokerId(-1));
        }
        fetches.iter().for_each(|fetch| tell(Event::Fetched(*fetch), fetch.follower));
        if looks {
            tell(Event::Tick, BrokerId(-1));
        }
        self.publish_followers(writer, &moment);
        self.do_effects(writer);
    }

    /// Lets the state take an event, and does what follows.
    pub(super) fn step(&self, writer: &mut Writer, event: Event) {
        writer.replica.step(&self.moment(), event, &mut writer.effects);
        self.do_effects(writer);
    }

    /// Tells the state that what counts of the log ends at `end`, and does what follows.
    pub(super) fn count(&self, writer: &mut Writer, end: Offset) {
        let before = writer.replica.watermark();
        writer.replica.counted(end, || self.moment(), &mut writer.effects);
        self.note_commit(writer, before, self.context.broker);
        self.do_effects(writer);
    }

    fn note_commit(&self, writer: &Writer, before: Offset, by: BrokerId) {
        if writer.replica.watermark() > before {
            self.published.committed_by.store(by.0, Ordering::Relaxed);
        }
    }

    /// Returns the replica that was the last to hold the records which this leader has committed most recently. It is this
    /// broker if they waited for its own journal, and None if they waited for a change of the ISR. It serves statistics only.
    #[must_use]
    pub fn committed_by(&self) -> Option<BrokerId> {
        Some(BrokerId(self.published.committed_by.load(Ordering::Relaxed))).filter(|id| id.0 >= 0)
    }

    pub(super) fn moment(&self) -> Moment {
        Moment {
            now: self.clock.monotonic(),
            eligible: self.context.eligible(),
            has_room: !self.view.log_dir().lacks_room(),
            log_start: self.view.start(),
        }
    }

    pub(super) fn do_effects(&self, writer: &mut Writer) {
        let mut change = None;
        for effect in writer.effects.drain(..) {
            match effect {
                Effect::Watermark(offset) => {
                    self.activate();
                    self.published.watermark.store(offset.0, Ordering::SeqCst);
                    writer.log.watermark_moved(offset);
                    change = change.or(Some(Change::Committed));
                }
                Effect::RaiseStart(offset) => {
                    if writer.log.raise_start(offset) {
                        self.waiting.tell(Change::Trimmed);
                    }
                }
                Effect::BeginEpoch(epoch) => {
                    writer.log.assign_epoch(epoch);
                    change = Some(Change::Other);
                }
                Effect::DropEmptyEpoch => {
                    writer.log.drop_empty_epoch();
                    change = Some(Change::Other);
                }
                Effect::Resign => {
                    writer.deferred.clear();
                    self.queue.unpark();
                    change = Some(Change::Other);
                }
                Effect::ProposeIsr(proposal) => {
                    if let Some(partition) = self.this.upgrade() {
                        self.context.propose(&partition, proposal);
                    }
                }
            }
        }
        if let Some(change) = change {
            self.waiting.tell(change);
        }
    }
}
