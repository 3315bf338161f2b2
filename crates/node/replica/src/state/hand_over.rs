//! Whether a leader gives up a partition whose in-sync followers are cut off from it.
//!
//! No acknowledged record is lost by that:
//! - The controller elects a member of the ISR, and each member has every record that was acknowledged with acks=all.
//! - A leader stays if a follower lacks a record that was acknowledged with acks=1. Once it has decided to go, it refuses
//!   such records.

use super::{Moment, Replica, Role};
use ottla_host::Monotonic;
use ottla_wire::ids::{BrokerId, Offset};
use std::collections::BTreeSet;
use std::time::Duration;

/// Time after the decision in which the controller may be asked, and asked again.
const ASKING: Duration = Duration::from_secs(5);
/// Time after the decision at which a leader that was not replaced works as before. It outlasts the last request.
const YIELDING: Duration = Duration::from_secs(15);

/// What a broker knows about a fault of the network.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cut {
    /// Followers that reach the controller, but not this broker.
    pub followers: BTreeSet<BrokerId>,
    /// No broker fetches from this one, and at least two are out of its reach.
    pub is_isolated: bool,
}

/// Why a leader keeps a partition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, thiserror::Error)]
pub enum Stays {
    /// The cut does not concern the partition as it is now.
    #[error("its leader or its ISR is changing")]
    Changing,
    /// A cut between two brokers looks the same from both sides.
    #[error("its only follower in sync may be the broker at fault")]
    OneFollower,
    /// Passing it on would move it through all replicas.
    #[error("its former leader was cut off too, so the followers are at fault")]
    TakenOver,
    /// Another leader would make this one truncate them.
    #[error("its followers lack records that were acknowledged with acks=1")]
    Unreplicated,
    /// It is tried once for each cut.
    #[error("the controller has elected no other leader")]
    NotReplaced,
}

/// What a replica remembers for a hand-over.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct HandOver {
    /// End of the last batch that this replica has acknowledged with acks=1. It is at most the log end.
    acknowledged_alone: Offset,
    /// When this leader decided to go.
    decided_at: Option<Monotonic>,
}

impl HandOver {
    pub(super) const NONE: HandOver = HandOver { acknowledged_alone: Offset(0), decided_at: None };

    pub(super) fn is_yielding(&self, now: impl FnOnce() -> Monotonic) -> bool {
        self.decided_at.is_some_and(|at| now().since(at) < YIELDING)
    }

    /// Allows another attempt. A request that is under way keeps its protection.
    pub(super) fn fetched(&mut self, now: Monotonic) {
        if !self.is_yielding(|| now) {
            self.decided_at = None;
        }
    }

    pub(super) fn resigned(&mut self) {
        self.decided_at = None;
    }

    pub(super) fn truncated(&mut self, end: Offset) {
        self.acknowledged_alone = self.acknowledged_alone.min(end);
    }
}

impl Replica {
    /// Notes that the records before `end` are acknowledged without waiting for the followers.
    pub fn acknowledge_alone(&mut self, end: Offset) {
        self.hand_over.acknowledged_alone = self.hand_over.acknowledged_alone.max(end);
    }

    /// Returns whether this leader waits for its successor. It then takes no record with acks=1, and does not shrink its
    /// ISR, from which the successor is elected.
    pub fn is_yielding(&self, now: impl FnOnce() -> Monotonic) -> bool {
        self.hand_over.is_yielding(now)
    }

    /// Decides whether the controller is asked for another leader. If so, the caller asks at once.
    ///
    /// # Errors
    /// Returns why this leader stays.
    pub fn yield_to(&mut self, moment: &Moment, cut: &Cut) -> Result<(), Stays> {
        let Role::Leader(leader) = &self.role else { return Err(Stays::Changing) };
        let successors: Vec<BrokerId> = leader.followers().filter(|id| leader.isr().contains(id)).collect();
        let may_lead = |id: &BrokerId| cut.followers.contains(id) && moment.eligible.contains_key(id);
        if successors.is_empty() || !successors.iter().all(may_lead) || leader.has_proposed() {
            return Err(Stays::Changing);
        }
        if successors.len() == 1 && !cut.is_isolated {
            return Err(Stays::OneFollower);
        }
        // A hand-over leaves the former leader alive and outside the ISR.
        let has_left = |id: BrokerId| !leader.isr().contains(&id) && moment.eligible.contains_key(&id);
        if leader.followers().all(|id| leader.end_of(id).is_none()) && leader.followers().any(has_left) {
            return Err(Stays::TakenOver);
        }
        let held_by = |id: &BrokerId| leader.end_of(*id).unwrap_or(Offset(0)).max(self.watermark);
        if successors.iter().any(|id| held_by(id) < self.hand_over.acknowledged_alone) {
            return Err(Stays::Unreplicated);
        }
        let decided_at = *self.hand_over.decided_at.get_or_insert(moment.now);
        if moment.now.since(decided_at) < ASKING { Ok(()) } else { Err(Stays::NotReplaced) }
    }
}
