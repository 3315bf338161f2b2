//! A leader: how far each follower is, who is in sync, what that commits.
//!
//! Why no schedule of elections and crashes loses what is committed: the controller elects only a member of the ISR that it
//! has stored, and a record is committed only once every member of [`Leader::members`] holds it. `members` has everybody who
//! is in the stored ISR at that time:
//! - The ISR grows only by proposals of this leader, and a proposed member counts from the moment it is proposed.
//! - A proposal that is out of the ISR counts until the controller is known not to have applied it: it says so, or the
//!   partition has a newer epoch, for which an older proposal is refused.
//! - A member that is proposed to leave counts until the controller has agreed.
//!
//! A member holds every record that was committed before it joined: this leader's log has all of them when its epoch begins,
//! and a follower joins only at or after that end.
//!
//! Records that DeleteRecords has removed do not come back with another leader. The request is answered once every follower
//! that is alive or a member has fetched with a checkpointed log start behind them ([`Leader::followers_start`]). Any other follower
//! joins the ISR only after it has taken over the log start of the leader.

use super::{Assignment, Effect, Ends, FollowerFetch, Intake, IsrOutcome, Moment, Proposal};
use ottla_host::planted::{self, Bug};
use ottla_host::{CollectTree, Monotonic};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::collections::{BTreeMap, BTreeSet};

/// How far a follower is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Progress {
    /// It holds everything before; -1 until it has fetched in this epoch.
    end: Offset,
    /// Broker epoch that it last fetched with; None until then.
    broker_epoch: Option<i64>,
    /// Start of its log; -1 until it has fetched in this epoch.
    log_start: Offset,
    /// When it last held everything that the leader had.
    caught_up_at: Option<Monotonic>,
    /// When it last fetched, and the leader's end then.
    fetched_at: Option<Monotonic>,
    end_at_fetch: Offset,
    /// It has lagged although it fetched, as with a full disk, and its end has not moved since. The watermark stands at that
    /// end, so the follower would otherwise rejoin at once and hold up the partition for good.
    is_stuck: bool,
}

impl Progress {
    /// Nothing is known of the follower in this epoch. A member of the ISR was caught up under the leader before.
    fn unknown(in_sync_since: Option<Monotonic>) -> Progress {
        Progress {
            end: Offset(-1),
            broker_epoch: None,
            log_start: Offset(-1),
            caught_up_at: in_sync_since,
            fetched_at: None,
            end_at_fetch: Offset(i64::MAX),
            is_stuck: false,
        }
    }
}

/// A proposal that the controller has not settled.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Pending {
    proposal: Proposal,
    /// The controller has answered with an error that newer metadata should explain.
    is_overtaken: bool,
}

/// What only a leader knows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Leader {
    me: BrokerId,
    lag_max: u64,
    epoch: LeaderEpoch,
    intake: Intake,
    /// First epoch since which this replica has led without a break: its log was not truncated since.
    since: LeaderEpoch,
    /// Own log end when the epoch began; a follower is not in sync before it has reached it.
    epoch_start: Offset,
    /// What counts of the own log: its end, or its journalled end in durable mode.
    end: Offset,
    followers: BTreeMap<BrokerId, Progress>,
    /// The ISR of the partition epoch that is known.
    isr: BTreeSet<BrokerId>,
    /// Replicas that have reported a full disk.
    full: Vec<BrokerId>,
    /// Least size of the ISR, at most the number of replicas.
    min_insync: usize,
    /// Who was proposed for this partition epoch, and may be in the ISR already.
    proposed: BTreeSet<BrokerId>,
    pending: Option<Pending>,
    /// Proposals made in this leader epoch.
    proposals: u64,
    /// The last proposal was refused: the next one waits for another event.
    is_refused: bool,
}

impl Leader {
    pub(super) fn new(
        (me, lag_max): (BrokerId, u64),
        assignment: &Assignment,
        ends: Ends,
        since: LeaderEpoch,
        now: Monotonic,
    ) -> Leader {
        let mut leader = Leader {
            me,
            lag_max,
            epoch: assignment.leader_epoch,
            intake: assignment.intake,
            since,
            epoch_start: ends.log,
            end: ends.counted,
            followers: BTreeMap::new(),
            isr: BTreeSet::new(),
            full: Vec::new(),
            min_insync: 1,
            proposed: BTreeSet::new(),
            pending: None,
            proposals: 0,
            is_refused: false,
        };
        leader.adopt(assignment, true);
        for (id, progress) in &mut leader.followers {
            *progress = Progress::unknown(assignment.isr.contains(id).then_some(now));
        }
        leader
    }

    /// Its epoch.
    #[must_use]
    pub fn epoch(&self) -> LeaderEpoch {
        self.epoch
    }

    /// Whose batches it appends.
    #[must_use]
    pub fn intake(&self) -> Intake {
        self.intake
    }

    /// First epoch since which it has led without a break.
    #[must_use]
    pub fn since(&self) -> LeaderEpoch {
        self.since
    }

    /// Own log end when the epoch began.
    #[must_use]
    pub fn epoch_start(&self) -> Offset {
        self.epoch_start
    }

    /// What counts of the own log.
    #[must_use]
    pub fn end(&self) -> Offset {
        self.end
    }

    /// Replicas in sync, as the controller has them.
    #[must_use]
    pub fn isr(&self) -> &BTreeSet<BrokerId> {
        &self.isr
    }

    /// Brokers with another replica.
    pub fn followers(&self) -> impl Iterator<Item = BrokerId> {
        self.followers.keys().copied()
    }

    /// Returns the log end of a follower, if it has fetched in this epoch.
    pub(super) fn end_of(&self, follower: BrokerId) -> Option<Offset> {
        self.followers.get(&follower).filter(|progress| progress.fetched_at.is_some()).map(|progress| progress.end)
    }

    /// Returns whether the controller may have another ISR than this leader knows.
    pub(super) fn has_proposed(&self) -> bool {
        !self.proposed.is_empty()
    }

    /// Whether there is no other replica.
    #[must_use]
    pub fn is_alone(&self) -> bool {
        self.followers.is_empty()
    }

    /// Whether acks=all can be promised (`min.insync.replicas`, at most the number of replicas).
    #[must_use]
    pub fn has_enough(&self, min_insync: usize) -> bool {
        self.isr.len() >= min_insync.min(self.followers.len() + 1)
    }

    /// Whether the ISR is smaller than `min.insync.replicas`, with those that are about to join or to leave.
    #[must_use]
    pub fn lacks_replicas(&self) -> bool {
        self.isr.len() < self.min_insync && self.isr.union(&self.proposed).count() < self.min_insync
    }

    /// Least log start among the followers that are alive or may be in the ISR: no one of them has a record before it. `i64::MAX` without any.
    #[must_use]
    pub fn followers_start(&self, moment: &Moment) -> Offset {
        let alive = self.followers.iter().filter(|(id, _)| moment.eligible.contains_key(id) || self.is_member(**id));
        alive.map(|(_, progress)| progress.log_start).min().unwrap_or(Offset(i64::MAX))
    }

    /// Which follower a consumer at `offset` reads from, of those that `is_near` names: one that is in sync and has the offset,
    /// and of several the one that has most (KIP-392).
    #[must_use]
    pub fn nearest(&self, offset: Offset, is_near: impl Fn(BrokerId) -> bool) -> Option<BrokerId> {
        let in_sync = self.followers.iter().filter(|(id, _)| self.isr.contains(id) && is_near(**id));
        let with_offset = in_sync.filter(|(_, progress)| progress.log_start <= offset && offset <= progress.end);
        let best = with_offset.max_by_key(|(id, progress)| (progress.end, progress.caught_up_at, **id));
        best.map(|(id, _)| *id)
    }

    /// Who is in the ISR, or may be by now.
    #[must_use]
    pub fn members(&self) -> BTreeSet<BrokerId> {
        self.isr.union(&self.proposed).copied().collect_tree()
    }

    fn is_member(&self, id: BrokerId) -> bool {
        let is_proposed = self.proposed.contains(&id) && !planted::active(Bug::UncountedMember);
        self.isr.contains(&id) || is_proposed
    }

    /// Offset before which every member holds everything; None while the ISR is smaller than `min.insync.replicas`.
    ///
    /// A follower that is about to join holds it back, too. Otherwise a leader alone in its ISR would commit each record at
    /// once, and under load no follower would ever reach the watermark.
    #[must_use]
    pub fn committed(&self, moment: &Moment) -> Option<Offset> {
        if self.isr.len() < self.min_insync {
            return None;
        }
        let mut committed = self.end;
        for (id, progress) in &self.followers {
            let is_joining = || self.is_caught_up(progress, moment.now) && self.may_join(*id, progress, moment);
            if progress.end < committed && (self.is_member(*id) || is_joining()) {
                committed = progress.end;
            }
        }
        Some(committed)
    }

    /// Returns whether a follower may join the ISR. One with a full disk would hold up the next write. It joins only if no write
    /// can succeed anyway, so that the records so far are committed and can be read from a successor.
    fn may_join(&self, id: BrokerId, progress: &Progress, moment: &Moment) -> bool {
        let would_stall = self.full.contains(&id) && moment.has_room && self.isr.len() >= self.min_insync;
        !would_stall && is_eligible(id, progress, moment)
    }

    fn is_caught_up(&self, progress: &Progress, now: Monotonic) -> bool {
        progress.end >= self.end || self.is_recent(progress.caught_up_at, now)
    }

    fn is_recent(&self, at: Option<Monotonic>, now: Monotonic) -> bool {
        at.is_some_and(|at| now.0.saturating_sub(at.0) <= self.lag_max)
    }

    /// Takes in how far the own log counts. A follower that stood at the end before lags from now on: one that has all is not
    /// heard of.
    pub(super) fn counted(&mut self, end: Offset, now: Option<Monotonic>) {
        if end <= self.end {
            return;
        }
        for progress in self.followers.values_mut().filter(|progress| progress.end >= self.end) {
            progress.caught_up_at = progress.caught_up_at.max(now);
        }
        self.end = end;
    }

    /// Takes back the time that [`Leader::counted`] has granted to a follower that turns out not to fetch.
    pub(super) fn absent(&mut self, follower: BrokerId) {
        self.followers.entry(follower).and_modify(|progress| progress.caught_up_at = None);
    }

    /// Lets the epoch begin at `end`, because the records before it were found in remote storage.
    pub(super) fn resume_at(&mut self, end: Offset) {
        self.epoch_start = end;
        self.end = end;
    }

    /// Takes in that a mirror's leader has truncated its log. What followers hold behind `end` is no longer this log's.
    pub(super) fn truncated(&mut self, end: Offset) {
        self.epoch_start = self.epoch_start.min(end);
        self.end = self.end.min(end);
        for progress in self.followers.values_mut() {
            progress.end = progress.end.min(end);
        }
    }

    /// The same epoch with another set of replicas, ISR or settings. `is_newer`: the partition's epoch has risen, so that no
    /// proposal for the former one can be applied any more.
    pub(super) fn adopt(&mut self, assignment: &Assignment, is_newer: bool) {
        self.full.clone_from(&assignment.full);
        self.isr.clone_from(&assignment.isr);
        self.isr.insert(self.me);
        self.is_refused = false;
        if is_newer {
            self.proposed.clear();
            self.pending = None;
        }
        self.followers.retain(|follower, _| assignment.replicas.contains(follower));
        for replica in assignment.replicas.iter().filter(|replica| **replica != self.me) {
            self.followers.entry(*replica).or_insert(Progress::unknown(None));
        }
        self.min_insync = assignment.min_insync.min(self.followers.len() + 1);
    }

    pub(super) fn fetched(&mut self, moment: &Moment, fetch: &FollowerFetch) {
        let Some(progress) = self.followers.get_mut(&fetch.follower) else { return };
        // A fetch of a former incarnation, whose log may have been another one.
        let is_outdated = moment.eligible.get(&fetch.follower).is_some_and(|epoch| *epoch > fetch.broker_epoch);
        let precedes_truncation = self.intake.is_copy() && fetch.offset > fetch.leader_end;
        if (is_outdated && fetch.broker_epoch != -1) || precedes_truncation {
            return;
        }
        // If it has reached by now what was the end at its fetch before, it was caught up then.
        if fetch.offset >= fetch.leader_end {
            progress.caught_up_at = progress.caught_up_at.max(Some(fetch.at));
        } else if fetch.offset >= progress.end_at_fetch {
            progress.caught_up_at = progress.caught_up_at.max(progress.fetched_at);
        }
        progress.is_stuck &= fetch.offset == progress.end && fetch.offset < fetch.leader_end;
        progress.end = fetch.offset;
        progress.log_start = fetch.log_start;
        progress.broker_epoch = Some(fetch.broker_epoch);
        progress.fetched_at = Some(fetch.at);
        progress.end_at_fetch = fetch.leader_end;
        self.is_refused = false;
    }

    /// Proposes an ISR without the followers that lag, and without those on full disks that it can spare.
    pub(super) fn tick(&mut self, moment: &Moment, partition_epoch: i32) -> Option<Proposal> {
        self.is_refused = false;
        // Metadata should have come long ago. Whoever was proposed goes on counting.
        self.pending.take_if(|pending| pending.is_overtaken);
        let mut narrower = self.isr.clone();
        narrower.retain(|id| {
            *id == self.me || self.followers.get(id).is_some_and(|progress| self.is_caught_up(progress, moment.now))
        });
        for id in self.isr.difference(&narrower) {
            let fetches =
                self.followers.get(id).is_some_and(|progress| self.is_recent(progress.fetched_at, moment.now));
            self.followers.entry(*id).and_modify(|progress| progress.is_stuck = fetches);
        }
        for id in self.full.iter().filter(|id| moment.has_room && **id != self.me) {
            if narrower.len() > self.min_insync {
                narrower.remove(id);
            }
        }
        let may_ask = self.pending.is_none() && narrower != self.isr;
        may_ask.then(|| self.ask(narrower, moment, partition_epoch))
    }

    /// Proposes an ISR with the followers that have reached `watermark` and the start of the epoch, and have removed what this
    /// leader has removed. Between the watermark that a new leader knows and the start of its epoch there may be committed
    /// records.
    pub(super) fn widen(&mut self, moment: &Moment, watermark: Offset, partition_epoch: i32) -> Option<Proposal> {
        if self.isr.len() > self.followers.len() || self.pending.is_some() || self.is_refused {
            return None;
        }
        let least = if planted::active(Bug::EarlyJoin) { watermark } else { watermark.max(self.epoch_start) };
        let joins = |(id, progress): &(&BrokerId, &Progress)| {
            let is_fetching =
                progress.end >= self.end || (self.is_recent(progress.fetched_at, moment.now) && !progress.is_stuck);
            let is_trimmed = progress.log_start >= moment.log_start;
            progress.end >= least && is_trimmed && is_fetching && self.may_join(**id, progress, moment)
        };
        let mut wider = self.isr.clone();
        wider.extend(self.followers.iter().filter(joins).map(|(id, _)| *id));
        (wider.len() > self.isr.len()).then(|| self.ask(wider, moment, partition_epoch))
    }

    fn ask(&mut self, isr: BTreeSet<BrokerId>, moment: &Moment, partition_epoch: i32) -> Proposal {
        self.proposals += 1;
        let broker_epoch = |id: &BrokerId| match self.followers.get(id) {
            Some(progress) => progress.broker_epoch,
            None => moment.eligible.get(id).copied(),
        };
        let proposal = Proposal {
            number: self.proposals,
            leader_epoch: self.epoch,
            partition_epoch,
            isr: isr.iter().map(|id| (*id, broker_epoch(id).unwrap_or(-1))).collect(),
        };
        self.proposed.extend(isr);
        self.pending = Some(Pending { proposal: proposal.clone(), is_overtaken: false });
        proposal
    }

    /// Takes in what came of a proposal. An answer that is not for the last one is void: metadata has overtaken it.
    pub(super) fn isr_answered(
        &mut self,
        number: u64,
        outcome: IsrOutcome,
        partition_epoch: &mut i32,
        out: &mut Vec<Effect>,
    ) {
        let Some(pending) = self.pending.as_mut().filter(|pending| pending.proposal.number == number) else { return };
        match outcome {
            IsrOutcome::Accepted { leader_epoch, partition_epoch: newer, isr } => {
                if leader_epoch == self.epoch && newer >= *partition_epoch {
                    *partition_epoch = newer;
                    self.isr = isr;
                    self.isr.insert(self.me);
                    self.take_back();
                }
            }
            IsrOutcome::Refused => {
                self.is_refused = true;
                self.take_back();
            }
            IsrOutcome::Overtaken => pending.is_overtaken = true,
            IsrOutcome::Failed if planted::active(Bug::EarlyTakeBack) => self.take_back(),
            IsrOutcome::Failed => out.push(Effect::ProposeIsr(pending.proposal.clone())),
        }
    }

    /// Checks what holds between any two events.
    pub(super) fn check(&self) {
        debug_assert!(self.isr.contains(&self.me), "a leader is not in its own ISR");
        debug_assert!(!self.followers.contains_key(&self.me), "a leader follows itself");
        debug_assert!(self.min_insync <= self.followers.len() + 1, "no ISR can be large enough");
        debug_assert!(self.pending.is_none() || !self.proposed.is_empty(), "a proposal in flight has no members");
        if let Some(Pending { proposal, .. }) = &self.pending {
            debug_assert_eq!(
                (proposal.number, proposal.leader_epoch),
                (self.proposals, self.epoch),
                "a stale proposal waits"
            );
            debug_assert!(
                proposal.isr.iter().all(|(id, _)| self.proposed.contains(id)),
                "a proposed member does not count"
            );
        }
    }

    /// Checks that the high watermark was allowed to rise to `watermark`.
    pub(super) fn check_commit(&self, watermark: Offset) {
        let has_it = |id: &BrokerId| self.followers.get(id).is_none_or(|progress| progress.end >= watermark);
        debug_assert!(watermark <= self.end, "the leader has committed records that it lacks");
        debug_assert!(self.isr.len() >= self.min_insync, "too few replicas have committed records");
        debug_assert!(self.isr.union(&self.proposed).all(has_it), "a member of the ISR lacks committed records");
    }

    fn take_back(&mut self) {
        self.proposed.clear();
        self.pending = None;
    }
}

/// Returns whether the broker of a follower is neither fenced nor shutting down, and is the one that has fetched.
fn is_eligible(id: BrokerId, progress: &Progress, moment: &Moment) -> bool {
    let Some(registered) = moment.eligible.get(&id) else { return false };
    progress.broker_epoch.is_some_and(|epoch| epoch == -1 || epoch == *registered)
}
