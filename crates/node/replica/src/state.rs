//! One replica as numbers: who leads, who is in sync, what is committed. Events in, effects out; nothing else.
//!
//! ```text
//! leader:    high watermark ≤ the least end over every replica that is, may be or is about to be in the ISR
//! follower:  high watermark ≤ the leader's, and ≤ own end
//! both:      log start ≤ high watermark ≤ own end; it goes back only when the log is truncated
//! ```

mod check;
mod contacts;
mod hand_over;
mod leader;
mod pause;
mod proposal;

#[cfg(test)]
mod tests;

pub use contacts::{Contacts, Patience, Signs};
pub use hand_over::{Cut, Stays};
pub use leader::Leader;
pub use proposal::{IsrOutcome, Proposal};

use hand_over::HandOver;
use ottla_host::Monotonic;
use ottla_host::planted::{self, Bug};
use ottla_wire::ids::{BrokerId, LeaderEpoch, Offset};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Brokers that may join an ISR, with the broker epochs of their registrations: neither fenced nor shutting down.
pub type Eligible = BTreeMap<BrokerId, i64>;

/// What lies around a replica when an event happens.
#[derive(Clone, Debug)]
pub struct Moment {
    /// The time.
    pub now: Monotonic,
    /// The brokers as the newest metadata has them.
    pub eligible: Arc<Eligible>,
    /// Whether the disk of this replica takes the records of producers.
    pub has_room: bool,
    /// The start of this replica's log.
    pub log_start: Offset,
}

/// What the controller has decided about a partition.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Assignment {
    /// Who leads; None while nobody can.
    pub leader: Option<BrokerId>,
    /// Epoch of the leader.
    pub leader_epoch: LeaderEpoch,
    /// Counts every change of the partition; newer assignments have higher ones.
    pub partition_epoch: i32,
    /// Brokers with a replica, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// Replicas in sync.
    pub isr: BTreeSet<BrokerId>,
    /// Replicas that have reported a full disk.
    pub full: Vec<BrokerId>,
    /// `min.insync.replicas` of the topic.
    pub min_insync: usize,
    /// Whose batches the leader appends. It changes only with the leader epoch.
    pub intake: Intake,
}

/// Whose batches a leader appends. All but the first are states of a mirror topic.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Intake {
    /// Those of producers and coordinators.
    #[default]
    Open,
    /// Those of the source. Producers are refused.
    Mirroring,
    /// Those of the source. Producers are told to retry.
    Draining,
    /// Its own abort markers. Producers are told to retry.
    Stopping,
}

impl Intake {
    /// Returns whether batches keep the offsets and leader epochs of another cluster.
    #[must_use]
    pub fn is_copy(self) -> bool {
        matches!(self, Intake::Mirroring | Intake::Draining)
    }
}

/// The ends of the own log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Ends {
    /// Offset after the last record.
    pub log: Offset,
    /// What counts towards the high watermark: the log's end, or its journalled end in durable mode.
    pub counted: Offset,
}

/// A fetch of a follower, which holds everything before `offset`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct FollowerFetch {
    /// The follower.
    pub follower: BrokerId,
    /// Broker epoch that it fetches with; -1 where its version has none.
    pub broker_epoch: i64,
    /// Where it goes on.
    pub offset: Offset,
    /// Start of its log.
    pub log_start: Offset,
    /// When it fetched.
    pub at: Monotonic,
    /// End of the leader's log then.
    pub leader_end: Offset,
}

/// What happens to a replica.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// The controller has decided.
    Assigned {
        /// The decision.
        assignment: Assignment,
        /// The own log.
        ends: Ends,
    },
    /// A follower has fetched from the leader.
    Fetched(FollowerFetch),
    /// A follower has sent no fetch at all for as long as it may lag. It lags from the first record that it lacks.
    Absent(BrokerId),
    /// Time has passed: followers that lag leave the ISR.
    Tick,
    /// What the controller made of the proposal with this number.
    IsrAnswered(u64, IsrOutcome),
    /// The leader has answered a fetch, and what came with it is in the log. A mirror's leader hears this of its source.
    Copied {
        /// Own end.
        end: Offset,
        /// The leader's high watermark.
        watermark: Offset,
        /// The leader's log start.
        log_start: Offset,
    },
    /// The log was truncated to this end.
    Truncated(Offset),
}

/// What follows from an event.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// The high watermark has moved to here.
    Watermark(Offset),
    /// Records before this offset are deleted.
    RaiseStart(Offset),
    /// A leader epoch begins at the own end: note it in the log's epochs.
    BeginEpoch(LeaderEpoch),
    /// The log goes on with the source's epochs: remove an own epoch in which nothing was written.
    DropEmptyEpoch,
    /// This replica has stopped leading, or leads in another epoch: waiting requests look again.
    Resign,
    /// Ask the controller for this ISR (AlterPartition).
    ProposeIsr(Proposal),
}

/// The part that a replica plays, with what only that part knows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Role {
    /// Takes produce requests and commits.
    Leader(Leader),
    /// Copies from a leader.
    Follower {
        /// Whom it copies; None while nobody leads.
        leader: Option<BrokerId>,
        /// Epoch of the leader.
        epoch: LeaderEpoch,
    },
}

/// A replica of one partition on the broker `me`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replica {
    me: BrokerId,
    /// Nanoseconds that a follower in the ISR may lag (`replica.lag.time.max.ms`).
    lag_max: u64,
    role: Role,
    partition_epoch: i32,
    watermark: Offset,
    hand_over: HandOver,
    /// Until when this leader appends nothing, because a planned change will depose it.
    paused_until: Option<Monotonic>,
}

impl Replica {
    /// A replica that knows of no leader; `watermark` as the checkpoint has it, between start and end of the log.
    #[must_use]
    pub fn new(me: BrokerId, watermark: Offset, lag_max: std::time::Duration) -> Replica {
        let role = Role::Follower { leader: None, epoch: LeaderEpoch::UNKNOWN };
        let lag_max = u64::try_from(lag_max.as_nanos()).unwrap_or(u64::MAX);
        Replica { me, lag_max, role, partition_epoch: -1, watermark, hand_over: HandOver::NONE, paused_until: None }
    }

    /// The part it plays.
    #[must_use]
    pub fn role(&self) -> &Role {
        &self.role
    }

    /// Its leader state, if it leads.
    #[must_use]
    pub fn leader(&self) -> Option<&Leader> {
        match &self.role {
            Role::Leader(leader) => Some(leader),
            Role::Follower { .. } => None,
        }
    }

    /// Epoch of the leader that it knows.
    #[must_use]
    pub fn leader_epoch(&self) -> LeaderEpoch {
        match &self.role {
            Role::Leader(leader) => leader.epoch(),
            Role::Follower { epoch, .. } => *epoch,
        }
    }

    /// Offset before which everything is committed.
    #[must_use]
    pub fn watermark(&self) -> Offset {
        self.watermark
    }

    /// Takes in an event and appends what follows to `out`.
    pub fn step(&mut self, moment: &Moment, event: Event, out: &mut Vec<Effect>) {
        let start = self.step_start(Some(&event));
        match (event, &mut self.role) {
            (Event::Assigned { assignment, ends }, _) => self.assign(moment, &assignment, ends, out),
            (Event::Fetched(fetch), Role::Leader(leader)) => {
                leader.fetched(moment, &fetch);
                self.hand_over.fetched(moment.now);
            }
            (Event::Absent(follower), Role::Leader(leader)) => leader.absent(follower),
            (Event::Tick, Role::Leader(_)) if self.hand_over.is_yielding(|| moment.now) => {}
            (Event::Tick, Role::Leader(leader)) => {
                out.extend(leader.tick(moment, self.partition_epoch).map(Effect::ProposeIsr));
            }
            (Event::IsrAnswered(number, outcome), Role::Leader(leader)) => {
                leader.isr_answered(number, outcome, &mut self.partition_epoch, out);
            }
            (Event::Copied { end, watermark, log_start }, Role::Follower { .. }) => {
                self.follow(end, watermark, log_start, out);
            }
            (Event::Copied { end, watermark, log_start }, Role::Leader(_)) if planted::active(Bug::SourceWatermark) => {
                self.follow(end, watermark, log_start, out);
            }
            // The source's high watermark says nothing about the replicas here.
            (Event::Copied { log_start, .. }, Role::Leader(leader)) if leader.intake().is_copy() => {
                out.push(Effect::RaiseStart(log_start.min(self.watermark)));
            }
            (Event::Truncated(end), _) => self.truncated(end, out),
            (Event::Fetched(_) | Event::Absent(_) | Event::Tick | Event::IsrAnswered(..), Role::Follower { .. })
            | (Event::Copied { .. }, Role::Leader(_)) => {}
        }
        self.settle(moment, out);
        self.check(start);
    }

    /// Takes in that the own log has grown, or that more of it is durable: what counts ends at `end`. Appends what follows
    /// to `out`. A leader without followers needs no `moment`.
    pub fn counted(&mut self, end: Offset, moment: impl FnOnce() -> Moment, out: &mut Vec<Effect>) {
        let start = self.step_start(None);
        let Role::Leader(leader) = &mut self.role else { return };
        if leader.is_alone() {
            leader.counted(end, None);
            let committed = leader.end();
            self.commit(committed, out);
        } else {
            let moment = moment();
            leader.counted(end, Some(moment.now));
            self.settle(&moment, out);
        }
        self.check(start);
    }

    /// Takes in that the empty log of a leader continues at `end`: behind its remote records, which are committed, or where
    /// its source starts.
    pub fn resumed(&mut self, end: Offset, out: &mut Vec<Effect>) {
        let Role::Leader(leader) = &mut self.role else { return };
        leader.resume_at(end);
        out.push(beginning(leader.intake(), leader.epoch()));
        self.commit(end, out);
    }

    /// A leader lets followers join that have reached the watermark, and then moves it to where its state says by now: the
    /// other way round it would run away from them.
    fn settle(&mut self, moment: &Moment, out: &mut Vec<Effect>) {
        if let Role::Leader(leader) = &mut self.role {
            let wider = leader.widen(moment, self.watermark, self.partition_epoch);
            out.extend(wider.map(Effect::ProposeIsr));
            let committed = leader.committed(moment);
            self.commit(committed.unwrap_or(self.watermark), out);
        }
    }

    fn commit(&mut self, to: Offset, out: &mut Vec<Effect>) {
        if to > self.watermark {
            self.watermark = to;
            out.push(Effect::Watermark(to));
        }
    }

    /// Metadata with an *equal* partition epoch counts: the answer to AlterPartition has raised the epoch before, and does
    /// not name the replicas that a finished reassignment has removed. A higher leader epoch counts with any partition epoch,
    /// because a leader that another broker has reported comes without one.
    fn assign(&mut self, moment: &Moment, assignment: &Assignment, ends: Ends, out: &mut Vec<Effect>) {
        if assignment.partition_epoch < self.partition_epoch && assignment.leader_epoch <= self.leader_epoch() {
            return;
        }
        let is_newer = assignment.partition_epoch > self.partition_epoch;
        self.partition_epoch = self.partition_epoch.max(assignment.partition_epoch);
        let epoch_ends = self.leader_epoch() != assignment.leader_epoch || assignment.leader != Some(self.me);
        if self.leader().is_some() && epoch_ends {
            self.paused_until = None;
            out.push(Effect::Resign);
        }
        if assignment.leader != Some(self.me) {
            self.hand_over.resigned();
        }
        match (&mut self.role, assignment.leader == Some(self.me)) {
            (Role::Leader(leader), true) if leader.epoch() == assignment.leader_epoch => {
                leader.adopt(assignment, is_newer);
            }
            (role, true) => {
                out.push(beginning(assignment.intake, assignment.leader_epoch));
                // A mirror's leader may truncate, so no producer of an earlier epoch may trust its watermark.
                let since = match role {
                    Role::Leader(leader) if !assignment.intake.is_copy() => leader.since(),
                    Role::Leader(_) | Role::Follower { .. } => assignment.leader_epoch,
                };
                self.role = Role::Leader(Leader::new((self.me, self.lag_max), assignment, ends, since, moment.now));
            }
            (Role::Leader(_), false) if planted::active(Bug::LateEpochFence) => {}
            (_, false) => {
                self.role = Role::Follower { leader: assignment.leader, epoch: assignment.leader_epoch };
            }
        }
    }

    /// The log start may not pass the watermark, which is therefore decided first. It is raised first: what the leader has
    /// deleted was never compared with the leader's log, and must not be read as committed.
    fn follow(&mut self, end: Offset, watermark: Offset, log_start: Offset, out: &mut Vec<Effect>) {
        let watermark = watermark.min(end).max(self.watermark);
        out.push(Effect::RaiseStart(log_start.min(watermark)));
        self.commit(watermark, out);
    }

    fn truncated(&mut self, end: Offset, out: &mut Vec<Effect>) {
        self.hand_over.truncated(end);
        if let Role::Leader(leader) = &mut self.role {
            leader.truncated(end);
        }
        if end < self.watermark {
            self.watermark = end;
            out.push(Effect::Watermark(end));
        }
    }
}

/// Returns what a new leader does to the epochs of its log. An own epoch in a mirror would end the source's current one, and the
/// next batch of that epoch would then erase where it began.
fn beginning(intake: Intake, epoch: LeaderEpoch) -> Effect {
    if intake.is_copy() && !planted::active(Bug::MirrorEpoch) {
        Effect::DropEmptyEpoch
    } else {
        Effect::BeginEpoch(epoch)
    }
}
