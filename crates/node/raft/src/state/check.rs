//! What holds between any two events; a breach ends the process. Debug builds also check what one event may change.

use super::State;
use super::event::Election;
use super::role::{Leader, Role};
use ottla_wire::ids::Offset;

/// The part of a replica before an event that the event may change only in one direction.
#[derive(Clone, Copy)]
pub(super) struct PromisedState {
    election: Election,
    committed: Option<Offset>,
    /// The end of the log, if the replica leads.
    leader_end: Option<Offset>,
}

impl State {
    pub(super) fn step_start(&self) -> PromisedState {
        let leader_end = matches!(self.role, Role::Leader(_)).then_some(self.log.end);
        PromisedState { election: self.election(), committed: self.committed, leader_end }
    }

    /// Panics if the event since `start` has taken back what this replica has promised.
    pub(super) fn check_step(&self, start: PromisedState) {
        let now = self.step_start();
        debug_assert!(now.election.epoch >= start.election.epoch, "the epoch went back");
        debug_assert!(now.committed >= start.committed, "the committed offset went back");
        if now.election.epoch == start.election.epoch {
            let votes = start.election.voted.zip(now.election.voted);
            debug_assert!(votes.is_none_or(|(first, second)| first.id == second.id), "two votes in one epoch");
            let leaders = start.election.leader.zip(now.election.leader);
            debug_assert!(leaders.is_none_or(|(first, second)| first == second), "two leaders in one epoch");
            let ends = start.leader_end.zip(now.leader_end);
            debug_assert!(ends.is_none_or(|(first, second)| first <= second), "a leader has truncated its log");
        }
    }

    /// Checks all invariants. The text names the broken one.
    pub fn check(&self) -> Result<(), &'static str> {
        let log = &self.log;
        let rules = [
            (log.start <= log.end, "the metadata log starts behind its end"),
            (log.epochs.is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1), "epochs of the metadata log do not ascend"),
            (
                log.epochs.last().is_none_or(|(epoch, start)| *epoch <= self.epoch && *start <= log.end),
                "the metadata log has records of an epoch that this node never heard of",
            ),
            (
                self.committed.is_none_or(|committed| committed <= log.end),
                "committed metadata records are missing from the log",
            ),
            (self.persisted == Some(self.election()), "an election result was not made durable"),
        ];
        if let Some((_, what)) = rules.iter().find(|(holds, _)| !holds) {
            return Err(what);
        }
        match &self.role {
            Role::Unattached(_) | Role::Resigned(_) => Ok(()),
            Role::Follower(role) if role.leader == self.me.id => Err("this node follows itself"),
            Role::Follower(_) => Ok(()),
            Role::Prospective(role) if role.ballots.is_won() => Err("a won pre-vote was not acted upon"),
            Role::Candidate(role) if role.ballots.is_won() => Err("a won election was not acted upon"),
            Role::Prospective(_) | Role::Candidate(_) => Ok(()),
            Role::Leader(role) => self.check_leader(role),
        }
    }

    fn check_leader(&self, role: &Leader) -> Result<(), &'static str> {
        let own = role.voters.get(&self.me.id).and_then(|progress| progress.end).unwrap_or(Offset(0));
        let rules = [
            (role.epoch_start <= self.log.end, "the leader's epoch starts behind the end of its log"),
            (
                role.high_watermark.is_none_or(|at| at > role.epoch_start && at <= self.log.end),
                "the high watermark lies outside of the leader's epoch",
            ),
            (role.high_watermark.is_none() || role.high_watermark == self.committed, "commits lag the high watermark"),
            (own <= self.log.end, "the leader's flushed end lies behind its end"),
            (self.log.last_epoch() <= self.epoch, "the leader's log is ahead of its epoch"),
        ];
        rules.iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, what)| Err(what))
    }
}
