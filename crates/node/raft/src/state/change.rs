//! Changing the voters, one at a time (KIP-853): what the leader takes, and when a follower reports itself.

use super::State;
use super::event::{Effect, Refusal, Request};
use super::ids::{KraftVersion, ReplicaKey, Voter, VoterSet};
use super::role::{Leader, Role};
use ottla_host::Monotonic;
use ottla_wire::ids::{BrokerId, Offset};
use std::time::Duration;

/// A replica that has not fetched for this long cannot become a voter.
const ABSENT: Duration = Duration::from_secs(3_600);

/// What is to become of the voters.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum VoterChange {
    /// A replica that follows already gets a vote.
    Add(Voter),
    /// A voter loses its vote.
    Remove(ReplicaKey),
    /// A voter listens elsewhere, or supports other versions.
    Update(Voter),
    /// Records say who votes from now on, no longer the settings: `kraft.version` rises from 0 to 1.
    Record,
}

/// Why the voters stay as they are.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum ChangeRefusal {
    /// Another node leads, or none.
    #[error("this node does not lead the metadata quorum")]
    NotLeader,
    /// With `kraft.version` 0 the settings say who votes.
    #[error("the cluster cannot change its voters because the kraft.version feature is 0")]
    Static,
    /// The leader has committed nothing in its epoch yet.
    #[error("the leader has not committed a record of its epoch yet; try again")]
    NotReady,
    /// One change at a time.
    #[error("the voter change at offset {0} is not committed yet; try again")]
    Pending(Offset),
    /// The node has a vote.
    #[error("node {0} is a voter already")]
    Duplicate(BrokerId),
    /// There is no such voter.
    #[error("{0:?} is not a voter")]
    Unknown(ReplicaKey),
    /// A new voter must not hold up commits.
    #[error("{0:?} has not caught up with the leader; start it, and try again when it has")]
    Lagging(ReplicaKey),
    /// The record has to name the directory of each voter.
    #[error("node {0} has not told the leader of its directory yet; start it, and try again in a few seconds")]
    Silent(BrokerId),
    /// It would not understand the record.
    #[error("node {0} does not support kraft.version 1; start a newer release on it")]
    Outdated(BrokerId),
    /// Somebody has to lead.
    #[error("{0:?} is the only voter and cannot be removed")]
    Last(ReplicaKey),
}

impl Leader {
    fn has_caught_up(&self, key: &ReplicaKey, now: Monotonic) -> bool {
        self.observers.get(key).is_some_and(|progress| {
            progress.caught_up.is_some() && progress.last_fetch.is_some_and(|at| now.since(at) < ABSENT)
        })
    }
}

impl State {
    /// Judges a change. Returns the voters to write, or None if they are so already.
    pub fn changed_voters(&self, now: Monotonic, change: &VoterChange) -> Result<Option<VoterSet>, ChangeRefusal> {
        let Role::Leader(leader) = &self.role else { return Err(ChangeRefusal::NotLeader) };
        let committed = leader.high_watermark.ok_or(ChangeRefusal::NotReady)?;
        let Some(written) = self.voters.last_offset() else {
            return match change {
                VoterChange::Record => self.reported_voters(leader).map(Some),
                // What static voters report is only remembered.
                VoterChange::Update(_) => Ok(None),
                VoterChange::Add(_) | VoterChange::Remove(_) => Err(ChangeRefusal::Static),
            };
        };
        if written >= committed {
            return Err(ChangeRefusal::Pending(written));
        }
        let voters = self.voters.last();
        match change {
            VoterChange::Record => Ok(None),
            VoterChange::Add(voter) if voters.get(voter.key.id).is_some() => {
                Err(ChangeRefusal::Duplicate(voter.key.id))
            }
            VoterChange::Add(voter) if !leader.has_caught_up(&voter.key, now) => Err(ChangeRefusal::Lagging(voter.key)),
            VoterChange::Add(voter) => Ok(Some(voters.plus(voter))),
            VoterChange::Remove(key) if !voters.contains(key) => Err(ChangeRefusal::Unknown(*key)),
            VoterChange::Remove(key) if voters.len() == 1 => Err(ChangeRefusal::Last(*key)),
            VoterChange::Remove(key) => Ok(Some(voters.minus(key.id))),
            VoterChange::Update(voter) if voters.get(voter.key.id) == Some(voter) => Ok(None),
            VoterChange::Update(voter) => match voters.with(voter) {
                Some(voters) => Ok(Some(voters)),
                None => Err(ChangeRefusal::Unknown(voter.key)),
            },
        }
    }

    /// The static voters as they have reported themselves in this epoch, each with its directory.
    fn reported_voters(&self, leader: &Leader) -> Result<VoterSet, ChangeRefusal> {
        let reported = |id: BrokerId| {
            let own = self.own.as_ref().filter(|own| own.key.id == id);
            let voter = own.or_else(|| leader.reported.get(&id)).ok_or(ChangeRefusal::Silent(id))?;
            let (min, max) = voter.kraft_versions;
            let is_able = (min..=max).contains(&KraftVersion::DYNAMIC.0);
            if is_able { Ok(voter.clone()) } else { Err(ChangeRefusal::Outdated(id)) }
        };
        Ok(VoterSet::new(self.voters.last().ids().map(reported).collect::<Result<Vec<Voter>, _>>()?))
    }

    /// Whether this replica stands for election. One whose removal is not committed still does, though it has no vote: its
    /// log may be the only one that is complete enough to win.
    pub(super) fn may_stand(&self) -> bool {
        // Two lost controllers that return are a majority of their former voters. If they elected each other in an epoch
        // after the recovery, their log would replace the recovered one.
        if self.has_missed_recovery() && !self.voters.last().is_only(&self.me) {
            return false;
        }
        let written = self.voters.last_offset();
        let is_pending = written.is_some_and(|written| self.committed.is_none_or(|committed| written >= committed));
        self.is_voter() || (is_pending && self.voters.before_last().contains(&self.me))
    }

    /// Takes what a voter says of itself; returns why not.
    pub(super) fn update_voter(&mut self, now: Monotonic, voter: Voter, out: &mut Vec<Effect>) -> Option<Refusal> {
        match self.changed_voters(now, &VoterChange::Update(voter.clone())) {
            Ok(None) if self.voters.last_offset().is_none() => self.remember(voter),
            Ok(voters) => {
                out.extend(voters.map(|voters| Effect::AppendVoters { voters }));
                None
            }
            Err(ChangeRefusal::Unknown(_)) => Some(Refusal::UnknownVoter),
            Err(
                ChangeRefusal::NotLeader
                | ChangeRefusal::Static
                | ChangeRefusal::NotReady
                | ChangeRefusal::Pending(_)
                | ChangeRefusal::Duplicate(_)
                | ChangeRefusal::Lagging(_)
                | ChangeRefusal::Silent(_)
                | ChangeRefusal::Outdated(_)
                | ChangeRefusal::Last(_),
            ) => Some(Refusal::Busy),
        }
    }

    /// Keeps what a static voter says of itself until `kraft.version` is raised, or another leads.
    fn remember(&mut self, voter: Voter) -> Option<Refusal> {
        if !self.voters.last().contains(&voter.key) {
            return Some(Refusal::UnknownVoter);
        }
        if let Some(role) = self.leader_role() {
            role.reported.insert(voter.key.id, voter);
        }
        None
    }

    /// A leader without a vote leads until its removal is committed.
    pub(super) fn leave_if_removed(&mut self) {
        let removed = !self.is_voter();
        let written = self.voters.last_offset();
        if let Some(role) = self.leader_role() {
            role.resigning |= removed && written.is_some_and(|written| role.high_watermark > Some(written));
        }
    }

    /// Reports this voter to its leader if the log says otherwise of it. Without a voter record the leader needs to hear of
    /// each voter once, so that `kraft.version` can be raised. True if something was sent.
    pub(super) fn report_itself(&mut self, now: Monotonic, out: &mut Vec<Effect>) -> bool {
        let Role::Follower(role) = &self.role else { return false };
        let (leader, due, reported) = (role.leader, role.report <= now, role.reported);
        let Some(voter) = self.own.clone().filter(|_| due && self.is_voter()) else { return false };
        let is_known = match self.voters.last_offset() {
            Some(_) => self.voters.last().get(voter.key.id) == Some(&voter),
            None => reported,
        };
        let again = now + self.timing.fetch;
        if let Some(role) = self.follower_role() {
            role.report = again;
        }
        if !is_known {
            let request = Request::UpdateVoter { epoch: self.epoch, voter };
            self.send(now, leader, request, out);
        }
        !is_known
    }

    pub(super) fn on_reported(&mut self, refusal: Option<Refusal>) {
        let done = matches!(refusal, None | Some(Refusal::UnsupportedVersion));
        if let Some(role) = self.follower_role() {
            role.reported |= done;
        }
    }
}
